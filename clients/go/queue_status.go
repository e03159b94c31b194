package rukun

import (
	"context"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
)

// awaitedJobs has the message IDs for which this process is in Queue.Wait.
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
	request, budget := api.QueueJobRequest{ID: id}, q.client.newWaitBudget(timeout)
	defer q.client.reportCall(ctx, request.Method(), budget.started, &err)
	awaitedJobs.add(id, 1)
	defer awaitedJobs.add(id, -1)
	for {
		request.WaitMs, status = nonZero(budget.next()), api.QueueJobResponse{}
		k, err := q.client.newCall(ctx, &request, callOptions{})
		if err == nil {
			err = k.await(ctx, &status, &budget)
			k.finish()
		}
		if err != nil {
			return status, err
		}
		if status.State == "done" || status.State == "dead" || status.State == "removed" || !budget.isWaiting() {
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
