package rukun

import (
	"context"
	"log"
	"strings"
	"sync"

	"rukun.invalid/rukun/api"
)

const retainTTLMsMin = 100

var retainWarning sync.Once

// handlerSetsKey finds the handlerSets in the context of a handler. That context must not refer to
// the Job, because a dropped Job would then never be finalized.
type handlerSetsKey struct{}

// handlerSets has the sets that one run of a job has submitted or waited for. A handler runs again
// from the start, so it needs them all.
type handlerSets struct {
	messageID  string
	mayBeRerun bool // An earlier run may have waited for a set.

	mu        sync.Mutex
	sets      []*JobSet
	hasWaited bool // The job's ack releases the sets.
}

func (h *handlerSets) add(set *JobSet, isAwaited bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hasWaited = h.hasWaited || isAwaited
	for _, other := range h.sets {
		if other.topic == set.topic && other.name == set.name {
			return
		}
	}
	h.sets = append(h.sets, set)
}

// retained is empty unless the job has waited.
func (h *handlerSets) retained() []*JobSet {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.hasWaited {
		return nil
	}
	return append([]*JobSet(nil), h.sets...)
}

// earlierSubmit adds the set to the job whose handler is calling. It returns the set's state if an
// earlier run of that job has submitted it, because the list and the next steps may have changed.
func (s *JobSet) earlierSubmit(ctx context.Context) (info JobSetInfo, exists bool, err error) {
	run, _ := ctx.Value(handlerSetsKey{}).(*handlerSets)
	if run == nil {
		return info, false, nil
	}
	run.add(s, false)
	if !run.mayBeRerun || !strings.Contains(s.name, run.messageID) {
		return info, false, nil
	}
	info, err = s.Info(ctx)
	if code := codeOf(err); code == ErrNotFound || code == ErrForbidden {
		return info, false, nil
	}
	return info, err == nil && info.State != "open", err
}

// retainSets keeps the sets from being evicted or deleted.
func (j *Job) retainSets(ctx context.Context) error {
	for _, set := range j.sets.retained() {
		request := api.JobsetRetainRequest{Topic: set.topic, Name: set.name, Owner: j.MessageID}
		err := set.client.send(ctx, &request, nil, callOptions{})
		switch code := codeOf(err); {
		case code == ErrForbidden:
			retainWarning.Do(func() {
				log.Printf("rukun: %s: without the permission jobset.retain, a set can be "+
					"evicted while a job waits", request.Topic)
			})
		// Nodes before 0.5.0 lack the operation, and evict no sets.
		case err != nil && code != ErrNotFound && code != ErrUnsupported:
			return err
		}
	}
	return nil
}

// releaseSets ends the protection of an acked job's sets. After an error, it expires by itself.
func (j *Job) releaseSets(ctx context.Context) {
	for _, set := range j.sets.retained() {
		request := api.JobsetRetainRequest{Topic: set.topic, Name: set.name, Owner: j.MessageID,
			TTLMs: retainTTLMsMin}
		err := set.client.send(ctx, &request, nil, callOptions{timeout: requeueTimeout})
		if err != nil && codeOf(err) != ErrNotFound {
			return
		}
	}
}
