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
	// PrefersLeader sends it to the leader of the first slot, if the slots have no common group.
	PrefersLeader bool
}

// Route is where to send a request.
type Route struct {
	Conn     *transport.Conn // nil if no suitable node is connected
	Group    int
	Forward  bool // the node may forward the request to the leader
	MaxWaits int
	Switches int64 // the value of Cluster.Switches, which identifies the cluster of Conn
	link     *link

	// Without Conn:
	Changed   <-chan struct{}    // is closed when another try is worthwhile
	Rejection *transport.Failure // is set if a node has rejected the token while the call waited
}

// Route selects a connection, or starts to open a suitable one.
func (c *Cluster) Route(target *Target, waitingSince time.Time) Route {
	c.mu.Lock()
	defer c.mu.Unlock()
	route := Route{Group: c.topology.groupOf(target), Switches: c.switches.Load()}
	main, forward := c.selectNode(route.Group)
	if route.Group == AnyGroup && target.PrefersLeader && len(target.Slots) > 0 {
		if l := c.leaderLink(int(c.topology.slots[target.Slots[0]])); l != nil && !l.failing.Load() {
			main = l
		}
	}
	switch {
	case main == nil:
		c.noteNoRoute()
	case target.Large:
		route.link = c.extraLink(main, &main.large)
	case target.Waits:
		route.link, route.MaxWaits = c.linkForWait(main)
	default:
		route.link = main
	}
	if route.link != nil && route.link.conn != nil {
		route.Conn = route.link.conn
		// A load balancer can send a further connection to another node.
		route.Forward = forward || route.Conn.Node() != main.conn.Node()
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
	if l := c.leaderLink(LockGroup); l != nil {
		return l.conn, c.changed
	}
	return nil, c.changed
}

// leaderLink returns the connected link to the leader of a group, or starts to open it.
func (c *Cluster) leaderLink(group int) *link {
	name := c.topology.groups[group].leader
	l := c.linkOf(name)
	if leader, known := c.topology.nodes[name]; l == nil && known {
		c.connect(c.linkTo(leader.rpc))
	}
	return l
}

// linkOf returns a link whose connection leads to the named node, or nil.
func (c *Cluster) linkOf(name string) *link {
	for _, l := range c.links {
		if l.conn != nil && l.conn.Node() == name && name != "" {
			return l
		}
	}
	return nil
}

func (c *Cluster) selectNode(group int) (l *link, forward bool) {
	if group == AnyGroup {
		return c.anyConnected(), true
	}
	name := c.topology.groups[group].leader
	if l = c.linkOf(name); l != nil {
		return l, false
	}
	leader, known := c.topology.nodes[name]
	if !known {
		return nil, false
	}
	if l = c.linkTo(leader.rpc); l.conn != nil { // the address leads to another node
		if l.failing.Load() {
			l = c.anyConnected()
		}
		return l, true
	}
	c.connect(l)
	c.Refresh()
	if leader.up && !l.downSince.IsZero() && time.Since(l.downSince) > forwardAfter {
		return c.anyConnected(), true // the other nodes reach the leader, and this client does not
	}
	return nil, false
}

// anyConnected returns a connected link, or nil. It prefers a member that serves. A removed node is
// the last resort.
func (c *Cluster) anyConnected() (fallback *link) {
	for i := range c.links {
		switch l := c.links[(c.asked+i)%len(c.links)]; {
		case l.conn == nil:
		case c.isMember(l) && !l.failing.Load():
			return l
		case c.isMember(l) || fallback == nil:
			fallback = l
		}
	}
	return fallback
}

func (c *Cluster) isMember(l *link) bool {
	_, isMember := c.topology.nodes[l.conn.Node()]
	return isMember
}

// hasMember reports whether the client is connected to a member of its cluster.
func (c *Cluster) hasMember() bool {
	l := c.anyConnected()
	return l != nil && c.isMember(l)
}

// extraLink returns a further link to the address of main, which may still be connecting. If that
// fails repeatedly, for example at a connection limit, it returns main.
func (c *Cluster) extraLink(main *link, extra **link) *link {
	if *extra == nil {
		*extra = &link{address: main.address, isRPC: true}
	}
	c.connect(*extra)
	if (*extra).failures > 2 {
		return main
	}
	return *extra
}

// linkForWait returns nil if main is full and no further link can be opened. The long poll then
// stays in the client, which leaves room for releases and keepalives.
func (c *Cluster) linkForWait(main *link) (l *link, maxWaits int) {
	for l, maxWaits = main, maxSharedWaits; l.conn != nil; maxWaits = maxDedicatedWaits {
		if waits, _ := l.conn.Load(); waits < maxWaits {
			break
		}
		if l = c.extraLink(main, &l.waits); l == main {
			if waits, _ := main.conn.Load(); waits >= maxDedicatedWaits {
				return nil, 0
			}
			return main, maxDedicatedWaits
		}
	}
	return l, maxWaits
}
