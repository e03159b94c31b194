package rukun_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/rukuntest"
)

// testTimeout only ends a test that would otherwise hang.
const testTimeout = 30 * time.Second

var shared struct {
	once sync.Once
	node *rukuntest.Node
	err  error
}

func TestMain(m *testing.M) {
	code := m.Run()
	if shared.node != nil {
		shared.node.Close()
	}
	os.Exit(code)
}

// sharedNode returns the node of all tests that do not stop it. They must use unique names.
func sharedNode(t testing.TB) *rukuntest.Node {
	t.Helper()
	shared.once.Do(func() { shared.node, shared.err = rukuntest.NewNode() })
	must(t, shared.err)
	return shared.node
}

func newClient(t testing.TB, options ...rukun.Option) *rukun.Client {
	t.Helper()
	return sharedNode(t).Client(t, options...)
}

func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

var lastName atomic.Int64

func uniqueName(t testing.TB) string { return fmt.Sprintf("%s-%d.", t.Name(), lastName.Add(1)) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ok returns a result, and panics on an error.
func ok[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func errorOf[T any](_ T, err error) error { return err }

func equal[T any](t testing.TB, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

func wantError(t testing.TB, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

// racesTimer marks a test that fails if the machine stalls while a real timer runs.
func racesTimer(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("races a timer")
	}
}

func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func receive[T any](t testing.TB, channel <-chan T) T {
	t.Helper()
	timer := time.NewTimer(testTimeout)
	defer timer.Stop()
	select {
	case value := <-channel:
		return value
	case <-timer.C:
		t.Fatal("timed out waiting for a channel")
		panic("unreachable")
	}
}

// inBackground runs a function in a goroutine, and delivers its result.
func inBackground(run func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- run() }()
	return result
}
