package rukun

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"os"
	"sync"
	"time"

	"rukun.invalid/rukun/internal/clock"
	"rukun.invalid/rukun/internal/cluster"
	"rukun.invalid/rukun/internal/transport"
)

// Version is the version of this package.
const Version = "0.9.0"

const (
	closeTimeout     = time.Second
	maxCallsInFlight = 65536
)

// Client is a connection to a cluster. It is safe for concurrent use.
type Client struct {
	config     config
	id         string // the client ID of request IDs
	cluster    *cluster.Cluster
	sequence   sequence
	positions  positions
	locks      *lockTable
	keepalives keepalives
	watches    chan struct{} // a semaphore, see Job.watch
	notifier   stateNotifier
	unowned    unownedSets
	// tokenAdvice says how to replace a rejected token. It is empty if the token is fixed.
	tokenAdvice string

	closing        chan struct{} // closed when Close starts
	closeOnce      sync.Once
	backgroundCtx  context.Context
	stopBackground context.CancelFunc
	goroutines     sync.WaitGroup

	mu     sync.Mutex
	active int           // calls and background tasks
	idle   chan struct{} // gets a signal when active drops to zero
	closed bool          // no more goroutines may start
}

// Connect returns a client once a node has described the cluster. It keeps trying unreachable
// endpoints until ctx ends or the client's deadline passes. It fails at once if a node rejects the
// token, or if the TLS settings fit no endpoint. ctx does not affect the returned client.
// See also WithLazyConnect.
func Connect(ctx context.Context, options ...Option) (*Client, error) {
	config, err := newConfig(options)
	if err != nil {
		return nil, err
	}
	endpoints, credentials, err := config.network()
	if err != nil {
		return nil, err
	}
	var id [8]byte
	if _, err := rand.Read(id[:]); err != nil {
		return nil, newError(ErrIO, "cannot generate a client ID: %v", err)
	}
	c := &Client{
		config: config, id: "c" + hex.EncodeToString(id[:]), tokenAdvice: config.token.advice,
		closing: make(chan struct{}), idle: make(chan struct{}, 1), watches: make(chan struct{}, watchesMax),
	}
	c.backgroundCtx, c.stopBackground = context.WithCancel(context.WithValue(context.Background(), backgroundKey{}, c))
	c.locks = newLockTable(c)
	c.notifier.callback = config.onState
	c.cluster = cluster.New(cluster.Config{
		Dialer:    transport.Dialer{Name: config.name, Credentials: credentials, OnEvent: c.locks.handleEvent},
		Endpoints: endpoints, Patience: config.patience, Token: config.token.reader(config.deadline),
		Pin: config.cluster, Deadline: config.deadline,
		OnSwitch: c.leaveCluster, OnStatus: c.notifier.add,
	})
	c.config.token = tokenSource{} // otherwise a log statement that prints the client would reveal it
	c.cluster.Start()
	if config.lazy {
		return c, nil
	}
	if err := c.discover(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// leaveCluster drops what was valid only in the cluster that the client has just left.
func (c *Client) leaveCluster() {
	c.locks.leaveCluster()
	c.positions.reset()
}

func (c *Client) discover(ctx context.Context) error {
	if ctx.Err() != nil {
		return contextError(ctx)
	}
	started := time.Now()
	limited, cancel := context.WithTimeout(ctx, c.config.deadline)
	defer cancel()
	failure, final := c.cluster.Discover(limited)
	switch {
	case failure == nil:
		return nil
	case failure.Kind == transport.NoToken:
		return newError(ErrInvalid, "%s", failure.Reason)
	case failure.Kind == transport.Unauthorized:
		return c.unauthorizedError(failure)
	case failure.Kind == transport.Incompatible:
		return newError(ErrProtocol, "%s", failure.Reason)
	case final:
		return newError(ErrConnect, "%s", failure.Reason)
	case ctx.Err() == context.Canceled:
		return contextError(ctx)
	}
	reason := failure.Reason
	if list, isSet := os.LookupEnv("RUKUN_ENDPOINTS"); isSet && list == "" && c.config.endpoints == "" {
		reason += "; RUKUN_ENDPOINTS is empty, so the client tried the default ports"
	}
	err := newError(ErrConnect, "cannot connect within %d ms: %s", time.Since(started).Milliseconds(), reason)
	err.cause = ctx.Err()
	return err
}

// String identifies the client in logs.
func (c *Client) String() string { return "rukun client " + c.config.name }

// Close ends the calls in flight with ErrClosed, and releases the locks of the client's session.
// It waits up to a second for the cluster to confirm that. Close can be called more than once,
// and always returns nil: whatever it cannot release expires by itself.
func (c *Client) Close() error {
	c.closeOnce.Do(func() {
		c.mu.Lock()
		close(c.closing)
		c.mu.Unlock()
		c.locks.close()
		// After this notification, the nodes would reject the requests that are still in flight.
		if c.drain() && c.sequence.isUsed() {
			var fields transport.Fields
			fields.AddString("client", c.id)
			c.cluster.Notify("close", fields)
		}
		c.stopBackground()
		c.cluster.Close()
		c.goroutines.Wait()
	})
	return nil
}

// drain waits for the calls and background tasks, and reports whether they all ended in time.
func (c *Client) drain() bool {
	timer := time.NewTimer(clock.Stretched(closeTimeout))
	defer timer.Stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	for timedOut := false; c.active > 0 && !timedOut; {
		c.mu.Unlock()
		select {
		case <-c.idle:
		case <-timer.C:
			timedOut = true
		}
		c.mu.Lock()
	}
	c.closed = true
	return c.active == 0
}

func (c *Client) isClosing() bool { return isClosed(c.closing) }

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

// backgroundKey marks the context of the client's own tasks, whose calls go on during Close.
type backgroundKey struct{}

func (c *Client) isBackground(ctx context.Context) bool { return ctx.Value(backgroundKey{}) == c }

// enter registers work that Close has to wait for. Each success needs one call of leave.
func (c *Client) enter(background, limited bool) *Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed || !background && c.isClosing():
		return closedError()
	case limited && c.active >= maxCallsInFlight:
		return newError(ErrBusy, "%d requests are in flight on this client; retry later", maxCallsInFlight)
	}
	c.active++
	return nil
}

