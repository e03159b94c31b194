// Package transport implements a pipelined msgpack-rpc connection to one node.
package transport

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/msgpack"
)

// The kinds of messages.
const (
	kindRequest      = 0
	kindResponse     = 1
	kindNotification = 2
)

const (
	writeChunkSize = 64 << 10
	maxKeptBuffer  = 256 << 10
	flushTimeout   = 200 * time.Millisecond
)

var (
	// ErrNotSent means that the connection is closed or full, so the request needs another one.
	ErrNotSent = errors.New("the request was not sent")
	// ErrResponseTooLarge is the Err of a reply that was skipped.
	ErrResponseTooLarge = errors.New("response exceeds 64 MiB; request fewer items at once")
	// ErrCancelled is the Err of a reply that the node will not send, because of Cancel.
	ErrCancelled = errors.New("the request was cancelled")
)

// Rejection is the error for a request that the node would close the connection for.
type Rejection struct{ api.Problem }

func (r *Rejection) Error() string { return r.Detail }

// Fields are encoded map entries without the header of the map.
type Fields struct {
	Data  []byte
	Count int
}

// AddString appends an entry with a string value.
func (f *Fields) AddString(key, value string) {
	f.Data, f.Count = msgpack.AppendString(msgpack.AppendString(f.Data, key), value), f.Count+1
}

// AddInt appends an entry with an integer value.
func (f *Fields) AddInt(key string, value int64) {
	f.Data, f.Count = msgpack.AppendInt(msgpack.AppendString(f.Data, key), value), f.Count+1
}

// AddBool appends an entry with a boolean value.
func (f *Fields) AddBool(key string, value bool) {
	f.Data, f.Count = msgpack.AppendBool(msgpack.AppendString(f.Data, key), value), f.Count+1
}

// Request is one attempt of a call. Its parameter map is the union of Fields and Extra.
type Request struct {
	Method        string
	Fields, Extra Fields
	Depth         int  // how deeply containers nest in the values of the fields
	Waits         bool // a long poll, whose response is not due at once
	MaxWaits      int  // if positive, it is not sent when this many long polls are pending
	// IsHeld lets it wait for the connection's next request, or for Flush.
	IsHeld bool
}

// Reply is the end of a request. Exactly one field is set.
type Reply struct {
	Result  []byte
	Problem *api.Problem
	Err     error
}

type pendingRequest struct {
	handle func(Reply)
	waits  bool
}

// Conn is a connection whose methods never block, except Close.
type Conn struct {
	socket  *net.TCPConn
	stream  net.Conn // the socket, or TLS over it
	onEvent func(*Conn, []byte) error
	onClose func(*Conn, *Failure)

	// Set by the handshake.
	node, token       string
	hasEvents         bool
	maxSize, maxDepth int

	wakeWriter chan struct{}
	writerDone chan struct{}
	readerDone chan struct{}
	unwritten  atomic.Int64 // of the batch that is being written
	heard      atomic.Bool  // bytes have arrived since the last liveness tick

	mu       sync.Mutex
	out      []byte
	nextID   uint64
	pending  map[uint64]pendingRequest
	waits    int
	closed   bool
	failure  *Failure
	liveness liveness
}

func startConn(socket *net.TCPConn, stream net.Conn, dialer *Dialer) *Conn {
	c := &Conn{
		socket: socket, stream: stream, onEvent: dialer.OnEvent, onClose: dialer.OnClose,
		maxSize: 16 << 20, maxDepth: 64,
		wakeWriter: make(chan struct{}, 1), writerDone: make(chan struct{}), readerDone: make(chan struct{}),
		nextID: pingID + 1, pending: map[uint64]pendingRequest{},
	}
	go c.writeLoop()
	go c.readLoop()
	return c
}

// Node returns the name of the node.
func (c *Conn) Node() string { return c.node }

// HasToken reports whether the connection was opened with this token.
func (c *Conn) HasToken(token string) bool { return c.token == token }

// HasEvents reports whether the node can send lock and session events.
func (c *Conn) HasEvents() bool { return c.hasEvents }

// Load returns the number of pending long polls, and whether the connection is open.
func (c *Conn) Load() (waits int, open bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.waits, !c.closed
}

