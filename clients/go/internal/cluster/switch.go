package cluster

import (
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/transport"
)

// lineageSize is the number of leading digits that a restored cluster keeps of its source's ID.
const lineageSize = 16

// joinTime is how long a new client waits for a silent endpoint.
const joinTime = 500 * time.Millisecond

// minorityJoinTime replaces joinTime for a cluster that covers no majority of the endpoints.
const minorityJoinTime = 5 * time.Second

// Switches returns how often the client has changed clusters. It increases before OnSwitch runs.
func (c *Cluster) Switches() int64 { return c.switches.Load() }

// Switched returns a channel that is closed when the client next changes clusters.
func (c *Cluster) Switched() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.switched
}

// join merges the first document of a contact, or returns why the client rejects that node.
func (c *Cluster) join(l *link, info *api.ClusterInfoResponse) *transport.Failure {
	if !isValid(info) {
		return &transport.Failure{Kind: transport.NotReady, Reason: "the node sent an invalid cluster document"}
	}
	switch pin := c.config.Pin; {
	case pin != "" && info.Cluster != pin && !isRestoreOf(pin, info):
		return &transport.Failure{Kind: transport.NotReady, Reason: "the node's cluster does not match RUKUN_CLUSTER or the cluster option"}
	case c.topology.id == "" && pin == "" && !c.mayJoin(info):
		return &transport.Failure{Kind: transport.NotReady, Reason: "the node's cluster has fewer nodes than there are endpoints"}
	case c.topology.id == "":
		c.status.Cluster, c.isProvisional = info.Cluster, pin == ""
	case info.Cluster == c.topology.id:
	case c.mayFollow(info) || c.isProvisional && l.isEndpoint && len(info.Nodes) > c.topology.size:
		c.isProvisional = false
		c.leaveCluster()
	default:
		return &transport.Failure{Kind: transport.NotReady, Reason: "the node belongs to another cluster"}
	}
	c.merge(info)
	return nil
}

// mayJoin reports whether a new client takes this cluster. One with fewer nodes than the client has
// endpoints may be an empty node at one of them, so the others get the chance to show a larger one.
func (c *Cluster) mayJoin(info *api.ClusterInfoResponse) bool {
	if len(info.Nodes) >= len(c.config.Endpoints) {
		return true
	}
	if c.joiningSince.IsZero() {
		c.joiningSince = time.Now()
	}
	mayWait := time.Since(c.joiningSince) < c.joinWait(info)
	for _, l := range c.links {
		if l.size > len(info.Nodes) || mayWait && l.size == 0 && (l.failures == 0 || l.hasTimedOut) {
			return false
		}
	}
	return true
}

// joinWait leaves half of the deadline for connecting, because a stale endpoint may stay silent.
func (c *Cluster) joinWait(info *api.ClusterInfoResponse) time.Duration {
	covered := 0
	for _, l := range c.links {
		if l.cluster == info.Cluster {
			covered++
		}
	}
	switch half := c.config.Deadline / 2; {
	case 2*covered > len(c.links) || 2*len(info.Nodes) > len(c.links) || half < joinTime:
		return joinTime
	case half < minorityJoinTime:
		return half
	}
	return minorityJoinTime
}

// rejectsToken reports whether the cluster rejects the token. A node that does so does not name its
// cluster, so one of several proves nothing.
func (c *Cluster) rejectsToken() bool {
	members, hasBalancer := 0, false
	for _, l := range c.links {
		if !l.isUnauthorized {
			continue
		}
		advertisers := 0
		for _, n := range c.topology.nodes {
			if n.rpc == l.address {
				advertisers++
			}
		}
		if advertisers == 1 {
			members++
		} else {
			hasBalancer = true
		}
	}
	return c.topology.id == "" || 2*members > len(c.topology.nodes) || hasBalancer && c.status.State == Unavailable
}

// mayFollow reports whether another cluster has taken the place of the client's. An address alone
// is no evidence, because a rebuilt machine can start as an empty cluster of its own.
func (c *Cluster) mayFollow(info *api.ClusterInfoResponse) bool {
	if c.left[info.Cluster] || c.hasMember() || time.Since(c.lastContact) < c.config.Patience {
		return false
	}
	return c.topology.isRestoredAs(info) ||
		len(info.Nodes) >= c.topology.size && (c.topology.isAdvertisedBy(info) || c.isAtEveryEndpoint(info.Cluster))
}

func (t *topology) isRestoredAs(info *api.ClusterInfoResponse) bool {
	return isRestoreOf(t.id, info) && info.RestoredAt >= t.restoredAt
}

func isRestoreOf(id string, info *api.ClusterInfoResponse) bool {
	return len(id) >= lineageSize && len(info.Cluster) >= lineageSize &&
		id[:lineageSize] == info.Cluster[:lineageSize] && info.RestoredAt != 0
}

// isAdvertisedBy reports whether a document has the addresses of all nodes.
func (t *topology) isAdvertisedBy(info *api.ClusterInfoResponse) bool {
	addresses := map[string]bool{}
	for _, n := range info.Nodes {
		addresses[n.RPC] = true
	}
	for _, n := range t.nodes {
		if !addresses[n.rpc] {
			return false
		}
	}
	return len(t.nodes) > 0
}

func (c *Cluster) isAtEveryEndpoint(id string) bool {
	for _, l := range c.links {
		if l.isEndpoint && l.cluster != id {
			return false
		}
	}
	return true
}

// leaveCluster releases mu while OnSwitch runs. The client has no connection during that time.
func (c *Cluster) leaveCluster() {
	c.eachLink(c.disconnect)
	c.switches.Add(1)
	c.mu.Unlock()
	c.config.OnSwitch()
	c.mu.Lock()
	c.left[c.topology.id] = true
	close(c.switched)
	c.switched = make(chan struct{})
}
