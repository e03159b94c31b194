package rukun

import (
	"context"
	"time"
)

// tokenPause is the time between two attempts while the token is late.
const tokenPause = 200 * time.Millisecond

// waitBudget is the time of a wait for a lock or a message. A long wait takes several requests.
type waitBudget struct {
	started  time.Time
	wait     time.Duration // it can be forever
	deadline time.Duration // the client's, which starts when the wait ends
	isLast   bool          // the latest request has all of the remaining wait
}

func (c *Client) newWaitBudget(wait time.Duration) waitBudget {
	if wait < 0 {
		wait = 0
	}
	return waitBudget{started: time.Now(), wait: wait, deadline: c.config.deadline}
}

// waitLeft is negative once the wait has ended.
func (b *waitBudget) waitLeft() time.Duration { return b.wait - time.Since(b.started) }

func (b *waitBudget) isWaiting() bool { return b.waitLeft() > 0 }

// left returns the time until the call must end.
func (b *waitBudget) left() time.Duration {
	return minDuration(b.waitLeft(), forever-b.deadline) + b.deadline
}

// next returns the wait_ms of the next request.
func (b *waitBudget) next() int64 {
	left := b.waitLeft()
	if b.isLast = left <= maxWait; b.wait == 0 {
		return 0
	}
	return positiveMillis(minDuration(left, maxWait))
}

// waitMillis returns as much of a wait as one request can have.
func waitMillis(wait time.Duration) int64 {
	switch {
	case wait < 0:
		return 0
	case wait > maxWait:
		return millis(maxWait)
	}
	return millis(wait)
}

// await is run for a request whose wait_ms is from budget.next. During an outage it keeps the
// request ID, so that it learns of a grant or delivery whose response was lost.
func (k *call) await(ctx context.Context, response any, budget *waitBudget) *Error {
	for {
		if k.options.timeout = minDuration(budget.deadline, budget.left()); k.options.timeout < time.Millisecond {
			k.options.timeout = time.Millisecond
		}
		err := k.run(ctx, response)
		if err == nil || !isOutage(err) || budget.isLast && !(err.isTokenLate && budget.isWaiting()) {
			return err
		}
		if ended := k.client.pauseAfter(ctx, err); ended != nil {
			return ended
		}
		k.wait = fromMillis(budget.next())
	}
}

// isOutage reports whether a call reached the client's deadline because no node could serve it,
// or failed because the token is late. A loop that repeats such a call needs pauseAfter.
func isOutage(err error) bool {
	known := asError(err)
	return known != nil && known.cause == nil && known.Code != ErrBusy && isUnanswered(known)
}

// pauseAfter delays the next attempt if the token is late, because that error comes without waiting
// for the deadline. It returns an error if ctx ends or the client closes first.
func (c *Client) pauseAfter(ctx context.Context, outage *Error) *Error {
	if !outage.isTokenLate {
		return nil
	}
	ended := asError(c.sleep(ctx, tokenPause))
	if ended == nil {
		return nil
	}
	if ended.Outcome = outage.Outcome; ended.cause == context.DeadlineExceeded {
		ended.Code, ended.Retryable, ended.Detail = outage.Code, outage.Retryable, outage.Detail
	}
	return ended
}