// Send queues a request and returns its ID, or ErrNotSent or a *Rejection. The connection's
// goroutine later calls handle once, which must not block.
func (c *Conn) Send(request *Request, handle func(Reply)) (uint64, error) {
	const envelopeDepth = 3 // [0, id, method, [{...}]]
	if depth := request.Depth + envelopeDepth; depth > c.maxDepth {
		return 0, &Rejection{api.Problem{Code: "invalid", Detail: fmt.Sprintf(
			"value is nested too deeply: the request has %d levels, %s accepts at most %d", depth, c.node, c.maxDepth)}}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || request.Waits && request.MaxWaits > 0 && c.waits >= request.MaxWaits {
		return 0, ErrNotSent
	}
	id, start := c.nextID, len(c.out)
	c.out = appendRequestHeader(c.out, id, request.Method, request.Fields.Count+request.Extra.Count)
	if size := len(c.out) - start + len(request.Fields.Data) + len(request.Extra.Data); size > c.maxSize {
		c.out = c.out[:start]
		return 0, &Rejection{api.Problem{Code: "too_large", Detail: fmt.Sprintf(
			"request of %d bytes is too large: %s accepts at most %d; send less at once", size, c.node, c.maxSize)}}
	}
	c.out = append(append(c.out, request.Fields.Data...), request.Extra.Data...)
	c.nextID++
	c.pending[id] = pendingRequest{handle, request.Waits}
	if request.Waits {
		c.waits++
	}
	c.expectResponse(request.Waits)
	if !request.IsHeld {
		c.signalWriter()
	}
	return id, nil
}

// Flush writes the requests that are held.
func (c *Conn) Flush() { c.signalWriter() }

func appendRequestHeader(out []byte, id uint64, method string, fieldCount int) []byte {
	out = msgpack.AppendUint(msgpack.AppendArrayHeader(out, 4), kindRequest)
	out = msgpack.AppendString(msgpack.AppendUint(out, id), method)
	return msgpack.AppendMapHeader(msgpack.AppendArrayHeader(out, 1), fieldCount)
}

// Notify queues a notification whose parameter is a map.
func (c *Conn) Notify(method string, fields Fields) {
	c.notify(method, append(msgpack.AppendMapHeader(nil, fields.Count), fields.Data...))
}

func (c *Conn) notify(method string, parameter []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	c.out = msgpack.AppendUint(msgpack.AppendArrayHeader(c.out, 3), kindNotification)
	c.out = msgpack.AppendArrayHeader(msgpack.AppendString(c.out, method), 1)
	c.out = append(c.out, parameter...)
	c.signalWriter()
}

// Abandon cancels a request and discards its response.
func (c *Conn) Abandon(id uint64) {
	if c.take(id) == nil {
		return
	}
	c.notify("cancel", msgpack.AppendUint(nil, id))
	// Without this, a series of short waits would never lead to a ping.
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.expectResponse(false)
	}
}

// Cancel cancels a request. Its handler gets the response if that was already on its way, and
// ErrCancelled otherwise.
func (c *Conn) Cancel(id uint64) {
	c.notify("cancel", msgpack.AppendUint(nil, id))
	// A node does not confirm a cancellation, but it responds to a later ping after processing it.
	// If the ping cannot be sent, closing the connection ends the request.
	_, _ = c.Send(&ping, func(Reply) { c.deliver(id, Reply{Err: ErrCancelled}) })
}

// take removes a pending request and returns its handler, or nil.
func (c *Conn) take(id uint64) func(Reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	request := c.pending[id]
	delete(c.pending, id)
	if request.waits {
		c.waits--
	}
	return request.handle
}

func (c *Conn) deliver(id uint64, reply Reply) {
	if handle := c.take(id); handle != nil {
		handle(reply)
	}
}

func (c *Conn) signalWriter() {
	select {
	case c.wakeWriter <- struct{}{}:
	default:
	}
}

func (c *Conn) writeLoop() {
	defer close(c.writerDone)
	var batch []byte
	for closed := false; !closed; {
		<-c.wakeWriter
		runtime.Gosched() // lets the other runnable callers add their requests to this batch
		if cap(batch) > maxKeptBuffer {
			batch = nil
		}
		c.mu.Lock()
		batch, c.out, closed = c.out, batch[:0], c.closed
		c.mu.Unlock()
		for rest := batch; len(rest) > 0; {
			c.unwritten.Store(int64(len(rest)))
			chunk := rest
			if len(chunk) > writeChunkSize {
				chunk = chunk[:writeChunkSize]
			}
			if _, err := c.stream.Write(chunk); err != nil {
				return // the reader fails too, after reading the node's explanation
			}
			rest = rest[len(chunk):]
		}
		c.unwritten.Store(0)
	}
}

// fail closes the socket, upon which the reader ends the pending requests. The first failure wins.
func (c *Conn) fail(failure *Failure) *Failure {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failure == nil {
		c.failure = failure
	}
	c.closed = true
	c.liveness.stop()
	c.signalWriter()
	c.socket.Close()
	return c.failure
}

// Close writes what is queued, closes the connection and waits for its goroutines.
func (c *Conn) Close() {
	c.mu.Lock()
	c.closed = true
	c.signalWriter()
	c.mu.Unlock()
	_ = c.socket.SetWriteDeadline(time.Now().Add(flushTimeout))
	<-c.writerDone
	c.fail(&Failure{NotReady, "closed by the client"})
	<-c.readerDone
}
