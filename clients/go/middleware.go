package rukun

import (
	"context"
	"errors"
	"sync/atomic"
)

// Middleware runs around a worker's handlers, in their goroutine and within their timeout. next
// runs the inner middleware and the handler with a context that is derived from ctx. It returns
// their error, which can be a Snooze or describe a panic, or ErrHandlerTimeout if they return late.
//
// The job is acked only if the handler has succeeded. So the attempt fails if the middleware
// returns an error, drops that of next, or does not call next. To skip a job or to handle an error,
// settle the job.
type Middleware func(ctx context.Context, job *Job, next func(context.Context) error) error

var errHandlerSkipped = errors.New("rukun: a middleware neither ran the handler nor settled the job; " +
	"to skip a job, call Job.Ack")

// IsSnooze reports whether a handler's error postpones its job, which is no failure.
func IsSnooze(err error) bool { return asSnooze(err) != nil }

// withMiddleware returns the handler inside the middleware, of which the first is outermost.
func withMiddleware(handler Handler, middleware []Middleware) Handler {
	if len(middleware) == 0 {
		return handler
	}
	outer, inner := middleware[0], withMiddleware(handler, middleware[1:])
	return func(ctx context.Context, job *Job) error {
		var outcome atomic.Pointer[error] // The middleware may call next in another goroutine.
		err := outer(ctx, job, func(ctx context.Context) (err error) {
			defer func() {
				if value := recover(); value != nil {
					err = panicError(value)
				}
				outcome.Store(&err)
			}()
			err = errHandlerExited
			if err = inner(ctx, job); err == nil && errors.Is(job.Err(), ErrHandlerTimeout) {
				return job.Err()
			}
			return err
		})
		if err != nil || job.settled.Load() {
			return err
		}
		if last := outcome.Load(); last != nil {
			return *last
		}
		return errHandlerSkipped
	}
}
