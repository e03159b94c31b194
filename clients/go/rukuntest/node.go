// Package rukuntest starts a real Rukun node for the tests of programs that use Rukun.
//
// The node is a single-node cluster on free ports, with a temporary data directory. It exits with
// the tests, even if their process is killed. The package runs the binary that the RUKUND
// environment variable names, or else rukund from PATH.
package rukuntest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"rukun.invalid/rukun"
)

const (
	startTimeout = 30 * time.Second
	// The watchdog's input closes when the test process exits, however that happens. It ignores
	// the signals that a terminal or a CI runner sends to the whole process group.
	watchdogScript = `trap '' INT TERM HUP QUIT; read -r _; kill -9 "$0"; rm -rf "$1"`
)

// Node is a running node. Reset and Close must not be called concurrently.
type Node struct {
	// RPC and HTTP are the node's addresses, as host:port.
	RPC, HTTP string

	peer      string
	binary    string
	flags     []string
	directory string
	stop      func()
}

// Start starts a node that is closed at the end of the test. The flags are passed to rukund.
func Start(t testing.TB, flags ...string) *Node {
	t.Helper()
	node, err := NewNode(flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Close)
	return node
}

// NewNode starts a node that the caller must close, for example in TestMain.
func NewNode(flags ...string) (*Node, error) {
	binary, err := findBinary()
	if err != nil {
		return nil, err
	}
	directory, err := os.MkdirTemp("", "rukun-")
	if err != nil {
		return nil, err
	}
	node := &Node{binary: binary, flags: flags, directory: directory}
	// Another process may take a port before the node binds it.
	for attempt := 0; attempt < 3; attempt++ {
		if err = freeAddresses(&node.RPC, &node.HTTP, &node.peer); err != nil {
			break
		}
		if err = node.start(); err == nil {
			return node, nil
		}
	}
	node.Close()
	return nil, err
}

// Endpoint returns the endpoint to connect to. It selects plaintext even if RUKUN_CA is set.
func (n *Node) Endpoint() string { return "tcp://" + n.RPC }

// Client returns a new client of the node, which is closed at the end of the test. It ignores the
// RUKUN_ENDPOINTS, RUKUN_CLUSTER, RUKUN_TOKEN, RUKUN_TOKEN_FILE and RUKUN_CA variables.
func (n *Node) Client(t testing.TB, options ...rukun.Option) *rukun.Client {
	t.Helper()
	defaults := []rukun.Option{rukun.WithEndpoints(n.Endpoint()), rukun.WithToken(""), rukun.WithCluster("")}
	client, err := rukun.Connect(context.Background(), append(defaults, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// Reset restarts the node without data, at the same addresses. Open clients switch to it after
// 2 seconds. After Close, it starts the node again.
func (n *Node) Reset() error {
	n.kill()
	return n.start()
}

// Close stops the node and deletes its data. It can be called more than once.
func (n *Node) Close() {
	n.kill()
	_ = os.RemoveAll(n.directory)
}

func (n *Node) kill() {
	if n.stop != nil {
		n.stop()
		n.stop = nil
	}
}

func (n *Node) start() error {
	data, logPath := filepath.Join(n.directory, "data"), filepath.Join(n.directory, "log")
	if err := os.RemoveAll(n.directory); err != nil {
		return err
	}
	if err := os.Mkdir(n.directory, 0o700); err != nil {
		return err
	}
	log, err := os.Create(logPath)
	if err != nil {
		return err
	}
	defer log.Close()
	arguments := []string{"--data", data, "--http", n.HTTP, "--rpc", n.RPC, "--peer", n.peer}
	process := exec.Command(n.binary, append(arguments, n.flags...)...)
	process.Stdout, process.Stderr, process.Env = log, log, environment()
	if err := process.Start(); err != nil {
		return fmt.Errorf("cannot start rukund: %w", err)
	}
	exited := make(chan struct{})
	go func() {
		_ = process.Wait()
		close(exited)
	}()

	stopWatchdog, err := startWatchdog(process.Process.Pid, n.directory)
	n.stop = func() {
		stopWatchdog()
		_ = process.Process.Kill()
		<-exited
	}
	if err == nil {
		err = n.waitUntilReady(exited)
	}
	if err != nil {
		n.kill()
		return fmt.Errorf("%s failed to start: %w\n%s", n.binary, err, tail(logPath))
	}
	return nil
}

func startWatchdog(pid int, directory string) (stop func(), err error) {
	watchdog := exec.Command("/bin/sh", "-c", watchdogScript, strconv.Itoa(pid), directory)
	if _, err = watchdog.StdinPipe(); err == nil {
		err = watchdog.Start()
	}
	if err != nil {
		return func() {}, err
	}
	// The goroutine also keeps the garbage collector from closing the pipe.
	done := make(chan struct{})
	go func() {
		_ = watchdog.Wait()
		close(done)
	}()
	return func() {
		_ = watchdog.Process.Kill()
		<-done
	}, nil
}

func (n *Node) waitUntilReady(exited <-chan struct{}) error {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for deadline := time.Now().Add(startTimeout); time.Now().Before(deadline); {
		if response, err := client.Get("http://" + n.HTTP + "/readyz"); err == nil {
			_, _ = io.Copy(io.Discard, response.Body)
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return nil
			}
		}
		select {
		case <-exited:
			return errors.New("the process exited")
		case <-time.After(5 * time.Millisecond):
		}
	}
	return fmt.Errorf("not ready after %s", startTimeout)
}

func findBinary() (string, error) {
	if path := os.Getenv("RUKUND"); path != "" {
		return path, nil
	}
	path, err := exec.LookPath("rukund")
	if err != nil {
		return "", errors.New("rukund not found in PATH; install it, or set RUKUND to its path")
	}
	return path, nil
}

// environment leaves out the shell's Rukun settings, which belong to another cluster.
func environment() []string {
	variables := []string{"RUKUND_BOOTSTRAP_WAIT_MS=1"}
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "RUKUN_") && !strings.HasPrefix(variable, "RUKUND_") &&
			!strings.HasPrefix(variable, "NOTIFY_SOCKET=") {
			variables = append(variables, variable)
		}
	}
	return variables
}

func freeAddresses(addresses ...*string) error {
	for _, address := range addresses {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		defer listener.Close() // Held until the end, so that the ports differ.
		*address = listener.Addr().String()
	}
	return nil
}

func tail(path string) []byte {
	const size = 2000
	text, _ := os.ReadFile(path)
	if len(text) > size {
		return text[len(text)-size:]
	}
	return text
}
