package rukun

import (
	"context"
	"errors"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/clock"
	"rukun.invalid/rukun/internal/cluster"
)

// Lock waits for the named lock until ctx ends, and acquires it. The caller must release it.
// ctx limits only the acquisition. If that is cancelled, the client also cancels the request, and
// releases a grant that came too late.
//
// The wait outlasts an outage. If the client's session expires meanwhile, its other locks are lost,
// and the call waits again under a new session, at the end of the line.
//
// It fails with ErrDeadlock if waiting would close a cycle. It fails with ErrLockLost if the lock
// expired or was revoked before its grant arrived, and with ErrSessionExpired if the session was
// closed then.
func (c *Client) Lock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	o := newLockOptions(options)
	o.request.Resource = name
	return c.acquire(ctx, o, []string{name})
}

// TryLock is like Lock, but fails with ErrLockHeld instead of waiting.
func (c *Client) TryLock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	o := newLockOptions(options)
	o.request.Resource, o.wait = name, 0
	return c.acquire(ctx, o, []string{name})
}

// WithLock runs work while holding the named lock. See Lock.Run.
func (c *Client) WithLock(ctx context.Context, name string, work func(context.Context, *Lock) error, options ...LockOption) error {
	lock, err := c.Lock(ctx, name, options...)
	if err != nil {
		return err
	}
	return lock.Run(ctx, func(ctx context.Context) error { return work(ctx, lock) })
}

// Semaphore is like Lock, but acquires one of limit permits, each with its own fencing token.
// All users of a semaphore should pass the same limit, because the latest request sets it.
func (c *Client) Semaphore(ctx context.Context, name string, limit int, options ...LockOption) (*Lock, error) {
	o := newLockOptions(options)
	if limit < 1 {
		o.reject(ErrOutOfBounds, "limit: %d is out of range (1 to 1000000)", limit)
	}
	o.request.Resource, o.request.Limit = name, int64(limit)
	return c.acquire(ctx, o, []string{name})
}

// Resource is one of the locks of LockAll.
type Resource struct {
	Name   string
	Shared bool
}

// LockAll is like Lock, but acquires several locks at once or none of them. They have one fencing
// token, and are released and lost together.
func (c *Client) LockAll(ctx context.Context, resources []Resource, options ...LockOption) (*Lock, error) {
	o := newLockOptions(options)
	if len(resources) == 0 {
		o.reject(ErrOutOfBounds, "resources: at least one is required")
	}
	if o.request.Mode != "" {
		o.reject(ErrInvalid, "Shared: with LockAll, set Resource.Shared instead")
	}
	names := make([]string, len(resources))
	o.request.Resources = make([]api.LockAcquireResource, len(resources))
	for i, resource := range resources {
		names[i], o.request.Resources[i].Resource = resource.Name, resource.Name
		if resource.Shared {
			o.request.Resources[i].Mode = modeShared
		}
	}
	return c.acquire(ctx, o, names)
}

// Holders returns the current holders of a lock.
func (c *Client) Holders(ctx context.Context, name string) ([]api.LockInfoHolder, error) {
	var info api.LockInfoResponse
	err := c.Call(ctx, api.LockInfoRequest{Resource: name}, &info)
	return info.Holders, err
}

// maxOvertaken limits how often an acquisition is repeated because of the owner's earlier release.
const maxOvertaken = 3

