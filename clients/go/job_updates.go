package rukun

import (
	"context"

	"rukun.invalid/rukun/api"
)

// Updates calls receive with the status of a message, and again whenever its state, attempts or
// progress change. A slow receiver skips to the latest status. Updates returns nil once the job has
// ended, and otherwise the error of receive, ctx or a request. It outlasts an outage.
//
// Unless the topic has KeepMs set, a job that is acked or removed has no last status. If the job is
// replaced, the statuses of its successor follow instead of its removal, and have an ID.
func (q *Queue) Updates(ctx context.Context, id string, receive func(api.QueueJobResponse) error) error {
	if receive == nil {
		return newError(ErrInvalid, "receive is nil; pass a function")
	}
	awaitedJobs.add(id, 1)
	defer func() { awaitedJobs.add(id, -1) }()
	successor := ""
	status, err := q.Status(ctx, id)
	for err == nil {
		if status.ReplacedBy != "" {
			successor = status.ReplacedBy
			awaitedJobs.add(successor, 1)
			awaitedJobs.add(id, -1)
			id = successor
			status, err = q.Status(ctx, id)
			continue
		}
		status.ID = successor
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