func (c *Client) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.active--; c.active == 0 && c.isClosing() {
		select {
		case c.idle <- struct{}{}:
		default:
		}
	}
}

// spawn runs a task in a goroutine that Close waits for, and returns false if it is too late for
// that. The task must return when c.closing is closed.
func (c *Client) spawn(task func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.goroutines.Add(1)
	go func() {
		defer c.goroutines.Done()
		task()
	}()
	return true
}

// background runs a cleanup task in a goroutine, and returns false if the client is closed. Close
// gives the task a second before it cancels ctx.
func (c *Client) background(task func(ctx context.Context)) bool {
	if c.enter(true, false) != nil {
		return false
	}
	return c.spawn(func() {
		defer c.leave()
		task(c.backgroundCtx)
	})
}

// sleep returns an error if ctx ends or the client closes first.
func (c *Client) sleep(ctx context.Context, duration time.Duration) error {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return contextError(ctx)
	case <-c.closing:
		return closedError()
	}
}

// millis rounds away from zero, because a request field that is zero selects its default.
func millis(duration time.Duration) int64 {
	whole := duration.Milliseconds()
	if rest := duration % time.Millisecond; rest > 0 {
		whole++
	} else if rest < 0 {
		whole--
	}
	return whole
}

func fromMillis(count int64) time.Duration { return time.Duration(count) * time.Millisecond }

func minDuration(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

// withoutCancel returns a context that has the values of ctx and never ends.
func withoutCancel(ctx context.Context) context.Context { return detachedContext{ctx} }

type detachedContext struct{ context.Context }

func (detachedContext) Deadline() (time.Time, bool) { return time.Time{}, false }
func (detachedContext) Done() <-chan struct{}       { return nil }
func (detachedContext) Err() error                  { return nil }
