package rukun

import (
	"context"
	"sync"
	"time"
)

// isolate runs a job that may have killed earlier workers, with no other job in this worker, so
// that another crash uses up only its own attempts. The suspect is one of the jobs in batch.
//
// The suspect's former neighbors are usually next in its topic, so the following polls take one job
// at a time from there.
func (r *runner) isolate(ctx, detached context.Context, suspect *Job, batch []*Job) error {
	r.probe = r.consumer.client.Queues([]string{suspect.Topic}, r.consumer.options)
	// A running job that kills the process would turn a held last attempt into a dead letter.
	mayHold := !suspect.lastAttempt || r.slotsInUse() == 0
	var returning sync.WaitGroup
	for _, job := range batch {
		if job != suspect || !mayHold {
			returning.Add(1)
			go func(job *Job) {
				defer returning.Done()
				r.giveBack(ctx, job)
			}(job)
		}
	}
	returning.Wait()

	// Jobs remain besides the suspect if the worker is stopping, or may not return them.
	var held []*Job
	for _, job := range batch {
		if !job.settled.Load() {
			held = append(held, job)
		}
	}
	for i, job := range held {
		if err := r.awaitIdle(ctx); err != nil {
			r.requeue(detached, held[i:])
			return err
		}
		if job.Err() == nil {
			r.start(ctx, detached, job)
		}
	}
	return r.awaitIdle(ctx)
}

func (r *runner) awaitIdle(ctx context.Context) error {
	for r.slotsInUse() > 0 {
		if err := r.awaitChange(ctx); err != nil {
			return err
		}
	}
	return nil
}

// giveBack returns a job that has not started. If that fails, the job stays alive and can run.
func (r *runner) giveBack(ctx context.Context, job *Job) {
	err := r.persist(ctx, job, time.Now(), job.sendReturn(ctx, 0))
	if err == nil || isLoss(err) {
		job.settled.Store(true)
		job.StopKeepalive()
		job.keepalive.cancel()
	}
}
