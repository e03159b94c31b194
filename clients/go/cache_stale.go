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
	began := time.Now()
	turn, err := f.waitForTurn(ctx, retryKey, "", wait, true)
	switch {
	case err != nil:
		return err
	case turn.FillToken != "":
	case mayServe:
		f.value = old.Value
		return nil
	case turn.Found && f.fallBack(ctx):
		return nil
	// A computation that outlasts the whole wait counts as failed.
	case !turn.Found && wait > 0 && time.Since(began) >= wait/2 && f.fallBack(ctx):
		f.markFailure(ctx, retryKey)
		return nil
	}
	hasReturned := false
	defer func() {
		// A caller whose context has ended, or that panics, does not wait for the mark.
		isCutShort := f.computeFailed && (!hasReturned || ctx.Err() != nil)
		f.cache.client.background(func(ctx context.Context) {
			if isCutShort {
				f.markFailure(ctx, retryKey)
			}
			if turn.FillToken != "" {
				f.release(ctx, retryKey, turn.FillToken)
			}
		})
	}()
	err = f.fill(ctx)
	hasReturned = true
	if !f.computeFailed || ctx.Err() != nil || !f.fallBack(ctx) {
		return err
	}
	f.markFailure(ctx, retryKey)
	if f.options.OnError != nil {
		f.options.OnError(err)
	} else {
		log.Printf("rukun: the function for %s failed; returning the stale value: %v", f.key, err)
	}
	return nil
}

// markFailure lets other callers get the old value. Without the mark, the next one computes at once.
func (f *fill) markFailure(ctx context.Context, retryKey string) {
	mark, _ := encodeValue("the mark", true)
	_ = f.invoke(ctx, &api.CachePutRequest{Cache: f.cache.name, Key: retryKey, Value: mark,
		SoftTTLMs: millis(failureRest), TTLMs: millis(failureMarkTTL)}, nil, callOptions{})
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
