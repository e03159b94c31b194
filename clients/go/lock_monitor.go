package rukun

import (
	"container/heap"
	"context"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/clock"
	"rukun.invalid/rukun/internal/msgpack"
	"rukun.invalid/rukun/internal/transport"
)

const (
	// maxMonitorSleep limits how late a loss is reported after a suspend, which stops Go's timers.
	maxMonitorSleep = 200 * time.Millisecond
	maxChecks       = 64 // concurrent requests of the verifier
)

// eventStream is the subscription to lock and session events. It runs on the leader of the locks,
// because a node that is cut off from the others would stay silent.
type eventStream struct {
	conn     *transport.Conn // nil if there is no subscription
	session  string
	rejected *transport.Conn // it does not offer the subscription
	requests int             // identifies the latest subscription request
	live     bool            // the node has confirmed that request
	resume   event           // the position to continue from on another connection

	// The epoch changes whenever events were missed. Grants up to unsureFence may have been lost then.
	epoch       int
	unsureFence int64
	// early has the recent losses, which may have overtaken their grant's response.
	early     [64]lostGrant
	nextEarly int
}

// lostGrant has the owner and session too, because a cluster that starts again without data can
// repeat a fencing token.
type lostGrant struct {
	owner, session string
	fence          int64
}

// event is an event, or the response to a subscription.
type event struct {
	Kind     string `msgpack:"kind"`
	Resource string `msgpack:"resource"`
	Owner    string `msgpack:"owner"`
	Session  string `msgpack:"session"`
	Fence    int64  `msgpack:"fence"`
	Gap      bool   `msgpack:"gap"`
	Position string `msgpack:"position"`
	Ordinal  *int64 `msgpack:"ordinal"`
}

func signal(channel chan<- struct{}) {
	select {
	case channel <- struct{}{}:
	default:
	}
}

// monitor expires locks by the client's clock, and keeps the subscription on the leader.
func (t *lockTable) monitor() {
	for {
		t.mu.Lock()
		changed := t.subscribe()
		now := clock.Now()
		if now >= t.nextExpiry {
			t.sweep(now)
		}
		sleep := time.Hour
		if t.nextExpiry != forever {
			sleep = minDuration(t.nextExpiry-now, maxMonitorSleep)
		}
		t.mu.Unlock()

		timer := time.NewTimer(sleep)
		select {
		case <-timer.C:
		case <-changed:
		case <-t.wakeMonitor:
		case <-t.client.closing:
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

// expiryHeap orders locks by when the monitor has to check them. A client can have many thousands
// of leases that it lets expire, so the monitor must not visit all of them for each one.
type expiryHeap []*Lock

func (h expiryHeap) Len() int           { return len(h) }
func (h expiryHeap) Less(i, j int) bool { return h[i].checkAt < h[j].checkAt }

func (h expiryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapPosition, h[j].heapPosition = i+1, j+1
}

func (h *expiryHeap) Push(item any) {
	l := item.(*Lock)
	*h = append(*h, l)
	l.heapPosition = len(*h)
}

func (h *expiryHeap) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	(*h)[last], l.heapPosition = nil, 0
	*h = (*h)[:last]
	return l
}

// checkBy makes the monitor check a lock at the given time or earlier.
func (t *lockTable) checkBy(l *Lock, when time.Duration) {
	switch {
	case l.heapPosition == 0:
		l.checkAt = when
		heap.Push(&t.expiries, l)
	case when < l.checkAt:
		l.checkAt = when
		heap.Fix(&t.expiries, l.heapPosition-1)
	}
	t.expireAt(when)
}

func (t *lockTable) cancelCheck(l *Lock) {
	if l.heapPosition != 0 {
		heap.Remove(&t.expiries, l.heapPosition-1)
	}
}

func (t *lockTable) expireAt(when time.Duration) {
	if when < t.nextExpiry {
		t.nextExpiry = when
		signal(t.wakeMonitor)
	}
}

// sweep ends the session and the locks whose time is up, and forgets the locks lost long ago.
func (t *lockTable) sweep(now time.Duration) {
	t.nextExpiry = forever
	if s := t.session; s != nil && !t.expireSession(s, now) {
		t.expireAt(s.safeUntil)
	}
	for len(t.expiries) > 0 && t.expiries[0].checkAt <= now {
		switch l := heap.Pop(&t.expiries).(*Lock); {
		case l.ctx == nil || l.released: // if an acquisition or a transfer goes on, resume adds it again
		case t.isHeld(l, now):
			t.checkBy(l, l.end())
		case now < l.forgetAt:
			t.checkBy(l, l.forgetAt)
		default:
			t.forget(l)
		}
	}
	if len(t.expiries) > 0 {
		t.expireAt(t.expiries[0].checkAt)
	}
}

// subscribe updates the subscription, and returns a channel that is closed when the leader or its
// connection may have changed.
func (t *lockTable) subscribe() <-chan struct{} {
	s := &t.events
	conn, changed := t.client.cluster.LockLeader()
	if conn != nil && (!conn.HasEvents() || conn == s.rejected) {
		conn = nil
	}
	isNewSession := t.session != nil && t.session.id != s.session
	if conn == s.conn && !isNewSession {
		return changed
	}
	if s.conn != nil && s.conn != conn {
		s.conn.Notify("events", transport.Fields{})
	}
	s.conn, s.live = conn, false
	s.requests++
	if isNewSession {
		s.session, s.resume = t.session.id, event{}
	}
	if conn == nil {
		return changed
	}
	request := transport.Request{Method: "events"}
	request.Fields.AddString("owner", t.client.ownerPrefix())
	if s.session != "" {
		request.Fields.AddString("session", s.session)
	}
	if s.resume.Position != "" {
		request.Fields.AddString("position", s.resume.Position)
	}
	if s.resume.Ordinal != nil {
		request.Fields.AddInt("ordinal", *s.resume.Ordinal)
	}
	number := s.requests
	// If the connection has closed, the cluster reports a change.
	_, _ = conn.Send(&request, func(reply transport.Reply) { t.subscribed(number, reply) })
	return changed
}

func (t *lockTable) subscribed(number int, reply transport.Reply) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := &t.events
	if number != s.requests {
		return
	}
	var response event
	if reply.Result == nil || msgpack.Unmarshal(reply.Result, &response) != nil {
		s.rejected, s.conn = s.conn, nil
		return
	}
	s.live, s.resume = true, response
	if response.Gap {
		t.noteGap(response.Fence)
	}
}

func (t *lockTable) handleEvent(conn *transport.Conn, encoded []byte) error {
	var e event
	if err := msgpack.Unmarshal(encoded, &e); err != nil {
		return err
	}
	if e.Kind == "session.ended" {
		t.sessionEnded(e.Session)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch e.Kind {
	case "lock.lost":
		t.noteLoss(&e)
	case "gap":
		t.noteGap(e.Fence)
	}
	if s := &t.events; conn == s.conn && s.live && e.Position != "" {
		s.resume = e
	}
	return nil
}

// noteLoss also ends the owner's older locks on the resource, which an upgrade has merged into the
// lost grant.
func (t *lockTable) noteLoss(e *event) {
	for _, l := range t.locksOf(grantKey{e.Owner, e.Resource}) {
		if l.fence <= e.Fence && l.sessionID() == e.Session {
			t.lose(l, reasonRevoked)
		}
	}
	s := &t.events
	if oldest := s.early[s.nextEarly].fence; oldest > s.unsureFence {
		s.unsureFence = oldest
	}
	s.early[s.nextEarly] = lostGrant{e.Owner, e.Session, e.Fence}
	s.nextEarly = (s.nextEarly + 1) % len(s.early)
}

// noteGap records that the loss of grants up to the fencing token may have been missed.
func (t *lockTable) noteGap(fence int64) {
	t.events.epoch++
	if fence > t.events.unsureFence {
		t.events.unsureFence = fence
	}
	for l := range t.locks {
		t.watch(l)
	}
}

// watch decides whether events can be relied on for a lock's current fencing token.
func (t *lockTable) watch(l *Lock) {
	s := &t.events
	for i := range s.early {
		if lost := &s.early[i]; lost.fence == l.fence && lost.owner == l.owner && lost.session == l.sessionID() {
			t.lose(l, reasonRevoked)
		}
	}
	if l.epoch = s.epoch; l.fence <= s.unsureFence {
		l.epoch = 0
		signal(t.wakeVerifier)
	}
}

// verify asks the cluster about the locks whose loss no event would report, three times per session
// TTL and right after a gap. It also learns how much of max_hold is left after a wait.
func (t *lockTable) verify() {
	period := t.client.config.sessionTTL / 3
	ticker := time.NewTicker(period)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-t.wakeVerifier:
		case <-t.client.closing:
			return
		}
		var checks sync.WaitGroup
		slots := make(chan struct{}, maxChecks)
		for _, l := range t.doubtfulLocks() {
			slots <- struct{}{}
			checks.Add(1)
			go func(l *Lock) {
				defer checks.Done()
				t.check(l, period)
				<-slots
			}(l)
		}
		checks.Wait()
	}
}

