package rukun_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"rukun.invalid/rukun"
)

const shortDeadline = 200 * time.Millisecond

// outlastDeadline returns when a call that starts now has failed for lack of a node.
func (c watchedClient) outlastDeadline() {
	c.t.Helper()
	if err := c.Call(testContext(c.t), put, nil); err == nil || !strings.Contains(err.Error(), "timed out") {
		c.t.Fatalf("got %v, want a timeout", err)
	}
}

// respondUntil handles all requests with respond, until the result arrives.
func respondUntil[T any](f *fakeCluster, result <-chan T, respond func(*fakeRequest)) T {
	f.t.Helper()
	for timeout := time.After(testTimeout); ; {
		select {
		case request := <-f.requests:
			respond(request)
		case value := <-result:
			return value
		case <-timeout:
			f.t.Fatal("timed out waiting for the result")
		}
	}
}

func TestAWaiterOutlastsItsSession(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.watchConnected(rukun.WithSessionTTL(time.Second), rukun.WithDeadline(shortDeadline))
	held := f.lock(client.Client, 1, rukun.Owner("other"))
	locks := startLock(testContext(t), client.Client)
	expired := f.expect("lock.acquire").fields["session"]
	f.stop()
	receive(t, held.Context().Done())
	client.outlastDeadline()
	client.outlastDeadline()
	f.start(nil)
	lock := respondUntil(f, locks, func(request *fakeRequest) {
		if request.fields["session"] == expired {
			request.grant(2) // the cluster has kept the session through the outage
			return
		}
		var closed []any
		f.locked(func() { closed = f.closed })
		equal(t, closed[:1], []any{expired})
		request.respond(fields{"fence": 3, "held": true})
	})
	equal(t, lock != nil && lock.Fence() == 3, true)
}

func TestALostSessionIsClosedAfterAnOutage(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.watchConnected(rukun.WithSessionTTL(time.Second), rukun.WithDeadline(shortDeadline))
	held := f.lock(client.Client, 1)
	f.stop()
	receive(t, held.Context().Done())
	client.outlastDeadline()
	client.outlastDeadline()
	f.start(nil)
	eventually(t, "the session is closed", func() (isClosed bool) {
		f.locked(func() { isClosed = len(f.closed) > 0 })
		return isClosed
	})
}

func TestAWaiterWhoseLeaseExpiredDuringAnOutageWaitsAgain(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.watchConnected(rukun.WithSessionTTL(time.Hour))
	locks := startLock(testContext(t), client.Client, rukun.Lease(time.Second))
	first := f.expect("lock.acquire")
	f.stop()
	client.await(rukun.ClientUnavailable)
	f.start(nil)
	lock := respondUntil(f, locks, func(request *fakeRequest) {
		switch {
		case request.number("seq") == first.number("seq"):
			request.respond(fields{"fence": 1, "lease_ms": 1000})
		case request.number("fence") == 1:
			request.reject(rukun.ErrNotOwner)
		default:
			request.respond(fields{"fence": 2, "lease_ms": 3_600_000, "held": true})
		}
	})
	equal(t, lock != nil && lock.Fence() == 2, true)
}

func TestWaitsThatStartDuringAnOutage(t *testing.T) {
	t.Parallel()
	f, ctx := newFakeCluster(t, 1), testContext(t)
	f.stop()
	client := f.watch(rukun.WithDeadline(shortDeadline))
	seen, results := errors.New("seen"), make(chan error, 3)
	go func() { results <- errorOf(client.Election("e").Campaign(ctx, "me")) }()
	go func() {
		if err := client.Election("e").Observe(ctx, func(rukun.Leader) error { return seen }); err != seen {
			results <- err
		}
		results <- nil
	}()
	go func() {
		jobs := client.Queue("q").Consume(ctx, rukun.ConsumeOptions{Max: 2})
		jobs.Next()
		results <- jobs.Err()
	}()
	code, outcome := outcomeOf(t, errorOf(client.Lock(ctx, "finite", rukun.Wait(shortDeadline))))
	equal(t, []any{code == rukun.ErrConnect || code == rukun.ErrUnavailable, outcome, ctx.Err()}, []any{true, rukun.OutcomeNotDone, nil})
	client.outlastDeadline()
	equal(t, len(results), 0)
	f.start(nil)
	for i := 0; i < 3; i++ {
		must(t, respondUntil(f, results, func(request *fakeRequest) {
			request.respond(fields{"fence": 1, "held": true, "holders": []any{fields{"owner": "c=me", "fence": 1}},
				"messages": []any{fields{"id": "d1"}}})
		}))
	}
}

