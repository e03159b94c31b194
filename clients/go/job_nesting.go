package rukun

import (
	"context"
	"time"

	"rukun.invalid/rukun/api"
)

// waitSnooze is the delay of the error that ends a handler. The node chooses that of the waiting job.
const waitSnooze = 20 * time.Second

// spaceSnoozeMax limits the delay of a job whose own set does not fit yet.
const spaceSnoozeMax = time.Minute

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
	request := api.QueueWaitForRequest{ID: j.ID, To: set.topic, Jobset: set.name}
	if err := j.retainSets(ctx, &request); err != nil {
		return info, err
	}
	err = j.settle(ctx, request.Method(), func(timeout time.Duration) error {
		return j.client.send(ctx, &request, nil, callOptions{timeout: timeout})
	})
	if err != nil {
		return info, err
	}
	return info, Snooze(waitSnooze)
}
