package rukun

import (
	"context"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/clock"
)

// The reasons for the loss of a lock.
const (
	reasonExpired       = "its lease expired"
	reasonSessionEnded  = "its session ended"
	reasonMaxHold       = "max_hold elapsed"
	reasonRevoked       = "the cluster revoked it"
	reasonOwnerReleased = "its owner released it"
	reasonSwitched      = "the client switched to another cluster"
	reasonClosed        = "its client is closed"
)

// lockTable tracks until when each of a client's locks is certainly held.
//
// Locks with the same owner and resource share one grant in the cluster. A renewal or a repeated
// acquisition replaces the lease of that grant, and a release ends it. Such a request can take
// effect as soon as it is sent, and in any order with other requests in flight. The table therefore
// shortens all affected locks before a request is sent. A response extends a lock only by the
// shortest lease among the requests that may be applied after it.
//
// Methods that do not lock mu themselves run with it held.
type lockTable struct {
	client       *Client
	wakeMonitor  chan struct{}
	wakeVerifier chan struct{}

	mu         sync.Mutex
	started    bool // the monitor and the verifier are running
	locks      map[*Lock]struct{}
	grants     map[grantKey]*grant
	unresolved []*grantChange // of finished calls that may still be applied
	expiries   expiryHeap
	nextExpiry time.Duration // no lock expires or is forgotten before this
	session    *session
	opening    *sessionOpening
	unclosed   string // the ID of a lost session that the cluster may still consider alive
	events     eventStream
}

type grantKey struct{ owner, resource string }

// grant has the locks and the requests in flight for one owner and resource.
type grant struct {
	locks   []*Lock
	changes []*grantChange
}

func newLockTable(client *Client) *lockTable {
	return &lockTable{
		client: client, wakeMonitor: make(chan struct{}, 1), wakeVerifier: make(chan struct{}, 1),
		locks: map[*Lock]struct{}{}, grants: map[grantKey]*grant{}, nextExpiry: forever,
		events: eventStream{epoch: 1},
	}
}

// clockDrift is how far the clocks of the client and the leader may diverge during a lease.
func clockDrift(lease time.Duration) time.Duration {
	if lease < 2*time.Second {
		return 200 * time.Millisecond
	}
	return lease / 10
}

// safeTime is how long the client relies on a lease, counted from when it asked for it.
func safeTime(lease time.Duration) time.Duration { return lease - clockDrift(lease) }

func (t *lockTable) grantOf(key grantKey) *grant {
	g := t.grants[key]
	if g == nil {
		g = new(grant)
		t.grants[key] = g
	}
	return g
}

func (t *lockTable) locksOf(key grantKey) []*Lock {
	if g := t.grants[key]; g != nil {
		return g.locks
	}
	return nil
}

// unlink removes a lock or a change from a grant.
func (t *lockTable) unlink(key grantKey, l *Lock, change *grantChange) {
	if g := t.grants[key]; g != nil {
		g.locks, g.changes = without(g.locks, l), without(g.changes, change)
		if len(g.locks) == 0 && len(g.changes) == 0 {
			delete(t.grants, key)
		}
	}
}

func without[T any](items []*T, item *T) []*T {
	for i, candidate := range items {
		if last := len(items) - 1; candidate == item {
			items[i], items[last] = items[last], nil
			return items[:last]
		}
	}
	return items
}

// isHeld notices an expiry. The first to look decides for good, whatever response arrives later.
func (t *lockTable) isHeld(l *Lock, now time.Duration) bool {
	if l.session != nil {
		t.expireSession(l.session, now)
	}
	switch {
	case l.released || l.lossReason != "":
		return false
	case l.ctx == nil: // its times are not final yet
		return true
	case now >= l.holdUntil:
		t.lose(l, reasonMaxHold)
	case now >= l.leaseEnd():
		t.lose(l, reasonExpired)
	}
	return l.lossReason == ""
}

// lose ends a lock. The table keeps it for a while, because the cluster may still hold the grant.
func (t *lockTable) lose(l *Lock, reason string) {
	if l.lossReason != "" {
		return
	}
	l.lossReason = reason
	l.forgetAt = clock.Now() + clockDrift(l.lease) + time.Minute
	t.checkBy(l, l.forgetAt)
	if l.cancel != nil {
		l.cancel()
	}
}

// findHeld returns a lock that holds the grant and satisfies match, or nil.
func (t *lockTable) findHeld(key grantKey, session string, match func(*Lock) bool) *Lock {
	for _, l := range t.locksOf(key) {
		if !l.released && l.sessionID() == session && match(l) && t.isHeld(l, clock.Now()) {
			return l
		}
	}
	return nil
}

