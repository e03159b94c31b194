package rukun

import (
	"context"
	"errors"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/clock"
)

// LockState is the state of a lock by the client's own clock.
type LockState string

const (
	// StateSafe means that the lock is held.
	StateSafe LockState = "safe"
	// StateJeopardy means that the lock is held, but less than a third of its TTL remains.
	StateJeopardy LockState = "jeopardy"
	// StateLost means that another owner may hold the lock. A lost lock stays lost.
	StateLost LockState = "lost"
	// StateReleased means that the holder has released the lock.
	StateReleased LockState = "released"
)

// Lock is an acquired lock. It is safe for concurrent use.
type Lock struct {
	table     *lockTable
	names     []string
	owner     string
	session   *session        // nil if the lock has its own lease
	values    context.Context // the parent of its context
	isMulti   bool
	hasEvents bool // the client's event subscription covers it
	// isEndUnmeasured means that the wait was counted against max_hold. Only acquire uses it.
	isEndUnmeasured bool

	// The other fields are guarded by table.mu. Times are those of package clock.
	ctx         context.Context // nil until the acquisition is complete
	cancel      context.CancelFunc
	fence       int64
	fenceUnsure bool          // an upgrade may have given it another fencing token
	counted     bool          // the cluster counted its acquisition, so a release undoes only that
	lease       time.Duration // the length of its own lease
	safeUntil   time.Duration // when its own lease may end
	// grantedLease is shorter than lease if max_hold limits it.
	grantedLease time.Duration
	// max_hold ends between these two. They differ if the grant came during a wait.
	holdUntil, holdUntilMax time.Duration
	epoch                   int // events report its loss if this is the table's epoch
	released                bool
	lossReason              string
	forgetAt                time.Duration // when the table drops it after a loss
	checkAt                 time.Duration // its key in table.expiries
	heapPosition            int           // its index there plus one, or 0
}

// Name returns the name of the lock. For LockAll, that is the first name.
func (l *Lock) Name() string { return l.names[0] }

// Names returns the names of all locks that were acquired together.
func (l *Lock) Names() []string { return append([]string(nil), l.names...) }

// Owner returns the name under which the cluster knows the holder.
func (l *Lock) Owner() string { return l.owner }

func (l *Lock) sessionID() string {
	if l.session == nil {
		return ""
	}
	return l.session.id
}

// Fence returns the fencing token, which is higher than that of every earlier grant. Send it with
// each write that the lock protects, and let the receiver reject a token below the highest one
// that it has seen. Nothing else stops the late write of a paused holder.
func (l *Lock) Fence() int64 {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	return l.fence
}

// Context returns a context that is cancelled when the lock is lost or released. Err tells which.
// It has the values of the context that acquired the lock, but not its deadline or cancellation.
func (l *Lock) Context() context.Context {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	return lockContext{l.ctx, l}
}

// lockContext reads the clock whenever it is asked. After a pause of the process, it therefore
// reports an expired lock even if no timer has fired yet.
type lockContext struct {
	context.Context
	lock *Lock
}

func (c lockContext) Done() <-chan struct{} {
	c.lock.Remaining()
	return c.Context.Done()
}

func (c lockContext) Err() error {
	c.lock.Remaining()
	return c.Context.Err()
}

// heldKey marks the contexts that end with a lock.
type heldKey struct{ lock *Lock }

func (c lockContext) Value(key any) any {
	if key == (heldKey{c.lock}) {
		return true
	}
	return c.Context.Value(key)
}

// releaseContext returns the context for a request that ends the lock. If that would cancel ctx,
// only the deadline of ctx remains.
func (l *Lock) releaseContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Value(heldKey{l}) == nil || ctx.Err() != nil {
		return ctx, func() {}
	}
	if deadline, has := ctx.Deadline(); has {
		return context.WithDeadline(withoutCancel(ctx), deadline)
	}
	return withoutCancel(ctx), func() {}
}

// Remaining returns for how long the lock is certainly held if nothing renews it, or 0.
// Like State and Err, it makes no network request.
func (l *Lock) Remaining() time.Duration {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	now := clock.Now()
	if !l.table.isHeld(l, now) {
		return 0
	}
	return l.end() - now
}

// State returns the state of the lock.
func (l *Lock) State() LockState {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	now, ttl := clock.Now(), l.lease
	if l.session != nil {
		ttl = l.session.ttl
	}
	switch {
	case l.released:
		return StateReleased
	case !l.table.isHeld(l, now):
		return StateLost
	case l.leaseEnd()-now < ttl/3:
		return StateJeopardy
	}
	return StateSafe
}

