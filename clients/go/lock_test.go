package rukun_test

import (
	"context"
	"errors"
	"math/rand"
	"sync/atomic"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

func awaitWaiters(t *testing.T, client *rukun.Client, name string, count int) {
	t.Helper()
	eventually(t, "the lock has its waiters", func() bool {
		var info api.LockInfoResponse
		must(t, client.Call(testContext(t), api.LockInfoRequest{Resource: name}, &info))
		return len(info.Waiters) == count
	})
}

func TestTheLockContextOutlivesTheAcquisitionAndEndsWithTheRelease(t *testing.T) {
	t.Parallel()
	type key struct{}
	client, name := newClient(t), uniqueName(t)
	ctx, cancel := context.WithCancel(context.WithValue(testContext(t), key{}, "trace"))
	lock := ok(client.Lock(ctx, name))
	cancel()
	must(t, lock.Context().Err())
	equal(t, lock.Context().Value(key{}), any("trace"))

	child, cancelChild := context.WithCancel(lock.Context())
	defer cancelChild()
	must(t, lock.Release(child))
	wantError(t, child.Err(), context.Canceled)
	wantError(t, lock.Release(testContext(t)), rukun.ErrNotOwner)
	ok(client.TryLock(testContext(t), name))
}

func TestAReleaseWithACancelledContextStillReleases(t *testing.T) {
	t.Parallel()
	client, name := newClient(t, rukun.WithSessionTTL(time.Hour)), uniqueName(t)
	ctx, cancel := context.WithCancel(testContext(t))
	lock := ok(client.Lock(ctx, name))
	cancel()
	wantOutcome(t, lock.Release(ctx), rukun.ErrCancelled, rukun.OutcomeUnknown)
	ok(client.Lock(testContext(t), name))
}

func TestWithLock(t *testing.T) {
	t.Parallel()
	client, ctx, name := newClient(t), testContext(t), uniqueName(t)
	failure := errors.New("the work failed")
	equal(t, client.WithLock(ctx, name, func(context.Context, *rukun.Lock) error { return failure }), failure)
	func() {
		defer func() { equal(t, recover(), any(failure)) }()
		_ = client.WithLock(ctx, name, func(context.Context, *rukun.Lock) error { panic(failure) }, rukun.Wait(0))
	}()
	err := client.WithLock(ctx, name, func(held context.Context, _ *rukun.Lock) error {
		must(t, client.Call(ctx, api.LockBreakRequest{Resource: name}, nil))
		<-held.Done()
		return held.Err()
	}, rukun.Wait(0))
	wantOutcome(t, err, rukun.ErrLockLost, rukun.OutcomeUnknown)
}

func TestReentryNeedsTheHoldersContext(t *testing.T) {
	t.Parallel()
	client, ctx, name := newClient(t), testContext(t), uniqueName(t)
	reenter := func(ctx context.Context) (*rukun.Lock, error) { return client.TryLock(ctx, name, rukun.Reentrant()) }
	must(t, client.WithLock(ctx, name, func(held context.Context, outer *rukun.Lock) error {
		inner := ok(reenter(held))
		equal(t, inner.Fence(), outer.Fence())
		must(t, inner.Release(held))
		wantError(t, errorOf(reenter(ctx)), rukun.ErrLockHeld)
		wantError(t, errorOf(reenter(rukun.WithHolder(held))), rukun.ErrLockHeld)
		return outer.Err()
	}, rukun.Reentrant()))

	// The context of another lock does not make parallel goroutines one owner.
	other := ok(client.Lock(ctx, name+"other")).Context()
	first := ok(reenter(other))
	wantError(t, errorOf(reenter(other)), rukun.ErrLockHeld)
	must(t, first.Release(ctx))

	holder := rukun.WithHolder(ctx)
	equal(t, ok(reenter(holder)).Fence(), ok(reenter(holder)).Fence())
}

func TestNestedLocksTakePartInDeadlockDetection(t *testing.T) {
	t.Parallel()
	client, ctx, name := newClient(t), testContext(t), uniqueName(t)
	a, b := ok(client.Lock(ctx, name+"a")), ok(client.Lock(ctx, name+"b"))
	waiting := inBackground(func() error { return errorOf(client.Lock(a.Context(), name+"b")) })
	awaitWaiters(t, client, name+"b", 1)
	wantError(t, errorOf(client.Lock(b.Context(), name+"a", rukun.Wait(testTimeout))), rukun.ErrDeadlock)
	must(t, b.Release(ctx))
	must(t, receive(t, waiting))
}

func TestInvalidLockOptions(t *testing.T) {
	t.Parallel()
	client, ctx, name := newClient(t), testContext(t), uniqueName(t)
	for _, option := range []rukun.LockOption{rukun.Lease(0), rukun.MaxHold(-1), rukun.Owner("")} {
		wantError(t, errorOf(client.Lock(ctx, name, option)), rukun.ErrOutOfBounds)
	}
	wantError(t, errorOf(client.Semaphore(ctx, name, 0)), rukun.ErrOutOfBounds)
	wantError(t, errorOf(client.LockAll(ctx, nil)), rukun.ErrOutOfBounds)
	wantError(t, errorOf(client.LockAll(ctx, []rukun.Resource{{Name: name}}, rukun.Shared())), rukun.ErrInvalid)
	wantError(t, errorOf(client.Election(name).Campaign(ctx, "", rukun.Reentrant())), rukun.ErrInvalid)
}

func TestCancelledGoroutinesNeitherOverlapNorLeakTheLock(t *testing.T) {
	t.Parallel()
	client, ctx, name := newClient(t, rukun.WithSessionTTL(time.Hour)), testContext(t), uniqueName(t)
	var holders atomic.Int64
	var workers []<-chan error
	for seed := int64(0); seed < 16; seed++ {
		random := rand.New(rand.NewSource(seed))
		workers = append(workers, inBackground(func() error {
			for i := 0; i < 25; i++ {
				limited, cancel := context.WithTimeout(ctx, time.Duration(random.Int63n(int64(10*time.Millisecond))))
				err := client.WithLock(limited, name, func(context.Context, *rukun.Lock) error {
					defer holders.Add(-1)
					if holders.Add(1) > 1 {
						return errors.New("two holders")
					}
					time.Sleep(100 * time.Microsecond)
					return nil
				})
				cancel()
				if err != nil && !errors.Is(err, context.DeadlineExceeded) {
					return err
				}
			}
			return nil
		}))
	}
	for _, worker := range workers {
		must(t, receive(t, worker))
	}
	ok(client.Lock(ctx, name))
}

func TestObserveAndResignTo(t *testing.T) {
	t.Parallel()
	client, ctx := newClient(t), testContext(t)
	election := client.Election(uniqueName(t))
	leadership := ok(election.Campaign(ctx, "a"))
	successor := inBackground(func() error { return errorOf(election.Campaign(ctx, "b=1")) })
	awaitWaiters(t, client, leadership.Name(), 1)
	wantError(t, leadership.ResignTo(ctx, "c"), rukun.ErrNotFound)
	var seen []string
	stop := errors.New("stop")
	equal(t, election.Observe(ctx, func(leader rukun.Leader) error {
		if seen = append(seen, leader.Value); len(seen) == 2 {
			return stop
		}
		return leadership.ResignTo(leadership.Context(), "b=1")
	}), stop)
	equal(t, seen, []string{"a", "b=1"})
	must(t, receive(t, successor))
}

// connectForLocks returns a client that loses no session and polls no lock during the test.
func (f *fakeCluster) connectForLocks() *rukun.Client {
	return f.connect(rukun.WithSessionTTL(time.Hour))
}

func startLock(ctx context.Context, client *rukun.Client, options ...rukun.LockOption) <-chan *rukun.Lock {
	locks := make(chan *rukun.Lock, 1)
	go func() {
		lock, _ := client.Lock(ctx, "a", options...)
		locks <- lock
	}()
	return locks
}

func (r *fakeRequest) grant(fence int64) { r.respond(fields{"fence": fence, "lease_ms": 3_600_000}) }

func (f *fakeCluster) lock(client *rukun.Client, fence int64, options ...rukun.LockOption) *rukun.Lock {
	locks := startLock(testContext(f.t), client, options...)
	f.expect("lock.acquire").grant(fence)
	return receive(f.t, locks)
}

func TestAGrantThatCrossesItsCancellationIsReleased(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	ctx, cancel := context.WithCancel(testContext(t))
	locks := startLock(ctx, f.connectForLocks())
	acquire := f.expect("lock.acquire")
	cancel()
	equal(t, receive(t, locks), nil)
	cancellation := f.expect("lock.cancel")
	equal(t, cancellation.number("seq"), acquire.number("seq"))
	cancellation.respond(fields{"granted": true, "fence": 7})
	release := f.expect("lock.release")
	equal(t, release.number("fence"), 7)
	release.respond(fields{})
}

func TestAWaitThatANodeCancelledAtADisconnectStartsAgain(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	locks := startLock(testContext(t), f.connectForLocks(), rukun.Wait(time.Minute))
	first := f.expect("lock.acquire")
	first.socket.Close()
	f.expect("lock.acquire").reject(rukun.ErrCancelled)
	again := f.expect("lock.acquire")
	equal(t, again.number("seq"), first.number("seq")+1)
	equal(t, again.number("wait_ms") < first.number("wait_ms"), true)
	again.reject(rukun.ErrWaitTimeout)
	equal(t, receive(t, locks), nil)
}

func TestAnEndlessWaitTakesSeveralRequests(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	locks := startLock(testContext(t), f.connectForLocks())
	f.expect("lock.acquire").reject(rukun.ErrWaitTimeout)
	f.expect("lock.acquire").grant(7)
	equal(t, receive(t, locks).Fence(), 7)
}

func TestALossThatOvertakesItsGrantIsNoticed(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.connectForLocks()
	done := inBackground(func() error { return errorOf(client.Lock(testContext(t), "a")) })
	acquire := f.expect("lock.acquire")
	acquire.event(fields{"kind": "lock.lost", "resource": "a", "owner": acquire.fields["owner"],
		"session": acquire.fields["session"], "fence": 7})
	acquire.grant(7)
	wantError(t, receive(t, done), rukun.ErrLockLost)
}

func TestAKeepaliveEndsTheLocksThatItLeavesOut(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.connect(rukun.WithSessionTTL(6 * time.Second))
	listed, broken, later := f.lock(client, 7), f.lock(client, 8), f.lock(client, 10)
	f.forwardsKeepalives.Store(true)
	f.expect("session.keepalive").respond(fields{"last_fence": 9, "locks": []any{fields{"fence": 7}}})
	receive(t, broken.Context().Done())
	must(t, listed.Err())
	must(t, later.Err())
}

func TestAGrantUnderAnEndedSessionIsAnError(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.connectForLocks()
	done := inBackground(func() error { return errorOf(client.Lock(testContext(t), "a")) })
	acquire := f.expect("lock.acquire")
	acquire.event(fields{"kind": "session.ended", "session": acquire.fields["session"]})
	acquire.grant(7)
	wantError(t, receive(t, done), rukun.ErrSessionExpired)
	must(t, f.lock(client, 8).Err())
}

func TestEventsResumeAfterADisconnectAndAGapIsChecked(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	lock := f.lock(f.connectForLocks(), 7)
	stream := receive(t, f.events)
	for stream.fields["session"] == nil {
		stream = receive(t, f.events)
	}
	stream.event(fields{"kind": "lock.lost", "fence": 3, "position": "a:0=5", "ordinal": 0})
	stream.socket.Close()
	stream = receive(t, f.events)
	equal(t, stream.fields["position"], any("a:0=5"))
	equal(t, stream.fields["ordinal"], any(int64(0)))
	must(t, lock.Err())
	stream.event(fields{"kind": "gap", "fence": 7})
	f.expect("lock.check").respond(fields{"held": false})
	receive(t, lock.Context().Done())
}

func TestALeaseExpiresByTheClientsClock(t *testing.T) {
	t.Parallel()
	client := newClient(t)
	lock := ok(client.Lock(testContext(t), uniqueName(t), rukun.Lease(time.Hour), rukun.Owner("no events")))
	done := lock.Context().Done()
	// The same owner shortens the lease through the generic call.
	renewal := api.LockRenewRequest{Resource: lock.Name(), Owner: lock.Owner(), LeaseMs: 300}
	must(t, client.Call(testContext(t), renewal, nil))
	receive(t, done)
	equal(t, lock.State(), rukun.StateLost)
	wantError(t, lock.Extend(testContext(t), time.Hour), rukun.ErrLockLost)
}

func TestAnExtensionCountsOnlyForAShorterOneInFlight(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	lock := f.lock(f.connectForLocks(), 7, rukun.Lease(time.Hour))
	extend := func(lease time.Duration) <-chan error {
		return inBackground(func() error { return lock.Extend(testContext(t), lease) })
	}
	extendByAnHour := func() time.Duration {
		done := extend(time.Hour)
		f.expect("lock.renew").grant(7)
		must(t, receive(t, done))
		return lock.Remaining()
	}
	done := extend(2 * time.Minute)
	shorter := f.expect("lock.renew")
	equal(t, lock.Remaining() < 2*time.Minute, true)
	equal(t, extendByAnHour() < 2*time.Minute, true)
	shorter.reject(rukun.ErrForbidden)
	wantError(t, receive(t, done), rukun.ErrForbidden)
	equal(t, extendByAnHour() > 50*time.Minute, true)
}

func TestAnAcquisitionThatRepeatsAGrantBeingReleasedStartsAgain(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.connectForLocks()
	first := f.lock(client, 7, rukun.Owner("o"))
	released := inBackground(func() error { return first.Release(testContext(t)) })
	release := f.expect("lock.release")
	locks := startLock(testContext(t), client, rukun.Owner("o"))
	f.expect("lock.acquire").grant(7)
	release.respond(fields{})
	f.expect("lock.acquire").grant(8)
	equal(t, receive(t, locks).State(), rukun.StateSafe)
	must(t, receive(t, released))
}

func TestLeadershipEndsBeforeATransferAndResumesIfThatIsRejected(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	leadership := rukun.Leadership{Lock: f.lock(f.connectForLocks(), 7)}
	done := inBackground(func() error { return leadership.ResignTo(testContext(t), "b") })
	f.expect("lock.info").respond(fields{"waiters": []any{fields{"owner": "c.1=b"}}})
	transfer := f.expect("lock.release")
	wantError(t, leadership.Context().Err(), context.Canceled)
	transfer.reject(rukun.ErrNotFound)
	wantError(t, receive(t, done), rukun.ErrNotFound)
	must(t, leadership.Context().Err())
}

func TestALossSparesAnotherGrantWithTheSameFence(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	locks := startLock(testContext(t), f.connectForLocks())
	acquire := f.expect("lock.acquire")
	// A cluster that starts again without data, as after Node.Reset, can repeat fencing tokens.
	acquire.event(fields{"kind": "lock.lost", "resource": "a", "owner": acquire.fields["owner"],
		"session": "an earlier session", "fence": 7})
	acquire.grant(7)
	must(t, receive(t, locks).Err())
}

func TestAContextThatEndsWithTheLockCanReleaseIt(t *testing.T) {
	t.Parallel()
	client, ctx, name := newClient(t), testContext(t), uniqueName(t)
	must(t, client.WithLock(ctx, name, func(held context.Context, lock *rukun.Lock) error {
		child, cancel := context.WithTimeout(held, testTimeout)
		defer cancel()
		return lock.Release(child)
	}))

	election := client.Election(name)
	leadership := ok(election.Campaign(ctx, "a"))
	successor := inBackground(func() error { return errorOf(election.Campaign(ctx, "b")) })
	awaitWaiters(t, client, leadership.Name(), 1)
	must(t, leadership.Run(ctx, func(held context.Context) error {
		child, cancel := context.WithTimeout(held, testTimeout)
		defer cancel()
		return leadership.ResignTo(child, "b")
	}))
	must(t, receive(t, successor))
}

func TestAReleaseKeepsTheDeadlineOfAContextThatEndsWithTheLock(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	lock := f.lock(f.connectForLocks(), 7)
	ctx, cancel := context.WithTimeout(lock.Context(), 100*time.Millisecond)
	defer cancel()
	wantError(t, lock.Release(ctx), context.DeadlineExceeded)
	f.expect("lock.release").respond(fields{})
}
