package rukun_test

import (
	"context"
	"errors"
	"math"
	"runtime"
	"strings"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/rukuntest"
)

func ignoreError(*rukun.Job, error) {}

// startWorker returns a function that stops the worker and delivers its result.
func startWorker(ctx context.Context, queue *rukun.Queue, options rukun.WorkerOptions,
	handler rukun.Handler) func() <-chan error {
	if options.OnError == nil {
		options.OnError = ignoreError
	}
	ctx, cancel := context.WithCancel(ctx)
	result := inBackground(func() error { return queue.Run(ctx, handler, options) })
	return func() <-chan error {
		cancel()
		return result
	}
}

func TestWorkerSurvivesEveryKindOfFailure(t *testing.T) {
	ctx, _, queue := newQueue(t, "error", "panic", "nil panic", "goexit", "ignored", "rejected", "fine")
	must(t, queue.Configure(ctx, api.QueueConfigureRequest{DeliveriesMax: api.Ptr[int64](1)}))
	stop := startWorker(ctx, queue, rukun.WorkerOptions{Concurrency: 1}, func(ctx context.Context, job *rukun.Job) error {
		switch strings.Trim(job.Data.String(), `"`) {
		case "error":
			return errors.New("no route")
		case "panic":
			panic("boom")
		case "nil panic":
			panic(nil)
		case "goexit":
			runtime.Goexit()
		case "ignored":
			_ = job.Ack(ctx, rukun.AckOptions{Publish: []rukun.Message{{Topic: "next", Data: math.NaN()}}})
		case "rejected":
			return job.Reject(ctx, errors.New("bad input"))
		}
		return nil
	})
	eventually(t, "the last job is acked", func() bool { return ok(queue.Stats(ctx)).Acked == 1 })
	must(t, receive(t, stop()))

	dead := ok(queue.Peek(ctx, rukun.PeekOptions{Dead: true}))
	equal(t, len(dead), 6)
	for i, want := range []string{"no route", "panic: boom\nrukun.invalid/rukun_test.TestWorkerSurvives",
		"", "without returning", "NaN", "bad input"} {
		if reason := dead[i].Headers["rukun-reason"]; reason == "" || !strings.Contains(reason, want) {
			t.Errorf("%v: the reason %q lacks %q", dead[i].Message, reason, want)
		}
	}
}

func TestWorkerTakesOnlyWhatItCanRunAndFinishesIt(t *testing.T) {
	ctx, _, queue := newQueue(t, 1, 2, 3, 4, 5)
	type key struct{}
	started, finish := make(chan any, 5), make(chan struct{})
	stop := startWorker(context.WithValue(ctx, key{}, "value"), queue, rukun.WorkerOptions{Concurrency: 3},
		func(ctx context.Context, _ *rukun.Job) error {
			started <- ctx.Value(key{})
			<-finish
			return ctx.Err()
		})
	for i := 0; i < 3; i++ {
		equal[any](t, receive(t, started), "value")
	}
	result := stop()
	close(finish)
	must(t, receive(t, result))
	stats := ok(queue.Stats(ctx))
	equal(t, []int64{stats.Delivered, stats.Acked, stats.Ready}, []int64{3, 3, 2})
}

func TestHandlersDoNotShareTheLockHolderOfTheWorker(t *testing.T) {
	ctx, client, queue := newQueue(t, 1, 2)
	results := make(chan error, 2)
	stop := startWorker(rukun.WithHolder(ctx), queue, rukun.WorkerOptions{}, func(ctx context.Context, job *rukun.Job) error {
		results <- errorOf(client.TryLock(ctx, job.Topic, rukun.Reentrant()))
		return nil
	})
	first, second := receive(t, results), receive(t, results)
	must(t, receive(t, stop()))
	if first != nil {
		first, second = second, first
	}
	must(t, first)
	wantError(t, second, rukun.ErrLockHeld)
}

func TestShutdownTimeoutRequeuesWithoutAFailure(t *testing.T) {
	ctx, _, queue := newQueue(t, 1)
	started, cancelled := make(chan struct{}), make(chan struct{})
	stop := startWorker(ctx, queue, rukun.WorkerOptions{ShutdownTimeout: time.Millisecond, Visibility: time.Hour},
		func(ctx context.Context, _ *rukun.Job) error {
			close(started)
			<-ctx.Done()
			close(cancelled)
			return nil
		})
	receive(t, started)
	wantError(t, receive(t, stop()), rukun.ErrShutdownTimeout)
	receive(t, cancelled)
	takeOne(ctx, queue)
	stats := ok(queue.Stats(ctx))
	equal(t, []int64{stats.Acked, stats.Failed}, []int64{0, 0})
}

func TestLostJobCancelsItsHandler(t *testing.T) {
	ctx, _, queue := newQueue(t, 1)
	reported := make(chan error, 1)
	options := rukun.WorkerOptions{Visibility: 300 * time.Millisecond,
		OnError: func(_ *rukun.Job, err error) { reported <- err }}
	stop := startWorker(ctx, queue, options, func(jobCtx context.Context, _ *rukun.Job) error {
		ok(queue.Purge(ctx))
		<-jobCtx.Done()
		return jobCtx.Err()
	})
	wantError(t, receive(t, reported), rukun.ErrGone)
	must(t, receive(t, stop()))
}

