package rukun

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"sync"
	"time"
)

const (
	// timeoutRecheck is the pause while an expired handler is still in an ack or nack.
	timeoutRecheck = 50 * time.Millisecond
	// limiterErrorDelay is the delay of a job whose limiter cannot be asked.
	limiterErrorDelay = time.Second
	// limiterRecheck is the longest pause of a job that waits for a token in its slot.
	limiterRecheck = time.Second
)

// route is a handler with its timeout and rate limit.
type route struct {
	handler Handler
	timeout time.Duration
	limiter *Limiter
	pace    *pace // Nil without a limiter.
}

func newRoute(handler Handler, own HandlerOptions, defaults WorkerOptions) *route {
	r := &route{handler: withMiddleware(handler, defaults.Middleware), timeout: own.Timeout, limiter: own.Limiter}
	if r.timeout == 0 {
		r.timeout = defaults.Timeout
	}
	if r.limiter == nil {
		r.limiter = defaults.Limiter
	}
	if r.limiter != nil {
		r.pace = newPace(r.limiter.limit)
	}
	return r
}

// run returns the handler's result. It leaves the handler behind at the timeout, or when the handler
// of a cancelled job is written off.
func (r *route) run(job *Job) error {
	result := make(chan error, 1)
	go callHandler(r.handler, job, result)
	var timer *time.Timer
	var timedOut <-chan time.Time
	if r.timeout != 0 {
		timer = time.NewTimer(r.timeout)
		defer timer.Stop()
		timedOut = timer.C
	}
	var writtenOff <-chan struct{}
	for lost := job.Context().Done(); ; {
		select {
		case err := <-result:
			return err
		case <-lost:
			if lost = nil; errors.Is(job.Err(), ErrGone) {
				writtenOff = job.runner.noteOverdue(job)
			}
			continue
		case <-writtenOff:
			return job.Err()
		case <-timedOut:
		}
		// Backpressure on the handler's own ack is not a failure, so the timeout waits for the ack.
		// It restarts after ErrFull, because the handler needs time to react.
		fullAt := job.fullAt.Load()
		isDue := fullAt == nil || time.Since(*fullAt) >= r.timeout
		expired := fmt.Errorf("%w of %s", ErrHandlerTimeout, r.timeout)
		if isDue && job.client.keepalives.interrupt(job.keepalive, expired) {
			job.runner.abandon(job)
			return expired
		}
		timer.Reset(timeoutRecheck)
	}
}

// pace estimates a limiter's tokens, so that a worker fetches only jobs that can start. The others
// keep their place in the topic.
type pace struct {
	rate, burst float64 // The rate is per second.

	mu     sync.Mutex
	tokens float64 // Negative if the next token is further away than usual.
	at     time.Time
}

func newPace(limit Limit) *pace {
	if limit.Per <= 0 {
		limit.Per = time.Second
	}
	if limit.Burst == 0 {
		limit.Burst = limit.Rate
	}
	burst := math.Max(float64(limit.Burst), 1)
	return &pace{rate: math.Max(float64(limit.Rate), 1) / limit.Per.Seconds(), burst: burst,
		tokens: burst, at: time.Now()}
}

// update replaces the current estimate with the result of change, and returns it.
func (p *pace) update(change func(tokens float64) float64) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.tokens, p.at = change(math.Min(p.tokens+now.Sub(p.at).Seconds()*p.rate, p.burst)), now
	return p.tokens
}

func (p *pace) reserve() { p.update(func(tokens float64) float64 { return tokens - 1 }) }

func (p *pace) record(decision Decision) {
	p.update(func(tokens float64) float64 {
		if decision.Allowed {
			return math.Min(tokens, float64(decision.Remaining))
		}
		return 1 - decision.RetryAfter.Seconds()*p.rate
	})
}

// unthrottled returns the consumer without the topics whose limiters have no token, or nil if none
// is left. It also returns how many jobs can start, and how soon to look at skipped topics again.
func (r *runner) unthrottled(consumer *Consumer) (_ *Consumer, most int, wait time.Duration) {
	most, wait = batchMax, partialPollWait
	if consumer == nil {
		return nil, most, wait
	}
	return consumer.filter(func(topic string) bool {
		p := r.routeOf(topic).pace
		if p == nil {
			return true
		}
		tokens := p.update(func(tokens float64) float64 { return tokens })
		if tokens < 1 {
			wait = time.Duration(math.Min((1-tokens)/p.rate, wait.Seconds()) * float64(time.Second))
			return false
		}
		most = int(math.Min(tokens, float64(most)))
		return true
	}), most, wait
}

// admit reports whether the job can start. Otherwise it is snoozed, requeued or lost. It never
// fails: if the snooze is rejected, the job waits for its token in its slot.
func (r *runner) admit(ctx, detached context.Context, job *Job, route *route) bool {
	decision := r.takeToken(job, route)
	if decision.Allowed {
		return true
	}
	if job.Context().Err() != nil { // It is lost, or was requeued at the shutdown timeout.
		return false
	}
	err := r.giveBack(detached, job, decision.RetryAfter)
	if err == nil {
		return false
	}
	r.options.OnError(job, fmt.Errorf("cannot snooze, waiting for the rate limit instead: %w", err))
	for ; !decision.Allowed; decision = r.takeToken(job, route) {
		route.pace.reserve()
		if job.client.sleep(ctx, minDuration(decision.RetryAfter, limiterRecheck)) != nil || job.Err() != nil {
			r.requeue(detached, []*Job{job})
			return false
		}
	}
	return true
}

// takeToken treats an error as a denial, because it is not the job's failure.
func (r *runner) takeToken(job *Job, route *route) Decision {
	decision, err := route.limiter.Take(job.Context(), 1)
	if err != nil {
		r.options.OnError(job, fmt.Errorf("cannot check the rate limit, postponing: %w", err))
		decision = Decision{RetryAfter: limiterErrorDelay}
	}
	decision.RetryAfter = minDuration(decision.RetryAfter, visibilityMax)
	route.pace.record(decision)
	return decision
}

// errHandlerExited is the result after runtime.Goexit, and after panic(nil) before Go 1.21.
var errHandlerExited = errors.New("the handler exited without returning")

func callHandler(handler Handler, job *Job, result chan<- error) {
	err := errHandlerExited
	defer func() {
		if value := recover(); value != nil {
			err = panicError(value)
		}
		job.runner.leave(job)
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
