package rukun

import (
	"context"
	"errors"
	"fmt"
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
	routeOf   func(topic string) *route
	options   WorkerOptions
	declare   func(ctx context.Context, topic string) error // Optional. See declareAll.
	started   atomic.Bool                                   // A poll has succeeded.
	probe     *Consumer                                     // If set, the next poll takes one job from it. See isolate.
	isolation isolationBudget
	stopping  <-chan struct{}
	stop      context.CancelFunc
	failure   atomic.Pointer[error] // See fail.
	starting  sync.WaitGroup        // The started jobs whose goroutines have yet to run.
	freed     chan struct{}         // Signals that a slot or a topic may have become free.
	active    sync.WaitGroup
	stoppedAt atomic.Pointer[time.Time] // When the polling ended.

	mu sync.Mutex
	// busy counts the started jobs. Only the polling goroutine adds to it.
	busy int
	// running has the jobs whose handlers have not returned. Whoever removes a job settles it.
	running map[*Job]struct{}
	// heldBack has the jobs that wait for an ack. See watchAck.
	heldBack map[*Job]struct{}
	gate     gate
	acks     ackBatcher
	// See isWaitFutile.
	stalledSince, rejectedAt time.Time
}

func newRunner(consumer *Consumer, routeOf func(string) *route, options WorkerOptions) *runner {
	r := &runner{consumer: consumer, routeOf: routeOf, options: options, gate: newGate(),
		acks:  ackBatcher{held: map[ackBatchKey]*ackBatch{}, sent: map[*Job]struct{}{}},
		freed: make(chan struct{}, 1), running: map[*Job]struct{}{}, heldBack: map[*Job]struct{}{}}
	if options.Concurrency == 1 {
		own := *consumer
		own.onQueued, r.consumer = r.endHold, &own
	}
	return r
}

func (r *runner) run(ctx context.Context) error {
	detached := withoutHolder(withoutCancel(ctx))
	ctx, stop := context.WithCancel(ctx)
	r.stopping, r.stop = ctx.Done(), stop
	err := r.poll(ctx, detached)
	stop()
	now := time.Now()
	r.stoppedAt.Store(&now)
	shutdownErr := r.shutDown(detached)
	if failure := r.failure.Load(); failure != nil {
		return *failure
	}
	if err == nil {
		return shutdownErr
	}
	return err
}

// fail stops the worker gracefully, and makes run return the first such error.
func (r *runner) fail(err error) {
	r.failure.CompareAndSwap(nil, &err)
	r.stop()
}

// poll starts handlers until ctx ends, which is not an error.
func (r *runner) poll(ctx, detached context.Context) error {
	if r.declare != nil {
		var declaring sync.WaitGroup
		defer declaring.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		r.declareAll(ctx, &declaring)
	}
	pollOnce := func(ctx context.Context) error { return r.pollOnce(ctx, detached) }
	for ctx.Err() == nil {
		if err := r.retry(ctx, "cannot consume", pollOnce); err != nil {
			return err
		}
	}
	return nil
}

