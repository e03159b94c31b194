// The Go side of tests/bench/sdks.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"
	"syscall"
	"time"

	"rukun.invalid/rukun"
)

var value = strings.Repeat("x", 128)

type result struct {
	Operations int     `json:"operations"`
	Seconds    float64 `json:"seconds"`
	CPUSeconds float64 `json:"cpu_seconds"`
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func operationFor(ctx context.Context, client *rukun.Client, workload, name string) func() {
	switch workload {
	case "lock":
		return func() { check(must(client.Lock(ctx, name)).Release(ctx)) }
	case "queue":
		queue := client.Queue(name)
		return func() {
			must(queue.Publish(ctx, value))
			jobs := must(queue.Take(ctx, rukun.TakeOptions{Wait: 5 * time.Second}))
			var data string
			check(jobs[0].Data.Decode(&data))
			check(jobs[0].Ack(ctx))
		}
	default:
		cache := client.Cache("")
		must(cache.Put(ctx, name, value))
		return func() {
			var cached string
			if must(cache.Get(ctx, name, &cached)); cached != value {
				log.Fatalf("%s has the value %q", name, cached)
			}
		}
	}
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func measure(operations []func(), seconds float64) result {
	began, cpu := time.Now(), cpuTime()
	counts := make(chan int)
	for _, operation := range operations {
		go func(operation func()) {
			count := 0
			for ; time.Since(began).Seconds() < seconds; count++ {
				operation()
			}
			counts <- count
		}(operation)
	}
	total := 0
	for range operations {
		total += <-counts
	}
	return result{total, time.Since(began).Seconds(), (cpuTime() - cpu).Seconds()}
}

func main() {
	var (
		workload        string
		callers         int
		warmUp, seconds float64
	)
	must(fmt.Sscan(strings.Join(os.Args[1:], " "), &workload, &callers, &warmUp, &seconds))
	ctx := context.Background()
	client := must(rukun.Connect(ctx))
	operations := make([]func(), callers)
	for number := range operations {
		operations[number] = operationFor(ctx, client, workload, fmt.Sprint(workload, "-", number))
	}
	measure(operations, warmUp)
	check(json.NewEncoder(os.Stdout).Encode(measure(operations, seconds)))
	check(client.Close())
}
