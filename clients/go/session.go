package rukun

import (
	"context"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/clock"
)

const (
	// keepaliveRetryDelay is the pause after a keepalive that failed.
	keepaliveRetryDelay = 50 * time.Millisecond
	// openingGrace lets a session.open that times out together with its caller supply the error.
	openingGrace = 50 * time.Millisecond
)

// session is the lease that a client's locks share. The first lock opens it, and the first lock
// after its end opens another.
type session struct {
	id        string
	ttl       time.Duration
	ctx       context.Context // ends with the session
	cancel    context.CancelFunc
	safeUntil time.Duration // guarded by lockTable.mu
	endReason string        // set before ctx ends
}

// sessionOpening is the session.open request that concurrent acquisitions wait for.
type sessionOpening struct {
	done chan struct{}
	err  *Error
}

// prepare starts loss detection before an acquisition, and returns an open session if it needs one.
// During an outage it keeps trying for as long as the budget allows.
func (t *lockTable) prepare(ctx context.Context, needsSession bool, budget *waitBudget) (*session, *Error) {
	var timeIsUp <-chan time.Time
	for started := time.Now(); ; {
		if ctx.Err() != nil {
			return nil, contextError(ctx)
		}
		s, opening, err := t.currentSession(needsSession)
		if opening == nil {
			return s, err
		}
		if timeIsUp == nil {
			timer := time.NewTimer(minDuration(budget.left(), forever-openingGrace) + openingGrace)
			defer timer.Stop()
			timeIsUp = timer.C
		}
		select {
		case <-opening.done:
		case <-timeIsUp:
			return nil, newError(ErrUnavailable, "no session was opened in time: %s", t.client.cluster.Trouble())
		case <-t.client.closing:
			return nil, closedError()
		case <-ctx.Done():
			if err = contextError(ctx); err.cause == context.DeadlineExceeded {
				err = err.withCode(ErrUnavailable)
				err.Detail = "no session was opened before the context's deadline"
			}
			return nil, err
		}
		if opening.err != nil {
			err = opening.err.withCode(opening.err.Code)
			if err.Code == ErrUnknownOutcome {
				err.Code = ErrUnavailable
			}
			err.Outcome = OutcomeNotDone // a session that nobody uses just expires
			if !isOutage(err) || budget.left() <= 0 || err.isTokenLate && !budget.isWaiting() {
				return nil, err
			}
			if ended := t.client.pauseAfter(ctx, err); ended != nil {
				return nil, ended
			}
			started = time.Now()
		}
		if time.Since(started) > 2*t.client.config.deadline {
			return nil, newError(ErrUnavailable, "sessions expire before the cluster confirms them; raise WithSessionTTL from %v",
				t.client.config.sessionTTL)
		}
	}
}

func (t *lockTable) currentSession(needsSession bool) (*session, *sessionOpening, *Error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.client.isClosing() {
		return nil, nil, closedError()
	}
	if !t.started {
		t.started = true
		t.client.spawn(t.monitor)
		t.client.spawn(t.verify)
	}
	if !needsSession {
		return nil, nil, nil
	}
	if s := t.session; s != nil && !t.expireSession(s, clock.Now()) {
		return s, nil, nil
	}
	if t.opening == nil {
		opening := &sessionOpening{done: make(chan struct{})}
		t.opening = opening
		t.client.background(func(ctx context.Context) { t.openSession(ctx, opening) })
	}
	return nil, t.opening, nil
}

