package rukun

import (
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/clock"
	"rukun.invalid/rukun/internal/msgpack"
)

// defaultLease applies to a lock.acquire with neither a session nor lease_ms.
const defaultLease = 30 * time.Second

// grantChange is a request that can change a grant.
type grantChange struct {
	keys  []grantKey
	seq   int64         // set if its call finishes with an unknown outcome
	lease time.Duration // the lease that it sets, or forever
	fence int64         // a release ends the grants up to this fencing token
	// The same two, over all other requests that may be applied after this one.
	rivalLease time.Duration
	rivalFence int64

	isAcquire bool
	reissue   *reissue // nil unless an acquisition names the same fencing token
}

// grantFields are the fields of the requests that can change a grant.
type grantFields struct {
	Resource  string                    `msgpack:"resource"`
	Resources []api.LockAcquireResource `msgpack:"resources"`
	Owner     string                    `msgpack:"owner"`
	Session   string                    `msgpack:"session"`
	Fence     int64                     `msgpack:"fence"`
	LeaseMs   int64                     `msgpack:"lease_ms"`
	TTLMs     int64                     `msgpack:"ttl_ms"` // an alias of lease_ms
}

// announce shortens the locks that a call can affect, before it is sent. It returns nil for a call
// that changes no single grant.
func (t *lockTable) announce(k *call) *grantChange {
	method := k.request.Method
	isAcquire, isRelease := method == api.LockAcquireRequest{}.Method(), method == api.LockReleaseRequest{}.Method()
	isClose := method == api.SessionCloseRequest{}.Method()
	if !isAcquire && !isRelease && !isClose && method != (api.LockRenewRequest{}).Method() {
		return nil
	}
	var fields grantFields
	encoded := append(msgpack.AppendMapHeader(nil, k.request.Fields.Count), k.request.Fields.Data...)
	if msgpack.Unmarshal(encoded, &fields) != nil {
		return nil // the node rejects it too
	}
	if isClose {
		t.sessionEnded(fields.Session)
		return nil
	}
	change := &grantChange{lease: forever, rivalLease: forever, isAcquire: isAcquire}
	if fields.Resource != "" {
		change.keys = append(change.keys, grantKey{fields.Owner, fields.Resource})
	}
	for _, item := range fields.Resources {
		change.keys = append(change.keys, grantKey{fields.Owner, item.Resource})
	}
	if lease := fromMillis(fields.LeaseMs + fields.TTLMs); fields.Session == "" && isValidLease(lease) {
		change.lease = lease
	} else if fields.Session == "" && lease == 0 && isAcquire {
		change.lease = defaultLease
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	// A reentrant grant outlives a release while another counted hold remains.
	if isRelease && (!k.options.counted ||
		t.findHeld(grantKey{fields.Owner, fields.Resource}, fields.Session, func(l *Lock) bool { return l.counted }) == nil) {
		if change.fence = fields.Fence; change.fence == 0 {
			change.fence = int64(forever)
		}
	}
	t.dropUnresolved()
	if fields.Fence != 0 && fields.Resource != "" && (isAcquire || k.options.counted) {
		if change.reissue, _ = t.findReissue(change.keys[0], fields.Fence); change.reissue == nil && isAcquire {
			change.reissue = &reissue{key: change.keys[0], fence: fields.Fence}
		}
	}
	for _, key := range change.keys {
		t.shorten(key, change)
		g := t.grantOf(key)
		for _, other := range g.changes {
			other.addRival(change)
			change.addRival(other)
		}
		g.changes = append(g.changes, change)
	}
	return change
}

func (c *grantChange) addRival(rival *grantChange) {
	c.rivalLease = minDuration(c.rivalLease, rival.lease)
	if rival.fence > c.rivalFence {
		c.rivalFence = rival.fence
	}
}

// shorten applies a change to the locks of a grant. A grant of several resources changes as a
// whole, so this also reaches the locks that name only one of its other resources.
func (t *lockTable) shorten(key grantKey, change *grantChange) {
	for _, l := range t.locksOf(key) {
		t.shortenLock(l, change)
		for i := 0; l.isMulti && i < len(l.names); i++ {
			for _, other := range t.locksOf(grantKey{l.owner, l.names[i]}) {
				t.shortenLock(other, change)
			}
		}
	}
}

func (t *lockTable) shortenLock(l *Lock, change *grantChange) {
	switch {
	case l.released:
	case l.fence <= change.fence:
		t.lose(l, reasonOwnerReleased)
	case l.session == nil && change.lease != forever:
		l.safeUntil = minDuration(l.safeUntil, clock.Now()+safeTime(change.lease))
		t.checkBy(l, l.safeUntil)
	}
}

// endChange runs when a call finishes. A change with an unknown outcome stays a rival.
func (t *lockTable) endChange(k *call) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if k.unsure == 0 || k.id == nil {
		t.dropChange(k.change)
		return
	}
	k.change.seq = k.id.seq
	t.unresolved = append(t.unresolved, k.change)
}

// dropUnresolved forgets the changes that cannot be applied after any future request. Each request
// carries the first open sequence number, and the cluster then rejects lower ones.
func (t *lockTable) dropUnresolved() {
	kept := t.unresolved[:0]
	for _, change := range t.unresolved {
		if change.seq < t.client.sequence.firstOpen() {
			t.dropChange(change)
		} else {
			kept = append(kept, change)
		}
	}
	t.unresolved = kept
}

func (t *lockTable) dropChange(change *grantChange) {
	for _, key := range change.keys {
		t.unlink(key, nil, change)
	}
}