func TestWorkerDeclaresItsTopicsAndRoutesJobs(t *testing.T) {
	ctx, client, first := newQueue(t, 1)
	second := client.Queue(uniqueName(t))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	worker := client.NewWorker()
	worker.Handle(first.Topic(), func(ctx context.Context, job *rukun.Job) error {
		return job.Ack(ctx, rukun.AckOptions{Publish: []rukun.Message{{Topic: second.Topic(), Data: job.Data}}})
	}, rukun.HandlerOptions{MaxDeliveries: 3, Backoff: 10 * time.Minute, DeadTopic: "failed",
		Jitter: time.Second, Keep: time.Minute})
	received := make(chan string, 1)
	worker.Handle(second.Topic(), func(_ context.Context, job *rukun.Job) error {
		received <- job.Data.String()
		return nil
	}, rukun.HandlerOptions{Schedule: &rukun.ScheduleSpec{Every: time.Hour}})
	result := inBackground(func() error { return worker.Run(ctx) })

	equal(t, receive(t, received), "1")
	info := ok(first.Info(ctx))
	equal(t, []any{info.DeliveriesMax, info.RetryMs, info.RetryMaxMs, info.DeadTopic},
		[]any{int64(3), int64(600000), int64(600000), "failed"})
	equal(t, []int64{info.RetryJitterMs, info.KeepMs}, []int64{1000, 60000})
	equal(t, ok(client.Schedule(second.Topic()).Info(ctx)).Topic, second.Topic())
	cancel()
	must(t, receive(t, result))
}

func TestMisconfiguredWorkerDoesNotStart(t *testing.T) {
	ctx, client, queue := newQueue(t)
	handler := func(context.Context, *rukun.Job) error { return nil }
	wantError(t, queue.Run(ctx, nil), rukun.ErrInvalid)
	wantError(t, queue.Run(ctx, handler, rukun.WorkerOptions{Concurrency: -1}), rukun.ErrOutOfBounds)
	wantError(t, queue.Run(ctx, handler, rukun.WorkerOptions{Visibility: time.Millisecond}), rukun.ErrOutOfBounds)

	worker := client.NewWorker()
	wantError(t, worker.Run(ctx), rukun.ErrInvalid)
	worker.Handle(queue.Topic(), handler, rukun.HandlerOptions{MaxDeliveries: 1 << 30})
	wantError(t, worker.Run(ctx), rukun.ErrOutOfBounds)
	worker.Handle(queue.Topic(), handler)
	wantError(t, worker.Run(ctx), rukun.ErrInvalid)
}

func TestWorkerOutlastsAnOutageAndEndsWithItsClient(t *testing.T) {
	t.Parallel()
	ctx, node := testContext(t), rukuntest.Start(t)
	client := node.Client(t, rukun.WithDeadline(200*time.Millisecond))
	node.Close()
	failed, handled := make(chan error, 1000), make(chan struct{}, 1000)
	result := inBackground(func() error {
		return client.Queue("jobs").Run(ctx, func(context.Context, *rukun.Job) error {
			handled <- struct{}{}
			return nil
		}, rukun.WorkerOptions{OnError: func(_ *rukun.Job, err error) { failed <- err }})
	})
	receive(t, failed)
	must(t, node.Reset())
	// The first poll does not wait. If it took the job and then missed the short deadline, the job
	// would stay in flight for its visibility timeout.
	queue := node.Client(t).Queue("jobs")
	eventually(t, "the worker has a long poll", func() bool {
		consumers := ok(queue.Consumers(ctx))
		return len(consumers) > 0 && consumers[0].Waiting > 0
	})
	ok(queue.Publish(ctx, 1))
	receive(t, handled)
	must(t, client.Close())
	wantError(t, receive(t, result), rukun.ErrClosed)
}

// takeScripted returns a job from a fake node.
func takeScripted(t *testing.T, f *fakeCluster, options rukun.TakeOptions) *rukun.Job {
	queue := f.connect().Queue("jobs")
	var jobs []*rukun.Job
	taken := inBackground(func() (err error) {
		jobs, err = queue.Take(testContext(t), options)
		return err
	})
	f.expect("queue.consume").respond(fields{"messages": []any{fields{"id": "d1", "message": 1}}})
	must(t, receive(t, taken))
	return jobs[0]
}

func TestKeepaliveRetriesEveryFailureExceptALoss(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	job := takeScripted(t, f, rukun.TakeOptions{Keepalive: true, Visibility: 100 * time.Millisecond})
	f.expect("queue.extend").reject(rukun.ErrForbidden)
	f.expect("queue.extend").respond(fields{"results": []any{fields{"id": "d1", "code": "unavailable"}}})
	last := f.expect("queue.extend")
	must(t, job.Err())
	last.respond(fields{"results": []any{fields{"id": "d1", "code": "stale_delivery"}}})
	receive(t, job.Context().Done())
	wantError(t, job.Err(), rukun.ErrStaleDelivery)
}
