package rukun

import (
	"context"

	"rukun.invalid/rukun/api"
)

// checkDeadlock rejects a wait for a set that cannot end before this job.
func (j *Job) checkDeadlock(ctx context.Context, set *JobSet) error {
	if j.Topic != set.topic {
		return nil
	}
	if j.JobSet == set.name {
		return newError(ErrDeadlock, "the job cannot wait for its own job set %q", set.name)
	}
	if j.Group != "" && set.firstPendingGroup(ctx) == j.Group {
		return newError(ErrDeadlock, "job set %q has a job behind this one in group %q; "+
			"give the set's jobs another group or topic", set.name, j.Group)
	}
	return nil
}

// firstPendingGroup returns "" after any error: the job may be gone by now, and a worker does not
// need these permissions otherwise. Later jobs are checked after later snoozes.
func (s *JobSet) firstPendingGroup(ctx context.Context) string {
	request := api.JobsetResultsRequest{Topic: s.topic, Name: s.name, State: "pending", Limit: 1}
	for {
		var page api.JobsetResultsResponse
		if s.client.send(ctx, &request, &page, callOptions{}) != nil {
			return ""
		}
		if len(page.Results) > 0 {
			var found api.QueuePeekResponse
			peek := api.QueuePeekRequest{Topic: s.topic, ID: page.Results[0].ID}
			if s.client.send(ctx, &peek, &found, callOptions{}) != nil || len(found.Messages) == 0 {
				return ""
			}
			return found.Messages[0].Group
		}
		if request.After = page.After; request.After == "" {
			return ""
		}
	}
}
