// Package cluster discovers the nodes of a cluster, keeps connections to them, and selects the
// connection for each request. It implements clients/c/src/topology/topology.h.
package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"rukun.invalid/rukun/internal/transport"
)

// mismatchesToFail is more than one, because a load balancer may pick another node next time.
const mismatchesToFail = 3

// Config has the settings and callbacks of a Cluster.
type Config struct {
	Dialer    transport.Dialer
	Endpoints []transport.Endpoint
	// Pin is the ID of the only cluster that the client may use, apart from its restores, or empty.
	Pin string
	// Deadline is the time limit for connecting.
	Deadline time.Duration
	// Patience is how long trouble lasts before the client is unavailable, and how long all members
	// must be out of reach before it follows another cluster. It leaves a node after half as long.
	Patience time.Duration
	// Token returns the current token. It is called without a mutex held.
	Token func(context.Context) (string, error)
	// OnSwitch runs after the client has left a cluster, and before it uses the next one.
	OnSwitch func()
	// OnStatus gets each change in order. It must not block or call the Cluster.
	OnStatus func(Status)
}

// Cluster is safe for concurrent use. Unexported methods that do not lock mu run with it held.
type Cluster struct {
	config      Config
	ctx         context.Context // ends with Close
	cancel      context.CancelFunc
	goroutines  sync.WaitGroup
	wantRefresh chan struct{}

	// These change only under mu, and are read without it.
	inTrouble   atomic.Bool
	unavailable atomic.Pointer[chan struct{}]
	switches    atomic.Int64

	// admitting is locked before mu. It keeps new connections out while OnSwitch runs.
	admitting sync.Mutex

	mu          sync.Mutex
	topology    topology
	links       []*link // one for each endpoint and each advertised address
	byAddress   map[string]*link
	asked       int // index of the link that was last asked for the cluster document
	changed     chan struct{}
	lastFailure *transport.Failure
	rejection   *transport.Failure // the latest rejection of the token
	rejectedAt  time.Time

	status       Status // as last reported
	troubleSince time.Time
	trouble      string // the latest sign of trouble

	joiningSince time.Time       // when the first cluster responded
	lastContact  time.Time       // when a member last had a connection or responded over HTTP
	left         map[string]bool // the IDs of the clusters that the client has left
	switched     chan struct{}
	// isProvisional means that the cluster is the first one, and has always had a single node although
	// there are several endpoints. It may be an empty node at one of them.
	isProvisional bool
}

// New returns a cluster that has not been contacted yet.
func New(config Config) *Cluster {
	c := &Cluster{
		config: config, wantRefresh: make(chan struct{}, 1), byAddress: map[string]*link{},
		changed: make(chan struct{}), left: map[string]bool{}, switched: make(chan struct{}),
		status: Status{State: Connecting},
	}
	c.config.Dialer.OnClose = c.connClosed
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.resetUnavailable()
	for _, endpoint := range config.Endpoints {
		l := c.linkTo(endpoint.Address)
		l.isEndpoint, l.useHTTP = true, endpoint.HTTP
	}
	return c
}

// Start begins to connect in the background.
func (c *Cluster) Start() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteTrouble("")
	c.spawn(c.refreshLoop)
}

// spawn runs a task in a goroutine that Close waits for.
func (c *Cluster) spawn(task func()) {
	c.goroutines.Add(1)
	go func() {
		defer c.goroutines.Done()
		task()
	}()
}

// after runs a task later with mu held, unless the cluster is closed by then.
func (c *Cluster) after(delay time.Duration, task func()) {
	time.AfterFunc(delay, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.ctx.Err() == nil {
			task()
		}
	})
}

// Discover waits for the first cluster document. It returns the best known reason if ctx ends
// first, or as soon as retrying is pointless. final tells the two apart.
func (c *Cluster) Discover(ctx context.Context) (failure *transport.Failure, final bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.topology.id == "" {
		failure = c.lastFailure
		if failure == nil {
			failure = &transport.Failure{Reason: c.links[0].address + ": no response"}
		}
		final = failure.Kind > transport.TLSMismatch || c.hasOnlyMismatches()
		if final || ctx.Err() != nil {
			return failure, final
		}
		changed := c.changed
		c.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
	return nil, false
}

// HasJoined reports whether a node has ever accepted the client.
func (c *Cluster) HasJoined() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.topology.id != ""
}

func (c *Cluster) hasOnlyMismatches() bool {
	for _, l := range c.links {
		if l.mismatches < mismatchesToFail {
			return false
		}
	}
	return true
}

func (c *Cluster) broadcast() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// Hint records the leader that a node has named, by name or address. It reports whether that is a
// known node other than the one that gave the hint.
func (c *Cluster) Hint(group int, leader string, from *transport.Conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, n := range c.topology.nodes {
		if group == AnyGroup || name == from.Node() || leader != name && leader != n.rpc {
			continue
		}
		if known := &c.topology.groups[group]; known.leader != name {
			known.leader = name
			c.broadcast()
		}
		return true
	}
	return false
}

// Notify sends a notification to every connected node.
func (c *Cluster) Notify(method string, fields transport.Fields) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.links {
		if l.conn != nil {
			l.conn.Notify(method, fields)
		}
	}
}

// Close closes all connections and waits for all goroutines.
func (c *Cluster) Close() {
	c.mu.Lock()
	c.cancel()
	c.eachLink(c.disconnect)
	c.report(Closed, "the client is closed")
	c.mu.Unlock()
	c.goroutines.Wait()
}
