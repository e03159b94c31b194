package rukun

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	pollWait       = 20 * time.Second
	pollRetryFirst = 100 * time.Millisecond
	pollRetryMax   = 5 * time.Second
)

// runner is one run of a worker. One long poll asks for as many jobs as there are free slots.
type runner struct {
	consumer  *Consumer
	handler   Handler
	options   WorkerOptions
	declare   func(context.Context) error // If set, it runs before the first poll and after each switch.
	started   bool                        // A poll has succeeded.
	slots     chan struct{}               // One item for each slot in use.
	active    sync.WaitGroup
	stoppedAt atomic.Pointer[time.Time] // When the polling ended.

	mu sync.Mutex
	// running has the jobs whose handlers have not returned. Whoever removes a job settles it.
	running map[*Job]struct{}
}

func newRunner(consumer *Consumer, handler Handler, options WorkerOptions) *runner {
	return &runner{consumer: consumer, handler: handler, options: options,
		slots: make(chan struct{}, options.Concurrency), running: map[*Job]struct{}{}}
}

func (r *runner) run(ctx context.Context) error {
	detached := withoutHolder(withoutCancel(ctx))
	err := r.poll(ctx, detached)
	now := time.Now()
	r.stoppedAt.Store(&now)
	if shutdownErr := r.shutDown(detached); err == nil {
		return shutdownErr
	}
	return err
}

// poll starts handlers until ctx ends, which is not an error.
func (r *runner) poll(ctx, detached context.Context) error {
	if r.declare != nil {
		switched := r.consumer.client.cluster.Switched()
		if err := r.retry(ctx, "cannot consume", true, r.declare); err != nil {
			return err
		}
		var redeclaring sync.WaitGroup
		defer redeclaring.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		redeclaring.Add(1)
		go func() {
			defer redeclaring.Done()
			r.redeclare(ctx, switched)
		}()
	}
	pollOnce := func(ctx context.Context) error { return r.pollOnce(ctx, detached) }
	for ctx.Err() == nil {
		if err := r.retry(ctx, "cannot consume", !r.started, pollOnce); err != nil {
			return err
		}
	}
	return nil
}

// redeclare repeats the declarations after each switch, because a restored cluster may lack them.
func (r *runner) redeclare(ctx context.Context, switched <-chan struct{}) {
	for {
		select {
		case <-switched:
		case <-ctx.Done():
			return
		}
		switched = r.consumer.client.cluster.Switched()
		if r.retry(ctx, "cannot restore the settings in the new cluster", false, r.declare) != nil {
			return
		}
	}
}

// retry repeats a step until it succeeds or ctx ends. It returns the errors that end the worker.
func (r *runner) retry(ctx context.Context, what string, isStartup bool, step func(context.Context) error) error {
	for pause := pollRetryFirst; ctx.Err() == nil; pause = minDuration(2*pause, pollRetryMax) {
		err := step(ctx)
		switch {
		case err == nil || ctx.Err() != nil:
			return nil
		case errors.Is(err, ErrClosed) || isStartup && isMisconfiguration(err) && !isOutage(err):
			return err
		case isOutage(err) && codeOf(err) != ErrUnauthorized:
			// The step has waited already, and must notice the end of the outage.
			pause = pollRetryFirst
		}
		r.options.OnError(nil, fmt.Errorf("%s, retrying: %w", what, err))
		_ = r.consumer.client.sleep(ctx, pause) // The next step notices why a sleep ended early.
	}
	return nil
}

func isMisconfiguration(err error) bool {
	switch codeOf(err) {
	case ErrInvalid, ErrOutOfBounds, ErrTooLarge, ErrUnauthorized, ErrForbidden, ErrNotFound,
		ErrUnsupported, ErrLimit:
		return true
	}
	return false
}

