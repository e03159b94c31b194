package rukun_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/rukuntest"
)

// startNode starts a temporary node for an example.
func startNode() *rukuntest.Node {
	node, err := rukuntest.NewNode()
	if err != nil {
		log.Fatal(err)
	}
	return node
}

// exampleClient returns a client of a temporary node, and a function that stops both.
func exampleClient() (*rukun.Client, func()) {
	node := startNode()
	client, err := rukun.Connect(context.Background(), rukun.WithEndpoints(node.Endpoint()))
	if err != nil {
		log.Fatal(err)
	}
	return client, func() { client.Close(); node.Close() }
}

func ExampleConnect() {
	node := startNode()
	defer node.Close()

	// Without options, the client reads RUKUN_ENDPOINTS, RUKUN_TOKEN and RUKUN_CA.
	client, err := rukun.Connect(context.Background(),
		rukun.WithEndpoints(node.Endpoint()), rukun.WithName("billing"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	fmt.Println(client)
	// Output: rukun client billing
}

func ExampleClient_Lock() {
	client, stop := exampleClient()
	defer stop()
	ctx := context.Background()

	lock, err := client.Lock(ctx, "orders/42", rukun.Wait(5*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Release(ctx)

	_, err = client.TryLock(ctx, "orders/42")
	fmt.Println("held:", errors.Is(err, rukun.ErrLockHeld))
	// Output: held: true
}

func ExampleClient_WithLock() {
	client, stop := exampleClient()
	defer stop()

	// The function's context is cancelled if the lock is lost.
	err := client.WithLock(context.Background(), "orders/42", func(ctx context.Context, lock *rukun.Lock) error {
		_, err := client.Cache("orders").Put(ctx, "42", "paid", rukun.PutOptions{Fence: lock.Fence()})
		return err
	})
	fmt.Println(err)
	// Output: <nil>
}

func ExampleElection_Campaign() {
	client, stop := exampleClient()
	defer stop()
	ctx := context.Background()

	election := client.Election("scheduler")
	leadership, err := election.Campaign(ctx, "web-1")
	if err != nil {
		log.Fatal(err)
	}
	defer leadership.Resign(ctx)

	leader, err := election.Leader(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(leader.Value)
	// Output: web-1
}

func ExampleQueue_Publish() {
	client, stop := exampleClient()
	defer stop()

	// A second publish with the same ID returns the first message.
	queue, options := client.Queue("invoices"), rukun.PublishOptions{ID: "invoice-42"}
	first, err := queue.Publish(context.Background(), 42, options)
	if err != nil {
		log.Fatal(err)
	}
	second, err := queue.Publish(context.Background(), 42, options)
	fmt.Println(first == second, err)
	// Output: true <nil>
}

func ExampleQueue_Consume() {
	client, stop := exampleClient()
	defer stop()
	ctx := context.Background()

	queue := client.Queue("mail")
	if _, err := queue.Publish(ctx, "ada@example.org"); err != nil {
		log.Fatal(err)
	}
	jobs := queue.Consume(ctx, rukun.ConsumeOptions{IdleTimeout: time.Second})
	defer jobs.Close()
	for jobs.Next() {
		fmt.Println("sending to", jobs.Job().Data)
		if err := jobs.Job().Ack(ctx); err != nil {
			log.Fatal(err)
		}
	}
	if err := jobs.Err(); err != nil {
		log.Fatal(err)
	}
	// Output: sending to "ada@example.org"
}

func ExampleWorker_Run() {
	client, stop := exampleClient()
	defer stop()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	if _, err := client.Queue("orders").Publish(ctx, 42); err != nil {
		log.Fatal(err)
	}
	worker := client.NewWorker(rukun.WorkerOptions{Concurrency: 16})
	worker.Handle("orders", func(_ context.Context, job *rukun.Job) error {
		fmt.Println("charged order", job.Data)
		cancel()   // A service would cancel the context on SIGTERM.
		return nil // This acks the job. An error would retry it.
	}, rukun.HandlerOptions{MaxDeliveries: 5, Timeout: time.Minute})
	if err := worker.Run(ctx); err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
	// Output: charged order 42
}

func ExampleCache_Get() {
	client, stop := exampleClient()
	defer stop()
	ctx := context.Background()

	cache := client.Cache("profiles")
	if _, err := cache.Put(ctx, "ada", "Ada", rukun.PutOptions{TTL: time.Minute}); err != nil {
		log.Fatal(err)
	}
	var name string
	found, err := cache.Get(ctx, "ada", &name)
	fmt.Println(found, name, err)
	// Output: true Ada <nil>
}

func ExampleCache_Fill() {
	client, stop := exampleClient()
	defer stop()

	// One caller in the cluster computes a missing value, and the others get its result.
	compute := func(context.Context) (any, error) {
		fmt.Println("computing")
		return 6 * 7, nil
	}
	for i := 0; i < 2; i++ {
		var total int
		err := client.Cache("reports").Fill(context.Background(), "total", &total, compute,
			rukun.FillOptions{TTL: time.Minute})
		fmt.Println(total, err)
	}
	// Output:
	// computing
	// 42 <nil>
	// 42 <nil>
}

func ExampleLimiter_Take() {
	client, stop := exampleClient()
	defer stop()

	limiter := client.Limiter("api/acme", rukun.Limit{Rate: 1, Per: time.Hour, Burst: 1})
	for i := 0; i < 2; i++ {
		decision, err := limiter.Take(context.Background(), 1)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("allowed:", decision.Allowed)
	}
	// Output:
	// allowed: true
	// allowed: false
}
