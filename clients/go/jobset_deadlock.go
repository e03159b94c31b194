package rukun

import (
	"context"
	"log"
	"sync"

	"rukun.invalid/rukun/api"
)

var deadlockWarning sync.Once

// checkDeadlock rejects a wait for a set that cannot end before this job.
func (j *Job) checkDeadlock(ctx context.Context, set *JobSet) error {
	if j.Topic != set.topic {
		return nil
	}
	if j.JobSet == set.name {
		return newError(ErrDeadlock, "the job cannot wait for its own job set %q", set.name)
	}
	if j.Group == "" {
		return nil
	}
	// After an error, the next snooze checks again. The pending job may be gone by now.
	group, err := set.firstPendingGroup(ctx)
	if codeOf(err) == ErrForbidden {
		deadlockWarning.Do(func() {
			log.Printf("rukun: %s: without the permissions jobset.results and queue.peek, a "+
				"job can wait forever for its own group", j.Topic)
		})
	}
	if group == j.Group {
		return newError(ErrDeadlock, "job set %q has a job behind this one in group %q; "+
			"give the set's jobs another group or topic", set.name, j.Group)
	}
	return nil
}

// firstPendingGroup looks at one job. Later jobs are checked after later snoozes.
func (s *JobSet) firstPendingGroup(ctx context.Context) (string, error) {
	request := api.JobsetResultsRequest{Topic: s.topic, Name: s.name, State: "pending", Limit: 1}
	for {
		var page api.JobsetResultsResponse
		if err := s.client.send(ctx, &request, &page, callOptions{}); err != nil {
			return "", err
		}
		if len(page.Results) > 0 {
			var found api.QueuePeekResponse
			peek := api.QueuePeekRequest{Topic: s.topic, ID: page.Results[0].ID}
			err := s.client.send(ctx, &peek, &found, callOptions{})
			if err != nil || len(found.Messages) == 0 {
				return "", err
			}
			return found.Messages[0].Group, nil
		}
		if request.After = page.After; request.After == "" {
			return "", nil
		}
	}
}
