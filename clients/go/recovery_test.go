package rukun_test

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

func TestOnlyAResponseFromTheLogEndsTrouble(t *testing.T) {
	t.Parallel()
	for _, request := range []api.Request{api.CacheGetRequest{Key: "k"}, api.LimitTakeRequest{Name: "l", Rate: 1}} {
		f := newFakeCluster(t, 1)
		f.start(func(_ int, document fields) { document["quorum"] = false })
		client := f.watch()
		client.await(rukun.ClientUnavailable)
		done := startCall(testContext(t), client.Client, request)
		f.expect(request.Method()).respond(fields{})
		must(t, receive(t, done))
		must(t, client.Close())
		equal(t, []any{request.Method(), receive(t, client.changes).State}, []any{request.Method(), rukun.ClientClosed})
	}
}

func TestAClientLeavesAnEmptyNodeForALargerCluster(t *testing.T) {
	racesTimer(t)
	t.Parallel()
	f, changes := newFakeCluster(t, 2), make(chan rukun.StateChange, 16)
	f.frozen.Store(1)
	f.start(func(node int, document fields) {
		if node == 0 {
			document["cluster"], document["nodes"] = "empty", document["nodes"].([]any)[:1]
		}
	})
	client := f.connect(rukun.WithEndpoints("tcp://"+f.nodes[0], "tcp://"+f.nodes[1]),
		rukun.WithPatience(time.Hour), rukun.WithSessionTTL(time.Hour),
		rukun.WithStateCallback(func(change rukun.StateChange) { changes <- change }))
	equal(t, receive(t, changes).Cluster, "empty")
	held := f.lock(client, 1)
	time.Sleep(1500 * time.Millisecond) // the first attempt ends, and the client suspects an HTTP port
	f.frozen.Store(-1)
	resumed := time.Now()
	change := receive(t, changes)
	equal(t, time.Since(resumed) < 7500*time.Millisecond, true) // it has not needed a second refresh
	equal(t, change, rukun.StateChange{State: rukun.ClientConnected, Reason: change.Reason, Cluster: "false", Switched: true})
	equal(t, held.State(), rukun.StateLost)
}

func TestASwitchIsReportedOnceTheNewClusterServes(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.watchConnected()
	f.stop()
	client.await(rukun.ClientUnavailable)
	var documents atomic.Int64
	f.start(func(_ int, document fields) { document["cluster"], document["quorum"] = "new", documents.Add(1) > 3 })
	change := receive(t, client.changes)
	equal(t, []any{change.State, change.Cluster, change.Switched}, []any{rukun.ClientConnected, "new", true})
}

func withUnchangedToken() rukun.Option {
	return rukun.WithTokenFunc(func(context.Context) (string, error) { return "old", nil })
}

func TestWaitsOutlastALateToken(t *testing.T) {
	t.Parallel()
	seen := errors.New("seen")
	for name, wait := range map[string]func(context.Context, *rukun.Client) error{
		"lock": func(ctx context.Context, c *rukun.Client) error { return errorOf(c.Lock(ctx, "a")) },
		"finite semaphore": func(ctx context.Context, c *rukun.Client) error {
			return errorOf(c.Semaphore(ctx, "a", 2, rukun.Wait(time.Minute)))
		},
		"observer": func(ctx context.Context, c *rukun.Client) error {
			if err := c.Election("e").Observe(ctx, func(rukun.Leader) error { return seen }); err != seen {
				return err
			}
			return nil
		},
		"take": func(ctx context.Context, c *rukun.Client) error {
			return errorOf(c.Queue("q").Take(ctx, rukun.TakeOptions{Wait: time.Minute, Keepalive: true}))
		},
		"limiter": func(ctx context.Context, c *rukun.Client) error {
			return errorOf(c.Limiter("l", rukun.Limit{Rate: 1}).Wait(ctx, 1))
		},
	} {
		wait := wait
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, ctx := newFakeCluster(t, 1), testContext(t)
			client := f.watchConnected(withUnchangedToken())
			started, rejections := time.Now(), 0
			must(t, respondUntil(f, inBackground(func() error { return wait(ctx, client.Client) }), func(request *fakeRequest) {
				if rejections++; rejections <= 3 {
					request.reject(rukun.ErrUnauthorized)
					return
				}
				request.respond(fields{"fence": 1, "held": true, "allowed": true,
					"holders": []any{fields{"owner": "c=me", "fence": 1}}, "messages": []any{fields{"id": "d1"}}})
			}))
			equal(t, time.Since(started) > 300*time.Millisecond, true) // it pauses between attempts
		})
	}
}

func TestALockWaitOutlastsRejectedHandshakes(t *testing.T) {
	t.Parallel()
	f, path := newFakeCluster(t, 1), filepath.Join(t.TempDir(), "token")
	writeFile(t, path, "old")
	client := f.watchConnected(rukun.WithTokenFile(path))
	f.stop()
	f.locked(func() { f.token = "new" })
	f.start(nil)
	locks := startLock(testContext(t), client.Client)
	for i := 0; i < 3; i++ {
		wantError(t, client.Call(testContext(t), put, nil), rukun.ErrUnauthorized)
	}
	writeFile(t, path, "new")
	equal(t, respondUntil(f, locks, func(request *fakeRequest) { request.grant(1) }) != nil, true)
}