// retry repeats a step until it succeeds or ctx ends. It returns the errors that end the worker.
func (r *runner) retry(ctx context.Context, what string, step func(context.Context) error) error {
	for pause := pollRetryFirst; ctx.Err() == nil; pause = minDuration(2*pause, pollRetryMax) {
		err := step(ctx)
		switch {
		case err == nil || ctx.Err() != nil:
			return nil
		case errors.Is(err, ErrClosed) || !r.started.Load() && isMisconfiguration(err) && !isOutage(err):
			return err
		case isOutage(err) && codeOf(err) != ErrUnauthorized:
			// The step has waited already, and must notice the end of the outage.
			pause = pollRetryFirst
		}
		r.options.OnError(nil, fmt.Errorf("%s, retrying: %w", what, err))
		_ = r.consumer.client.sleep(ctx, pause) // The next step notices why a sleep ended early.
		// Another consume could hide further jobs in the same way.
		if known := asError(err); known != nil && known.resolved != nil {
			select {
			case <-known.resolved:
			case <-ctx.Done():
			}
		}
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
	if r.probe != nil {
		r.probe, _, _ = r.unthrottled(r.unsaturated(r.probe))
	}
	free := r.freeSlots()
	consumer, most, wait := r.unthrottled(r.unsaturated(r.consumer))
	if free <= 0 {
		return r.awaitChange(ctx)
	}
	if consumer == nil {
		defer time.AfterFunc(wait, r.wake).Stop()
		return r.awaitChange(ctx)
	}
	options := TakeOptions{Visibility: r.options.Visibility, Keepalive: true}
	if r.probe != nil {
		consumer = r.probe
	} else {
		if options.Max = free; free > most {
			options.Max = most
		}
		if consumer != r.consumer {
			options.Wait = wait
		} else if r.started.Load() {
			options.Wait = pollWait
		}
	}
	jobs, err := consumer.take(ctx, detached, options)
	if err != nil {
		return err
	}
	r.started.Store(true)
	for _, job := range jobs {
		job.runner = r
	}
	jobs = r.afterAck(ctx, jobs)
	if suspect := r.suspectIn(jobs); suspect != nil {
		r.isolate(ctx, detached, suspect, jobs)
		return nil
	}
	r.probe = nil
	r.startTogether(ctx, detached, jobs)
	return nil
}

// awaitChange waits for the next wake.
func (r *runner) awaitChange(ctx context.Context) error {
	select {
	case <-r.freed:
		return nil
	case <-ctx.Done():
		return contextError(ctx)
	case <-r.consumer.client.closing:
		return closedError()
	}
}

func (r *runner) wake() {
	select {
	case r.freed <- struct{}{}:
	default:
	}
}

// start gives each job a slot, or requeues the jobs if the worker is stopping.
func (r *runner) start(ctx, detached context.Context, jobs ...*Job) {
	if ctx.Err() != nil {
		r.requeue(detached, jobs)
		return
	}
	for _, job := range jobs {
		r.mu.Lock()
		r.running[job] = struct{}{}
		r.busy++
		r.mu.Unlock()
		r.starting.Add(1)
		r.active.Add(1)
		route := r.routeOf(job.Topic)
		if route.pace != nil {
			route.pace.reserve()
		}
		go r.process(ctx, detached, job, route)
	}
}

func (r *runner) process(ctx, detached context.Context, job *Job, route *route) {
	defer func() {
		job.keepalive.cancel()
		r.mu.Lock()
		r.busy--
		delete(r.acks.sent, job)
		if r.acks.awaited == job {
			r.acks.awaited = nil
		}
		r.mu.Unlock()
		job.processed.Store(true)
		r.wake()
		r.active.Done()
	}()
	defer time.AfterFunc(watchAfter, job.watch).Stop()
	r.starting.Done()
	var result error
	isAdmitted := r.enter(ctx, detached, job)
	if isAdmitted && route.limiter != nil && !r.admit(ctx, detached, job, route) {
		isAdmitted = false
		r.leave(job)
	}
	if isAdmitted {
		result = r.resumeAck(job, route.run(job))
	}
	r.mu.Lock()
	_, isOurs := r.running[job]
	delete(r.running, job)
	delete(r.heldBack, job)
	r.mu.Unlock()
	if isOurs && isAdmitted {
		r.settle(detached, job, result)
	}
}

// settle acts on the result of a handler.
func (r *runner) settle(ctx context.Context, job *Job, failure error) {
	if lost := job.Err(); lost != nil && !errors.Is(lost, ErrHandlerTimeout) {
		r.options.OnError(job, lost)
		return
	}
	// A handler that ignores a failed Reject, or a failed Ack with follow-ups, does not want a
	// plain ack.
	if attempt := job.settleErr.Load(); failure == nil && attempt != nil && !job.settled.Load() {
		failure = *attempt
	}
	if snooze := asSnooze(failure); failure == nil || snooze != nil {
		if failure = finish(ctx, job, snooze); failure == nil {
			return
		}
		if isLoss(failure) || errors.Is(failure, ErrClosed) || job.abandoned.Load() {
			r.options.OnError(job, failure)
			return
		}
	}
	r.options.OnError(job, failure)
	switch {
	case job.settled.Load():
	case job.abandoned.Load(): // An outage or backpressure is not a failure of the job.
		r.requeue(ctx, []*Job{job})
	case job.sets.lacksSpace.Load() && !errors.Is(failure, ErrHandlerTimeout):
		delay := minDuration(time.Duration(job.Attempt)*time.Second, spaceSnoozeMax)
		if err := job.Snooze(ctx, delay); err != nil && !isLoss(err) {
			r.options.OnError(job, fmt.Errorf("cannot snooze: %w", err))
		}
	default:
		if err := job.Nack(ctx, failure); err != nil && !isLoss(err) {
			r.options.OnError(job, fmt.Errorf("cannot nack: %w", err))
		}
	}
}

// finish acks or snoozes a job, unless its handler has settled it.
func finish(ctx context.Context, job *Job, snooze *snoozeError) error {
	switch {
	case job.settled.Load():
	case snooze != nil:
		if err := job.Snooze(ctx, snooze.delay); err != nil {
			return fmt.Errorf("cannot snooze: %w", err)
		}
	default:
		if err := job.runner.ack(ctx, job); err != nil {
			return fmt.Errorf("cannot ack: %w", err)
		}
	}
	return nil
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