func (t *lockTable) openSession(ctx context.Context, opening *sessionOpening) {
	c := t.client
	defer close(opening.done)
	// A waiter must not queue behind its own request or grant in the previous session.
	err := t.closeLostSession(ctx)
	// The TTL counts from the first attempt, because a retry can get the first attempt's response.
	requested := clock.Now()
	var (
		opened api.SessionOpenResponse
		k      *call
	)
	if err == nil {
		k, err = c.newCall(ctx, api.SessionOpenRequest{TTLMs: millis(c.config.sessionTTL), Name: c.config.sessionName}, callOptions{})
	}
	if err == nil {
		defer k.finish()
		err = k.run(ctx, &opened)
	}
	if err == nil && (opened.Session == "" || opened.TTLMs <= 0) {
		err = newError(ErrProtocol, "the response to session.open has no session")
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.opening, opening.err = nil, err; err != nil {
		return
	}
	s := &session{id: opened.Session, ttl: fromMillis(opened.TTLMs)}
	s.safeUntil = requested + safeTime(s.ttl)
	s.ctx, s.cancel = context.WithCancel(ctx)
	t.session = s
	if c.isClosing() {
		t.closeSession(s, reasonClosed)
		return
	}
	if k.switches != c.cluster.Switches() {
		t.closeSession(s, reasonSwitched)
		return
	}
	t.subscribe() // before the first grant, so that no loss is missed
	t.expireAt(s.safeUntil)
	c.spawn(func() { t.keepAlive(s, requested) })
}

func (t *lockTable) keepAlive(s *session, opened time.Duration) {
	period := s.ttl / 3
	for due := opened + period; t.client.sleep(s.ctx, due-clock.Now()) == nil; {
		requested := clock.Now()
		k, err := t.client.newCall(s.ctx, api.SessionKeepaliveRequest{Session: s.id}, callOptions{timeout: period})
		if err != nil {
			return
		}
		var response api.SessionKeepaliveResponse
		err = k.run(s.ctx, &response)
		k.finish()
		switch {
		case err == nil:
			sent := requested + k.sent.Sub(k.started) // the successful attempt restarted the TTL
			t.mu.Lock()
			if !t.expireSession(s, clock.Now()) {
				s.safeUntil = sent + safeTime(s.ttl)
				t.keepListed(s, &response)
			}
			t.mu.Unlock()
			due = sent + period
		case err.Code == ErrSessionExpired:
			t.sessionEnded(s.id)
		default:
			due = clock.Now() + keepaliveRetryDelay
		}
	}
}

// keepListed ends the session's locks that a keepalive has left out of its list. A response has
// that list while lock.check waits for a stalled Redis.
func (t *lockTable) keepListed(s *session, response *api.SessionKeepaliveResponse) {
	if response.LastFence == 0 {
		return
	}
	isListed := make(map[int64]bool, len(response.Locks))
	for _, held := range response.Locks {
		isListed[held.Fence] = true
	}
	for l := range t.locks {
		if l.session == s && l.fence <= response.LastFence && !isListed[l.fence] {
			t.lose(l, reasonRevoked)
		}
	}
}

// expireSession reports whether the session has ended, and ends it if its time is up.
func (t *lockTable) expireSession(s *session, now time.Duration) bool {
	if t.session == s && now >= s.safeUntil {
		t.closeSession(s, reasonExpired)
	}
	return t.session != s
}

// closeSession ends the current session, which the cluster may still consider alive.
func (t *lockTable) closeSession(s *session, reason string) {
	t.loseSession(reason)
	t.unclosed = s.id
	t.client.background(func(ctx context.Context) {
		// The cluster restarts the TTL after an outage, and would keep the session's locks that long.
		for {
			if err := t.closeLostSession(ctx); err == nil || t.client.isClosing() || t.client.pauseAfter(ctx, err) != nil {
				return
			}
		}
	})
}

// closeLostSession runs without t.mu, and fails only in an outage. If the cluster rejects the
// request, the session expires.
func (t *lockTable) closeLostSession(ctx context.Context) *Error {
	t.mu.Lock()
	id := t.unclosed
	t.mu.Unlock()
	if id == "" {
		return nil
	}
	if err := t.client.send(ctx, api.SessionCloseRequest{Session: id}, nil, callOptions{}); isOutage(err) {
		return asError(err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.unclosed == id {
		t.unclosed = ""
	}
	return nil
}

func (t *lockTable) loseSession(reason string) {
	for l := range t.locks {
		if l.session == t.session {
			t.lose(l, reason)
		}
	}
	t.session.endReason = reason
	t.session.cancel()
	t.session = nil
}

// sessionEnded records that the cluster has ended a session, or is about to.
func (t *lockTable) sessionEnded(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.session; s != nil && s.id == id && !t.expireSession(s, clock.Now()) {
		t.loseSession(reasonSessionEnded)
	}
}

// close ends all locks, because nothing watches them any more, and closes the session.
func (t *lockTable) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loseAll(reasonClosed)
}

// leaveCluster ends all locks. It closes the session, which a restored cluster may still have.
func (t *lockTable) leaveCluster() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loseAll(reasonSwitched)
	t.events = eventStream{requests: t.events.requests + 1, epoch: t.events.epoch + 1}
}

func (t *lockTable) loseAll(reason string) {
	for l := range t.locks {
		t.lose(l, reason)
	}
	if t.session != nil {
		t.closeSession(t.session, reason)
	}
}
