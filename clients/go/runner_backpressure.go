package rukun

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"rukun.invalid/rukun/api"
)

const (
	// holdBackAfter is the time after which an ack counts as held back. A call
	// retries ErrBusy by itself, so the rejection would be known only at the deadline.
	holdBackAfter = time.Second
	// partialPollWait replaces pollWait while topics are skipped, so that they are resumed soon.
	partialPollWait = time.Second
	// stallMin replaces a shorter deadline, which would end before watchAck can take effect.
	stallMin = 2 * holdBackAfter
)

// pendingAck is an ack that has returned ErrFull to its handler.
type pendingAck struct {
	request   *api.QueueAckRequest
	rejection *Error
}

// isWaitFutile records a rejection of follow-ups. It reports whether they can never fit, or
// rejections have continued for a deadline without any progress.
func (r *runner) isWaitFutile(rejection *Error) bool {
	if rejection.Field == "publish" || rejection.Field == "value" {
		return true
	}
	span := r.consumer.client.config.deadline
	if span < stallMin {
		span = stallMin
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Sub(r.rejectedAt) > span {
		r.stalledSince = now
	}
	r.rejectedAt = now
	return now.Sub(r.stalledSince) >= span
}

func (r *runner) noteProgress() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stalledSince = time.Now()
}

// resumeAck repeats a pending ack, unless its handler has settled the job or failed for another
// reason. It returns the result that replaces the handler's.
func (r *runner) resumeAck(job *Job, result error) error {
	pending := job.pending.Load()
	if pending == nil || job.settled.Load() || asSnooze(result) != nil {
		return result
	}
	// Wrapping with %v keeps only the text.
	if result != nil && !errors.Is(result, ErrFull) && !strings.Contains(fmt.Sprint(result), pending.rejection.Detail) {
		return result
	}
	if pending.rejection.Field == "value" { // It would block its job set forever.
		reason := fmt.Errorf("its result does not fit: %w", pending.rejection)
		r.options.OnError(job, fmt.Errorf("rejecting the job: %w", reason))
		return job.Reject(job.Context(), reason)
	}
	r.options.OnError(job, fmt.Errorf("the ack stays pending until its data fits: %w", pending.rejection))
	return job.ack(job.Context(), pending.request, false)
}

// watchAck frees the job's slot while its ack is held back. Only its topic may have an outage, or
// this worker may be the only one that can drain the topic of its follow-ups.
// The caller calls end after the ack.
func (r *runner) watchAck(job *Job) (end func()) {
	hasEnded := false // Guarded by r.mu.
	timer := time.AfterFunc(holdBackAfter, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		_, isBatched := r.acks.sent[job]
		if _, isRunning := r.running[job]; (isRunning || isBatched) && !hasEnded {
			delete(r.acks.sent, job)
			r.heldBack[job] = struct{}{}
			r.gate.notify()
			r.wake()
		}
	})
	return func() {
		timer.Stop()
		r.mu.Lock()
		defer r.mu.Unlock()
		hasEnded = true
		delete(r.heldBack, job)
		r.wake()
	}
}

// slotsInUse does not count the jobs that are held back.
func (r *runner) slotsInUse() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.busy - len(r.heldBack)
}

// hasSlot reports whether a started job is neither finished nor held back.
func (r *runner) hasSlot(job *Job) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, isHeldBack := r.heldBack[job]
	return !isHeldBack && !job.processed.Load()
}

// unsaturated returns the consumer without the topics that have more than Concurrency held-back
// acks and abandoned handlers, or nil if none is left. That limits a topic's live handlers to
// twice Concurrency, apart from those that are written off.
func (r *runner) unsaturated(consumer *Consumer) *Consumer {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := map[string]int{}
	for job := range r.heldBack {
		counts[job.Topic]++
	}
	return consumer.filter(func(topic string) bool {
		return counts[topic]+r.gate.abandoned[topic] <= r.options.Concurrency
	})
}

// filter returns the consumer with the topics that pass the test, or nil if none does.
func (c *Consumer) filter(test func(topic string) bool) *Consumer {
	var topics []string
	for _, topic := range c.topics {
		if test(topic) {
			topics = append(topics, topic)
		}
	}
	switch len(topics) {
	case 0:
		return nil
	case len(c.topics):
		return c
	}
	subset := *c
	subset.topics = topics
	return &subset
}
