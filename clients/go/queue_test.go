package rukun_test

import (
	"context"
	"errors"
	"math"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

// newQueue starts a parallel test with a topic that has these messages and keeps job records.
func newQueue(t *testing.T, messages ...any) (context.Context, *rukun.Client, *rukun.Queue) {
	t.Parallel()
	ctx, client := testContext(t), newClient(t)
	queue := client.Queue(uniqueName(t))
	must(t, queue.Configure(ctx, api.QueueConfigureRequest{KeepMs: api.Ptr[int64](60000)}))
	if len(messages) > 0 {
		ok(queue.PublishMany(ctx, messages))
	}
	return ctx, client, queue
}

func takeOne(ctx context.Context, queue *rukun.Queue) *rukun.Job {
	return ok(queue.Take(ctx, rukun.TakeOptions{Wait: rukun.Forever}))[0]
}

func TestPublishOptionsReachTheNodeOnEveryPath(t *testing.T) {
	ctx, _, source := newQueue(t, "trigger")
	client := newClient(t, rukun.WithHeaderInjector(func(_ context.Context, headers map[string]string) {
		headers["trace"], headers["kind"] = "t1", "overridden"
	}))
	due := time.Now().Add(time.Hour).Truncate(time.Second)
	options := rukun.PublishOptions{Unique: "u", Group: "g", Priority: 7, Tenant: "acme",
		DeliverAt: due.Add(-time.Microsecond), Headers: map[string]string{"kind": "mail"}}
	single, batch, followUp := client.Queue(uniqueName(t)), client.Queue(uniqueName(t)), client.Queue(uniqueName(t))
	ok(single.Publish(ctx, nil, options))
	ok(batch.PublishMessages(ctx, []rukun.Message{{Options: options}}))
	must(t, takeOne(ctx, client.Queue(source.Topic())).Ack(ctx,
		rukun.AckOptions{Publish: []rukun.Message{{Topic: followUp.Topic(), Options: options}}}))

	for _, queue := range []*rukun.Queue{single, batch, followUp} {
		eventually(t, "the message exists", func() bool { return len(ok(queue.Peek(ctx))) == 1 })
		m := ok(queue.Peek(ctx, rukun.PeekOptions{State: "delayed"}))[0]
		equal(t, []any{m.Message.String(), m.Group, m.Priority, m.Tenant, m.DueAt, m.Headers},
			[]any{"null", "g", int64(7), "acme", due.UnixMilli(), map[string]string{"trace": "t1", "kind": "mail"}})
		equal(t, ok(queue.Publish(ctx, 2, rukun.PublishOptions{Unique: "u", Tenant: "acme"})), m.MessageID)
		equal(t, ok(queue.Tenants(ctx, 0))[0].Tenant, "acme")
	}
	equal(t, len(options.Headers), 1)
}

func TestUniqueKeyLastsUntilTheAckByDefault(t *testing.T) {
	ctx, _, queue := newQueue(t)
	for scope, isDuplicate := range map[rukun.UniqueScope]bool{"": true, rukun.UntilDelivered: false} {
		options := rukun.PublishOptions{Unique: "key" + string(scope), UniqueScope: scope}
		id := ok(queue.Publish(ctx, 1, options))
		equal(t, takeOne(ctx, queue).MessageID, id)
		equal(t, ok(queue.Publish(ctx, 2, options)) == id, isDuplicate)
		ok(queue.Purge(ctx))
	}
}

func TestBatchIDDeduplicatesEachMessage(t *testing.T) {
	ctx, _, queue := newQueue(t)
	options := rukun.PublishOptions{ID: "batch"}
	ids := ok(queue.PublishMany(ctx, []any{1, 2, 3}, options))
	equal(t, ok(queue.PublishMany(ctx, []any{1, 2, 3}, options)), ids)
	equal(t, ok(queue.Publish(ctx, 3, rukun.PublishOptions{ID: "batch\x1f2"})), ids[2])
	equal(t, ok(queue.Purge(ctx)), 3)
}

func TestInvalidQueueArguments(t *testing.T) {
	ctx, client, queue := newQueue(t)
	fenced := rukun.PublishOptions{Fence: 1}
	for _, err := range []error{
		errorOf(queue.Publish(ctx, math.NaN())),
		errorOf(queue.Publish(ctx, 1, fenced, fenced)),
		errorOf(queue.PublishMany(ctx, []any{1, "\xff"})),
		errorOf(queue.PublishMany(ctx, []any{1, 2}, rukun.PublishOptions{Unique: "u"})),
		errorOf(queue.PublishMessages(ctx, []rukun.Message{{Topic: "other"}})),
		errorOf(queue.PublishMessages(ctx, []rukun.Message{{}, {Options: fenced}})),
		errorOf(client.Schedule("s").Set(ctx, rukun.ScheduleSpec{Topic: "t"})),
	} {
		wantError(t, err, rukun.ErrInvalid)
	}
	for _, err := range []error{
		errorOf(queue.PublishMany(ctx, nil)),
		errorOf(queue.PublishMany(ctx, make([]any, 1001))),
		errorOf(queue.Publish(ctx, 1, rukun.PublishOptions{Priority: 10})),
		errorOf(queue.Take(ctx, rukun.TakeOptions{Keepalive: true, Visibility: time.Nanosecond})),
		errorOf(queue.Redrive(ctx, rukun.RedriveOptions{Limit: -1})),
		errorOf(client.Queues(nil).Take(ctx)),
	} {
		wantError(t, err, rukun.ErrOutOfBounds)
	}
	equal(t, ok(queue.Stats(ctx)).Published, 0)
}

func TestProgressResultAndReason(t *testing.T) {
	ctx, _, queue := newQueue(t, 1)
	job := takeOne(ctx, queue)
	for _, reason := range []error{(*os.PathError)(nil), errors.New("\xff\x00" + strings.Repeat("é", 1000))} {
		must(t, job.NackAfter(ctx, 0, reason))
		job = takeOne(ctx, queue)
	}
	must(t, job.Progress(ctx, 0))
	status := ok(queue.Status(ctx, job.MessageID))
	equal(t, status.Progress.String(), "0")
	equal(t, status.Reason, "\uFFFD\\x00"+strings.Repeat("é", 507)+"...")
	must(t, job.Ack(ctx, rukun.AckOptions{Result: false}))
	equal(t, ok(queue.Status(ctx, job.MessageID)).Result.String(), "false")
}

func TestPeekAndRedriveFollowPages(t *testing.T) {
	ctx, client, queue := newQueue(t, make([]any, 1000)...)
	ok(queue.PublishMany(ctx, []any{1, 2, 3}))
	equal(t, len(ok(queue.Peek(ctx, rukun.PeekOptions{Limit: 1002}))), 1002)
	for i := 0; i < 2; i++ {
		reject := api.QueueNackRequest{Dead: true}
		for _, job := range ok(queue.Take(ctx, rukun.TakeOptions{Max: 1000})) {
			reject.IDs = append(reject.IDs, job.ID)
		}
		must(t, client.Call(ctx, reject, nil))
	}
	equal(t, ok(queue.Redrive(ctx, rukun.RedriveOptions{Limit: 1002})), 1002)
	equal(t, len(ok(queue.Peek(ctx, rukun.PeekOptions{Dead: true}))), 1)
	equal(t, ok(queue.PurgeDead(ctx)), 1)
	equal(t, ok(queue.Redrive(ctx)), 0)
}

func TestSeveralTopicsTakeTurns(t *testing.T) {
	ctx, client, first := newQueue(t, 1, 2)
	second := client.Queue(uniqueName(t))
	must(t, second.Configure(ctx, api.QueueConfigureRequest{KeepMs: api.Ptr[int64](60000)}))
	ok(second.PublishMany(ctx, []any{3, 4}))
	consumer := client.Queues([]string{first.Topic(), second.Topic(), first.Topic()},
		rukun.ConsumerOptions{RoundRobin: true, Name: "both"})
	jobs := ok(consumer.Take(ctx, rukun.TakeOptions{Max: 2}))
	equal(t, map[string]string{jobs[0].Topic: jobs[0].Data.String(), jobs[1].Topic: jobs[1].Data.String()},
		map[string]string{first.Topic(): "1", second.Topic(): "3"})
	equal(t, ok(first.Status(ctx, jobs[0].ID)).Consumer, "both")
}

func TestOutboxShowsCopiesForAFullSubscriber(t *testing.T) {
	ctx, client, source := newQueue(t)
	full := client.Queue(uniqueName(t))
	must(t, full.Configure(ctx, api.QueueConfigureRequest{MessagesMax: api.Ptr[int64](1)}))
	ok(full.Publish(ctx, 1))
	must(t, source.Subscribe(ctx, full.Topic(), nil))
	ok(source.Publish(ctx, 2))
	outbox := ok(source.Outbox(ctx))[0]
	equal(t, []any{outbox.To, outbox.Count}, []any{full.Topic(), int64(1)})
	destinations := map[string]string{}
	for _, subscription := range ok(client.Subscriptions(ctx)) {
		destinations[subscription.Topic] = subscription.To
	}
	equal(t, destinations[source.Topic()], full.Topic())
}

func TestPausedTopicKeepsItsConsumerWaiting(t *testing.T) {
	ctx, _, queue := newQueue(t, 1)
	must(t, queue.Pause(ctx))
	result := inBackground(func() error {
		return errorOf(queue.Take(ctx, rukun.TakeOptions{Wait: rukun.Forever}))
	})
	eventually(t, "the consumer waits", func() bool {
		consumers := ok(queue.Consumers(ctx))
		return len(consumers) == 1 && consumers[0].Waiting == 1
	})
	must(t, queue.Resume(ctx))
	must(t, receive(t, result))
	equal(t, ok(queue.Info(ctx)).InFlight, 1)
}

func TestIteratorSettlesWhatTheLoopLeaves(t *testing.T) {
	ctx, _, queue := newQueue(t, "kept", "unsettled", "fetched")
	jobs := queue.Consume(ctx, rukun.ConsumeOptions{Max: 3})
	equal(t, jobs.Next(), true)
	kept := jobs.Job()
	kept.Keep()
	equal(t, jobs.Next(), true)
	jobs.Close()
	equal(t, jobs.Next(), false)
	must(t, jobs.Err())
	stats := ok(queue.Stats(ctx))
	equal(t, []int64{stats.InFlight, stats.Ready, stats.Failed}, []int64{1, 2, 1})
	must(t, kept.Ack(ctx))
}

func TestCancelledIteratorRequeuesWithoutAFailure(t *testing.T) {
	ctx, _, queue := newQueue(t, 1, 2)
	loopCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	jobs := queue.Consume(loopCtx, rukun.ConsumeOptions{Max: 2, Visibility: time.Hour, Keepalive: true})
	for jobs.Next() {
		cancel()
	}
	wantError(t, jobs.Err(), context.Canceled)
	eventually(t, "both jobs are ready", func() bool { return ok(queue.Stats(ctx)).Ready == 2 })
	equal(t, ok(queue.Stats(ctx)).Failed, 0)
}

func TestIteratorSkipsAFetchedJobThatWasRedelivered(t *testing.T) {
	racesTimer(t)
	ctx, _, queue := newQueue(t, 1, 2)
	jobs := queue.Consume(ctx, rukun.ConsumeOptions{Max: 2, Visibility: 400 * time.Millisecond,
		IdleTimeout: time.Millisecond})
	equal(t, jobs.Next(), true)
	must(t, jobs.Job().Ack(ctx))
	equal(t, takeOne(ctx, queue).Attempt, 2)
	equal(t, jobs.Next(), false)
	must(t, jobs.Err())
}

func TestTakeCancelledAroundADeliveryStrandsNothing(t *testing.T) {
	ctx, _, queue := newQueue(t, 1)
	for i := 0; i < 40; i++ {
		short, cancel := context.WithTimeout(ctx, time.Duration(i)*50*time.Microsecond)
		jobs, _ := queue.Take(short, rukun.TakeOptions{Wait: rukun.Forever, Visibility: time.Hour})
		cancel()
		for _, job := range jobs {
			wantError(t, job.Release(short), rukun.ErrUnknownOutcome)
		}
		must(t, takeOne(ctx, queue).Release(ctx))
	}
}

func TestKeepaliveExtendsMoreJobsThanOneRequestHolds(t *testing.T) {
	ctx, _, queue := newQueue(t, make([]any, 300)...)
	jobs := ok(queue.Take(ctx, rukun.TakeOptions{Max: 300, Visibility: time.Second, Keepalive: true}))
	dueTimes := func() (earliest, latest int64) {
		earliest = math.MaxInt64
		for _, m := range ok(queue.Peek(ctx, rukun.PeekOptions{Limit: 300})) {
			if m.DueAt < earliest {
				earliest = m.DueAt
			}
			if m.DueAt > latest {
				latest = m.DueAt
			}
		}
		return earliest, latest
	}
	for round := 0; round < 2; round++ {
		_, before := dueTimes()
		eventually(t, "every job is extended", func() bool {
			earliest, _ := dueTimes()
			return earliest > before
		})
	}
	ok(queue.Purge(ctx))
	for _, job := range jobs {
		receive(t, job.Context().Done())
		wantError(t, job.Err(), rukun.ErrGone)
	}
}

func TestKeepaliveContinuesWithAnExtendedTimeout(t *testing.T) {
	racesTimer(t)
	ctx, _, queue := newQueue(t, 1)
	job := ok(queue.Take(ctx, rukun.TakeOptions{Visibility: time.Hour, Keepalive: true}))[0]
	must(t, job.Extend(ctx, 300*time.Millisecond))
	first := ok(queue.Peek(ctx))[0].DueAt
	eventually(t, "the job is extended", func() bool { return ok(queue.Peek(ctx))[0].DueAt > first })
	job.StopKeepalive()
	equal(t, takeOne(ctx, queue).Attempt, 2)
}

func TestKeepaliveEndsWithItsJobOrClient(t *testing.T) {
	racesTimer(t)
	ctx, client, queue := newQueue(t, 1)
	must(t, queue.Configure(ctx, api.QueueConfigureRequest{VisibilityMs: 300}))
	equal(t, len(ok(queue.Take(ctx, rukun.TakeOptions{Keepalive: true}))), 1)
	var jobs []*rukun.Job
	eventually(t, "the dropped job is redelivered", func() bool {
		runtime.GC()
		jobs = ok(queue.Take(ctx, rukun.TakeOptions{Wait: 100 * time.Millisecond, Keepalive: true}))
		return len(jobs) == 1
	})
	must(t, jobs[0].Err())
	must(t, client.Close())
	receive(t, jobs[0].Context().Done())
	wantError(t, jobs[0].Err(), rukun.ErrClosed)
}

func TestScheduleInfoMatchesTheWholeName(t *testing.T) {
	ctx, client, queue := newQueue(t)
	name := uniqueName(t)
	schedule := client.Schedule(name + "report")
	spec := rukun.ScheduleSpec{Topic: queue.Topic(), Data: 1, Every: time.Hour, Missed: "all",
		SkipOverlap: true, Priority: 3, Group: "g", Tenant: "acme", TTL: time.Minute}
	next := ok(schedule.Set(ctx, spec))
	info := ok(schedule.Info(ctx))
	equal(t, []any{info.NextAt, info.Missed, info.Overlap, info.Priority, info.Group, info.Tenant, info.TTLMs},
		[]any{next.UnixMilli(), "all", "skip", int64(3), "g", "acme", int64(60000)})
	wantError(t, errorOf(client.Schedule(name).Info(ctx)), rukun.ErrNotFound)
	must(t, schedule.Pause(ctx))
	equal(t, ok(schedule.Set(ctx, spec)).IsZero(), true)
}

func TestLimiterWaitRespectsItsContext(t *testing.T) {
	ctx, client, _ := newQueue(t)
	limiter := client.Limiter(uniqueName(t), rukun.Limit{Rate: 1, Per: time.Hour, Burst: 2})
	equal(t, ok(limiter.Take(ctx, 0)).Remaining, 2)
	equal(t, ok(limiter.Wait(ctx, 2)), rukun.Decision{Allowed: true})
	denial, err := limiter.Wait(ctx, 1)
	wantError(t, err, rukun.ErrBusy)
	equal(t, denial.RetryAfter > testTimeout, true)

	unlimited, cancel := context.WithCancel(context.Background())
	time.AfterFunc(50*time.Millisecond, cancel)
	wantError(t, errorOf(limiter.Wait(unlimited, 1)), context.Canceled)
}

func TestQuotas(t *testing.T) {
	ctx, client, queue := newQueue(t)
	must(t, client.SetQuota(ctx, api.QuotaSetRequest{Prefix: queue.Topic(), ObjectsMax: 5}))
	equal(t, ok(client.Quotas(ctx, queue.Topic()))[0].ObjectsMax, 5)
	equal(t, ok(client.DeleteQuota(ctx, queue.Topic())), true)
	equal(t, len(ok(client.Quotas(ctx, queue.Topic()))), 0)
}
