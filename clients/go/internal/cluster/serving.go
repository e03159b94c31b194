package cluster

import "rukun.invalid/rukun/api"

const (
	noQuorum = " has no quorum"
	// maxLeaveDoublings limits how the time until the client leaves a node grows.
	maxLeaveDoublings = 2
)

// FailsToServe reports whether a response shows that the node may be cut off from its cluster.
func FailsToServe(problem *api.Problem) bool {
	return problem != nil && (problem.Code == "unavailable" || problem.Code == "unknown_outcome")
}

// Responded records the response to a request. problem is nil for a result.
func (c *Cluster) Responded(route *Route, problem *api.Problem) {
	if problem == nil && !c.inTrouble.Load() && !route.link.failing.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if route.link.conn == route.Conn {
		c.noteResponse(route.link, problem)
	}
}

func (c *Cluster) noteResponse(l *link, problem *api.Problem) {
	switch {
	case problem == nil:
		c.serves(l)
	case problem.Code == "unavailable":
		c.noteTrouble(l.conn.Node() + ": " + problem.Detail)
		c.failsToServe(l)
	case problem.Code == "unknown_outcome":
		c.failsToServe(l)
	case problem.Code != "not_leader":
		c.serves(l)
	}
}

// noteQuorum records what a cluster document from the link's connection says.
func (c *Cluster) noteQuorum(l *link, hasQuorum bool) {
	l.lacksQuorum = !hasQuorum && !c.topology.isOwnAddress(l.conn.Node(), l.address)
	if hasQuorum {
		c.serves(l)
		return
	}
	c.noteTrouble("node " + l.conn.Node() + noQuorum)
	c.failsToServe(l)
}

func (c *Cluster) serves(l *link) {
	if l.lacksQuorum { // a node can still write to Redis
		return
	}
	l.failing.Store(false)
	l.leaves = 0
	c.endTrouble(l.conn.Node())
}

// failsToServe closes the link's connection unless it serves again in time, so that a load balancer
// can pick another node. Halfway there it asks the node, which may get no other request.
func (c *Cluster) failsToServe(l *link) {
	if l.failing.Swap(true) {
		return
	}
	l.episode++
	episode, half := l.episode, c.config.Patience/4<<l.leaves
	mayLeave := func() bool {
		return l.failing.Load() && l.episode == episode && !c.topology.isOwnAddress(l.conn.Node(), l.address)
	}
	c.after(half, func() {
		if mayLeave() && !l.asking {
			c.ask(l)
		}
		c.after(half, func() {
			if mayLeave() {
				c.leaveNode(l)
			}
		})
	})
}

func (c *Cluster) leaveNode(l *link) {
	if l.skipIP = true; l.leaves < maxLeaveDoublings {
		l.leaves++
	}
	c.disconnect(l)
	if l.isEndpoint || l.isAdvertised {
		c.connect(l)
	}
}
