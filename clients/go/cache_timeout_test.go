package rukun_test

import (
	"context"
	"testing"
	"time"

	"rukun.invalid/rukun"
)

func hangs(ctx context.Context) (any, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestFillTimeoutFailsTheFunctionAndFreesTheKey(t *testing.T) {
	ctx, _, cache := newCache(t)
	options := patient
	options.Timeout = 10 * time.Millisecond
	wantError(t, cache.Fill(ctx, "k", new(any), hangs, options), context.DeadlineExceeded)
	must(t, ctx.Err())
	var value int
	must(t, cache.Fill(ctx, "k", &value, constant(2), options))
	equal(t, value, 2)
	wantError(t, cache.Fill(ctx, "k", &value, hangs, rukun.FillOptions{Timeout: -1}), rukun.ErrOutOfBounds)
}

func TestTheOldValueCoversForAFillTimeout(t *testing.T) {
	ctx, _, cache := newCache(t)
	var failure error
	options := rukun.FillOptions{TTL: time.Millisecond, StaleIfError: time.Hour,
		Timeout: 10 * time.Millisecond, OnError: func(err error) { failure = err }}
	must(t, cache.Fill(ctx, "k", new(any), constant(1), options))
	for failure == nil {
		var value int
		must(t, cache.Fill(ctx, "k", &value, hangs, options))
		equal(t, value, 1)
	}
	wantError(t, failure, context.DeadlineExceeded)
}
