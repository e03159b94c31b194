package rukun

import (
	"context"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/cluster"
)

const maxJitter = 10 * time.Millisecond

// Limit is the rate of a Limiter. All users of a limiter should pass the same one.
type Limit struct {
	// Rate is the number of tokens that the limiter regains in each period.
	Rate int64
	// Per is the period. Default: one second.
	Per time.Duration
	// Burst is the number of tokens in a full limiter. Default: Rate.
	Burst int64
}

// Limiter is a rate limit that all clients share. It is safe for concurrent use.
type Limiter struct {
	client *Client
	name   string
	limit  Limit
}

// Decision is the result of a request to a Limiter.
type Decision struct {
	// Allowed reports whether the tokens were taken.
	Allowed bool
	// Remaining is the number of tokens left.
	Remaining int64
	// RetryAfter is, after a denial, the time until the same cost can be allowed.
	RetryAfter time.Duration
}

// Limiter returns the rate limiter with this name. It sends no request.
func (c *Client) Limiter(name string, limit Limit) *Limiter { return &Limiter{c, name, limit} }

// Name returns the name of the limiter.
func (l *Limiter) Name() string { return l.name }

// Take takes cost tokens if they are available. A denial takes nothing and is not an error.
func (l *Limiter) Take(ctx context.Context, cost int64) (Decision, error) {
	if err := checkPeriods(period{"Per", l.limit.Per}); err != nil {
		return Decision{}, err
	}
	response, err := fetch[api.LimitTakeResponse](ctx, l.client, &api.LimitTakeRequest{
		Name: l.name, Rate: l.limit.Rate, PerMs: millis(l.limit.Per), Burst: l.limit.Burst, Cost: &cost,
	})
	retryAfter := Forever
	if response.RetryAfterMs < Forever.Milliseconds() {
		retryAfter = fromMillis(response.RetryAfterMs)
	}
	return Decision{response.Allowed, response.Remaining, retryAfter}, err
}

// Wait waits until it can take cost tokens. Waiters are served in no particular order. As soon as
// the deadline of ctx cannot be met, it returns the denial and ErrBusy. The wait outlasts an outage.
func (l *Limiter) Wait(ctx context.Context, cost int64) (Decision, error) {
	for {
		decision, err := l.Take(ctx, cost)
		if isOutage(err) {
			if ended := l.client.pauseAfter(ctx, asError(err)); ended != nil {
				return decision, ended
			}
			continue
		}
		if err != nil || decision.Allowed {
			return decision, err
		}
		// The jitter keeps the waiter with the lowest latency from winning every time.
		jitter := cluster.Backoff(0, maxJitter, maxJitter)
		pause := minDuration(decision.RetryAfter, time.Hour) + time.Millisecond + jitter
		if deadline, ok := ctx.Deadline(); ok {
			if left := time.Until(deadline); left <= pause || left <= decision.RetryAfter {
				denial := newError(ErrBusy, "rate limit %q is reached; retry in %s or wait longer",
					l.name, decision.RetryAfter)
				denial.RetryAfter = decision.RetryAfter
				return decision, denial
			}
		}
		if err := l.client.sleep(ctx, pause); err != nil {
			return decision, err
		}
	}
}
