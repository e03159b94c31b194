package cluster

import (
	"context"
	"math/rand"
	"sync/atomic"
	"time"

	"rukun.invalid/rukun/internal/transport"
)

const firstDialDelay, maxDialDelay = 10 * time.Millisecond, 500 * time.Millisecond

// link is the place of one connection to an address, with its reconnection state.
type link struct {
	address      string
	isEndpoint   bool
	isAdvertised bool
	isRPC        bool // the address is known to be an RPC port
	useHTTP      bool // the next attempt fetches the cluster document instead of connecting

	conn           *transport.Conn
	connecting     bool
	asking         bool // a request for the cluster document is pending
	failures       int
	hasTimedOut    bool // an attempt, at least once
	mismatches     int  // consecutive attempts that failed with a TLS mismatch
	retryAt        time.Time
	downSince      time.Time // zero while connected, and before the first attempt
	cluster        string    // the ID of the cluster that last responded at the address
	size           int       // the number of its nodes
	isUnauthorized bool      // the last attempt ended with a rejected token
	ip             string    // the IP address that last responded
	isProbe        bool      // the attempt looks for a larger cluster, and tries the other protocol next
	skipIP         bool      // the next attempt starts with another IP address

	failing atomic.Bool // conn fails to serve; it changes only under Cluster.mu
	episode int         // increases whenever failing is set

	lacksQuorum bool // by its last document, and another node may be at its address
	leaves      int  // consecutive connections that the client has closed because they failed to serve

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

// forgetAddresses removes the idle links that are neither endpoints nor advertised.
func (c *Cluster) forgetAddresses() {
	var kept []*link
	for _, l := range c.links {
		if l.isEndpoint || l.isAdvertised || !l.isIdle() {
			kept = append(kept, l)
		} else {
			delete(c.byAddress, l.address)
		}
	}
	c.links = kept
}

func (l *link) isIdle() bool {
	return l == nil || l.conn == nil && !l.connecting && l.large.isIdle() && l.waits.isIdle()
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
	attempt, useHTTP := transport.Attempt{Address: l.address, Quick: l.failures == 0}, l.useHTTP
	if l.skipIP {
		attempt.After = l.ip
	}
	c.spawn(func() {
		contact, failure := c.reach(attempt, useHTTP)
		if !c.admit(l, contact, failure) && contact.Conn != nil {
			contact.Conn.Close()
		}
	})
}

// reach runs without mu. It tries once more if the token was replaced while a node rejected it.
func (c *Cluster) reach(attempt transport.Attempt, useHTTP bool) (contact transport.Contact, failure *transport.Failure) {
	open := c.config.Dialer.Dial
	if useHTTP {
		open = c.config.Dialer.Fetch
	}
	for try := 0; try < 2; try++ {
		token, err := c.config.Token(c.ctx)
		if err != nil {
			return contact, &transport.Failure{Kind: transport.NoToken, Reason: err.Error()}
		}
		if try > 0 && token == attempt.Token {
			break
		}
		attempt.Token = token
		if contact, failure = open(c.ctx, attempt); failure == nil || failure.Kind != transport.Unauthorized {
			break
		}
	}
	return contact, failure
}

// admit ends an attempt, and reports whether the link has taken its connection.
func (c *Cluster) admit(l *link, contact transport.Contact, failure *transport.Failure) bool {
	c.admitting.Lock()
	defer c.admitting.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if failure == nil && c.ctx.Err() == nil {
		l.cluster, l.size, l.ip = contact.Info.Cluster, len(contact.Info.Nodes), contact.IP
		failure = c.join(l, contact.Info)
		l.skipIP = failure != nil || !contact.Info.Quorum
	}
	isProbe := l.isProbe
	l.isProbe = false
	l.connecting, l.isUnauthorized = false, failure != nil && failure.Kind == transport.Unauthorized
	if c.ctx.Err() != nil {
		return false
	}
	if failure != nil {
		c.linkFailed(l, failure)
		// A node that had stalled looks like a port of the other protocol.
		if isProbe && failure.Kind == transport.WrongProtocol {
			c.after(time.Until(l.retryAt), func() { c.connect(l) })
		}
		return false
	}
	c.lastContact = time.Now()
	if contact.Conn == nil {
		l.retryAt = time.Now().Add(maxDialDelay)
		if !contact.Info.Quorum {
			c.noteTrouble(l.address + noQuorum)
		}
		c.dialAll()
		return false
	}
	if _, open := contact.Conn.Load(); !open {
		c.linkFailed(l, &transport.Failure{Kind: transport.NotReady, Reason: "connection closed by the node"})
		return false
	}
	l.conn, l.isRPC, l.failures, l.downSince, l.skipIP = contact.Conn, true, 0, time.Time{}, false
	c.noteQuorum(l, contact.Info.Quorum)
	return true
}

// RenewToken handles a response with the code unauthorized. If the token has changed since the
// route's connection was opened, it closes that connection and returns true.
func (c *Cluster) RenewToken(ctx context.Context, route *Route) bool {
	if token, err := c.config.Token(ctx); err != nil || route.Conn.HasToken(token) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if route.link.conn == route.Conn {
		c.disconnect(route.link)
	}
	return true
}

// disconnect closes the connection of a link, if it has one.
func (c *Cluster) disconnect(l *link) {
	if conn := l.conn; conn != nil {
		c.spawn(conn.Close)
		c.detach(l)
	}
}

func (c *Cluster) connClosed(conn *transport.Conn, failure *transport.Failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.eachLink(func(l *link) {
		if l.conn == conn {
			c.linkFailed(l, failure)
			c.detach(l)
		}
	})
}

func (c *Cluster) detach(l *link) {
	if c.isMember(l) {
		c.lastContact = time.Now()
	}
	l.conn, l.asking, l.downSince = nil, false, time.Now()
	l.failing.Store(false)
	l.lacksQuorum = false
	if !c.hasMember() {
		c.noteTrouble("")
	}
	c.Refresh()
	c.broadcast()
}

func (c *Cluster) linkFailed(l *link, failure *transport.Failure) {
	l.retryAt = time.Now().Add(firstDialDelay + Backoff(l.failures, 2*firstDialDelay, maxDialDelay-firstDialDelay))
	l.failures++
	l.hasTimedOut = l.hasTimedOut || failure.IsTimeout()
	if l.mismatches++; failure.Kind != transport.TLSMismatch {
		l.mismatches = 0
	}
	if failure.Kind == transport.WrongProtocol && !l.isRPC {
		l.useHTTP = !l.useHTTP // a node has a port for each protocol
	}
	if failure.Kind != transport.NoToken {
		failure = &transport.Failure{Kind: failure.Kind, Reason: l.address + ": " + failure.Reason}
	}
	// During discovery, an endpoint that is merely down must not hide what the user has to fix.
	if c.topology.id != "" || c.lastFailure == nil || failure.Kind >= c.lastFailure.Kind {
		c.lastFailure = failure
	}
	if failure.Kind == transport.Unauthorized && c.rejectsToken() {
		c.rejection, c.rejectedAt = failure, time.Now()
	}
	c.broadcast()
}