func (c *Client) acquire(ctx context.Context, o *lockOptions, names []string) (_ *Lock, err error) {
	if o.err != nil {
		return nil, o.err
	}
	request := &o.request
	hasEvents := request.LeaseMs == 0 || request.Owner == ""
	values := c.chooseOwner(ctx, request, names[0])
	budget := c.newWaitBudget(o.wait)
	defer c.reportCall(ctx, request.Method(), budget.started, &err)
	for overtaken, restarts, rejectedFence := 0, 0, int64(0); ; {
		session, sessionErr := c.locks.prepare(ctx, request.LeaseMs == 0, &budget)
		if sessionErr != nil {
			return nil, sessionErr
		}
		l := &Lock{
			table: c.locks, names: names, owner: request.Owner, session: session, values: values,
			isMulti: request.Resources != nil, hasEvents: hasEvents, lease: fromMillis(request.LeaseMs),
		}
		request.Session, request.WaitMs = l.sessionID(), budget.next()
		request.Fence = c.locks.fenceToName(l, rejectedFence)
		unavailable := c.cluster.Unavailable()
		err := l.request(ctx, request, &budget, overtaken < maxOvertaken)
		isGranted := err == nil
		if isGranted {
			if err = l.checkGrant(); err == nil {
				return l, nil
			}
		}
		switch {
		case err == errOvertaken:
			overtaken++
		case ctx.Err() != nil:
			return nil, err
		case codeOf(err) == ErrNotOwner && request.Fence != 0 && l.fence == 0:
			rejectedFence = request.Fence
		case codeOf(err) == ErrWaitTimeout && !budget.isLast:
		case l.mayStartAgain(err, isGranted, isClosed(unavailable)) && budget.left() > 0:
			if err := c.sleep(ctx, cluster.Backoff(restarts, firstRetryDelay, maxRetryDelay)); err != nil {
				return nil, err
			}
			restarts++
		default:
			return nil, err
		}
	}
}

// mayStartAgain reports whether an outage or the expiry of its session has ended an acquisition.
func (l *Lock) mayStartAgain(err error, isGranted, wasUnavailable bool) bool {
	switch codeOf(err) {
	case ErrSessionExpired:
		return l.session != nil && (!isGranted || wasUnavailable || l.session.endReason != reasonSessionEnded)
	case ErrLockLost, ErrNotOwner:
		return wasUnavailable
	}
	return isOutage(err) && l.fence != 0 // the grant could not be confirmed, and is being released
}

// checkGrant rejects a grant that is already lost, such as one that arrived during a pause.
func (l *Lock) checkGrant() error {
	err := l.Err()
	if err == nil || l.lacksOnlySafeTime() {
		return nil
	}
	hasSessionEnded := l.session != nil && l.session.ctx.Err() != nil
	if hasSessionEnded {
		l.table.remove(l)
	} else {
		l.releaseInBackground()
	}
	switch {
	case l.table.client.isClosing():
		err = withUnknownOutcome(closedError())
	case hasSessionEnded:
		err = withUnknownOutcome(newError(ErrSessionExpired, "the session ended while lock %s was being acquired", l.names[0]))
	}
	return err
}

// lacksOnlySafeTime is true for a very short lease that the margin for clock drift has used up, and
// for a lock whose wait was counted against max_hold, until the limit itself has passed.
func (l *Lock) lacksOnlySafeTime() bool {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	if l.session != nil {
		return l.isEndUnmeasured && l.lossReason == reasonMaxHold && clock.Now() < l.holdUntilMax
	}
	drift := clockDrift(l.grantedLease)
	return l.lossReason == reasonExpired && l.grantedLease <= 2*drift && clock.Now() < l.safeUntil+drift
}

// errOvertaken means that the request repeated a grant which a release of the same owner ends.
var errOvertaken = errors.New("the grant is being released")