// isInUse reports whether another lock of the same owner holds the grant with this fencing token.
func (t *lockTable) isInUse(l *Lock, fence int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.findHeld(grantKey{l.owner, l.names[0]}, l.sessionID(), func(other *Lock) bool { return other.fence == fence }) != nil
}

// add enters a lock that has just been granted. It returns false, and does not enter the lock, if
// mayRepeat is set and the owner's release may have ended the grant already.
func (t *lockTable) add(l *Lock, change *grantChange, fence int64, reentrant, mayRepeat bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !reentrant && fence <= change.rivalFence {
		if mayRepeat {
			return false
		}
		t.lose(l, reasonOwnerReleased)
	}
	key := grantKey{l.owner, l.names[0]}
	l.fence, l.holdUntil, l.holdUntilMax = fence, forever, forever
	l.counted = change.reissue == nil && t.findHeld(key, l.sessionID(), func(*Lock) bool { return true }) == nil
	for _, other := range t.locksOf(key) {
		if other.fence == fence { // a repeated acquisition does not restart max_hold
			l.counted = false
			l.holdUntil, l.holdUntilMax = other.holdUntil, other.holdUntilMax
		}
	}
	l.counted = l.counted || reentrant
	t.locks[l] = struct{}{}
	for _, name := range l.names {
		g := t.grantOf(grantKey{l.owner, name})
		g.locks = append(g.locks, l)
	}
	t.watch(l)
	return true
}

// checkCluster ends a lock that was added after the client had left the cluster that granted it.
func (t *lockTable) checkCluster(l *Lock, acquisition *call) {
	if acquisition.switches != t.client.cluster.Switches() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.lose(l, reasonSwitched)
	}
}

// activate completes an acquisition. If there is a maxHold, it ends between the two given times.
func (t *lockTable) activate(l *Lock, maxHold, earliestEnd, latestEnd time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if maxHold != 0 {
		l.holdUntil = minDuration(l.holdUntil, earliestEnd)
		l.holdUntilMax = minDuration(l.holdUntilMax, latestEnd)
	}
	t.resume(l)
}

// resume gives a lock a new context.
func (t *lockTable) resume(l *Lock) {
	l.released = false
	l.ctx, l.cancel = context.WithCancel(l.values)
	switch {
	case l.lossReason != "":
		l.cancel()
		t.checkBy(l, l.forgetAt)
	case t.client.isClosing():
		t.lose(l, reasonClosed)
	case l.session != nil && l.session.ctx.Err() != nil:
		t.lose(l, reasonSessionEnded)
	default:
		t.checkBy(l, l.end())
	}
}

// confirmLease records that a request, sent at the given time, has restarted a lock's own lease.
func (t *lockTable) confirmLease(l *Lock, change *grantChange, requested, lease time.Duration) {
	if l.session != nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isHeld(l, clock.Now()) {
		l.grantedLease = lease
		l.safeUntil = requested + safeTime(minDuration(lease, change.rivalLease))
		t.checkBy(l, l.safeUntil)
	}
}

// noteRejection ends a lock if the cluster says that the given fencing token does not hold it.
func (t *lockTable) noteRejection(l *Lock, fence int64, err *Error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err.Code == ErrNotOwner && fence == l.knownFence() {
		t.lose(l, reasonRevoked)
	}
}

// markReleased succeeds once for each lock, and returns the request that releases it.
func (t *lockTable) markReleased(l *Lock) (api.LockReleaseRequest, callOptions, *Error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	request := api.LockReleaseRequest{Resource: l.names[0], Owner: l.owner, Session: l.sessionID(), Fence: l.knownFence()}
	if l.released {
		return request, callOptions{}, newError(ErrNotOwner, "lock %s is already released", l.names[0])
	}
	l.released = true
	if l.cancel != nil {
		l.cancel()
	}
	return request, callOptions{counted: l.counted}, nil
}

func (t *lockTable) holdsAny() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for l := range t.locks {
		if !l.released && l.lossReason == "" {
			return true
		}
	}
	return false
}

func (t *lockTable) remove(l *Lock) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forget(l)
}

func (t *lockTable) forget(l *Lock) {
	delete(t.locks, l)
	t.cancelCheck(l)
	for _, name := range l.names {
		t.unlink(grantKey{l.owner, name}, l, nil)
	}
}
