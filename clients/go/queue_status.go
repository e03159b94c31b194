package rukun

import (
	"context"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
)

// awaitedJobs has the message IDs and job sets for which this process is in Wait.
var awaitedJobs = multiset{counts: map[string]int{}}

type multiset struct {
	mu     sync.Mutex
	counts map[string]int
}

func (s *multiset) add(key string, delta int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts[key] += delta; s.counts[key] == 0 {
		delete(s.counts, key)
	}
}

func (s *multiset) has(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts[key] > 0
}

// Status returns the status of a message, by the ID that Publish returned. Progress, results and
// finished jobs are available only if the topic has KeepMs set. An unknown ID is ErrNotFound.
func (q *Queue) Status(ctx context.Context, id string) (api.QueueJobResponse, error) {
	return fetch[api.QueueJobResponse](ctx, q.client, &api.QueueJobRequest{ID: id})
}

// Job is another name for Status.
func (q *Queue) Job(ctx context.Context, id string) (api.QueueJobResponse, error) {
	return q.Status(ctx, id)
}

// Wait returns the status of a message once its state is "done", "dead" or "removed", or its
// current status after the timeout, which can be Forever. A job that is acked or removed is
// ErrNotFound, unless the topic has KeepMs set and the job was delivered. The wait outlasts an outage.
func (q *Queue) Wait(ctx context.Context, id string, timeout time.Duration) (status api.QueueJobResponse, err error) {
	awaitedJobs.add(id, 1)
	defer awaitedJobs.add(id, -1)
	hasEnded := func(job api.QueueJobResponse) bool {
		return job.State == "done" || job.State == "dead" || job.State == "removed"
	}
	return awaitEnd(ctx, q.client, timeout, hasEnded, func(waitMs int64) api.Request {
		return &api.QueueJobRequest{ID: id, WaitMs: nonZero(waitMs)}
	})
}

// awaitEnd repeats a long poll until its subject has ended or the timeout has passed.
func awaitEnd[Status any](ctx context.Context, c *Client, timeout time.Duration, hasEnded func(Status) bool,
	request func(waitMs int64) api.Request) (_ Status, err error) {
	budget := c.newWaitBudget(timeout)
	defer c.reportCall(ctx, request(0).Method(), budget.started, &err)
	for {
		var status Status
		k, err := c.newCall(ctx, request(budget.next()), callOptions{})
		if err == nil {
			err = k.await(ctx, &status, &budget)
			k.finish()
		}
		if err != nil {
			return status, err
		}
		if hasEnded(status) || !budget.isWaiting() {
			return status, nil
		}
	}
}

// Cancel deletes a message in any state, and reports whether it existed. The context of a running
// handler is cancelled, and Job.Err then returns ErrGone.
func (q *Queue) Cancel(ctx context.Context, id string) (bool, error) {
	response, err := fetch[api.QueueDeleteResponse](ctx, q.client, &api.QueueDeleteRequest{ID: id})
	if codeOf(err) == ErrGone {
		return false, nil
	}
	return response.Deleted, err
}
