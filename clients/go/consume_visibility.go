package rukun

import (
	"context"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
)

const (
	defaultVisibility  = 30 * time.Second // Of a topic that does not exist, or has not responded.
	visibilityCacheTTL = 10 * time.Second
	// slowTopicWait is how long the other topics of a consumer wait for a request about one.
	slowTopicWait = 2 * time.Second
)

// visibilityCache has the visibility timeouts of a consumer's topics.
//
// One of several topics can be unavailable, and must not hold up the others. They are therefore read
// until the first one does not respond, and afterwards only when they have delivered a job.
type visibilityCache struct {
	isShared bool // By several topics.

	mu     sync.Mutex
	topics map[string]*cachedVisibility
}

type cachedVisibility struct {
	timeout time.Duration
	expires time.Time
	isDue   bool // Only if the cache is shared.
}

// update runs change with the topic's entry, and returns the result.
func (v *visibilityCache) update(topic string, change func(*cachedVisibility)) cachedVisibility {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.topics == nil {
		v.topics = map[string]*cachedVisibility{}
	}
	entry := v.topics[topic]
	if entry == nil {
		entry = &cachedVisibility{timeout: defaultVisibility, isDue: true}
		v.topics[topic] = entry
	}
	change(entry)
	return *entry
}

func (v *visibilityCache) noteDelivery(topic string) {
	if v.isShared {
		v.update(topic, func(entry *cachedVisibility) { entry.isDue = time.Now().After(entry.expires) })
	}
}

func (v *visibilityCache) forget(topic string) {
	v.update(topic, func(entry *cachedVisibility) { entry.expires = time.Time{} })
}

// awaitVisibility is topicVisibility for a wait, which outlasts an outage.
func (c *Consumer) awaitVisibility(ctx context.Context, budget *waitBudget) (time.Duration, error) {
	for {
		timeout, err := c.topicVisibility(ctx)
		if !isOutage(err) || !budget.isWaiting() {
			return timeout, err
		}
		if ended := c.client.pauseAfter(ctx, asError(err)); ended != nil {
			return 0, ended
		}
	}
}

// topicVisibility returns the shortest visibility timeout of the topics.
func (c *Consumer) topicVisibility(ctx context.Context) (time.Duration, error) {
	if c.err != nil {
		return 0, c.err
	}
	cache, shortest, hasOutage := c.visibility, Forever, false
	for _, topic := range c.topics {
		entry := cache.update(topic, func(entry *cachedVisibility) { entry.isDue = entry.isDue && !hasOutage })
		if cache.isShared && entry.isDue || !cache.isShared && time.Now().After(entry.expires) {
			timeout, err := c.readVisibility(ctx, topic)
			if hasOutage = cache.isShared && isOutage(err); hasOutage {
				timeout = entry.timeout
			} else if err != nil {
				return 0, err
			}
			entry = cache.update(topic, func(entry *cachedVisibility) {
				*entry = cachedVisibility{timeout: timeout, expires: time.Now().Add(visibilityCacheTTL)}
			})
		}
		shortest = minDuration(shortest, entry.timeout)
	}
	return shortest, nil
}

func (c *Consumer) readVisibility(ctx context.Context, topic string) (time.Duration, error) {
	var options callOptions
	if c.visibility.isShared {
		options.timeout = minDuration(slowTopicWait, c.client.config.deadline)
	}
	var info api.QueueInfoResponse
	err := c.client.send(ctx, &api.QueueInfoRequest{Topic: topic}, &info, options)
	if err != nil && codeOf(err) != ErrNotFound {
		return 0, err
	}
	if info.VisibilityMs == 0 {
		return defaultVisibility, nil
	}
	return fromMillis(info.VisibilityMs), nil
}
