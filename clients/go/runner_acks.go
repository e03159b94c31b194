package rukun

import (
	"context"
	"runtime"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
)

const ackBatchMax = 256

// ackBatcher merges a worker's plain acks into one request per topic. An ack is sent at once, unless
// the worker is starting goroutines for new jobs. It then leaves with the consume that follows. It
// is guarded by runner.mu.
type ackBatcher struct {
	held       map[string]*ackBatch // By topic.
	sent       map[*Job]struct{}    // The jobs of sent batches, until they are processed or held back.
	isStarting bool
}

type ackBatch struct {
	jobs     []*Job
	done     chan struct{}
	response api.QueueAckResponse
	err      error
}

// ack completes a job whose handler has returned. If its batch does not confirm the ack, it is sent
// by itself, so that the job gets its own error.
func (r *runner) ack(ctx context.Context, job *Job) error {
	// No consume follows a suspect, and perhaps none follows a job with a rate limit. A worker with
	// one slot stays strictly serial.
	if r.options.Concurrency == 1 || job.alone || r.routeOf(job.Topic).pace != nil {
		return job.Ack(ctx)
	}
	defer r.watchAck(job)()
	request, isFirst := api.QueueAckRequest{ID: job.ID}, true
	err := job.settle(ctx, request.Method(), func(timeout time.Duration) error {
		if isFirst {
			isFirst = false
			b, index := r.joinBatch(job)
			if index == 0 {
				runtime.Gosched() // Handlers that have returned at the same time can join.
				r.sendUnlessStarting()
			}
			<-b.done
			switch results := b.response.Results; {
			case len(b.jobs) == 1 || b.err != nil && isTransient(asError(b.err)):
				return b.err
			case b.err == nil && index < len(results) && results[index].Ack:
				return nil
			}
		}
		return job.client.send(ctx, &request, nil, callOptions{timeout: timeout})
	})
	if err == nil {
		r.noteProgress()
	}
	return err
}

func (r *runner) joinBatch(job *Job) (_ *ackBatch, index int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.acks.held[job.Topic]
	if b == nil {
		b = &ackBatch{done: make(chan struct{})}
		r.acks.held[job.Topic] = b
	}
	b.jobs = append(b.jobs, job)
	if len(b.jobs) == ackBatchMax {
		r.sendHeldAcks()
	}
	return b, len(b.jobs) - 1
}

func (r *runner) sendUnlessStarting() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.acks.isStarting {
		r.sendHeldAcks()
	}
}

// startTogether is start, and lets the handlers that return at once share their ack and the next
// consume. It waits only until the goroutines have begun to run.
func (r *runner) startTogether(ctx, detached context.Context, jobs []*Job) {
	r.mu.Lock()
	r.acks.isStarting = len(jobs) > 1 && ctx.Err() == nil
	r.mu.Unlock()
	r.start(ctx, detached, jobs...)
	r.starting.Wait()
	runtime.Gosched()
	r.flushAcks().Wait()
}

// flushAcks returns a group that is done when the requests are about to be written.
func (r *runner) flushAcks() *sync.WaitGroup {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.acks.isStarting = false
	return r.sendHeldAcks()
}

// sendHeldAcks requires r.mu.
func (r *runner) sendHeldAcks() *sync.WaitGroup {
	var leaving sync.WaitGroup
	for topic, b := range r.acks.held {
		delete(r.acks.held, topic)
		for _, job := range b.jobs {
			r.acks.sent[job] = struct{}{}
		}
		leaving.Add(1)
		go r.sendAcks(b, &leaving)
	}
	return &leaving
}

func (r *runner) sendAcks(b *ackBatch, leaving *sync.WaitGroup) {
	var request api.QueueAckRequest
	for _, job := range b.jobs {
		request.IDs = append(request.IDs, job.ID)
	}
	if len(b.jobs) == 1 {
		request = api.QueueAckRequest{ID: b.jobs[0].ID}
	}
	leaving.Done()
	r.wake()
	b.err = r.consumer.client.send(context.Background(), &request, &b.response, callOptions{})
	close(b.done)
}

// freeSlots counts the slots of up to Concurrency jobs whose acks are in flight as free, so that
// the next consume does not wait for the response.
func (r *runner) freeSlots() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	lent := len(r.acks.sent)
	if lent > r.options.Concurrency {
		lent = r.options.Concurrency
	}
	return r.options.Concurrency - r.busy + len(r.heldBack) + lent
}
