package rukun_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

func TestOptionsOverrideTheEnvironment(t *testing.T) {
	node, ctx := sharedNode(t), testContext(t)
	t.Setenv("RUKUN_ENDPOINTS", `"http://`+node.HTTP+`"`)
	t.Setenv("RUKUN_CA", "unused, because the endpoint selects plaintext")
	t.Setenv("RUKUN_TOKEN", strings.Repeat("x", 300))
	wantError(t, errorOf(rukun.Connect(ctx)), rukun.ErrOutOfBounds)
	must(t, ok(rukun.Connect(ctx, rukun.WithToken(""))).Close())
	wantError(t, errorOf(rukun.Connect(ctx, rukun.WithToken(""), rukun.WithEndpoints())), rukun.ErrInvalid)
}

func TestANilTLSConfigDoesNotDisableTLS(t *testing.T) {
	t.Setenv("RUKUN_CA", filepath.Join(t.TempDir(), "missing.pem"))
	_, err := rukun.Connect(testContext(t), rukun.WithEndpoints(sharedNode(t).RPC), rukun.WithTLSConfig(nil))
	wantError(t, err, rukun.ErrInvalid)
	equal(t, strings.Contains(err.Error(), "missing.pem"), true)
}

func TestPrintingAClientDoesNotRevealItsToken(t *testing.T) {
	t.Parallel()
	client := newFakeCluster(t, 1).connect(rukun.WithToken("app.confidential"), rukun.WithName("importer"))
	for _, verb := range []string{"%v", "%+v", "%#v", "%s"} {
		if text := fmt.Sprintf(verb, client); strings.Contains(text, "confidential") || !strings.Contains(text, "importer") {
			t.Errorf("%s prints %.200s", verb, text)
		}
	}
}

func TestConnectErrors(t *testing.T) {
	t.Parallel()
	node, secret := sharedNode(t), strings.Repeat("abcdefghij234", 4)
	for want, option := range map[string]rukun.Option{
		"WithDeadline: 0s is out of range":      rukun.WithDeadline(0),
		"WithSessionTTL: 999ms is out of range": rukun.WithSessionTTL(999 * time.Millisecond),
		"at most 127 bytes":                     rukun.WithName(strings.Repeat("n", 128)),
		"with WithTLSConfig":                    rukun.WithTLSConfig(&tls.Config{}),
		`"app.*****`:                            rukun.WithEndpoints("app." + secret + ":0"),
		"the port does not use TLS":             rukun.WithEndpoints("tls://"+node.RPC, "https://"+node.HTTP),
	} {
		ctx := testContext(t)
		_, err := rukun.Connect(ctx, rukun.WithEndpoints(node.Endpoint()), rukun.WithDeadline(time.Minute), option)
		if err == nil || !strings.Contains(err.Error(), want) || ctx.Err() != nil {
			t.Errorf("got %v, want %q at once", err, want)
		}
	}
}

func TestConnectFindsTheProtocolOfAPort(t *testing.T) {
	t.Parallel()
	for _, endpoint := range []string{"tcp://" + sharedNode(t).HTTP, "http://" + sharedNode(t).RPC} {
		must(t, newClient(t, rukun.WithEndpoints(endpoint)).Call(testContext(t), api.LockListRequest{}, nil))
	}
}

func TestConnectEndsWithItsContext(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	f.frozen.Store(0)
	ctx, cancel := context.WithTimeout(testContext(t), 100*time.Millisecond)
	defer cancel()
	wantError(t, errorOf(rukun.Connect(ctx, rukun.WithEndpoints("tcp://"+f.nodes[0]))), context.DeadlineExceeded)
}

// This test is not parallel, so no other client exists.
func TestCloseEndsCallsLocksAndGoroutines(t *testing.T) {
	client, ctx, name := newClient(t, rukun.WithSessionTTL(time.Hour)), testContext(t), uniqueName(t)
	held, leased := ok(client.Lock(ctx, name)), ok(client.Lock(ctx, name+"leased", rukun.Lease(time.Hour)))
	waiting := inBackground(func() error { return errorOf(client.Lock(ctx, name)) })
	consuming := startCall(ctx, client, api.QueueConsumeRequest{Topic: name, WaitMs: 60_000})
	awaitWaiters(t, client, name, 1)
	must(t, client.Close())
	must(t, client.Close())

	wantError(t, receive(t, waiting), rukun.ErrClosed)
	wantError(t, receive(t, consuming), rukun.ErrClosed)
	wantOutcome(t, client.Call(ctx, put, nil), rukun.ErrClosed, rukun.OutcomeNotDone)
	wantError(t, held.Context().Err(), context.Canceled)
	equal(t, leased.State(), rukun.StateLost)
	eventually(t, "the client's goroutines have ended", func() bool {
		stacks := make([]byte, 1<<20)
		text := string(stacks[:runtime.Stack(stacks, true)])
		return !strings.Contains(text, "rukun/internal/") && !strings.Contains(text, "rukun.invalid/rukun.")
	})
	ok(newClient(t).Lock(ctx, name))
}