func TestAFallbackDoesNotWaitWhileTheClientIsUnavailable(t *testing.T) {
	t.Parallel()
	f, ctx := newFakeCluster(t, 1), testContext(t)
	client := f.watchConnected(rukun.WithDeadline(10 * time.Minute))
	reported := make(chan error, 2)
	fill := func(onError func(error)) <-chan error {
		return inBackground(func() error {
			return client.Cache("").Fill(ctx, "k", new(int), func(context.Context) (any, error) { return 1, nil },
				rukun.FillOptions{OnError: onError})
		})
	}
	waiting, plain := fill(func(err error) { reported <- err }), fill(nil)
	f.expect("cache.get")
	f.expect("cache.get")
	f.stop()
	must(t, receive(t, waiting))
	must(t, receive(t, fill(func(err error) { reported <- err })))
	wantError(t, receive(t, reported), rukun.ErrUnavailable)
	wantError(t, receive(t, reported), rukun.ErrUnavailable)

	f.start(nil)
	found := func(request *fakeRequest) { request.respond(fields{"found": true, "value": 2}) }
	must(t, respondUntil(f, plain, found))
	must(t, respondUntil(f, fill(func(err error) { reported <- err }), found))
	equal(t, len(reported), 0)
}

func TestAWorkerDeclaresAgainAfterASwitch(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	worker := f.watchConnected().NewWorker(rukun.WorkerOptions{Visibility: time.Hour, OnError: ignoreError})
	worker.Handle("q", func(context.Context, *rukun.Job) error { return nil },
		rukun.HandlerOptions{MaxDeliveries: 3, Schedule: &rukun.ScheduleSpec{Every: time.Hour}})
	ctx := testContext(t)
	inBackground(func() error { return worker.Run(ctx) })
	f.expect("queue.configure").respond(fields{})
	f.expect("schedule.set").respond(fields{})
	f.expect("queue.consume")
	f.stop()
	f.start(replaced)
	for _, method := range []string{"queue.configure", "schedule.set"} {
		request := receive(t, f.requests)
		for request.method == "queue.consume" {
			request = receive(t, f.requests)
		}
		equal(t, request.method, method)
		request.respond(fields{})
	}
}

// runOneJob starts a worker with one slot, and gives it a job.
func (f *fakeCluster) runOneJob(client watchedClient, visibility time.Duration, handler rukun.Handler) (stop func() <-chan error) {
	stop = startWorker(testContext(f.t), client.Queue("q"), rukun.WorkerOptions{Concurrency: 1, Visibility: visibility}, handler)
	f.expect("queue.consume").respond(fields{"messages": []any{fields{"id": "d1"}}})
	return stop
}

func ackWithFollowUp(ctx context.Context, job *rukun.Job) error {
	return job.Ack(ctx, rukun.AckOptions{Publish: []rukun.Message{{Topic: "next", Data: 1}}})
}

func TestAWorkerSettlesAfterAnOutage(t *testing.T) {
	t.Parallel()
	for method, result := range map[string]error{"queue.ack": nil, "queue.nack": errors.New("failed")} {
		f, result := newFakeCluster(t, 1), result
		client := f.watchConnected(rukun.WithDeadline(shortDeadline))
		f.runOneJob(client, time.Hour, func(context.Context, *rukun.Job) error { return result })
		f.expect(method)
		f.stop()
		client.outlastDeadline()
		client.outlastDeadline()
		f.start(nil)
		request := receive(t, f.requests)
		for result == nil && request.method == "queue.consume" { // It accompanies an ack.
			request = receive(t, f.requests)
		}
		equal(t, request.method, method)
	}
}

func TestAnAckOutlastsBackpressureAndKeepsItsJobAlive(t *testing.T) {
	t.Parallel()
	f, acked := newFakeCluster(t, 1), make(chan error, 1)
	f.runOneJob(f.watchConnected(), 100*time.Millisecond, func(ctx context.Context, job *rukun.Job) error {
		acked <- ackWithFollowUp(ctx, job)
		return nil
	})
	var accepted *fakeRequest
	extensions, overtaking := 0, 0
	must(t, respondUntil(f, acked, func(request *fakeRequest) {
		switch {
		case request.method == "queue.extend" && accepted == nil:
			request.respond(fields{"results": []any{fields{"id": "d1", "ok": true}}})
			extensions++
		case request.method == "queue.extend":
			// An extension can overtake the response to the ack that has ended the delivery.
			request.respond(fields{"results": []any{fields{"id": "d1", "code": "gone"}}})
			if overtaking++; overtaking == 2 {
				accepted.respond(fields{})
			}
		case extensions < 2:
			request.reject(rukun.ErrFull)
		default:
			accepted = request
		}
	}))
}

func TestAStoppingWorkerRequeuesAJobThatItCannotAck(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	stop := f.runOneJob(f.watchConnected(rukun.WithDeadline(shortDeadline)), time.Hour, ackWithFollowUp)
	f.expect("queue.ack").reject(rukun.ErrFull)
	var others []string
	must(t, respondUntil(f, stop(), func(request *fakeRequest) {
		if request.method == "queue.ack" {
			request.reject(rukun.ErrFull)
			return
		}
		others = append(others, request.method)
		request.respond(fields{})
	}))
	equal(t, others[:1], []string{"queue.return"})
}
