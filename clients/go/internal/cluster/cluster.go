// Package cluster discovers the nodes of a cluster, keeps connections to them, and selects the
// connection for each request.
package cluster

import (
	"context"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/msgpack"
	"rukun.invalid/rukun/internal/transport"
)

const (
	// RefreshInterval is the shortest time between two requests for the cluster document.
	RefreshInterval = 40 * time.Millisecond
	refreshPeriod   = 5 * time.Second
	// mismatchesToFail is more than one, because a load balancer may pick another node next time.
	mismatchesToFail = 3
)

// Cluster is safe for concurrent use.
type Cluster struct {
	dialer      transport.Dialer
	ctx         context.Context // ends with Close
	cancel      context.CancelFunc
	goroutines  sync.WaitGroup
	wantRefresh chan struct{}

	mu          sync.Mutex
	topology    topology
	links       []*link // one for each endpoint and each advertised address
	byAddress   map[string]*link
	asked       int // index of the link that was last asked for the cluster document
	changed     chan struct{}
	lastFailure *transport.Failure
	rejection   *transport.Failure // the latest rejection of the token
	rejectedAt  time.Time
}

// New returns a cluster that has not been contacted yet.
func New(dialer transport.Dialer, endpoints []transport.Endpoint) *Cluster {
	c := &Cluster{
		dialer: dialer, wantRefresh: make(chan struct{}, 1),
		byAddress: map[string]*link{}, changed: make(chan struct{}),
	}
	c.dialer.OnClose = c.connClosed
	c.ctx, c.cancel = context.WithCancel(context.Background())
	for _, endpoint := range endpoints {
		l := c.linkTo(endpoint.Address)
		l.isEndpoint, l.useHTTP = true, endpoint.HTTP
	}
	return c
}

// Discover waits for the first cluster document. It returns the best known reason if ctx ends
// first, or as soon as retrying is pointless. final tells the two apart.
func (c *Cluster) Discover(ctx context.Context) (failure *transport.Failure, final bool) {
	c.goroutines.Add(1)
	go c.refreshLoop()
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
		c.Refresh()
		changed := c.changed
		c.mu.Unlock()
		timer := time.NewTimer(RefreshInterval)
		select {
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		c.mu.Lock()
	}
	return nil, false
}

func (c *Cluster) hasOnlyMismatches() bool {
	for _, l := range c.links {
		if l.mismatches < mismatchesToFail {
			return false
		}
	}
	return true
}

// Refresh asks for a new cluster document soon, because the current one seems to be wrong.
func (c *Cluster) Refresh() {
	select {
	case c.wantRefresh <- struct{}{}:
	default:
	}
}

func (c *Cluster) refreshLoop() {
	defer c.goroutines.Done()
	periodic := time.NewTicker(refreshPeriod)
	defer periodic.Stop()
	for {
		select {
		case <-c.wantRefresh:
			c.refresh(true)
		case <-periodic.C:
			c.refresh(false)
		case <-c.ctx.Done():
			return
		}
		select {
		case <-time.After(RefreshInterval):
		case <-c.ctx.Done():
		}
	}
}

// refresh asks the connected nodes in turn. In doubt it connects to the others too, because the
// connected ones may be cut off from the majority.
func (c *Cluster) refresh(inDoubt bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.links {
		at := (c.asked + 1 + i) % len(c.links)
		if l := c.links[at]; l.conn != nil && !l.asking {
			c.asked = at
			c.ask(l)
			break
		}
	}
	connected := c.anyConnected()
	hasMember := connected != nil && c.isMember(connected)
	for _, l := range c.links {
		if l.isAdvertised && (inDoubt || !hasMember) || l.isEndpoint && (!hasMember || inDoubt && !l.useHTTP) {
			c.connect(l)
		}
	}
}

func (c *Cluster) ask(l *link) {
	_, err := l.conn.Send(&transport.Request{Method: api.ClusterInfoRequest{}.Method()}, func(reply transport.Reply) {
		var info api.ClusterInfoResponse
		decoded := reply.Result != nil && msgpack.Unmarshal(reply.Result, &info) == nil
		c.mu.Lock()
		defer c.mu.Unlock()
		l.asking = false
		if decoded && info.Cluster == c.topology.id {
			c.merge(&info)
		}
	})
	l.asking = err == nil
}

// merge and the other unexported methods without their own locking run with c.mu held.
func (c *Cluster) merge(info *api.ClusterInfoResponse) bool {
	if !c.topology.merge(info) {
		return false
	}
	for _, l := range c.links {
		l.isAdvertised = false
	}
	for _, n := range c.topology.nodes {
		l := c.linkTo(n.rpc)
		l.isAdvertised, l.isRPC, l.useHTTP = true, true, false
	}
	c.broadcast()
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

// LastFailure returns why a connection last failed, or "".
func (c *Cluster) LastFailure() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lastFailure == nil {
		return ""
	}
	return c.lastFailure.Reason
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
	c.eachLink(func(l *link) {
		if conn := l.conn; conn != nil {
			c.goroutines.Add(1)
			go func() {
				defer c.goroutines.Done()
				conn.Close()
			}()
		}
	})
	c.mu.Unlock()
	c.goroutines.Wait()
}