// request sends one lock.acquire and, if it is granted, makes l a held lock.
func (l *Lock) request(ctx context.Context, request *api.LockAcquireRequest, budget *waitBudget, mayRepeat bool) error {
	t := l.table
	requested := clock.Now()
	k, err := t.client.newCall(ctx, request, callOptions{})
	if err != nil {
		return err
	}
	var grant api.LockAcquireResponse
	if err := k.await(ctx, &grant, budget); err != nil {
		return l.requestFailed(k, request.Reentrant, err)
	}
	defer k.finish()
	t.noteGranted(l, k.change, grant.Fence)
	if !t.add(l, k.change, grant.Fence, request.Reentrant, mayRepeat) {
		return errOvertaken
	}
	t.checkCluster(l, k)
	lease, maxHold := fromMillis(grant.LeaseMs), fromMillis(request.MaxHoldMs)
	t.confirmLease(l, k.change, requested, lease)
	granted := clock.Now()
	if granted-requested <= clockDrift(lease)/2 || l.session != nil && maxHold == 0 {
		t.activate(l, maxHold, requested+maxHold, requested+maxHold)
		return nil
	}
	// The lease and max_hold started at some unknown time during the wait. A renewal restarts the
	// lease, and reports how much of max_hold is left.
	earliestEnd, latestEnd := requested+maxHold, granted+maxHold
	lastsUntil, renewErr := l.renew(ctx, 0)
	if renewErr != nil && (renewErr.Code != ErrForbidden || l.session == nil) {
		l.releaseInBackground()
		return withUnknownOutcome(renewErr)
	}
	l.isEndUnmeasured = renewErr != nil
	if l.session == nil || lastsUntil > latestEnd { // a lock's own lease never outlasts max_hold
		lastsUntil = latestEnd
	}
	if lastsUntil > earliestEnd {
		earliestEnd = lastsUntil
	}
	t.activate(l, maxHold, earliestEnd, latestEnd)
	return nil
}

// requestFailed finishes the call, after undoing it if it may have been granted.
func (l *Lock) requestFailed(k *call, reentrant bool, err *Error) *Error {
	if err.Code == ErrSessionExpired && l.session != nil {
		l.table.sessionEnded(l.session.id)
	}
	l.table.noteNotOwner(l, k.change, err)
	if err.cause == context.DeadlineExceeded && k.inFlight && k.wait > 0 {
		err = err.withCode(ErrWaitTimeout)
		err.Detail = "lock " + l.names[0] + " was not granted before the context's deadline"
	}
	// The call stays open until the undo ends, because the cluster must still know its request ID.
	// The end of a session undoes its requests too.
	undoing := err.Outcome == OutcomeUnknown && err.Code != ErrSessionExpired && l.table.client.background(func(ctx context.Context) {
		defer k.finish()
		l.undoRequest(ctx, k, reentrant)
	})
	if !undoing {
		k.finish()
	}
	return err
}

// undoRequest cancels an acquisition with an unknown outcome, and releases it if it was granted.
func (l *Lock) undoRequest(ctx context.Context, acquisition *call, reentrant bool) {
	c := l.table.client
	k, err := c.newCall(ctx, api.LockCancelRequest{Client: c.id, Seq: acquisition.id.seq}, callOptions{})
	if err != nil {
		return
	}
	defer k.finish()
	var cancelled api.LockCancelResponse
	if l.persist(ctx, k, &cancelled) != nil || !cancelled.Granted {
		return
	}
	l.table.noteGranted(l, acquisition.change, cancelled.Fence)
	// Repeating a grant that another Lock uses added nothing to it, unless it was counted.
	if !reentrant && l.table.isInUse(l, cancelled.Fence) {
		return
	}
	request := api.LockReleaseRequest{Resource: l.names[0], Owner: l.owner, Session: l.sessionID(), Fence: cancelled.Fence}
	if release, err := c.newCall(ctx, request, callOptions{counted: true}); err == nil {
		defer release.finish()
		_ = l.persist(ctx, release, nil)
	}
}

// persist runs a cleanup call. It goes on for as long as the session would keep the lock alive.
func (l *Lock) persist(ctx context.Context, k *call, response any) *Error {
	for {
		err := k.run(ctx, response)
		if err == nil || !isUnanswered(err) || l.session == nil || l.session.ctx.Err() != nil {
			return err
		}
		if ended := l.table.client.pauseAfter(ctx, err); ended != nil {
			return ended
		}
	}
}

// isUnanswered reports whether a call ran out of time before the cluster decided on it, or failed
// because the token is late.
func isUnanswered(err *Error) bool {
	switch err.Code {
	case ErrUnknownOutcome, ErrUnavailable, ErrConnect, ErrBusy:
		return true
	}
	return err.isTokenLate
}