// Err returns nil while the lock is held. Afterwards it returns ErrLockLost with the reason.
func (l *Lock) Err() error {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	switch {
	case l.released:
		return newError(ErrLockLost, "lock %s with fence %d is released", l.names[0], l.fence)
	case !l.table.isHeld(l, clock.Now()):
		return newError(ErrLockLost, "lock %s with fence %d is lost: %s", l.names[0], l.fence, l.lossReason)
	}
	return nil
}

func (l *Lock) leaseEnd() time.Duration {
	if l.session != nil {
		return l.session.safeUntil
	}
	return l.safeUntil
}

func (l *Lock) end() time.Duration { return minDuration(l.leaseEnd(), l.holdUntil) }

// Run calls work and then releases the lock, even if work panics. The context of work ends when
// ctx ends or the lock is lost. Run returns the error of work, or else that of the release.
// If the lock is lost and work returns nil or context.Canceled, Run returns ErrLockLost.
// Once work has started, the outcome of Run's own errors is unknown, because work may have had effects.
func (l *Lock) Run(ctx context.Context, work func(context.Context) error) (err error) {
	defer func() {
		releaseErr := l.releaseAfterWork(ctx)
		if err == nil || errors.Is(err, context.Canceled) && codeOf(releaseErr) == ErrLockLost {
			err = withUnknownOutcome(releaseErr)
		}
	}()
	if l.Err() != nil {
		return l.Err()
	}
	held := l.Context()
	merged, cancel := context.WithCancel(withValues{ctx, held})
	defer cancel()
	go func() {
		select {
		case <-held.Done():
			cancel()
		case <-merged.Done():
		}
	}()
	return work(workContext{merged, held, cancel})
}

func (l *Lock) releaseAfterWork(ctx context.Context) error {
	switch l.State() {
	case StateReleased:
		return nil
	case StateLost: // the cluster may be unreachable, so do not wait for it
		defer l.releaseInBackground()
		return l.Err()
	}
	err := l.Release(ctx)
	switch {
	case codeOf(err) == ErrNotOwner:
		return newError(ErrLockLost, "lock %s was lost before its release", l.names[0])
	case ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return nil // the release continues in the background
	}
	return err
}

// withValues adds the holder identity of a lock's context to another context.
type withValues struct {
	context.Context
	held context.Context
}

func (c withValues) Value(key any) any {
	switch key.(type) {
	case holderKey, reentryKey:
		return c.held.Value(key)
	case heldKey:
		if value := c.held.Value(key); value != nil {
			return value
		}
	}
	return c.Context.Value(key)
}

// workContext reports the loss of the lock as promptly as the lock's own context.
type workContext struct {
	context.Context
	held   context.Context
	cancel context.CancelFunc
}

func (c workContext) Done() <-chan struct{} {
	_ = c.Err()
	return c.Context.Done()
}

func (c workContext) Err() error {
	if c.held.Err() != nil {
		c.cancel()
	}
	return c.Context.Err()
}

// Release releases the lock. It fails with ErrNotOwner if the lock has expired or was released
// before. If ctx ends or the cluster does not respond in time, the release continues in the
// background, so "defer lock.Release(ctx)" works with a cancelled context too.
func (l *Lock) Release(ctx context.Context) (err error) {
	if c := l.table.client; c.config.onCall != nil {
		defer c.reportCall(ctx, api.LockReleaseRequest{}.Method(), time.Now(), &err)
	}
	return l.release(ctx)
}

func (l *Lock) release(ctx context.Context) error {
	c := l.table.client
	ctx, cancel := l.releaseContext(ctx)
	defer cancel()
	k, err := l.beginRelease(withoutCancel(ctx))
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		err = contextError(ctx)
	} else if err = k.run(ctx, nil); err == nil {
		k.finish()
		return nil
	}
	if err.cause == nil && !isUnanswered(err) && err.Code != ErrClosed {
		l.table.noteNotOwner(l, k.change, err)
		k.finish()
		return err
	}
	if !c.background(func(ctx context.Context) { l.finishRelease(ctx, k) }) {
		k.finish()
	}
	return withUnknownOutcome(err)
}

// beginRelease ends the lock for its holder, and returns the call that ends it in the cluster.
func (l *Lock) beginRelease(ctx context.Context) (*call, *Error) {
	request, options, err := l.table.markReleased(l)
	if err != nil {
		return nil, err
	}
	defer l.table.remove(l)
	return l.table.client.newCall(ctx, request, options)
}

func (l *Lock) finishRelease(ctx context.Context, k *call) {
	defer k.finish()
	l.table.noteNotOwner(l, k.change, l.persist(ctx, k, nil))
}

