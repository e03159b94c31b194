package rukun

import (
	"context"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/clock"
)

// keepaliveRetryDelay is the pause after a keepalive that failed.
const keepaliveRetryDelay = 50 * time.Millisecond

// session is the lease that a client's locks share. The first lock opens it, and the first lock
// after its end opens another.
type session struct {
	id        string
	ttl       time.Duration
	ctx       context.Context // ends with the session
	cancel    context.CancelFunc
	safeUntil time.Duration // guarded by lockTable.mu
}

// sessionOpening is the session.open request that concurrent acquisitions wait for.
type sessionOpening struct {
	done chan struct{}
	err  *Error
}

// prepare starts loss detection before an acquisition, and returns an open session if it needs one.
func (t *lockTable) prepare(ctx context.Context, needsSession bool) (*session, *Error) {
	for started := time.Now(); ; {
		if ctx.Err() != nil {
			return nil, contextError(ctx)
		}
		s, opening, err := t.currentSession(needsSession)
		if opening == nil {
			return s, err
		}
		select {
		case <-opening.done:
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
			return nil, err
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
	// The TTL counts from the first attempt, because a retry can get the first attempt's response.
	requested := clock.Now()
	var opened api.SessionOpenResponse
	k, err := c.newCall(ctx, api.SessionOpenRequest{TTLMs: millis(c.config.sessionTTL), Name: c.config.sessionName}, callOptions{})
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
		err = k.run(s.ctx, nil)
		k.finish()
		switch {
		case err == nil:
			sent := requested + k.sent.Sub(k.started) // the successful attempt restarted the TTL
			t.mu.Lock()
			if !t.expireSession(s, clock.Now()) {
				s.safeUntil = sent + safeTime(s.ttl)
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
	t.client.background(func(ctx context.Context) {
		_ = t.client.Call(ctx, api.SessionCloseRequest{Session: s.id}, nil) // otherwise it expires
	})
}

func (t *lockTable) loseSession(reason string) {
	for l := range t.locks {
		if l.session == t.session {
			t.lose(l, reason)
		}
	}
	t.session.cancel()
	t.session = nil
}

// sessionEnded records that the cluster has ended a session, or is about to.
func (t *lockTable) sessionEnded(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.session != nil && t.session.id == id {
		t.loseSession(reasonSessionEnded)
	}
}

// close ends all locks, because nothing watches them any more, and closes the session.
func (t *lockTable) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for l := range t.locks {
		t.lose(l, reasonClosed)
	}
	if t.session != nil {
		t.closeSession(t.session, reasonClosed)
	}
}
