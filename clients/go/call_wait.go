package rukun

import (
	"context"
	"time"
)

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
		if err == nil || budget.isLast || !isOutage(err) {
			return err
		}
		k.wait = fromMillis(budget.next())
	}
}

// isOutage reports whether a call reached the client's deadline because no node could serve it.
func isOutage(err error) bool {
	known := asError(err)
	return known != nil && known.cause == nil && known.Code != ErrBusy && isUnanswered(known)
}
