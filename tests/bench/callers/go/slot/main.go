// The Go worker of tests/bench/commits.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"rukun.invalid/rukun"
)

func main() {
	ctx := context.Background()
	client, err := rukun.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}
	pause, err := time.ParseDuration(os.Getenv("HANDLER_MS") + "ms")
	if err != nil {
		log.Fatal(err)
	}
	topics := client.Queues(strings.Split(os.Getenv("TOPICS"), ","),
		rukun.ConsumerOptions{RoundRobin: os.Getenv("ORDER") == "round_robin"})
	log.Fatal(topics.Run(ctx, func(context.Context, *rukun.Job) error {
		time.Sleep(pause)
		_, err := fmt.Println("mark")
		return err
	}, rukun.WorkerOptions{Concurrency: 1}))
}
