package rukun_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

func TestHandlerOptionsReplaceTheTimeoutAndLimiterOfTheWorker(t *testing.T) {
	ctx, client, hung := newQueue(t, 1)
	limited := client.Queue(uniqueName(t))
	ok(limited.PublishMany(ctx, []any{1, 2, 3, 4}))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	interrupted := make(chan error, 1)
	worker := client.NewWorker(rukun.WorkerOptions{Timeout: time.Millisecond, OnError: ignoreError})
	worker.Handle(hung.Topic(), func(ctx context.Context, job *rukun.Job) error {
		<-ctx.Done()
		interrupted <- job.Err()
		return nil
	}, rukun.HandlerOptions{MaxDeliveries: 1})
	worker.Handle(limited.Topic(), func(context.Context, *rukun.Job) error {
		time.Sleep(20 * time.Millisecond)
		return nil
	}, rukun.HandlerOptions{Timeout: rukun.Forever,
		Limiter: client.Limiter(uniqueName(t), rukun.Limit{Rate: 1, Per: 2 * time.Minute})})
	result := inBackground(func() error { return worker.Run(ctx) })

	wantError(t, receive(t, interrupted), rukun.ErrHandlerTimeout)
	eventually(t, "all jobs are settled", func() bool {
		stats := ok(limited.Stats(ctx))
		return stats.Acked == 1 && stats.Ready == 3 && ok(hung.Stats(ctx)).Dead == 1
	})
	cancel()
	must(t, receive(t, result))
}

func TestPeekSearchesPayloadsAndReasons(t *testing.T) {
	ctx, _, queue := newQueue(t, "first", "order 4711", "third")
	must(t, takeOne(ctx, queue).Reject(ctx, fmt.Errorf("SMTP is down")))
	equal(t, len(ok(queue.Peek(ctx, rukun.PeekOptions{Search: "4711"}))), 1)
	equal(t, len(ok(queue.Peek(ctx, rukun.PeekOptions{Search: "smtp", Dead: true}))), 1)
}

func TestWrappedSnoozeUsesNoAttempt(t *testing.T) {
	ctx, _, queue := newQueue(t, 1)
	must(t, queue.Configure(ctx, api.QueueConfigureRequest{DeliveriesMax: api.Ptr[int64](1)}))
	stop := startWorker(ctx, queue, rukun.WorkerOptions{}, func(context.Context, *rukun.Job) error {
		return fmt.Errorf("not ready: %w", rukun.Snooze(time.Hour))
	})
	eventually(t, "the job is snoozed", func() bool { return ok(queue.Stats(ctx)).Delayed == 1 })
	must(t, receive(t, stop()))
}

// scriptWorker starts a worker with one slot, and delivers these messages from a fake node.
func scriptWorker(t *testing.T, options rukun.WorkerOptions, handler rukun.Handler, messages ...any) *fakeCluster {
	f := newFakeCluster(t, 1)
	if options.Concurrency = 1; options.Visibility == 0 {
		options.Visibility = time.Hour
	}
	startWorker(testContext(t), f.connect().Queue("jobs"), options, handler)
	f.expect("queue.consume").respond(fields{"messages": messages})
	return f
}

func succeed(context.Context, *rukun.Job) error { return nil }

func TestRejectedAckFailsTheAttemptWithThatReason(t *testing.T) {
	t.Parallel()
	f := scriptWorker(t, rukun.WorkerOptions{}, succeed, fields{"id": "d1"})
	ack := f.expect("queue.ack")
	f.expect("queue.consume")
	ack.reject(rukun.ErrForbidden)
	equal(t, strings.Contains(fmt.Sprint(f.expect("queue.nack").fields["reason"]), "forbidden"), true)
}

func TestBackpressureEndsWhenAnExtensionFindsTheJobGone(t *testing.T) {
	t.Parallel()
	lost := make(chan error, 1)
	f := scriptWorker(t, rukun.WorkerOptions{Visibility: 100 * time.Millisecond,
		OnError: func(_ *rukun.Job, err error) {
			if errors.Is(err, rukun.ErrGone) {
				lost <- err
			}
		}}, succeed, fields{"id": "d1"})
	isSettling := false
	wantError(t, respondUntil(f, lost, func(request *fakeRequest) {
		switch {
		case request.method == "queue.consume": // It accompanies the ack.
		case request.method != "queue.extend":
			equal(t, request.method, "queue.ack")
			isSettling = true
			request.reject(rukun.ErrFull)
		case isSettling:
			request.respond(fields{"results": []any{fields{"id": "d1", "code": "gone"}}})
		default:
			request.reject(rukun.ErrForbidden)
		}
	}), rukun.ErrGone)
}

func TestTimeoutDoesNotInterruptTheAckOfAHandler(t *testing.T) {
	racesTimer(t)
	t.Parallel()
	const timeout = 500 * time.Millisecond
	f := scriptWorker(t, rukun.WorkerOptions{Timeout: timeout},
		func(ctx context.Context, job *rukun.Job) error { return job.Ack(ctx) }, fields{"id": "d1"})
	ack := f.expect("queue.ack")
	time.Sleep(timeout + 100*time.Millisecond)
	ack.reject(rukun.ErrFull)
	f.expect("queue.ack").respond(fields{})
	f.expect("queue.consume")
}

func TestJobIsSnoozedIfItsLimiterFails(t *testing.T) {
	t.Parallel()
	limits := newFakeCluster(t, 1)
	options := rukun.WorkerOptions{Limiter: limits.connect().Limiter("smtp", rukun.Limit{Rate: 1})}
	f := scriptWorker(t, options, succeed, fields{"id": "d1"})
	limits.expect("limit.take").reject(rukun.ErrForbidden)
	equal(t, f.expect("queue.return").number("delay_ms"), 1000)
}

func TestJobsThatCannotBeReturnedRunOneAtATime(t *testing.T) {
	t.Parallel()
	f := scriptWorker(t, rukun.WorkerOptions{}, succeed, fields{"id": "d1", "alone": true}, fields{"id": "d2"})
	f.expect("queue.return").reject(rukun.ErrForbidden)
	for _, id := range []any{"d1", "d2"} {
		ack := f.expect("queue.ack")
		equal(t, ack.fields["id"], id)
		ack.respond(fields{})
	}
	equal(t, f.expect("queue.consume").number("wait_ms"), 0)
}
