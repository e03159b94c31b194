package cluster

import (
	"time"

	"rukun.invalid/rukun/internal/transport"
)

const (
	// AnyGroup is the group of a request that any node can serve.
	AnyGroup = -1
	// LockGroup is the group that has the locks, sessions and cluster settings.
	LockGroup = 0

	// A node stops reading from a connection with 1024 pending requests, and keepalives must not
	// queue behind long polls. These are the limits of long polls per connection.
	maxSharedWaits    = 128
	maxDedicatedWaits = 900

	// forwardAfter is how long a leader must be unreachable before another node forwards to it.
	forwardAfter = 500 * time.Millisecond
)

// Target describes what a request needs from its connection.
type Target struct {
	Locks bool  // it goes to LockGroup
	Slots []int // otherwise it goes to the group of these slots, if they have a common one
	Large bool  // it takes long to send
	Waits bool  // it is a long poll
}

// Route is where to send a request.
type Route struct {
	Conn     *transport.Conn // nil if no suitable node is connected
	Group    int
	Forward  bool // the node may forward the request to the leader
	MaxWaits int

	// Without Conn:
	Changed   <-chan struct{}    // is closed when another try is worthwhile
	Rejection *transport.Failure // is set if a node has rejected the token while the call waited
}

// Route selects a connection, or starts to open a suitable one.
func (c *Cluster) Route(target *Target, waitingSince time.Time) Route {
	c.mu.Lock()
	defer c.mu.Unlock()
	route := Route{Group: c.topology.groupOf(target)}
	var l *link
	l, route.Forward = c.selectNode(route.Group)
	switch {
	case l == nil:
		c.Refresh()
	case target.Large:
		route.Conn = c.extraConn(l, &l.large)
	case target.Waits:
		route.Conn, route.MaxWaits = c.connForWait(l)
	default:
		route.Conn = l.conn
	}
	if route.Conn != nil && route.Conn.Node() != l.conn.Node() {
		route.Forward = true // a load balancer has sent the further connection to another node
	}
	if route.Conn == nil {
		route.Changed = c.changed
		if c.rejectedAt.After(waitingSince) {
			route.Rejection = c.rejection
		}
	}
	return route
}

// LockLeader returns the connection to the leader of LockGroup, or nil. The channel is closed
// when that may have changed.
func (c *Cluster) LockLeader() (*transport.Conn, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := c.topology.groups[LockGroup].leader
	leader, known := c.topology.nodes[name]
	if !known {
		return nil, c.changed
	}
	l := c.linkTo(leader.rpc)
	if c.connect(l); l.conn == nil || l.conn.Node() != name {
		return nil, c.changed
	}
	return l.conn, c.changed
}

func (c *Cluster) selectNode(group int) (l *link, forward bool) {
	if group == AnyGroup {
		return c.anyConnected(), true
	}
	name := c.topology.groups[group].leader
	leader, known := c.topology.nodes[name]
	if !known {
		return nil, false
	}
	if l = c.linkTo(leader.rpc); l.conn != nil {
		return l, l.conn.Node() != name // the advertised address can be a load balancer's
	}
	c.connect(l)
	c.Refresh()
	if leader.up && !l.downSince.IsZero() && time.Since(l.downSince) > forwardAfter {
		return c.anyConnected(), true // the other nodes reach the leader, and this client does not
	}
	return nil, false
}

// anyConnected returns a connected link, or nil. A removed node is the last resort.
func (c *Cluster) anyConnected() (removed *link) {
	for i := range c.links {
		if l := c.links[(c.asked+i)%len(c.links)]; l.conn != nil {
			if c.isMember(l) {
				return l
			}
			removed = l
		}
	}
	return removed
}

func (c *Cluster) isMember(l *link) bool {
	_, isMember := c.topology.nodes[l.conn.Node()]
	return isMember
}

// extraConn returns a further connection to the address of main, or nil while it is being opened.
// If that fails repeatedly, for example at a connection limit, it returns the main connection.
func (c *Cluster) extraConn(main *link, extra **link) *transport.Conn {
	if *extra == nil {
		*extra = &link{address: main.address, isRPC: true}
	}
	c.connect(*extra)
	if (*extra).failures > 2 {
		return main.conn
	}
	return (*extra).conn
}

func (c *Cluster) connForWait(main *link) (conn *transport.Conn, maxWaits int) {
	conn, maxWaits = main.conn, maxSharedWaits
	for l := main; conn != nil; l = l.waits {
		if waits, _ := conn.Load(); waits < maxWaits {
			break
		}
		if conn, maxWaits = c.extraConn(main, &l.waits), maxDedicatedWaits; conn == main.conn {
			return conn, 0
		}
	}
	return conn, maxWaits
}