func (l *Lock) releaseInBackground() {
	c := l.table.client
	k, err := l.beginRelease(c.backgroundCtx)
	if err == nil && !c.background(func(ctx context.Context) { l.finishRelease(ctx, k) }) {
		k.finish()
	}
}

// Extend restarts the lock's own lease with a new length, or with the same length if lease is 0.
// A shorter lease counts from the start of this call, even if the call fails.
func (l *Lock) Extend(ctx context.Context, lease time.Duration) (err error) {
	defer l.table.client.reportCall(ctx, api.LockRenewRequest{}.Method(), time.Now(), &err)
	return l.extend(ctx, lease)
}

func (l *Lock) extend(ctx context.Context, lease time.Duration) error {
	if lease != 0 && !isValidLease(lease) {
		return newError(ErrOutOfBounds, "lease: %v is out of range (100ms to 24h)", lease)
	}
	if err := l.Err(); err != nil {
		return err
	}
	if _, err := l.renew(ctx, lease); err != nil {
		return err
	}
	return withUnknownOutcome(l.Err()) // it may have expired here before the response arrived
}

// renew sends lock.renew, and returns until when the cluster keeps the lock at least.
func (l *Lock) renew(ctx context.Context, lease time.Duration) (time.Duration, *Error) {
	t := l.table
	t.mu.Lock()
	if lease == 0 {
		lease = l.lease
	}
	request := api.LockRenewRequest{
		Resource: l.names[0], Owner: l.owner, Session: l.sessionID(), Fence: l.knownFence(), LeaseMs: millis(lease),
	}
	t.mu.Unlock()
	requested := clock.Now()
	k, err := t.client.newCall(ctx, request, callOptions{})
	if err != nil {
		return 0, err
	}
	defer k.finish()
	var renewed api.LockRenewResponse
	if err := k.run(ctx, &renewed); err != nil {
		t.noteRejection(l, request.Fence, err)
		return 0, err
	}
	t.mu.Lock()
	l.lease = lease
	t.mu.Unlock()
	t.confirmLease(l, k.change, requested, fromMillis(renewed.LeaseMs))
	return requested + fromMillis(renewed.LeaseMs), nil
}

// knownFence returns the fencing token to identify the grant by, or 0 for any grant of the owner.
func (l *Lock) knownFence() int64 {
	if l.fenceUnsure {
		return 0
	}
	return l.fence
}

// Upgrade waits until the other holders of a shared lock have gone, and makes it exclusive under
// a new fencing token. The only option that applies is Wait. It fails with ErrDeadlock if another
// holder is upgrading too. After an error, rely only on the shared lock.
func (l *Lock) Upgrade(ctx context.Context, options ...LockOption) (err error) {
	if l.isMulti {
		return newError(ErrUnsupported, "cannot upgrade a lock on multiple resources")
	}
	budget := l.table.client.newWaitBudget(newLockOptions(options).wait)
	defer l.table.client.reportCall(ctx, api.LockAcquireRequest{}.Method(), budget.started, &err)
	for {
		if err := l.Err(); err != nil {
			return err
		}
		err := l.requestUpgrade(ctx, budget.next())
		if err == nil {
			break
		}
		if budget.isLast || err.Code != ErrWaitTimeout {
			return err
		}
	}
	if l.session == nil { // the lease restarted with the grant, at an unknown time
		return withUnknownOutcome(l.extend(ctx, 0))
	}
	return withUnknownOutcome(l.Err())
}

func (l *Lock) requestUpgrade(ctx context.Context, waitMs int64) *Error {
	t := l.table
	t.mu.Lock()
	request := api.LockAcquireRequest{
		Resource: l.names[0], Owner: l.owner, Session: l.sessionID(), Mode: modeExclusive,
		Fence: l.fence, LeaseMs: millis(l.lease), WaitMs: waitMs,
	}
	wasUnsure := l.fenceUnsure
	l.fenceUnsure = true // for a concurrent release
	t.mu.Unlock()
	var grant api.LockAcquireResponse
	k, err := t.client.newCall(ctx, &request, callOptions{})
	if err == nil {
		defer k.finish()
		err = k.run(ctx, &grant)
	}
	if err == nil {
		t.noteGranted(l, k.change, grant.Fence)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		l.fenceUnsure = false
		return nil
	}
	l.fenceUnsure = wasUnsure
	for _, other := range t.locksOf(grantKey{l.owner, l.names[0]}) {
		if other.fence == request.Fence && err.Outcome == OutcomeUnknown {
			other.fenceUnsure = true
		}
	}
	if err.Code == ErrNotOwner && !wasUnsure {
		t.lose(l, reasonRevoked)
	}
	return err
}
