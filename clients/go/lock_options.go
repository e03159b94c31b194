package rukun

import (
	"context"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"rukun.invalid/rukun/api"
)

const (
	forever = time.Duration(math.MaxInt64)

	modeShared    = "shared"
	modeExclusive = "exclusive"
)

// LockOption configures the acquisition of a lock.
type LockOption func(*lockOptions)

type lockOptions struct {
	request api.LockAcquireRequest
	wait    time.Duration
	err     *Error // about the first invalid option
}

func newLockOptions(options []LockOption) *lockOptions {
	o := &lockOptions{wait: forever}
	for _, option := range options {
		option(o)
	}
	return o
}

func (o *lockOptions) reject(code Code, format string, args ...any) {
	if o.err == nil {
		o.err = newError(code, format, args...)
	}
}

func (o *lockOptions) millis(option string, duration time.Duration) int64 {
	if duration < 0 {
		o.reject(ErrOutOfBounds, "%s: %v is negative", option, duration)
	}
	if err := checkPeriods(period{option, duration}); err != nil && o.err == nil {
		o.err = asError(err)
	}
	return millis(duration)
}

// Wait limits how long to wait for the lock. After that the call fails with ErrWaitTimeout, or
// with ErrLockHeld if the limit is not positive. By default, it waits until its context ends.
func Wait(limit time.Duration) LockOption { return func(o *lockOptions) { o.wait = limit } }

// Shared acquires the lock together with other shared holders, as a read lock.
func Shared() LockOption { return func(o *lockOptions) { o.request.Mode = modeShared } }

// Lease gives the lock its own lifetime, from 100 milliseconds to a day, which only Lock.Extend
// renews. By default, a lock lasts as long as the client's session, which the client keeps alive.
func Lease(lease time.Duration) LockOption {
	return func(o *lockOptions) {
		if !isValidLease(lease) {
			o.reject(ErrOutOfBounds, "Lease: %v is out of range (100ms to 24h)", lease)
		}
		o.request.LeaseMs = millis(lease)
	}
}

func isValidLease(lease time.Duration) bool {
	return lease >= 100*time.Millisecond && lease <= 24*time.Hour
}

// Owner sets the holder's name. Acquisitions with the same owner share one grant, so they do not
// exclude each other. By default, each acquisition has an owner of its own.
func Owner(name string) LockOption {
	return func(o *lockOptions) {
		if name == "" {
			o.reject(ErrOutOfBounds, "Owner: the name is empty")
		}
		o.request.Owner = name
	}
}

// Reentrant lets the holder acquire the lock again. The lock is free once every acquisition has
// been released. Go has no goroutine identity, so a nested acquisition must use Reentrant too, and
// one of these: the outer lock's context, the same context from WithHolder, or the same Owner.
func Reentrant() LockOption { return func(o *lockOptions) { o.request.Reentrant = true } }

// DeadlockPriority sets which waiter of a deadlock fails with ErrDeadlock: the one with the lowest
// priority, from -1000 to 1000. It does not affect the order of waiters.
func DeadlockPriority(priority int) LockOption {
	return func(o *lockOptions) { o.request.Priority = int64(priority) }
}

// MinHold keeps the lock unavailable for this long after the grant, even if it is released sooner.
func MinHold(duration time.Duration) LockOption {
	return func(o *lockOptions) { o.request.MinHoldMs = o.millis("MinHold", duration) }
}

// MaxHold takes the lock away this long after the grant, even if it is kept alive.
func MaxHold(duration time.Duration) LockOption {
	return func(o *lockOptions) {
		if duration == 0 {
			o.reject(ErrOutOfBounds, "MaxHold: got 0; omit the option for no limit")
		}
		o.request.MaxHoldMs = o.millis("MaxHold", duration)
	}
}

// LockDelay keeps the lock unavailable for this long after it has expired or been broken.
func LockDelay(duration time.Duration) LockOption {
	return func(o *lockOptions) { o.request.LockDelayMs = o.millis("LockDelay", duration) }
}

// holder stands for one thread of control, which waits for one lock at a time.
type holder struct {
	number   uint64
	explicit bool // it comes from WithHolder
}

type holderKey struct{}

// reentryKey is the key of the owner name in the context of a reentrant lock.
type reentryKey struct {
	holder   uint64
	client   *Client
	resource string
}

var lastOwnerNumber atomic.Uint64

// WithHolder returns a context whose locks count as held by one thread, for deadlock detection
// and for Reentrant. Use the context in one goroutine at a time.
//
// Nested locks do not need it: a lock that is acquired with another lock's context has the same
// holder. If goroutines use such a context to acquire locks in parallel, give each its own holder.
// Otherwise the cluster can report a deadlock that does not exist.
func WithHolder(ctx context.Context) context.Context {
	return context.WithValue(ctx, holderKey{}, holder{lastOwnerNumber.Add(1), true})
}

// withoutHolder returns a context for work that runs in parallel with the holder of ctx.
func withoutHolder(ctx context.Context) context.Context {
	return context.WithValue(ctx, holderKey{}, nil)
}

// ownerPrefix is common to the owner names that the client generates.
func (c *Client) ownerPrefix() string { return c.config.name + "/" + c.id }

// chooseOwner completes the request, and returns the values for the lock's context. The deadlock
// detector treats all owners PREFIX.tN and PREFIX.tN-M as one thread.
func (c *Client) chooseOwner(ctx context.Context, request *api.LockAcquireRequest, resource string) context.Context {
	ctx = withoutCancel(ctx)
	if request.Owner != "" {
		return ctx
	}
	number := lastOwnerNumber.Add(1)
	if request.LeaseMs != 0 && !request.Reentrant { // its end does not depend on its holder
		request.Owner = c.ownerPrefix() + "." + strconv.FormatUint(number, 10)
		return ctx
	}
	h, inherited := ctx.Value(holderKey{}).(holder)
	if !inherited {
		h.number = number
		ctx = context.WithValue(ctx, holderKey{}, h)
	}
	request.Owner = c.ownerPrefix() + ".t" + strconv.FormatUint(h.number, 10)
	if request.Reentrant && h.explicit {
		return ctx
	}
	request.Owner += "-" + strconv.FormatUint(number, 10)
	if !request.Reentrant {
		return ctx
	}
	key := reentryKey{h.number, c, resource}
	if outer, nested := ctx.Value(key).(string); nested {
		request.Owner = outer
	}
	return context.WithValue(ctx, key, request.Owner)
}
