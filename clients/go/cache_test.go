package rukun_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

func newCache(t *testing.T) (context.Context, *rukun.Client, *rukun.Cache) {
	t.Parallel()
	client := newClient(t)
	return testContext(t), client, client.Cache(uniqueName(t))
}

func constant(value any) func(context.Context) (any, error) {
	return func(context.Context) (any, error) { return value, nil }
}

func TestValuesAreTheSameOverHTTP(t *testing.T) {
	ctx, _, cache := newCache(t)
	post := func(verb, fields string) map[string]json.RawMessage {
		body := fmt.Sprintf(`{"cache": %q, "key": "k"%s}`, cache.Name(), fields)
		response := ok(http.Post("http://"+sharedNode(t).HTTP+"/cache/"+verb, "application/json",
			strings.NewReader(body)))
		defer response.Body.Close()
		equal(t, response.StatusCode, http.StatusOK)
		var result map[string]json.RawMessage
		must(t, json.Unmarshal(ok(io.ReadAll(response.Body)), &result))
		return result
	}
	for _, c := range []struct {
		value       any
		field, text string
	}{
		{nil, "value", "null"},
		{[]any{int64(math.MinInt64), uint64(math.MaxUint64), 2.0, 0.1}, "value",
			"[-9223372036854775808,18446744073709551615,2.0,0.1]"},
		{map[string]any{"é": []any{"\x00"}, "😀": map[string]any{}}, "value", `{"é":["\u0000"],"😀":{}}`},
		{[]byte{0xff, 0}, "value_base64", `"/wA="`},
		{[]byte{}, "value_base64", `""`},
	} {
		ok(cache.Put(ctx, "k", c.value))
		equal(t, string(post("get", "")[c.field]), c.text)
		ok(cache.Delete(ctx, "k"))
		post("put", fmt.Sprintf(", %q: %s", c.field, c.text))
		var got any = "unchanged"
		equal(t, ok(cache.Get(ctx, "k", &got)), true)
		equal(t, got, c.value)
	}

	post("put", `, "value": {"price": 1.10, "count": 3.0}`)
	var order struct {
		Price float64
		Count int
	}
	ok(cache.Get(ctx, "k", &order))
	equal(t, fmt.Sprint(order), "{1.1 3}")
	wantError(t, errorOf(cache.Get(ctx, "k", new(string))), rukun.ErrInvalid)
}

func TestConditionalWrites(t *testing.T) {
	ctx, _, cache := newCache(t)
	missing := ok(cache.Entry(ctx, "k"))
	equal(t, missing, rukun.Entry{})
	options := rukun.PutOptions{IfVersion: &missing.Version}
	version := ok(cache.Put(ctx, "k", 1, options))
	wantError(t, errorOf(cache.Put(ctx, "k", 2, options)), rukun.ErrVersionMismatch)
	wantError(t, errorOf(cache.DeleteVersion(ctx, "k", 0)), rukun.ErrVersionMismatch)
	equal(t, ok(cache.Touch(ctx, "absent", time.Hour)), false)
	equal(t, ok(cache.DeleteVersion(ctx, "k", version)), true)

	equal(t, ok(cache.Add(ctx, "n", -1, rukun.AddOptions{Initial: 10, TTL: time.Hour})), 9)
	equal(t, ok(cache.Touch(ctx, "n", time.Millisecond)), true)
	eventually(t, "the counter expires", func() bool { return !ok(cache.Entry(ctx, "n")).Found })
}

func TestANegativeTTLDoesNotMeanTheDefault(t *testing.T) {
	t.Parallel()
	cache, ctx := newClient(t).Cache(""), testContext(t)
	for _, ttl := range []time.Duration{-1, -999 * time.Microsecond, -time.Second} {
		wantError(t, errorOf(cache.Put(ctx, uniqueName(t), 1, rukun.PutOptions{TTL: ttl})), rukun.ErrOutOfBounds)
	}
}

func TestManyEntries(t *testing.T) {
	ctx, _, cache := newCache(t)
	entries := map[string]any{}
	for i := 0; i < 300; i++ {
		entries[strconv.Itoa(i)] = i
	}
	versions := ok(cache.PutMany(ctx, entries))
	must(t, cache.Configure(ctx, api.CacheConfigureRequest{Policy: "lru"}))
	stats := ok(cache.Stats(ctx))
	equal(t, []any{stats.Entries, stats.Policy}, []any{int64(300), "lru"})
	found := ok(cache.GetMany(ctx, append(strings.Fields(strings.Repeat("absent ", 1000)), "99")...))
	equal(t, []any{len(found), found["99"].Value.String(), found["99"].Version}, []any{1, "99", versions["99"]})
	equal(t, ok(cache.DeleteMany(ctx, "1", "2", "absent")), 2)
	equal(t, ok(cache.Invalidate(ctx, "29")), 11)

	ifAbsent := rukun.PutOptions{IfAbsent: true}
	_, err := cache.PutMany(ctx, map[string]any{"0": 0}, ifAbsent)
	equal(t, []bool{errors.Is(err, rukun.ErrExists), errors.Is(err, rukun.ErrUnknownOutcome)}, []bool{true, false})
	versions, err = cache.PutMany(ctx, map[string]any{"0": 0, "new": 0}, ifAbsent)
	equal(t, []bool{errors.Is(err, rukun.ErrExists), errors.Is(err, rukun.ErrUnknownOutcome)}, []bool{true, true})
	equal(t, len(versions), 1)
}

