package rukun

import (
	"context"
	"errors"
	"math"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/msgpack"
)

// Value is an encoded message body, cache value, or job progress or result. Read it with Decode.
// See api.NewValue for how Go values are encoded.
type Value = api.Value

// Forever is a wait or timeout without a limit.
const Forever = time.Duration(math.MaxInt64)

// batchMax is the most items that a request or a page can have.
const batchMax = 1000

// encodeValue encodes a user value before any request is sent. name is the argument's name.
func encodeValue(name string, v any) (Value, error) {
	value, err := api.NewValue(v)
	if err == nil {
		return value, nil
	}
	code := ErrInvalid
	if errors.Is(err, msgpack.ErrTooLarge) {
		code = ErrTooLarge
	}
	return value, newError(code, "%s: %v", name, err)
}

// only returns the optional last argument of a method, or its zero value.
func only[T any](options []T) (first T, err error) {
	switch len(options) {
	case 0:
		return first, nil
	case 1:
		if o, hasPeriods := any(options[0]).(interface{ periods() []period }); hasPeriods {
			err = checkPeriods(o.periods()...)
		}
		return options[0], err
	}
	return first, newError(ErrInvalid, "got %d values of %T; pass at most one", len(options), first)
}

// nonZero returns nil for 0, which leaves a request field out.
func nonZero(v int64) *int64 {
	if v == 0 {
		return nil
	}
	return &v
}

// fetch sends a request and returns its response, or the zero value on error.
func fetch[Response any](ctx context.Context, c *Client, request api.Request) (Response, error) {
	var response Response
	if err := c.Call(ctx, request, &response); err != nil {
		var zero Response
		return zero, err
	}
	return response, nil
}

// listAll collects the pages of a listing. page returns the cursor of the next page, if any.
func listAll[T any](page func(after string) ([]T, string, error)) ([]T, error) {
	var all []T
	for after := ""; ; {
		items, next, err := page(after)
		if err != nil {
			return nil, err
		}
		all = append(all, items...)
		if after = next; after == "" {
			return all, nil
		}
	}
}
