package rukun

import (
	"context"

	"rukun.invalid/rukun/api"
)

// Updates calls receive with the status of a message, and again whenever its state, attempts or
// progress change. A slow receiver skips to the latest status. Updates returns nil once the job has
// ended, and otherwise the error of receive, ctx or a request. It outlasts an outage.
//
// Unless the topic has KeepMs set, a job that is acked or removed has no last status.
func (q *Queue) Updates(ctx context.Context, id string, receive func(api.QueueJobResponse) error) error {
	if receive == nil {
		return newError(ErrInvalid, "receive is nil; pass a function")
	}
	awaitedJobs.add(id, 1)
	defer awaitedJobs.add(id, -1)
	status, err := q.Status(ctx, id)
	for err == nil {
		if err := receive(status); err != nil || hasEnded(status) {
			return err
		}
		revision := status.Revision
		hasChanged := func(job api.QueueJobResponse) bool { return job.Revision != revision }
		status, err = awaitEnd(ctx, q.client, Forever, hasChanged, func(waitMs int64) api.Request {
			return &api.QueueJobRequest{Topic: q.topic, ID: id, WaitMs: &waitMs, AfterRevision: revision}
		})
		if codeOf(err) == ErrNotFound {
			return nil
		}
	}
	return err
}

func hasEnded(job api.QueueJobResponse) bool {
	return job.State == "done" || job.State == "dead" || job.State == "removed"
}
