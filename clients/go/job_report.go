package rukun

import (
	"context"
	"fmt"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/cluster"
)

// settle sends an ack, nack or snooze. send makes one call, which must end within the timeout.
func (j *Job) settle(ctx context.Context, operation string, send func(timeout time.Duration) error) (err error) {
	c, started := j.client, time.Now()
	defer c.reportCall(ctx, operation, started, &err)
	if j.runner == nil {
		j.StopKeepalive()
		return j.record(send(c.config.deadline))
	}
	c.keepalives.addSettling(j.keepalive, 1)
	defer c.keepalives.addSettling(j.keepalive, -1)
	j.pending.Store(nil)
	j.progress.await(ctx, j.Stopping())
	err = j.runner.persist(ctx, j, started, send)
	if j.pending.Load() == nil {
		j.StopKeepalive()
	}
	return j.record(err)
}

// persist repeats an ack or nack until the cluster accepts or rejects it for good, or it becomes a
// pendingAck. Each call has a new request ID, which is safe because a delivery can be settled only
// once.
func (r *runner) persist(ctx context.Context, job *Job, started time.Time, send func(time.Duration) error) error {
	c := job.client
	isUnknown, isReported := false, false
	for failures, timeout := 0, c.config.deadline; ; failures++ {
		err := send(timeout)
		if err == nil {
			return nil
		}
		mayRetry := isTransient(asError(err)) && !isSnoozeTooNew(asError(err))
		isUnknown = isUnknown || asError(err).Outcome == OutcomeUnknown
		// Backpressure rejects a request before the cluster looks at the delivery.
		if lost := c.keepalives.endedWhileSettling(job.keepalive); mayRetry && lost != nil {
			err, mayRetry = lost, false
		}
		if isUnknown {
			err = withUnknownOutcome(err)
		}
		if !mayRetry || job.pending.Load() != nil || c.sleep(ctx, cluster.Backoff(failures, firstRetryDelay, maxRetryDelay)) != nil {
			return err
		}
		if timeout = r.timeToSettle(started); timeout <= 0 {
			job.abandoned.Store(true)
			return err
		}
		if !isReported && time.Since(started) >= c.config.deadline {
			isReported = true
			r.options.OnError(job, fmt.Errorf("cannot settle the job yet, retrying: %w", err))
		}
	}
}

func isTransient(err *Error) bool {
	return err.Retryable || err.isTokenLate || err.Outcome == OutcomeUnknown || err.Code == ErrBusy || err.Code == ErrFull
}

// timeToSettle returns the timeout of the next call. A stopping worker allows one more deadline.
func (r *runner) timeToSettle(started time.Time) time.Duration {
	deadline := r.consumer.client.config.deadline
	stoppedAt := r.stoppedAt.Load()
	if stoppedAt == nil {
		return deadline
	}
	return deadline - minDuration(time.Since(*stoppedAt), time.Since(started))
}

// progressWait is how long a handler waits for a report before it continues in the background.
const progressWait = 2 * time.Second

// progressSender sends the reports of a worker's job in order, and skips the outdated ones.
type progressSender struct {
	mu     sync.Mutex
	latest *api.QueueProgressRequest
	flush  *progressFlush // Nil if nothing is left to send.
}

type progressFlush struct {
	startedAt time.Time
	done      chan struct{}
	err       error
}

// Progress stores a value of up to 4 KiB for Queue.Job, if the topic has KeepMs set. It does not
// extend the job. In a worker, an outage is not an error: Progress returns within 2 seconds, and
// the latest value is sent later.
func (j *Job) Progress(ctx context.Context, progress any) error {
	value, err := encodeValue("progress", progress)
	if err != nil {
		return err
	}
	request := &api.QueueProgressRequest{ID: j.ID, Value: value}
	if j.runner == nil || j.ctx.Err() != nil || ctx.Err() != nil {
		return j.client.Call(ctx, request, nil)
	}
	flush := j.progress.submit(j, request)
	timer := time.NewTimer(progressWait - time.Since(flush.startedAt))
	defer timer.Stop()
	select {
	case <-flush.done:
		return flush.err
	case <-ctx.Done():
		return withUnknownOutcome(contextError(ctx))
	case <-timer.C:
		return nil
	}
}

func (s *progressSender) submit(job *Job, request *api.QueueProgressRequest) *progressFlush {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest = request; s.flush == nil {
		s.flush = &progressFlush{startedAt: time.Now(), done: make(chan struct{})}
		go s.run(job, request)
	}
	return s.flush
}

// run ends with the job's context at the latest.
func (s *progressSender) run(job *Job, request *api.QueueProgressRequest) {
	for request != nil {
		err := job.client.Call(job.ctx, request, nil)
		mustRepeat := isOutage(err) && job.client.sleep(job.ctx, tokenPause) == nil
		s.mu.Lock()
		if !mustRepeat && s.latest == request {
			s.flush.err = err
			close(s.flush.done)
			s.latest, s.flush = nil, nil
		}
		request = s.latest
		s.mu.Unlock()
	}
}

// await waits for the last report, which the cluster would reject once the job is settled.
func (s *progressSender) await(ctx context.Context, stopping <-chan struct{}) {
	s.mu.Lock()
	flush := s.flush
	s.mu.Unlock()
	if flush != nil {
		select {
		case <-flush.done:
		case <-ctx.Done():
		case <-stopping:
		}
	}
}