func (t *lockTable) doubtfulLocks() (doubtful []*Lock) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := clock.Now()
	for l := range t.locks {
		isCovered := t.events.live && l.hasEvents && l.epoch == t.events.epoch
		if t.isHeld(l, now) && (!isCovered || t.needsRenewal(l, now)) {
			doubtful = append(doubtful, l)
		}
	}
	return doubtful
}

// needsRenewal reports whether max_hold seems to end soon, but may last longer.
func (t *lockTable) needsRenewal(l *Lock, now time.Duration) bool {
	return l.holdUntil < l.holdUntilMax && l.holdUntil < now+t.client.config.sessionTTL
}

// check names no fencing token, because an upgrade may have changed it.
func (t *lockTable) check(l *Lock, timeout time.Duration) {
	t.mu.Lock()
	requested, epoch := clock.Now(), 0
	if t.events.live {
		epoch = t.events.epoch
	}
	isHeld, renew := t.isHeld(l, requested), t.needsRenewal(l, requested)
	t.mu.Unlock()
	if !isHeld {
		return
	}
	var (
		checked api.LockCheckResponse
		renewed api.LockRenewResponse
		err     error
	)
	ctx, options := context.Background(), callOptions{timeout: timeout}
	if renew {
		err = t.client.send(ctx, api.LockRenewRequest{Resource: l.names[0], Owner: l.owner, Session: l.sessionID()}, &renewed, options)
	}
	if !renew || codeOf(err) == ErrForbidden {
		err = t.client.send(ctx, api.LockCheckRequest{Resource: l.names[0], Owner: l.owner, Session: l.sessionID()}, &checked, options)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case err != nil && codeOf(err) != ErrNotOwner:
	case !checked.Held && !renewed.Renewed:
		t.lose(l, reasonRevoked)
	case t.isHeld(l, clock.Now()):
		if epoch == t.events.epoch {
			l.epoch = epoch
		}
		if until := requested + fromMillis(renewed.LeaseMs); renewed.Renewed && until > l.holdUntil {
			l.holdUntil = minDuration(until, l.holdUntilMax)
		}
	}
}
