package rukun

import (
	"context"
	"log"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
)

const nestingSnoozeMin, nestingSnoozeMax = 20 * time.Second, 5 * time.Minute

// spaceSnoozeMax limits the delay of a job whose own set does not fit yet.
const spaceSnoozeMax = time.Minute

// nestingSnooze is the time after which a waiting job runs again even if its worker has died.
func nestingSnooze(set *JobSetInfo) time.Duration {
	if quarter := time.Since(time.UnixMilli(set.CreatedAt)) / 4; quarter > nestingSnoozeMin {
		return minDuration(quarter, nestingSnoozeMax)
	}
	return nestingSnoozeMin
}

var lateWakeWarning sync.Once

// WaitFor returns the set's state if it has ended. Otherwise, it snoozes the job until then, and
// returns an error like that of Snooze, which the handler must return. The job holds no slot
// meanwhile, and uses no attempt. Its handler then runs again from the start. It fails with
// ErrDeadlock if the set needs this job to end first.
func (j *Job) WaitFor(ctx context.Context, set *JobSet) (JobSetInfo, error) {
	j.sets.add(set, true)
	j.client.unowned.remove(set)
	info, err := set.Info(ctx)
	if err != nil || info.HasEnded() {
		return info, err
	}
	if err := j.checkDeadlock(ctx, set); err != nil {
		return info, err
	}
	if err := j.retainSets(ctx); err != nil {
		return info, err
	}
	delay := nestingSnooze(&info)
	until := time.Now().Add(delay)
	if err := j.Snooze(ctx, delay); err != nil {
		return info, err
	}
	if j.runner != nil {
		j.runner.active.Add(1)
	}
	go j.wakeAfter(set, until)
	return info, Snooze(delay)
}

// wakeAfter makes the snoozed job ready when the set has ended. A stopping worker does so at once,
// and another one takes over the waiting. After the snooze, a redrive could hit another delivery.
func (j *Job) wakeAfter(set *JobSet, until time.Time) {
	if j.runner != nil {
		defer j.runner.active.Done()
	}
	snooze, endSnooze := context.WithDeadline(context.Background(), until)
	defer endSnooze()
	waiting, endWaiting := context.WithCancel(snooze)
	go func() {
		defer endWaiting()
		_, _ = set.Wait(waiting, Forever) // After an error, the job's next run finds out more.
	}()
	select {
	case <-waiting.Done():
	case <-j.Stopping():
		endWaiting()
	}
	j.client.wakes.wake(j, until)
}

// wakes sends one redrive per topic at a time. Jobs that become due meanwhile share the next one.
type wakes struct {
	mu      sync.Mutex
	pending map[string][]pendingWake // It has a topic while a request for that is in flight.
}

type pendingWake struct {
	id    string
	until time.Time
}

// wake returns at once if another goroutine is sending, which a stopping worker waits for too.
func (w *wakes) wake(j *Job, until time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pending == nil {
		w.pending = map[string][]pendingWake{}
	}
	others, isSending := w.pending[j.Topic]
	if w.pending[j.Topic] = append(others, pendingWake{j.MessageID, until}); isSending {
		return
	}
	for len(w.pending[j.Topic]) > 0 {
		batch := w.pending[j.Topic]
		if len(batch) > batchMax {
			batch = batch[:batchMax]
		}
		w.pending[j.Topic] = w.pending[j.Topic][len(batch):]
		w.mu.Unlock()
		j.client.redriveSnoozed(j.Topic, batch)
		w.mu.Lock()
	}
	delete(w.pending, j.Topic)
}

func (c *Client) redriveSnoozed(topic string, batch []pendingWake) {
	request := api.QueueRedriveRequest{Topic: topic}
	for _, job := range batch {
		if time.Now().Before(job.until) {
			request.IDs = append(request.IDs, job.id)
		}
	}
	if len(request.IDs) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), requeueTimeout)
	defer cancel()
	if codeOf(c.send(ctx, &request, nil, callOptions{})) == ErrForbidden {
		lateWakeWarning.Do(func() {
			log.Printf("rukun: %s: without the permission queue.redrive, a job notices the end of a job set "+
				"up to 5 minutes late", topic)
		})
	}
}
