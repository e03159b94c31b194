package rukun

import (
	"context"
	"errors"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/cluster"
	"rukun.invalid/rukun/internal/msgpack"
	"rukun.invalid/rukun/internal/slot"
	"rukun.invalid/rukun/internal/transport"
)

const (
	// maxWait is the longest wait_ms to ask for. It leaves room below the longest deadline_ms.
	maxWait = maxDeadline - 30*time.Second
	// largeRequestSize is the size from which a request must not delay keepalives.
	largeRequestSize = 64 << 10
	requeueTimeout   = 2 * time.Second
)

// Call sends any operation, with the routing and retries of all other methods. It decodes the
// result into response, which is a pointer to the operation's response type, a pointer to a map,
// or nil. The field wait_ms extends the client's deadline.
//
// A lock that is acquired with Call is not kept alive or watched, and stays held if the call is
// cancelled just after the grant.
func (c *Client) Call(ctx context.Context, request api.Request, response any) error {
	return c.invoke(ctx, request, response, callOptions{isRaw: true})
}

// CallMethod is like Call, for an operation that is given by name, such as "queue.stats".
func (c *Client) CallMethod(ctx context.Context, method string, fields map[string]any, response any) error {
	return c.invoke(ctx, namedRequest{method, fields}, response, callOptions{isRaw: true})
}

type namedRequest struct {
	method string
	fields map[string]any
}

func (r namedRequest) Method() string { return r.method }

type callOptions struct {
	// timeout replaces the client's deadline.
	timeout time.Duration
	// undo gets a result that arrives after the caller has given up. It runs as a background task.
	undo func(ctx context.Context, result []byte)
	// final can stop the retries of a transient rejection.
	final func(*Error) bool
	// counted marks the release of a hold that the cluster has counted separately.
	counted bool
	// isRaw marks a request of Call or CallMethod. No Lock tracks a grant that it gets.
	isRaw bool
	// hasFallback ends the call as soon as the client is unavailable.
	hasFallback bool
	// onQueued runs whenever an attempt has its place on a connection, ahead of any later request.
	onQueued func(*transport.Conn)
	// isHeld lets each attempt wait for a later request. onQueued must arrange for a Flush.
	isHeld bool
}

// invoke is send for a call that the call hook gets to see.
func (c *Client) invoke(ctx context.Context, request api.Request, response any, options callOptions) (err error) {
	if c.config.onCall != nil && request != nil {
		defer c.reportCall(ctx, request.Method(), time.Now(), &err)
	}
	return c.send(ctx, request, response, options)
}

// send runs one call with its retries.
func (c *Client) send(ctx context.Context, request api.Request, response any, options callOptions) error {
	k, err := c.newCall(ctx, request, options)
	if err != nil {
		return err
	}
	defer k.finish()
	if err := k.run(ctx, response); err != nil {
		return err
	}
	return nil
}

// call is a request with the state of its retries. One goroutine uses it at a time.
type call struct {
	client   *Client
	options  callOptions
	request  transport.Request
	target   cluster.Target
	isWrite  bool          // repeating it as a new request could repeat its effect
	isLogged bool          // it goes through the log, so its response shows that the node serves
	wait     time.Duration // wait_ms, which shrinks with each retry
	given    commonFields  // the common fields that the caller has set
	id       *requestID    // nil unless the client numbers the request
	change   *grantChange  // nil unless the request can change a grant

	started, deadline time.Time
	sent              time.Time // of the latest attempt
	switches          int64     // the cluster's Switches at the latest attempt
	barrier           barrier   // of the latest attempt
	attempts          int
	unsure            int       // attempts that no node has reported as not done
	inFlight          bool      // an attempt was pending when the call ended
	rejection         *Error    // the latest transient rejection
	trouble           string    // what happened to the latest failed attempt
	failure           *Error    // of the latest run
	undone            chan bool // whether the node has confirmed the end of an abandoned attempt
}

type commonFields struct{ requestID, deadline, position, consistency, forward bool }

// newCall encodes a request and gives it a request ID. The call must be finished.
func (c *Client) newCall(ctx context.Context, request api.Request, options callOptions) (*call, *Error) {
	if request == nil {
		return nil, newError(ErrInvalid, "the request is nil")
	}
	method := request.Method()
	operation, known := api.Operations[method]
	if !known {
		return nil, newError(ErrNotFound, "unknown operation %.80q; see api.Operations", method)
	}
	if lacksTags(request) {
		return nil, newError(ErrOutOfBounds, "tags: the list is empty; pass at least one tag")
	}
	k := &call{client: c, options: options, request: transport.Request{Method: method}}
	k.request.IsHeld = options.isHeld
	k.isLogged = operation.Effect.IsWrite()
	k.isWrite = k.isLogged || method == api.LimitTakeRequest{}.Method()
	if options.timeout == 0 {
		k.options.timeout = c.config.deadline
	}
	if options.undo == nil && method == (api.QueueConsumeRequest{}).Method() {
		k.options.undo = c.requeueUnclaimed
	}
	if err := k.encode(request, &operation); errors.Is(err, msgpack.ErrTooLarge) {
		return nil, newError(ErrTooLarge, "%s: %v; send less at once", method, err)
	} else if err != nil {
		return nil, newError(ErrInvalid, "%s: %v", method, err)
	}
	if ctx.Err() != nil {
		return nil, contextError(ctx)
	}
	background := c.isBackground(ctx)
	// Rejecting a release would leave the lock to the session forever.
	limited := !background && method != api.LockReleaseRequest{}.Method()
	if err := c.enter(background, limited); err != nil {
		return nil, err
	}
	if k.isWrite && !k.given.requestID {
		k.id = c.sequence.next()
	}
	k.change = c.locks.announce(k)
	return k, nil
}

