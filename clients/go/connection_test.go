package rukun_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

const patience = 100 * time.Millisecond

// watchedClient is a client that is quick to notice an outage.
type watchedClient struct {
	*rukun.Client
	t       *testing.T
	changes chan rukun.StateChange
}

func (f *fakeCluster) watch(options ...rukun.Option) watchedClient {
	changes := make(chan rukun.StateChange, 1024)
	// Connect would fail if a short deadline passed on a busy machine.
	options = append(options, rukun.WithLazyConnect(), rukun.WithPatience(patience),
		rukun.WithStateCallback(func(change rukun.StateChange) { changes <- change }))
	return watchedClient{f.connect(options...), f.t, changes}
}

// await skips the changes to other states.
func (c watchedClient) await(state rukun.ClientState) rukun.StateChange {
	c.t.Helper()
	for {
		if change := receive(c.t, c.changes); change.State == state {
			return change
		}
	}
}

func (f *fakeCluster) watchConnected(options ...rukun.Option) watchedClient {
	client := f.watch(options...)
	client.await(rukun.ClientConnected)
	return client
}

func replaced(_ int, document fields) { document["cluster"] = "new" }

func TestALazyClientReportsEachState(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	f.stop()
	equal(t, f.connect(rukun.WithLazyConnect(), rukun.WithPatience(time.Hour)).State(), rukun.ClientConnecting)
	client := f.watch()
	equal(t, receive(t, client.changes).State, rukun.ClientUnavailable)
	f.start(nil)
	change := receive(t, client.changes)
	equal(t, change, rukun.StateChange{State: rukun.ClientConnected, Reason: change.Reason, Cluster: "false"})
	f.stop()
	change = receive(t, client.changes)
	equal(t, []any{change.State, client.State()}, []any{rukun.ClientUnavailable, rukun.ClientUnavailable})
	equal(t, strings.Contains(change.Reason, f.nodes[0]), true)
	must(t, client.Close())
	equal(t, receive(t, client.changes).State, rukun.ClientClosed)
}

func TestAStateCallbackCanCloseItsClient(t *testing.T) {
	t.Parallel()
	clients, closed := make(chan *rukun.Client, 1), make(chan rukun.ClientState)
	clients <- newFakeCluster(t, 1).connect(rukun.WithStateCallback(func(change rukun.StateChange) {
		if change.State == rukun.ClientConnected {
			client := <-clients
			client.Close()
			closed <- client.State()
		}
	}))
	equal(t, receive(t, closed), rukun.ClientClosed)
}

func TestAConnectionBelongsToTheNodeThatHelloNames(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 2)
	f.start(func(_ int, document fields) { // n0 advertises the address of n1
		document["nodes"].([]any)[0].(fields)["rpc"] = f.nodes[1]
	})
	startCall(testContext(t), f.connect(), put)
	request := f.expect("cache.put")
	equal(t, []any{request.node, request.fields["forward"]}, []any{0, false})
}

func TestTheClientLeavesANodeWithoutAQuorumOnlyAtASharedAddress(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 3)
	f.start(func(_ int, document fields) { // n2 advertises the address of n1
		document["quorum"] = false
		document["nodes"].([]any)[2].(fields)["rpc"] = f.nodes[1]
	})
	client := f.watch()
	client.await(rukun.ClientUnavailable)
	eventually(t, "the client has dialed the shared address again", func() bool { return f.hellosAt(1) >= 2 })
	before := f.hellosAt(0)
	eventually(t, "it has done so twice more", func() bool { return f.hellosAt(1) >= 4 })
	equal(t, f.hellosAt(0), before)
	f.start(nil)
	client.await(rukun.ClientConnected)
}

func TestAnEmptyNodeAtAnEndpointIsRejected(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 2)
	client := f.watchConnected()
	f.stop()
	client.await(rukun.ClientUnavailable)
	f.start(func(node int, document fields) {
		document["cluster"], document["nodes"] = f.nodes[node], document["nodes"].([]any)[node:node+1]
	})
	before := f.hellosAt(0)
	eventually(t, "the client has dialed again", func() bool { return f.hellosAt(0) > before+1 })
	f.start(nil)
	equal(t, receive(t, client.changes).Cluster, "false")
}

func TestASwitchEndsLocksAndPositionsAndIsFinal(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.watchConnected(rukun.WithSessionTTL(time.Hour))
	held, leased := f.lock(client.Client, 1), f.lock(client.Client, 2, rukun.Lease(time.Hour))
	get := func() any {
		done := startCall(testContext(t), client.Client, api.CacheGetRequest{Key: "k"})
		request := f.expect("cache.get")
		request.respond(fields{"position": "a:1=5"})
		must(t, receive(t, done))
		return request.fields["position"]
	}
	equal(t, []any{get(), get()}, []any{nil, "a:1=5"})
	f.stop()
	f.start(replaced)
	change := client.await(rukun.ClientConnected)
	equal(t, []any{change.Cluster, change.Switched}, []any{"new", true})
	equal(t, []any{held.State(), leased.State(), get()}, []any{rukun.StateLost, rukun.StateLost, nil})

	f.stop()
	equal(t, client.await(rukun.ClientUnavailable).Switched, false)
	f.start(nil)
	before := f.hellosAt(0)
	eventually(t, "the client has rejected its first cluster", func() bool { return f.hellosAt(0) > before+1 })
	equal(t, client.State(), rukun.ClientUnavailable)
}

