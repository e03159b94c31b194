// The Go producer and worker of tests/bench/jobs, which describes the arguments.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"rukun.invalid/rukun"
)

type payload struct {
	Text string `json:"text"`
	Mark bool   `json:"mark"`
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func handle(_ context.Context, job *rukun.Job) error {
	var data payload
	err := job.Data.Decode(&data)
	if data.Mark {
		fmt.Println()
	}
	return err
}

func main() {
	ctx := context.Background()
	client, err := rukun.Connect(ctx)
	check(err)
	queue := client.Queue("jobs")
	if os.Args[1] == "work" {
		slots, err := strconv.Atoi(os.Args[2])
		check(err)
		log.Fatal(queue.Run(ctx, handle, rukun.WorkerOptions{Concurrency: slots}))
	}
	for {
		var count int
		_, err = fmt.Scan(&count)
		check(err)
		for i := 1; i <= count; i++ {
			_, err = queue.Publish(ctx, payload{os.Args[2], i == 1 || i == count})
			check(err)
		}
		fmt.Println()
	}
}
