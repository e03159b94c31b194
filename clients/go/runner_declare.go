package rukun

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// declareAll starts to declare each topic, and returns when the worker can poll. Once one topic is
// ready, the others get slowTopicWait, and then continue in the background.
func (r *runner) declareAll(ctx context.Context, declaring *sync.WaitGroup) {
	ready := make(chan struct{}, len(r.consumer.topics))
	for _, topic := range r.consumer.topics {
		declaring.Add(1)
		go func(topic string) {
			defer declaring.Done()
			var once sync.Once
			r.keepDeclared(ctx, topic, func() { once.Do(func() { ready <- struct{}{} }) })
		}(topic)
	}
	var late <-chan time.Time
	for range r.consumer.topics {
		select {
		case <-ready:
		case <-late:
			return
		case <-ctx.Done():
			return
		}
		if late == nil {
			late = time.After(slowTopicWait)
		}
	}
}

// keepDeclared repeats the declaration after each switch, because a restored cluster may lack it.
// A topic is also ready if its settings do not fit, because only a running worker can free space.
func (r *runner) keepDeclared(ctx context.Context, topic string, noteReady func()) {
	declare := func(ctx context.Context) error {
		err := r.declare(ctx, topic)
		if err == nil || errors.Is(err, ErrFull) {
			noteReady()
		}
		if err != nil {
			return fmt.Errorf("cannot set up the handler of %q: %w", topic, err)
		}
		return nil
	}
	for ctx.Err() == nil {
		switched := r.consumer.client.cluster.Switched()
		if err := r.retry(ctx, "a topic is not ready", declare); err != nil {
			r.fail(err)
			return
		}
		select {
		case <-switched:
		case <-ctx.Done():
		}
	}
}
