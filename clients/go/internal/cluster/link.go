package cluster

import (
	"math/rand"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/transport"
)

// link is the place of one connection to an address, with its reconnection state.
type link struct {
	address      string
	isEndpoint   bool
	isAdvertised bool
	wasMember    bool // the address has led to the client's cluster
	isRPC        bool // the address is known to be an RPC port
	useHTTP      bool // the next attempt fetches the cluster document instead of connecting

	conn       *transport.Conn
	connecting bool
	asking     bool // a request for the cluster document is pending
	failures   int
	mismatches int // consecutive attempts that failed with a TLS mismatch
	retryAt    time.Time
	downSince  time.Time // zero while connected, and before the first attempt

	// Further connections to the same address, created on demand.
	large *link // for large requests
	waits *link // for long polls; it can have another one
}

// Backoff returns a random delay of up to first, doubled for each failure and capped at limit.
func Backoff(failures int, first, limit time.Duration) time.Duration {
	if failures < 16 && first<<failures < limit {
		limit = first << failures
	}
	// Before Go 1.20, package rand has the same seed in every process.
	return time.Duration((rand.Uint64() + uint64(time.Now().UnixNano())) % uint64(limit))
}

func (c *Cluster) linkTo(address string) *link {
	l := c.byAddress[address]
	if l == nil {
		l = &link{address: address}
		c.byAddress[address] = l
		c.links = append(c.links, l)
	}
	return l
}

func (c *Cluster) eachLink(visit func(*link)) {
	for _, l := range c.links {
		if l.large != nil {
			visit(l.large)
		}
		for ; l != nil; l = l.waits {
			visit(l)
		}
	}
}

// connect starts an attempt, unless one is in progress or the last one was too recent.
func (c *Cluster) connect(l *link) {
	now := time.Now()
	if l.conn != nil || l.connecting || now.Before(l.retryAt) || c.ctx.Err() != nil {
		return
	}
	l.connecting = true
	if l.downSince.IsZero() {
		l.downSince = now
	}
	c.goroutines.Add(1)
	go c.attempt(l, l.useHTTP, l.failures == 0)
}

func (c *Cluster) attempt(l *link, useHTTP, quick bool) {
	defer c.goroutines.Done()
	var (
		conn    *transport.Conn
		info    *api.ClusterInfoResponse
		failure *transport.Failure
	)
	if useHTTP {
		info, failure = c.dialer.Fetch(c.ctx, l.address, quick)
	} else {
		conn, info, failure = c.dialer.Dial(c.ctx, l.address, quick)
	}
	if !c.finishAttempt(l, conn, info, failure) && conn != nil {
		conn.Close()
	}
}

// finishAttempt reports whether the link has taken the connection.
func (c *Cluster) finishAttempt(l *link, conn *transport.Conn, info *api.ClusterInfoResponse, failure *transport.Failure) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	l.connecting = false
	if failure == nil && info.Cluster != c.topology.id && !c.mayReplaceCluster(l, info) {
		failure = &transport.Failure{Kind: transport.NotReady, Reason: "the node belongs to another cluster"}
	}
	if failure == nil && !c.merge(info) {
		failure = &transport.Failure{Kind: transport.NotReady, Reason: "the node sent an invalid cluster document"}
	}
	if failure != nil {
		c.linkFailed(l, failure)
		return false
	}
	l.wasMember = true
	if conn == nil {
		l.retryAt = time.Now().Add(time.Second)
		return false
	}
	if _, open := conn.Load(); !open || c.ctx.Err() != nil {
		return false
	}
	l.conn, l.isRPC, l.failures, l.downSince = conn, true, 0, time.Time{}
	return true
}

// mayReplaceCluster reports whether the client should follow another cluster, as after a restore.
// An advertised address can lead anywhere, for example behind NAT or after it was reassigned.
func (c *Cluster) mayReplaceCluster(l *link, info *api.ClusterInfoResponse) bool {
	if l.isEndpoint {
		return true
	}
	addresses := map[string]bool{}
	for _, n := range info.Nodes {
		addresses[n.RPC] = true
	}
	for _, n := range c.topology.nodes {
		if !addresses[n.rpc] {
			return false
		}
	}
	return l.wasMember
}

func (c *Cluster) connClosed(conn *transport.Conn, failure *transport.Failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.eachLink(func(l *link) {
		if l.conn == conn {
			l.conn, l.downSince = nil, time.Now()
			c.linkFailed(l, failure)
			c.Refresh()
		}
	})
}

func (c *Cluster) linkFailed(l *link, failure *transport.Failure) {
	const firstDelay, maxDelay = 20 * time.Millisecond, time.Second
	l.retryAt = time.Now().Add(firstDelay/2 + Backoff(l.failures, firstDelay, maxDelay))
	l.failures++
	if l.mismatches++; failure.Kind != transport.TLSMismatch {
		l.mismatches = 0
	}
	if failure.Kind == transport.WrongProtocol && !l.isRPC {
		l.useHTTP = !l.useHTTP // a node has a port for each protocol
	}
	failure = &transport.Failure{Kind: failure.Kind, Reason: l.address + ": " + failure.Reason}
	// During discovery, an endpoint that is merely down must not hide what the user has to fix.
	if c.topology.id != "" || c.lastFailure == nil || failure.Kind >= c.lastFailure.Kind {
		c.lastFailure = failure
	}
	if failure.Kind == transport.Unauthorized {
		c.rejection, c.rejectedAt = failure, time.Now()
	}
	c.broadcast()
}
