package rukun

import (
	"context"
	"time"
)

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