func TestARejectedTokenEndsOtherCalls(t *testing.T) {
	t.Parallel()
	f, ctx := newFakeCluster(t, 1), testContext(t)
	fixed, changing := f.watchConnected(rukun.WithToken("old")), f.watchConnected(withUnchangedToken())
	for _, call := range []func() error{
		func() error { return errorOf(fixed.Lock(ctx, "a")) },
		func() error { return errorOf(changing.TryLock(ctx, "a")) },
		func() error { return errorOf(changing.Lock(ctx, "a", rukun.Wait(shortDeadline))) },
		func() error { return errorOf(changing.Queue("q").Take(ctx)) },
	} {
		wantError(t, respondUntil(f, inBackground(call), func(r *fakeRequest) { r.reject(rukun.ErrUnauthorized) }), rukun.ErrUnauthorized)
	}
	f.locked(func() { f.token = "new" })
	wantError(t, errorOf(f.watch(withUnchangedToken()).Lock(ctx, "a")), rukun.ErrUnauthorized) // never connected
	must(t, ctx.Err())
}

func TestAWorkerOutlastsALateToken(t *testing.T) {
	t.Parallel()
	for method, result := range map[string]error{"queue.ack": nil, "queue.nack": errors.New("failed")} {
		f, result := newFakeCluster(t, 1), result
		startWorker(testContext(t), f.watchConnected(withUnchangedToken()).Queue("q"),
			rukun.WorkerOptions{Concurrency: 1, Visibility: time.Hour}, func(context.Context, *rukun.Job) error { return result })
		f.expect("queue.consume").reject(rukun.ErrUnauthorized)
		f.expect("queue.consume").respond(fields{"messages": []any{fields{"id": "d1"}}})
		first := f.expect(method)
		if result == nil {
			f.expect("queue.consume") // It leaves with the ack.
		}
		first.reject(rukun.ErrUnauthorized)
		f.expect(method).respond(fields{})
		if result != nil {
			f.expect("queue.consume")
		}
	}
}

func TestAReleaseOutlastsALateToken(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	lock := f.lock(f.watchConnected(withUnchangedToken(), rukun.WithSessionTTL(time.Hour)).Client, 1)
	done := inBackground(func() error { return lock.Release(testContext(t)) })
	f.expect("lock.release").reject(rukun.ErrUnauthorized)
	wantError(t, receive(t, done), rukun.ErrUnauthorized)
	f.expect("lock.release").reject(rukun.ErrUnauthorized)
	f.expect("lock.release").respond(fields{})
}

func TestARejectedTokenNamesItsSource(t *testing.T) {
	t.Parallel()
	f, path := newFakeCluster(t, 1), filepath.Join(t.TempDir(), "token")
	writeFile(t, path, "old")
	f.locked(func() { f.token = "new" })
	for want, option := range map[string]rukun.Option{
		path: rukun.WithTokenFile(path), "WithTokenFunc": withUnchangedToken(), "RUKUN_TOKEN": rukun.WithToken("old"),
	} {
		err := errorOf(rukun.Connect(testContext(t), rukun.WithEndpoints("tcp://"+f.nodes[0]), option))
		if text := err.Error(); !strings.Contains(text, want) || strings.Contains(text, "RUKUN_TOKEN") != (want == "RUKUN_TOKEN") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestALimiterWaitOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.watchConnected(rukun.WithDeadline(shortDeadline))
	limiter := client.Limiter("l", rukun.Limit{Rate: 1})
	f.stop()
	endless := inBackground(func() error { return errorOf(limiter.Wait(context.Background(), 1)) })
	finite, cancel := context.WithTimeout(context.Background(), 3*shortDeadline)
	defer cancel()
	wantError(t, errorOf(limiter.Wait(finite, 1)), context.DeadlineExceeded)
	f.start(nil)
	must(t, respondUntil(f, endless, func(request *fakeRequest) { request.respond(fields{"allowed": true}) }))
}

func TestAWaiterKeepsWaitingForASlowFill(t *testing.T) {
	racesTimer(t)
	t.Parallel()
	f, value := newFakeCluster(t, 1), 0
	client := f.connect()
	done := inBackground(func() error {
		return client.Cache("").Fill(testContext(t), "k", &value, func(context.Context) (any, error) { return 1, nil },
			rukun.FillOptions{Wait: 10 * time.Second})
	})
	f.expect("cache.get").respond(fields{})
	waiting := f.expect("cache.get")
	time.Sleep(5100 * time.Millisecond) // more than half of the wait
	waiting.respond(fields{})
	must(t, respondUntil(f, done, func(request *fakeRequest) { request.respond(fields{"found": true, "value": 2}) }))
	equal(t, value, 2)
}
