package rukun

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"time"
)

const (
	// timeoutRecheck is the pause while an expired handler is still in an ack or nack.
	timeoutRecheck = 50 * time.Millisecond
	// limiterErrorDelay is the snooze of a job whose limiter cannot be asked.
	limiterErrorDelay = time.Second
	// spreadMax is the longest time over which the jobs that a limiter denies are spread.
	spreadMax = 5 * time.Minute
)

// route is a handler with its timeout and rate limit.
type route struct {
	handler Handler
	timeout time.Duration
	limiter *Limiter
	onError func(*Job, error)

	mu         sync.Mutex
	nextWakeUp time.Time // For the next job that the limiter denies.
}

func newRoute(handler Handler, own HandlerOptions, defaults WorkerOptions) *route {
	r := &route{handler: handler, timeout: own.Timeout, limiter: own.Limiter, onError: defaults.OnError}
	if r.timeout == 0 {
		r.timeout = defaults.Timeout
	}
	if r.limiter == nil {
		r.limiter = defaults.Limiter
	}
	return r
}

// run returns the handler's result. At the timeout, it leaves the handler behind.
func (r *route) run(job *Job) error {
	if err := r.admit(job); err != nil {
		return err
	}
	result := make(chan error, 1)
	go callHandler(r.handler, job, result)
	if r.timeout == 0 {
		return <-result
	}
	timer := time.NewTimer(r.timeout)
	defer timer.Stop()
	for {
		select {
		case err := <-result:
			return err
		case <-timer.C:
		}
		// Backpressure on the handler's own ack is not a failure, so the timeout waits for the ack.
		expired := fmt.Errorf("%w of %s", ErrHandlerTimeout, r.timeout)
		if job.client.keepalives.interrupt(job.keepalive, expired) {
			return expired
		}
		timer.Reset(timeoutRecheck)
	}
}

// admit takes a token from the limiter, or returns a snooze.
func (r *route) admit(job *Job) error {
	if r.limiter == nil {
		return nil
	}
	decision, err := r.limiter.Take(job.Context(), 1)
	switch {
	case err != nil: // That is not the job's failure.
		r.onError(job, fmt.Errorf("cannot check the rate limit, snoozing: %w", err))
		return Snooze(limiterErrorDelay)
	case decision.Allowed:
		return nil
	}
	return Snooze(r.spread(minDuration(decision.RetryAfter, visibilityMax)))
}

// spread lengthens a snooze so that a backlog wakes up at twice the limiter's rate. Otherwise, all
// of its jobs would be delivered and snoozed again for each token.
func (r *route) spread(retryAfter time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, limit := time.Now(), r.limiter.limit
	delay := r.nextWakeUp.Sub(now)
	if delay < retryAfter || delay > retryAfter+spreadMax {
		delay = retryAfter
	}
	if limit.Per == 0 {
		limit.Per = time.Second
	}
	r.nextWakeUp = now.Add(delay + limit.Per/time.Duration(limit.Rate)/2)
	return delay
}

func callHandler(handler Handler, job *Job, result chan<- error) {
	// This stays the result after runtime.Goexit, and after panic(nil) before Go 1.21.
	err := errors.New("the handler exited without returning")
	defer func() {
		if value := recover(); value != nil {
			err = panicError(value)
		}
		result <- err
	}()
	err = handler(job.Context(), job)
}

// panicError describes a panic with the handler's innermost frames. It must be called by the
// deferred function that recovered it.
func panicError(value any) error {
	var callers [12]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])])
	var trace strings.Builder
	for more := true; more; {
		var frame runtime.Frame
		if frame, more = frames.Next(); strings.HasSuffix(frame.Function, "rukun.callHandler") {
			break
		}
		if !strings.HasPrefix(frame.Function, "runtime.") {
			fmt.Fprintf(&trace, "\n%s\n\t%s:%d", frame.Function, frame.File, frame.Line)
		}
	}
	if err, ok := value.(error); ok {
		return fmt.Errorf("panic: %w%s", err, trace.String())
	}
	return fmt.Errorf("panic: %v%s", value, trace.String())
}
