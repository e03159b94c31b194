package rukun

import (
	"context"
	"log"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
)

// nestingSnooze is the time after which a waiting job runs again even if its worker has died.
const nestingSnooze = 5 * time.Minute

var lateWakeWarning sync.Once

// WaitFor returns the set's state if it has ended. Otherwise, it snoozes the job until then, and
// returns an error like that of Snooze, which the handler must return. The job holds no slot
// meanwhile, and uses no attempt. Its handler then runs again from the start. It fails with
// ErrDeadlock if the set needs this job to end first.
func (j *Job) WaitFor(ctx context.Context, set *JobSet) (JobSetInfo, error) {
	j.awaited.add(set)
	j.client.recentSets.add(set)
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
	until := time.Now().Add(nestingSnooze)
	if err := j.Snooze(ctx, nestingSnooze); err != nil {
		return info, err
	}
	if j.runner != nil {
		j.runner.active.Add(1)
	}
	go j.wakeAfter(set, until)
	return info, Snooze(nestingSnooze)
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
	ctx, cancel := context.WithTimeout(snooze, requeueTimeout)
	defer cancel()
	err := j.client.send(ctx, &api.QueueRedriveRequest{Topic: j.Topic, IDs: []string{j.MessageID}}, nil, callOptions{})
	if codeOf(err) == ErrForbidden {
		lateWakeWarning.Do(func() {
			log.Printf("rukun: %s: without the permission queue.redrive, a job notices the end of a job set "+
				"up to 5 minutes late", j.Topic)
		})
	}
}
