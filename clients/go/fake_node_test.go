package rukun_test

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/internal/msgpack"
)

type fields = map[string]any

// fakeCluster responds to the handshake, to liveness pings and to keepalives by itself. The test scripts
// the responses to all other requests.
type fakeCluster struct {
	forwardsKeepalives atomic.Bool // the test responds to them

	t        *testing.T
	nodes    []string // RPC addresses of n0, n1, ...
	leader   atomic.Int64
	term     atomic.Int64
	frozen   atomic.Int64 // the node that ignores all input, or -1
	foreign  atomic.Int64 // the node that belongs to another cluster, or -1
	requests chan *fakeRequest
	events   chan *fakeRequest // subscriptions, after their response

	mu      sync.Mutex
	sockets []net.Conn
	isDown  bool
	edit    func(node int, document fields) // changes each cluster document
	token   string                          // if set, hello requires it
	hellos  map[int]int                     // by node
	closed  []any                           // the IDs of the closed sessions
}

// locked runs a function that uses the fields below mu.
func (f *fakeCluster) locked(use func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	use()
}

// stop closes all connections, and each new one until start is called.
func (f *fakeCluster) stop() {
	f.locked(func() {
		f.isDown = true
		for _, socket := range f.sockets {
			socket.Close()
		}
	})
}

func (f *fakeCluster) start(edit func(node int, document fields)) {
	f.locked(func() { f.isDown, f.edit = false, edit })
}

func (f *fakeCluster) hellosAt(node int) (count int) {
	f.locked(func() { count = f.hellos[node] })
	return count
}

type fakeRequest struct {
	node   int
	socket net.Conn
	id     any
	method string
	fields fields
}

func newFakeCluster(t *testing.T, size int) *fakeCluster {
	f := &fakeCluster{t: t, requests: make(chan *fakeRequest, 4096), events: make(chan *fakeRequest, 64)}
	f.hellos = map[int]int{}
	f.frozen.Store(-1)
	f.foreign.Store(-1)
	listeners := make([]net.Listener, size)
	for i := range listeners {
		listeners[i] = ok(net.Listen("tcp", "127.0.0.1:0"))
		f.nodes = append(f.nodes, listeners[i].Addr().String())
	}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	for node, listener := range listeners {
		node, listener := node, listener
		t.Cleanup(func() { listener.Close() })
		serving.Add(1)
		go func() {
			defer serving.Done()
			for socket, err := listener.Accept(); err == nil; socket, err = listener.Accept() {
				go f.serve(node, socket)
			}
		}()
	}
	return f
}

func (f *fakeCluster) connect(options ...rukun.Option) *rukun.Client {
	defaults := []rukun.Option{rukun.WithEndpoints("tcp://" + f.nodes[0]), rukun.WithDeadline(testTimeout)}
	client := ok(rukun.Connect(testContext(f.t), append(defaults, options...)...))
	f.t.Cleanup(func() { client.Close() })
	return client
}

func (f *fakeCluster) elect(node int64) {
	f.leader.Store(node)
	f.term.Add(1)
}

func (f *fakeCluster) serve(node int, socket net.Conn) {
	defer socket.Close()
	f.locked(func() {
		if f.sockets = append(f.sockets, socket); f.isDown {
			socket.Close()
		}
	})
	reader := msgpack.NewReader(socket, msgpack.MaxSize)
	for encoded, err := reader.Next(); err == nil; encoded, err = reader.Next() {
		var message []any
		if msgpack.Unmarshal(encoded, &message) != nil || len(message) != 4 || f.frozen.Load() == int64(node) {
			continue
		}
		r := &fakeRequest{node, socket, message[1], message[2].(string), message[3].([]any)[0].(fields)}
		isRejected := false
		f.locked(func() {
			if r.method == "hello" {
				f.hellos[node]++
				isRejected = f.token != "" && r.fields["token"] != f.token
			} else if r.method == "session.close" {
				f.closed = append(f.closed, r.fields["session"])
			}
		})
		switch {
		case isRejected:
			r.reject(rukun.ErrUnauthorized)
		case r.method == "hello" || r.method == "cluster.info":
			r.respond(f.document(node))
		case r.method == "session.open":
			r.respond(fields{"session": fmt.Sprint("s", r.fields["seq"]), "ttl_ms": r.fields["ttl_ms"]})
		case r.method == "queue.watch":
			// A worker sends it for any job that takes 100 ms. No job is cancelled here.
		case r.method == "events":
			r.respond(fields{"gap": r.fields["position"] == nil, "position": "a:0=1"})
			select {
			case f.events <- r:
			default:
			}
		case r.method == "session.keepalive" && !f.forwardsKeepalives.Load() || r.method == "session.close" || r.id == int64(0):
			r.respond(fields{})
		default:
			f.requests <- r
		}
	}
}

func (f *fakeCluster) document(node int) fields {
	var nodes, groups []any
	for i, address := range f.nodes {
		nodes = append(nodes, fields{"name": fmt.Sprint("n", i), "rpc": address, "up": true})
	}
	for id := 0; id < 2; id++ {
		groups = append(groups, fields{"id": id, "term": f.term.Load(), "leader": fmt.Sprint("n", f.leader.Load())})
	}
	document := fields{
		"cluster": fmt.Sprint(f.foreign.Load() == int64(node)), "node": fmt.Sprint("n", node), "nodes": nodes, "groups": groups,
		"slots": [][]int{{0, 4095, 1}}, "events": true, "message_bytes": 1 << 20, "message_depth": 16,
	}
	f.locked(func() {
		if f.edit != nil {
			f.edit(node, document)
		}
	})
	return document
}

// expect returns the next scripted request, which must have the given method.
func (f *fakeCluster) expect(method string) *fakeRequest {
	f.t.Helper()
	request := receive(f.t, f.requests)
	equal(f.t, request.method, method)
	return request
}

func (r *fakeRequest) send(message ...any)   { _, _ = r.socket.Write(ok(msgpack.Marshal(message))) }
func (r *fakeRequest) respond(result fields) { r.send(1, r.id, nil, result) }
func (r *fakeRequest) event(event fields)    { r.send(2, "event", []any{event}) }

func (r *fakeRequest) reject(code rukun.Code) {
	r.send(1, r.id, fields{"code": string(code), "outcome": "not_done", "detail": "scripted"}, nil)
}

func (r *fakeRequest) number(field string) int64 {
	value, _ := r.fields[field].(int64)
	return value
}
