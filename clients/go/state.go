package rukun

import (
	"sync"

	"rukun.invalid/rukun/internal/cluster"
)

// ClientState says whether the cluster serves a client.
type ClientState string

const (
	// ClientConnecting means that the client has started, and no node has served it yet.
	ClientConnecting = ClientState(cluster.Connecting)
	// ClientConnected means that the cluster serves the client. A failover does not end this state.
	ClientConnected = ClientState(cluster.Connected)
	// ClientUnavailable means that no node has served the client for 2 seconds. It keeps trying.
	ClientUnavailable = ClientState(cluster.Unavailable)
	// ClientClosed means that the application has closed the client.
	ClientClosed = ClientState(cluster.Closed)
)

// StateChange is a change of a client's state or of its cluster.
type StateChange struct {
	State   ClientState
	Reason  string // for logs; the wording can change between versions
	Cluster string // the ID of the cluster, or "" if no node has responded yet
	// Switched means that the client now uses a cluster that was restored from its previous one, has
	// replaced it, or is larger than the one it first joined. All earlier locks are lost, and recent
	// writes may be missing.
	Switched bool
}

// State returns the state of the client. It makes no network request.
func (c *Client) State() ClientState { return ClientState(c.cluster.State()) }

// WithStateCallback calls notify for each change after the initial ClientConnecting, in order and
// one at a time. It runs in its own goroutine and can use the client. Close does not wait for it.
func WithStateCallback(notify func(StateChange)) Option {
	return func(c *config) { c.onState = notify }
}

// stateNotifier queues the changes, so that a slow callback does not delay the client.
type stateNotifier struct {
	callback func(StateChange)

	mu      sync.Mutex
	queue   []StateChange
	running bool
}

func (n *stateNotifier) add(status cluster.Status) {
	if n.callback == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.queue = append(n.queue, StateChange{ClientState(status.State), maskSecrets(status.Reason), status.Cluster, status.Switched})
	if !n.running {
		n.running = true
		go n.deliver()
	}
}

func (n *stateNotifier) deliver() {
	for {
		n.mu.Lock()
		changes := n.queue
		n.queue, n.running = nil, len(changes) > 0
		n.mu.Unlock()
		if len(changes) == 0 {
			return
		}
		for _, change := range changes {
			n.callback(change)
		}
	}
}
