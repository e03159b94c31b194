// The main job in Go: a lock, a message and a cache entry.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"rukun.invalid/rukun"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	ctx := context.Background()
	client := must(rukun.Connect(ctx))
	defer client.Close()

	lock := must(client.Lock(ctx, "installed"))
	check(lock.Release(ctx))

	var to, cached string
	must(client.Queue("go").Publish(ctx, "you"))
	job := must(client.Queue("go").Take(ctx, rukun.TakeOptions{Wait: 5 * time.Second}))[0]
	check(job.Data.Decode(&to))
	check(job.Ack(ctx))

	must(client.Cache("go").Put(ctx, "key", "cached"))
	must(client.Cache("go").Get(ctx, "key", &cached))
	fmt.Println(lock.Fence() > 0, to, cached)
}