func writeFile(t *testing.T, path, content string) {
	must(t, os.WriteFile(path, []byte(content), 0o600))
}

func TestATokenFileIsReadAgainAfterARejection(t *testing.T) {
	f, path := newFakeCluster(t, 1), filepath.Join(t.TempDir(), "token")
	t.Setenv("RUKUN_TOKEN", "")
	t.Setenv("RUKUN_TOKEN_FILE", path)
	writeFile(t, path, "\ufefffirst\r\n")
	f.locked(func() { f.token = "first" })
	client := f.connect()
	done := startCall(testContext(t), client, put)
	f.expect("cache.put").reject(rukun.ErrUnauthorized)
	wantError(t, receive(t, done), rukun.ErrUnauthorized)

	writeFile(t, path, "second\n")
	f.locked(func() { f.token = "second" })
	done = startCall(testContext(t), client, put)
	rejected := f.expect("cache.put")
	rejected.reject(rukun.ErrUnauthorized)
	repeated := f.expect("cache.put")
	repeated.respond(fields{})
	must(t, receive(t, done))
	equal(t, repeated.socket == rejected.socket, false)

	t.Setenv("RUKUN_TOKEN", "takes.precedence")
	wantError(t, errorOf(rukun.Connect(testContext(t), rukun.WithEndpoints("tcp://"+f.nodes[0]))), rukun.ErrUnauthorized)
}

func TestATokenCallbackIsAskedAgainAfterARejectedHello(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	f.locked(func() { f.token = "new" })
	var isRotated atomic.Bool
	client := f.connect(rukun.WithTokenFunc(func(context.Context) (string, error) {
		if isRotated.Swap(true) {
			return "new", nil
		}
		return "old", nil
	}))
	equal(t, client.State(), rukun.ClientConnected)
}

func TestAMissingTokenNamesItsCause(t *testing.T) {
	t.Parallel()
	f, directory := newFakeCluster(t, 1), t.TempDir()
	file := func(name, content string) rukun.Option {
		writeFile(t, filepath.Join(directory, name), content)
		return rukun.WithTokenFile(filepath.Join(directory, name))
	}
	for want, option := range map[string]rukun.Option{
		"missing: no such file": rukun.WithTokenFile(filepath.Join(directory, "missing")),
		`blank" is empty`:       file("blank", "\ufeff\r\n"),
		"longer than 255 bytes": file("long", strings.Repeat("x", 256)),
		"callback: vault is sealed": rukun.WithTokenFunc(func(context.Context) (string, error) {
			return "", errors.New("vault is sealed")
		}),
	} {
		_, err := rukun.Connect(testContext(t), rukun.WithEndpoints("tcp://"+f.nodes[0]), option)
		if !errors.Is(err, rukun.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTheCallHookSeesEachCallOnceAndNoKeepalive(t *testing.T) {
	t.Parallel()
	type key struct{}
	f, ctx := newFakeCluster(t, 1), context.WithValue(testContext(t), key{}, "span")
	calls := make(chan []any, 64)
	client := f.connect(rukun.WithSessionTTL(time.Hour), rukun.WithCallHook(func(ctx context.Context, call rukun.CallInfo) {
		calls <- []any{call.Operation, ctx.Value(key{}), call.Duration > 0, errors.Is(call.Err, rukun.ErrFull)}
	}))
	done := inBackground(func() error {
		lock := ok(client.Lock(ctx, "a"))
		jobs := ok(client.Queue("a").Take(ctx, rukun.TakeOptions{Keepalive: true, Visibility: 100 * time.Millisecond}))
		<-jobs[0].Context().Done()
		runtime.KeepAlive(jobs) // The keepalive of a collected job stops.
		_ = lock.Release(ctx)
		return client.Call(ctx, put, nil)
	})
	f.expect("lock.acquire").reject(rukun.ErrWaitTimeout)
	f.expect("lock.acquire").grant(1)
	f.expect("queue.consume").respond(fields{"messages": []any{fields{"id": "d1"}}})
	f.expect("queue.extend").respond(fields{"results": []any{fields{"id": "d1", "code": "gone"}}})
	f.expect("lock.release").respond(fields{})
	f.expect("cache.put").reject(rukun.ErrUnavailable)
	f.expect("cache.put").reject(rukun.ErrFull)
	wantError(t, receive(t, done), rukun.ErrFull)
	must(t, client.Close())
	for _, operation := range []string{"lock.acquire", "queue.consume", "lock.release", "cache.put"} {
		equal(t, receive(t, calls), []any{operation, "span", true, operation == "cache.put"})
	}
	equal(t, len(calls), 0)
}