func TestFillComputesOnceForConcurrentCallers(t *testing.T) {
	ctx, _, cache := newCache(t)
	var computed atomic.Int64
	values := make([]int64, 20)
	var results []<-chan error
	for i := range values {
		target := &values[i]
		results = append(results, inBackground(func() error {
			return cache.Fill(ctx, "k", target, func(context.Context) (any, error) { return computed.Add(1), nil })
		}))
	}
	for i, result := range results {
		must(t, receive(t, result))
		equal(t, values[i], 1)
	}
}

// A stranded token would block these calls for a minute, which is longer than the test's context.
var patient = rukun.FillOptions{Wait: rukun.Forever}

func TestFillReleasesItsTokenHoweverItEnds(t *testing.T) {
	ctx, _, cache := newCache(t)
	failure := errors.New("database is down")
	options := patient
	options.OnError = func(err error) { t.Errorf("not an error of the cache: %v", err) }
	wantError(t, cache.Fill(ctx, "k", new(any), func(context.Context) (any, error) { return nil, failure }, options), failure)
	wantError(t, cache.Fill(ctx, "k", new(any), constant(math.NaN()), options), rukun.ErrInvalid)
	func() {
		defer func() { equal[any](t, recover(), "boom") }()
		_ = cache.Fill(ctx, "k", new(any), func(context.Context) (any, error) { panic("boom") }, options)
	}()
	cancellable, cancel := context.WithCancel(ctx)
	defer cancel()
	wantError(t, cache.Fill(cancellable, "k", new(any), func(context.Context) (any, error) {
		cancel()
		return 1, nil
	}, options), context.Canceled)

	var value int
	must(t, cache.Fill(ctx, "k", &value, constant(2), options))
	equal(t, value, 2)
}

func TestFillCancelledAtAnyMomentStrandsNoToken(t *testing.T) {
	ctx, _, cache := newCache(t)
	for i := 0; i < 100; i++ {
		key := strconv.Itoa(i)
		short, cancel := context.WithTimeout(ctx, time.Duration(i)*10*time.Microsecond)
		_ = cache.Fill(short, key, new(int), constant(i), patient)
		cancel()
		var value int
		must(t, cache.Fill(ctx, key, &value, constant(i), patient))
		equal(t, value, i)
	}
}

func TestFillDiscardsResultsThatWereInvalidated(t *testing.T) {
	ctx, _, cache := newCache(t)
	var tries, value int
	must(t, cache.Fill(ctx, "k", &value, func(ctx context.Context) (any, error) {
		tries++
		return tries, errorOf(cache.Delete(ctx, "k"))
	}))
	equal(t, value, 4)
	equal(t, ok(cache.Entry(ctx, "k")).Found, false)
}

func TestFillServesTheStaleValueDuringARefresh(t *testing.T) {
	ctx, _, cache := newCache(t)
	options := rukun.FillOptions{TTL: time.Millisecond, Stale: time.Hour}
	var refreshed, meanwhile string
	must(t, cache.Fill(ctx, "k", new(string), constant("old"), options))
	eventually(t, "the entry is stale", func() bool { return ok(cache.Entry(ctx, "k")).Stale })
	must(t, cache.Fill(ctx, "k", &refreshed, func(ctx context.Context) (any, error) {
		return "new", cache.Fill(ctx, "k", &meanwhile, constant("unexpected"), options)
	}, options))
	equal(t, []string{refreshed, meanwhile}, []string{"new", "old"})
}

func TestFillComputesWithoutTheCache(t *testing.T) {
	ctx, client, cache := newCache(t)
	var value int
	must(t, client.Call(ctx, api.CacheGetRequest{Cache: cache.Name(), Key: "k", FillMs: 60000}, nil))
	must(t, cache.Fill(ctx, "k", &value, constant(1), rukun.FillOptions{Wait: time.Millisecond}))
	equal(t, value, 1)

	var reported error
	options := rukun.FillOptions{OnError: func(err error) { reported = err }}
	tries := 0
	must(t, cache.Fill(ctx, "large", new([]byte), func(context.Context) (any, error) {
		tries++
		return make([]byte, 1<<20+1), nil
	}, options))
	wantError(t, reported, rukun.ErrTooLarge)
	equal(t, tries, 1)

	must(t, client.Close())
	wantError(t, cache.Fill(ctx, "k", &value, constant(2)), rukun.ErrClosed)
	must(t, cache.Fill(ctx, "k", &value, constant(3), options))
	equal(t, value, 3)
}
