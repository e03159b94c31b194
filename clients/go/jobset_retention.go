package rukun

import (
	"context"
	"log"
	"sync"

	"rukun.invalid/rukun/api"
)

const (
	recentSetsMax  = 256
	retainTTLMsMin = 100
	anyOwner       = "*"
)

var retainWarning sync.Once

// recentSets has the sets that a client has submitted or waited for since a job last snoozed for one.
// A handler runs again from the start, so it needs all its sets, also those that it has not waited
// for yet. Retaining some sets of other handlers too is cheaper than following each handler.
type recentSets struct {
	mu   sync.Mutex
	sets []*JobSet // oldest first
}

func withoutSet(sets []*JobSet, set *JobSet) []*JobSet {
	for i, other := range sets {
		if other.topic == set.topic && other.name == set.name {
			return append(sets[:i], sets[i+1:]...)
		}
	}
	return sets
}

func (r *recentSets) add(set *JobSet) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sets = append(withoutSet(r.sets, set), set); len(r.sets) > recentSetsMax {
		r.sets = r.sets[1:]
	}
}

func (r *recentSets) remove(set *JobSet) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sets = withoutSet(r.sets, set)
}

func (r *recentSets) pop() *JobSet {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.sets) == 0 {
		return nil
	}
	set := r.sets[len(r.sets)-1]
	r.sets = r.sets[:len(r.sets)-1]
	return set
}

func (r *recentSets) list() []*JobSet {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]*JobSet(nil), r.sets...)
}

// retainSets keeps the sets from being evicted. Those that the job has not waited for may belong to
// other jobs, so any job can release them.
func (j *Job) retainSets(ctx context.Context) error {
	recent := &j.client.recentSets
	for _, set := range j.awaited.list() {
		recent.remove(set)
		if err := recent.retain(ctx, set, j.MessageID); err != nil {
			return err
		}
	}
	for i := 0; i < recentSetsMax; i++ {
		set := recent.pop()
		if set == nil {
			break
		}
		if err := recent.retain(ctx, set, anyOwner); err != nil {
			return err
		}
	}
	return nil
}

func (r *recentSets) retain(ctx context.Context, set *JobSet, owner string) error {
	request := api.JobsetRetainRequest{Topic: set.topic, Name: set.name, Owner: owner}
	err := set.client.send(ctx, &request, nil, callOptions{})
	if codeOf(err) == ErrForbidden {
		retainWarning.Do(func() {
			log.Printf("rukun: %s: without the permission jobset.retain, a set can be "+
				"evicted while a job waits", set.topic)
		})
		return nil
	}
	// Nodes before 0.5.0 lack the operation, and evict no sets.
	if code := codeOf(err); err != nil && code != ErrNotFound && code != ErrUnsupported {
		r.add(set)
		return err
	}
	return nil
}

// releaseSets ends the protection of an acked job's sets. After an error, it expires by itself.
func (j *Job) releaseSets(ctx context.Context) {
	for set := j.awaited.pop(); set != nil; set = j.awaited.pop() {
		j.client.recentSets.remove(set)
		request := api.JobsetRetainRequest{Topic: set.topic, Name: set.name, Owner: j.MessageID,
			TTLMs: retainTTLMsMin}
		err := set.client.send(ctx, &request, nil, callOptions{timeout: requeueTimeout})
		if err != nil && codeOf(err) != ErrNotFound {
			return
		}
	}
}
