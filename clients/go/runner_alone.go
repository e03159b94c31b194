package rukun

import (
	"context"
	"log"
	"math"
	"sync"
	"time"
)

const (
	// isolationMax is the longest time for which suspects hold back other work.
	isolationMax = 8 * time.Second
	// isolationRefill is how many seconds of ordinary work regain one second of isolation.
	isolationRefill = 10
	// See suspectRamp.
	rampStep, rampReset = 2, 30 * time.Second
)

// isolationBudget is a token bucket of time. The zero value is full.
type isolationBudget struct{ fullAt time.Time }

func (b *isolationBudget) left() time.Duration {
	return minDuration(isolationMax-time.Until(b.fullAt)/isolationRefill, isolationMax)
}

func (b *isolationBudget) set(left time.Duration) {
	b.fullAt = time.Now().Add(minDuration(isolationMax-left, isolationMax) * isolationRefill)
}

// suspectRamp is how many suspects with a single timeout may run at once. One kill of a worker makes
// suspects of all its jobs, and each one that returns makes an innocent cause more likely. Short
// jobs do not widen it: running them one by one costs little, and protects them from each other.
type suspectRamp struct {
	extra  int // Besides one.
	usedAt time.Time
}

// isFirstTimeout reports whether a single timeout has made a suspect of it, because it has one attempt left.
func (j *Job) isFirstTimeout() bool { return j.alone && j.Failures == 1 }

func (g *gate) noteSuspectStart() {
	if len(g.suspects) == 0 && time.Since(g.ramp.usedAt) > rampReset {
		g.ramp.extra = 0
	}
}

func (g *gate) noteReturn(h *liveHandler) {
	if h.job.isFirstTimeout() && !h.isAbandoned && time.Since(h.startedAt) >= isolationMax {
		g.ramp = suspectRamp{g.ramp.extra + rampStep, time.Now()}
	}
}

func (g *gate) fitsRamp(job *Job) bool {
	fits := job.isFirstTimeout() && len(g.suspects) <= g.ramp.extra
	for h := range g.suspects {
		fits = fits && h.job.isFirstTimeout()
	}
	return fits
}

// suspectIn returns the job to isolate, or nil. The gate postpones suspects that cannot start.
func (r *runner) suspectIn(batch []*Job) *Job {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, job := range batch {
		if job.alone && r.liveSuspect() == nil {
			if h, _ := r.blocker(job); h == nil {
				return job
			}
		}
	}
	return nil
}

// isolate runs a job that may have killed earlier workers, with no other job in this worker, so
// that another crash uses up only its own attempts. When the budget is spent, the job continues
// beside ordinary ones. The suspect is one of the jobs in batch.
//
// The suspect's former neighbors are usually next in its topic, so the following polls take one job
// at a time from there.
func (r *runner) isolate(ctx, detached context.Context, suspect *Job, batch []*Job) {
	budget, hasDrained := r.isolation.left(), r.probe != nil
	end := time.Now().Add(budget)
	// A running job that kills the process would turn a held last attempt into a dead letter.
	mayHold := !suspect.lastAttempt || hasDrained || r.slotsInUse() == 0
	if mayHold {
		log.Printf("rukun: %s: job %s may have crashed earlier workers; pausing other work for up "+
			"to %.0f s to run it alone", suspect.Topic, suspect.MessageID, math.Ceil(budget.Seconds()))
	}
	var returning sync.WaitGroup
	for _, job := range batch {
		if job != suspect || !mayHold {
			returning.Add(1)
			go func(job *Job) {
				defer returning.Done()
				_ = r.giveBack(ctx, job, 0) // After an error, the job runs below.
			}(job)
		}
	}
	returning.Wait()

	if !hasDrained {
		r.waitWhile(ctx, end.Add(-budget/2), func() bool { return r.slotsInUse() > 0 })
	}
	var unstarted []*Job
	for _, job := range batch {
		switch {
		case job.settled.Load() || job.Err() != nil:
		case ctx.Err() != nil:
			unstarted = append(unstarted, job)
		default:
			r.start(ctx, detached, job)
			r.waitWhile(ctx, end, func() bool { return r.hasSlot(job) })
		}
	}
	r.requeue(detached, unstarted)
	r.isolation.set(time.Until(end))
	if r.probe = nil; !mayHold || time.Now().Before(end) {
		r.probe = r.consumer.client.Queues([]string{suspect.Topic}, r.consumer.options)
	}
}

// waitWhile also returns at the time end, and when the worker stops.
func (r *runner) waitWhile(ctx context.Context, end time.Time, condition func() bool) {
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	for condition() {
		if r.awaitChange(ctx) != nil {
			return
		}
	}
}

// giveBack returns a job that has not started. After an error, the job stays alive and can run.
func (r *runner) giveBack(ctx context.Context, job *Job, delay time.Duration) error {
	err := r.persist(ctx, job, time.Now(), job.sendReturn(ctx, delay, false))
	if err != nil && !isLoss(err) && codeOf(err) != ErrClosed {
		return err
	}
	job.settled.Store(true)
	job.StopKeepalive()
	job.keepalive.cancel()
	return nil
}
