package cluster

import (
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/transport"
)

const (
	// RefreshInterval is the shortest time between two requests for the cluster document.
	RefreshInterval = 40 * time.Millisecond
	// maxTroublePause is the longest such time during trouble, and refreshPeriod is that otherwise.
	maxTroublePause = 500 * time.Millisecond
	refreshPeriod   = 5 * time.Second
)

// Refresh asks for a new cluster document soon, because the current one seems to be wrong.
func (c *Cluster) Refresh() {
	select {
	case c.wantRefresh <- struct{}{}:
	default:
	}
}

func (c *Cluster) refreshLoop() {
	periodic := time.NewTicker(refreshPeriod)
	defer periodic.Stop()
	for {
		inDoubt := false
		select {
		case <-c.wantRefresh:
			inDoubt = true
		case <-periodic.C:
		case <-c.ctx.Done():
			return
		}
		select {
		case <-time.After(c.refresh(inDoubt)):
		case <-c.ctx.Done():
		}
		if c.inTrouble.Load() {
			c.Refresh()
		}
	}
}

// refresh asks the connected nodes in turn, and returns the pause before the next round. In doubt
// it connects to the others too, because the connected ones may be cut off from the majority.
func (c *Cluster) refresh(inDoubt bool) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetAddresses()
	for i := range c.links {
		at := (c.asked + 1 + i) % len(c.links)
		if l := c.links[at]; l.conn != nil && !l.asking {
			c.asked = at
			c.ask(l)
			break
		}
	}
	if inDoubt || !c.hasMember() {
		c.dialAll()
	}
	if !inDoubt && c.isProvisional {
		c.probeEndpoints()
	}
	// The pause grows slowly, so that the end of an election is noticed soon.
	switch pause := time.Since(c.troubleSince) / 8; {
	case !c.inTrouble.Load() || pause < RefreshInterval:
		return RefreshInterval
	case pause < maxTroublePause:
		return pause
	}
	return maxTroublePause
}

// dialAll connects to all addresses. It asks the HTTP endpoints only if no known node serves.
func (c *Cluster) dialAll() {
	needsHTTP := c.inTrouble.Load() || !c.hasMember()
	for _, l := range c.links {
		if l.isAdvertised || l.isEndpoint && (!l.useHTTP || needsHTTP) {
			c.connect(l)
		}
	}
}

// probeEndpoints looks for a larger cluster at the endpoints that have no connection.
func (c *Cluster) probeEndpoints() {
	for _, l := range c.links {
		if l.isEndpoint && l.conn == nil {
			l.isProbe = true
			c.connect(l)
		}
	}
}

func (c *Cluster) ask(l *link) {
	conn := l.conn
	_, err := conn.Send(&transport.Request{Method: api.ClusterInfoRequest{}.Method()}, func(reply transport.Reply) {
		info, _ := transport.DecodeCluster(reply.Result)
		c.mu.Lock()
		defer c.mu.Unlock()
		if l.conn != conn {
			return
		}
		l.asking = false
		if reply.Problem != nil {
			c.noteResponse(l, reply.Problem)
		} else if info != nil && info.Cluster == c.topology.id && c.merge(info) {
			c.noteQuorum(l, info.Quorum)
		}
	})
	l.asking = err == nil
}

func (c *Cluster) merge(info *api.ClusterInfoResponse) bool {
	if !c.topology.merge(info) {
		return false
	}
	c.isProvisional = c.isProvisional && c.topology.size == 1 && len(c.config.Endpoints) > 1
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
