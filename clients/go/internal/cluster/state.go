package cluster

import "time"

// State says whether the cluster serves the client.
type State string

// The states of a client.
const (
	Connecting  State = "connecting"
	Connected   State = "connected"
	Unavailable State = "unavailable"
	Closed      State = "closed"
)

// Status is a change of the state or of the cluster.
type Status struct {
	State    State
	Reason   string
	Cluster  string // its ID, or "" before the first response
	Switched bool
}

// State returns the current state.
func (c *Cluster) State() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status.State
}

// Unavailable returns a channel that is closed if the client is unavailable, or once it becomes so.
func (c *Cluster) Unavailable() <-chan struct{} { return *c.unavailable.Load() }

func (c *Cluster) resetUnavailable() {
	unavailable := make(chan struct{})
	c.unavailable.Store(&unavailable)
}

// InTrouble reports whether the cluster has failed to serve the client, and has not served it since.
func (c *Cluster) InTrouble() bool { return c.inTrouble.Load() }

// Trouble describes why the cluster last failed to serve the client.
func (c *Cluster) Trouble() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.describeTrouble()
}

func (c *Cluster) describeTrouble() string {
	switch {
	case c.trouble != "" && c.hasMember():
		return c.trouble
	case c.lastFailure != nil:
		return "no node that can serve requests is reachable: " + c.lastFailure.Reason
	}
	return "no node that can serve requests is reachable"
}

// noteTrouble starts or continues trouble. The reason is "" if a connection is missing.
func (c *Cluster) noteTrouble(reason string) {
	if c.trouble = reason; c.inTrouble.Swap(true) {
		return
	}
	since := time.Now()
	c.troubleSince = since
	c.Refresh()
	c.after(c.config.Patience, func() {
		if c.inTrouble.Load() && c.troubleSince.Equal(since) {
			c.report(Unavailable, c.describeTrouble())
		}
	})
}

// noteNoRoute records that a request has found no connection or no leader. It keeps an earlier
// reason, which is more specific.
func (c *Cluster) noteNoRoute() {
	if !c.inTrouble.Load() {
		c.noteTrouble("")
	}
}

func (c *Cluster) endTrouble(node string) {
	if c.inTrouble.Swap(false) {
		c.report(Connected, "node "+node+" serves requests")
	}
}

// report also reports a switch, even if the state stays the same. The client is in trouble after a
// switch, so that happens when the new cluster serves it, or when it becomes unavailable.
func (c *Cluster) report(state State, reason string) {
	previous, switched := c.status, c.left[c.status.Cluster] && state != Closed
	if previous.State == Closed || state == previous.State && !switched {
		return
	}
	if switched {
		reason = "cluster " + c.topology.id + " has replaced cluster " + previous.Cluster
	}
	c.status = Status{state, reason, c.topology.id, switched}
	switch {
	case state == previous.State:
	case state == Unavailable:
		close(*c.unavailable.Load())
	case previous.State == Unavailable:
		c.resetUnavailable()
	}
	c.config.OnStatus(c.status)
}
