package cluster

import (
	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/slot"
)

const (
	maxGroup = 256
	maxNodes = 16
)

type node struct {
	rpc string
	up  bool
}

type group struct {
	leader string // empty if unknown
	term   int64
}

// topology is the client's view of the cluster. It is merged from nodes that may lag behind.
type topology struct {
	id             string // empty until a node has responded
	restoredAt     int64
	size           int // the number of nodes, including those without an address
	membersVersion int64
	nodes          map[string]node // by name
	groups         [maxGroup + 1]group
	slots          [slot.Count]uint16
}

func isValid(info *api.ClusterInfoResponse) bool {
	for _, g := range info.Groups {
		if g.ID < 0 || g.ID > maxGroup {
			return false
		}
	}
	for _, r := range info.Slots {
		if len(r) < 3 || r[0] < 0 || r[0] > r[1] || r[1] >= slot.Count || r[2] < 1 || r[2] > maxGroup {
			return false
		}
	}
	return info.Cluster != "" && len(info.Groups) > 0 && len(info.Nodes) > 0 && len(info.Nodes) <= maxNodes
}

// merge keeps the newest member table and the leaders of the highest terms. It returns false for
// an invalid document.
func (t *topology) merge(info *api.ClusterInfoResponse) bool {
	if !isValid(info) {
		return false
	}
	if t.id != info.Cluster {
		*t = topology{id: info.Cluster}
	}
	if info.RestoredAt > t.restoredAt {
		t.restoredAt = info.RestoredAt
	}
	if info.MembersVersion >= t.membersVersion {
		t.membersVersion, t.size, t.nodes = info.MembersVersion, len(info.Nodes), map[string]node{}
		for _, n := range info.Nodes {
			if n.Name != "" && n.RPC != "" { // a joining node has no address yet
				t.nodes[n.Name] = node{n.RPC, n.Up}
			}
		}
	}
	for _, g := range info.Groups {
		// Only a leader's term is kept. The others may never reach that of a cut-off candidate.
		if known := &t.groups[g.ID]; g.Leader != "" && g.Term >= known.term {
			*known = group{g.Leader, g.Term}
		} else if g.Term > known.term {
			known.leader = ""
		}
	}
	for _, r := range info.Slots {
		for s := r[0]; s <= r[1]; s++ {
			t.slots[s] = uint16(r[2])
		}
	}
	return true
}

// isOwnAddress reports whether the named node, and no other, advertises an address.
func (t *topology) isOwnAddress(name, address string) bool {
	for other, n := range t.nodes {
		if n.rpc == address && other != name {
			return false
		}
	}
	return t.nodes[name].rpc == address
}

// groupOf returns the group that serves all of the target, or AnyGroup.
func (t *topology) groupOf(target *Target) int {
	if target.Locks {
		return LockGroup
	}
	if len(target.Slots) == 0 {
		return AnyGroup
	}
	id := t.slots[target.Slots[0]]
	for _, s := range target.Slots[1:] {
		if t.slots[s] != id {
			return AnyGroup
		}
	}
	return int(id)
}
