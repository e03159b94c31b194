package rukun

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"rukun.invalid/rukun/api"
)

const (
	electionPrefix    = "election/"
	maxElectionName   = 512 - len(electionPrefix)
	maxCandidateValue = 400
	observeInterval   = 200 * time.Millisecond
)

// Election elects one leader among the candidates that campaign under the same name, in any
// language. The leader is the holder of a lock, and its value is a part of the lock's owner name.
type Election struct {
	client *Client
	name   string
}

// Leader is the current leader of an election.
type Leader struct {
	Value string // the value that it campaigned with
	Fence int64  // its fencing token
}

// Leadership is the lock that the leader holds. Its context is cancelled when the leadership ends.
// A leader can pause at any point, so send the fencing token with its writes.
type Leadership struct{ *Lock }

// Election returns the named election. It makes no network request.
func (c *Client) Election(name string) *Election { return &Election{c, name} }

// Name returns the name of the election.
func (e *Election) Name() string { return e.name }

func (e *Election) lockName() (string, error) {
	if e.name == "" || len(e.name) > maxElectionName {
		return "", newError(ErrOutOfBounds, "election: the name must be 1 to %d bytes long, got %d", maxElectionName, len(e.name))
	}
	return electionPrefix + e.name, nil
}

// Campaign waits until this candidate is the leader, or until ctx ends. Candidates take over in
// FIFO order. value, such as the candidate's address, has at most 400 bytes. The options Shared,
// Lease, Owner and Reentrant do not apply.
func (e *Election) Campaign(ctx context.Context, value string, options ...LockOption) (*Leadership, error) {
	name, err := e.lockName()
	if err != nil {
		return nil, err
	}
	o := newLockOptions(options)
	if len(value) > maxCandidateValue {
		o.reject(ErrOutOfBounds, "value: %d bytes exceed the limit of %d", len(value), maxCandidateValue)
	}
	if r := &o.request; r.Mode != "" || r.LeaseMs != 0 || r.Owner != "" || r.Reentrant {
		o.reject(ErrInvalid, "an election does not accept the options Shared, Lease, Owner and Reentrant")
	}
	o.request.Resource = name
	o.request.Owner = e.client.id + "." + strconv.FormatUint(lastOwnerNumber.Add(1), 10) + "=" + value
	lock, err := e.client.acquire(ctx, o, []string{name})
	if err != nil {
		return nil, err
	}
	return &Leadership{lock}, nil
}

func candidateValue(owner string) string {
	_, value, _ := strings.Cut(owner, "=")
	return value
}

// Leader returns the current leader. It fails with ErrNotFound if there is none.
func (e *Election) Leader(ctx context.Context) (Leader, error) {
	return e.leader(ctx, e.client.invoke)
}

func (e *Election) leader(ctx context.Context, send func(context.Context, api.Request, any, callOptions) error) (Leader, error) {
	name, err := e.lockName()
	if err != nil {
		return Leader{}, err
	}
	var info api.LockInfoResponse
	if err := send(ctx, api.LockInfoRequest{Resource: name}, &info, callOptions{}); err != nil {
		return Leader{}, err
	}
	if len(info.Holders) == 0 {
		return Leader{}, newError(ErrNotFound, "election %s has no leader", e.name)
	}
	return Leader{candidateValue(info.Holders[0].Owner), info.Holders[0].Fence}, nil
}

// Observe calls notify with the current leader, and then with each new one. It outlasts an outage.
// It returns the first error of notify, a rejection by the cluster, or an error when ctx ends. It
// polls five times per second, so it can miss a shorter term.
func (e *Election) Observe(ctx context.Context, notify func(Leader) error) error {
	return e.ObserveWithVacancies(ctx, func(leader *Leader) error {
		if leader == nil {
			return nil
		}
		return notify(*leader)
	})
}

// ObserveWithVacancies is like Observe, but also calls notify with nil when there is no leader, at
// the start or after one. An outage is not a vacancy.
func (e *Election) ObserveWithVacancies(ctx context.Context, notify func(*Leader) error) error {
	for known := (Leader{Fence: -1}); ; {
		leader, err := e.leader(ctx, e.client.send)
		switch code := codeOf(err); {
		case code == ErrBusy || isOutage(err):
			err = nil
		case err != nil && code != ErrNotFound:
		case leader == known: // another cluster can repeat a fencing token
			err = nil
		case code == ErrNotFound:
			known, err = leader, notify(nil)
		default:
			known = leader
			err = notify(&leader)
		}
		if err == nil {
			err = e.client.sleep(ctx, observeInterval)
		}
		if err != nil {
			return err
		}
	}
}

// Resign ends the leadership, so that the next candidate takes over. It is the same as Release.
func (l *Leadership) Resign(ctx context.Context) error { return l.Release(ctx) }

// ResignTo transfers the leadership to the waiting candidate with the given value. It fails with
// ErrNotFound if there is none.
//
// The leadership's context is cancelled before the transfer is sent. After an error with the
// outcome not_done, the leadership continues if Err returns nil, and Context returns a live context
// again. After an unknown outcome, the leadership is lost.
func (l *Leadership) ResignTo(ctx context.Context, value string) error {
	if err := l.Err(); err != nil {
		return err
	}
	var info api.LockInfoResponse
	if err := l.table.client.Call(ctx, api.LockInfoRequest{Resource: l.Name()}, &info); err != nil {
		return err
	}
	for _, waiter := range info.Waiters {
		if candidateValue(waiter.Owner) == value {
			return l.transfer(ctx, waiter.Owner)
		}
	}
	return newError(ErrNotFound, "no candidate has the value %.128q", value)
}

func (l *Lock) transfer(ctx context.Context, successor string) error {
	t := l.table
	ctx, cancel := l.releaseContext(ctx)
	defer cancel()
	request, options, rejection := t.markReleased(l) // the successor may hold it once the request is sent
	if rejection != nil {
		return rejection
	}
	request.To = successor
	err := t.client.invoke(ctx, request, nil, options)
	if err == nil {
		t.remove(l)
		return nil
	}
	isUnknown := errors.Is(err, ErrUnknownOutcome)
	if request.To = ""; isUnknown { // otherwise the session could keep a lock that nobody uses
		t.client.background(func(ctx context.Context) {
			if k, err := t.client.newCall(ctx, request, options); err == nil {
				l.finishRelease(ctx, k)
			}
		})
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if isUnknown || codeOf(err) == ErrNotOwner {
		t.lose(l, "the transfer of the leadership failed")
	}
	t.resume(l)
	return err
}