// finish gives up the request ID, after which the cluster may forget the response.
func (k *call) finish() {
	if k.change != nil {
		k.client.locks.endChange(k)
	}
	if k.id != nil && !k.recoverConsume() {
		k.client.sequence.close(k.id)
	}
	k.client.leave()
}

// encode also reads the fields that affect routing, so that typed and named requests behave alike.
func (k *call) encode(request api.Request, operation *api.Operation) error {
	var source any = request
	if named, isNamed := request.(namedRequest); isNamed {
		source = named.fields
	}
	data, count, err := msgpack.AppendFields(make([]byte, 0, 160), source)
	if err != nil {
		return err
	}
	kept := transport.Fields{Data: data[:0]}
	for decoder := msgpack.NewDecoder(data); count > 0; count-- {
		entry := decoder.Rest()
		key, err := decoder.Text()
		if err != nil {
			return err
		}
		value, err := decoder.Raw()
		if err != nil {
			return err
		}
		if k.inspect(operation, key, value) {
			kept.Data = append(kept.Data, entry[:len(entry)-len(decoder.Rest())]...)
			kept.Count++
		}
	}
	k.request.Fields = kept
	k.target.Locks = operation.Route == api.RouteZero
	k.target.PrefersLeader = operation.Route == api.RouteTopic
	k.target.Large, k.target.Waits = len(data) >= largeRequestSize, k.request.Waits
	return nil
}

// inspect returns false for a field that is added to each attempt instead.
func (k *call) inspect(operation *api.Operation, key, value []byte) bool {
	if depth, _ := msgpack.Depth(value); depth > k.request.Depth {
		k.request.Depth = depth
	}
	switch string(key) {
	case "wait_ms":
		if ms, err := msgpack.NewDecoder(value).Uint(); err == nil && ms > 0 && ms <= uint64(millis(maxDeadline)) {
			k.wait, k.request.Waits = fromMillis(int64(ms)), true
			return false
		}
	case "fill_ms":
		k.request.Waits = true
	case "client", "seq", "first_unanswered": // in lock.cancel, they name the request to cancel
		k.given.requestID = true
	case "deadline_ms":
		k.given.deadline = true
	case "position":
		k.given.position = true
	case "consistency":
		k.given.consistency = true
	case "forward":
		k.given.forward = true
	}
	for _, field := range operation.RouteFields {
		if field == string(key) {
			k.addSlots(operation.Route, value)
		}
	}
	return true
}

// addSlots adds the slots of a string or a list of strings. The node rejects any other value.
func (k *call) addSlots(route api.Route, value []byte) {
	decoder := msgpack.NewDecoder(value)
	count, err := decoder.ArrayHeader()
	if err != nil {
		decoder, count = msgpack.NewDecoder(value), 1
	}
	for ; count > 0; count-- {
		name, err := decoder.Text()
		switch {
		case err != nil:
			return
		case route == api.RouteTopic:
			k.target.Slots = append(k.target.Slots, slot.OfTopic(name))
		case route != api.RouteID:
			k.target.Slots = append(k.target.Slots, slot.OfName(name))
		default:
			number, valid := slot.OfID(name)
			if !valid {
				k.target.Slots = nil
				return
			}
			k.target.Slots = append(k.target.Slots, number)
		}
	}
}

// CallInfo describes a finished call.
type CallInfo struct {
	Operation string        // its name in the API reference, such as "queue.publish"
	Duration  time.Duration // including all retries and waits
	Err       error         // nil after a success
}

// WithCallHook calls hook after each operation of the application or its workers, for metrics and
// tracing. A method that consists of several operations, such as Cache.Fill, reports each of them.
// Keepalives, the polls of Observe and the client's other own requests are not reported.
//
// The hook runs in the goroutine of the call and gets its context, so it is called concurrently.
func WithCallHook(hook func(ctx context.Context, call CallInfo)) Option {
	return func(c *config) { c.onCall = hook }
}

// reportCall takes a pointer to the result, so that it can be deferred.
func (c *Client) reportCall(ctx context.Context, operation string, started time.Time, err *error) {
	if c.config.onCall != nil && !c.isBackground(ctx) {
		c.config.onCall(ctx, CallInfo{operation, time.Since(started), *err})
	}
}