func (r *runner) pollOnce(ctx, detached context.Context) error {
	free, err := r.reserveSlots(ctx)
	if err != nil {
		return err
	}
	options := TakeOptions{Max: free, Visibility: r.options.Visibility, Keepalive: true}
	if r.started {
		options.Wait = pollWait
	}
	jobs, err := r.consumer.take(ctx, detached, options)
	r.started = r.started || err == nil
	if ctx.Err() != nil {
		r.requeue(detached, jobs)
		jobs = nil
	}
	for unused := free - len(jobs); unused > 0; unused-- {
		<-r.slots
	}
	for _, job := range jobs {
		job.runner = r
		r.mu.Lock()
		r.running[job] = struct{}{}
		r.mu.Unlock()
		r.active.Add(1)
		go r.process(detached, job)
	}
	return err
}

// reserveSlots waits for a free slot, and then takes all that are free.
func (r *runner) reserveSlots(ctx context.Context) (int, error) {
	select {
	case r.slots <- struct{}{}:
	case <-ctx.Done():
		return 0, contextError(ctx)
	case <-r.consumer.client.closing:
		return 0, closedError()
	}
	count := 1
	for ; count < batchMax && len(r.slots) < cap(r.slots); count++ {
		r.slots <- struct{}{} // Only this goroutine adds items, so it cannot block.
	}
	return count, nil
}

func (r *runner) process(detached context.Context, job *Job) {
	defer r.active.Done()
	defer func() { <-r.slots }()
	// This stays the result after runtime.Goexit, and after panic(nil) before Go 1.21.
	err := errors.New("the handler exited without returning")
	defer func() {
		if value := recover(); value != nil {
			err = panicError(value)
		}
		r.mu.Lock()
		_, isOurs := r.running[job]
		delete(r.running, job)
		r.mu.Unlock()
		if isOurs {
			r.settle(detached, job, err)
		}
		job.keepalive.cancel()
	}()
	err = r.handler(job.Context(), job)
}

func (r *runner) settle(ctx context.Context, job *Job, failure error) {
	if lost := job.Err(); lost != nil {
		r.options.OnError(job, lost)
		return
	}
	// A handler that ignores a failed Reject, or a failed Ack with follow-ups, does not want a
	// plain ack.
	if attempt := job.settleErr.Load(); failure == nil && attempt != nil && !job.settled.Load() {
		failure = *attempt
	}
	if failure != nil {
		r.options.OnError(job, failure)
	}
	switch {
	case job.settled.Load():
	case job.abandoned.Load(): // An outage or backpressure is not a failure of the job.
		r.requeue(ctx, []*Job{job})
	case failure == nil:
		if err := job.Ack(ctx); err != nil {
			r.options.OnError(job, fmt.Errorf("cannot ack: %w", err))
		}
	default:
		if err := job.Nack(ctx, failure); err != nil && !isLoss(err) {
			r.options.OnError(job, fmt.Errorf("cannot nack: %w", err))
		}
	}
}

// panicError describes a panic with the handler's innermost frames. It must be called by the
// deferred function that recovered it.
func panicError(value any) error {
	var callers [12]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])])
	var trace strings.Builder
	for more := true; more; {
		var frame runtime.Frame
		if frame, more = frames.Next(); strings.HasSuffix(frame.Function, "rukun.(*runner).process") {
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

func (r *runner) shutDown(detached context.Context) error {
	done := make(chan struct{})
	go func() {
		r.active.Wait()
		close(done)
	}()
	timeout := time.NewTimer(r.options.ShutdownTimeout)
	defer timeout.Stop()
	select {
	case <-done:
		return nil
	case <-timeout.C:
	}

	r.mu.Lock()
	running := r.running
	r.running = nil
	r.mu.Unlock()
	var unfinished []*Job
	for job := range running {
		job.keepalive.cancel()
		if !job.settled.Load() {
			unfinished = append(unfinished, job)
		}
	}
	r.requeue(detached, unfinished)
	return ErrShutdownTimeout
}

// requeue gives up quickly during an outage. The visibility timeout then requeues the jobs.
func (r *runner) requeue(detached context.Context, jobs []*Job) {
	ctx, cancel := context.WithTimeout(detached, requeueTimeout)
	defer cancel()
	r.consumer.client.releaseAll(ctx, jobs)
}
