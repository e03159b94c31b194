package rukun

import (
	"context"
	"log"
	"strconv"
	"time"

	"rukun.invalid/rukun/api"
)

// With FillOptions.StaleIfError, an entry is stored with a soft TTL, and outlives it by the longer
// of Stale and StaleIfError. A node returns a stale entry at once, so the callers that must not get
// it wait on a second key, the retry key. Its fill token selects who computes, and its value marks
// a recent failure. See docs/internals/sdk-formats.md.

const (
	// After a failure, nobody computes until the mark is stale. While the mark exists, callers get
	// the old value without waiting for the next attempt.
	failureRest, failureMarkTTL = time.Second, 61 * time.Second
	// staleKeySizeMax leaves space in a name for the suffix of the retry key.
	staleKeySizeMax = 485
)

// keep is how long an entry outlives its TTL.
func (o *FillOptions) keep() time.Duration {
	if o.Stale > o.StaleIfError {
		return o.Stale
	}
	return o.StaleIfError
}

// isWithin reports whether the entry is fresh, or has been stale for at most span.
func (o *FillOptions) isWithin(entry *api.CacheGetResponse, span time.Duration) bool {
	return !entry.Stale || span > 0 && (entry.TTLMs == 0 || fromMillis(entry.TTLMs) >= o.keep()-span)
}

// mayServe reports whether a caller may get the entry although no computation has failed.
func (o *FillOptions) mayServe(entry *api.CacheGetResponse) bool {
	return o.StaleIfError == 0 || o.isWithin(entry, o.Stale)
}

// refresh sets f.value to a replacement for a stale entry, or to the old value.
func (f *fill) refresh(ctx context.Context, old *api.CacheGetResponse) error {
	retryKey := f.key + "/retry/" + strconv.FormatInt(old.Version, 10)
	wait, mayServe := f.options.Wait, f.options.mayServe(old)
	if mayServe {
		wait = 0
	}
	turn, err := f.waitForTurn(ctx, retryKey, "", wait)
	switch {
	case err != nil:
		return err
	case turn.FillToken != "":
		defer f.cache.client.background(func(ctx context.Context) { f.release(ctx, retryKey, turn.FillToken) })
	case mayServe:
		f.value = old.Value
		return nil
	case turn.Found && f.fallBack(ctx):
		return nil
	}
	err = f.fill(ctx)
	if !f.computeFailed || ctx.Err() != nil || !f.fallBack(ctx) {
		return err
	}
	// Without the mark, the next caller computes at once.
	mark, _ := encodeValue("the mark", true)
	_ = f.invoke(ctx, &api.CachePutRequest{Cache: f.cache.name, Key: retryKey, Value: mark,
		SoftTTLMs: millis(failureRest), TTLMs: millis(failureMarkTTL)}, nil, callOptions{})
	if f.options.OnError != nil {
		f.options.OnError(err)
	} else {
		log.Printf("rukun: the function for %s failed; returning the stale value: %v", f.key, err)
	}
	return nil
}

// fallBack sets f.value to the entry, unless that was invalidated meanwhile or is too old.
func (f *fill) fallBack(ctx context.Context) bool {
	var entry api.CacheGetResponse
	request := api.CacheGetRequest{Cache: f.cache.name, Key: f.key, Consistency: "linearizable"}
	if f.invoke(ctx, &request, &entry, callOptions{}) != nil || !entry.Found ||
		!f.options.isWithin(&entry, f.options.StaleIfError) {
		return false
	}
	f.value = entry.Value
	return true
}
