package rukun_test

import (
	"context"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

// hangingOnce returns a handler that outlasts the test in the first attempt of the job "hangs".
func hangingOnce(t *testing.T, started chan<- *rukun.Job) rukun.Handler {
	release := make(chan struct{})
	t.Cleanup(func() { close(release) })
	return func(_ context.Context, job *rukun.Job) error {
		if job.Data.String() == `"hangs"` && job.Failures == 0 {
			started <- job
			<-release
		}
		return nil
	}
}

func impatient(options rukun.WorkerOptions) rukun.WorkerOptions {
	options.Concurrency, options.ShutdownTimeout, options.OnError = 1, rukun.Forever, ignoreError
	return rukun.WithWriteOff(options, 100*time.Millisecond)
}

func TestRetriesOfHungHandlersRun(t *testing.T) {
	ctx, _, queue := newQueue(t, "hangs", "hangs", "hangs")
	must(t, queue.Configure(ctx, api.QueueConfigureRequest{DeliveriesMax: api.Ptr[int64](2), RetryMs: api.Ptr[int64](1)}))
	stop := startWorker(ctx, queue, impatient(rukun.WorkerOptions{Timeout: 100 * time.Millisecond}),
		hangingOnce(t, make(chan *rukun.Job, 3)))
	eventually(t, "all jobs are acked", func() bool { return ok(queue.Stats(ctx)).Acked == 3 })
	must(t, receive(t, stop()))
	equal(t, ok(queue.Stats(ctx)).Failed, 3)
}

func TestCancelledHandlerLosesItsSlotAndGroup(t *testing.T) {
	ctx, _, queue := newQueue(t)
	for _, data := range []string{"hangs", "next"} {
		ok(queue.Publish(ctx, data, rukun.PublishOptions{Group: "a"}))
	}
	started := make(chan *rukun.Job, 1)
	stop := startWorker(ctx, queue, impatient(rukun.WorkerOptions{}), hangingOnce(t, started))
	ok(queue.Cancel(ctx, receive(t, started).MessageID))
	eventually(t, "the next job is acked", func() bool { return ok(queue.Stats(ctx)).Acked == 1 })
	must(t, receive(t, stop()))
}

func TestTooManyHungHandlersEndTheRun(t *testing.T) {
	ctx, _, queue := newQueue(t, "hangs", "hangs")
	must(t, queue.Configure(ctx, api.QueueConfigureRequest{DeliveriesMax: api.Ptr[int64](1)}))
	started := make(chan *rukun.Job, 2)
	options := impatient(rukun.WorkerOptions{Timeout: 100 * time.Millisecond, MaxHungHandlers: 2})
	wantError(t, queue.Run(ctx, hangingOnce(t, started), options), rukun.ErrHungHandlers)
	equal(t, ok(queue.Stats(ctx)).Failed, 2)
}
