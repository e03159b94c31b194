package cluster

import (
	"testing"

	"rukun.invalid/rukun/api"
)

func document(cluster string, members int64, node, leader string, term int64) *api.ClusterInfoResponse {
	return &api.ClusterInfoResponse{
		Cluster: cluster, MembersVersion: members,
		Nodes:  []api.ClusterNode{{Name: node, RPC: node + ":7500"}},
		Groups: []api.ClusterGroup{{ID: 0, Leader: leader, Term: term}},
		Slots:  [][]int64{{0, 99, 1}, {100, 4095, 2}},
	}
}

func TestALaggingNodeDoesNotUndoNewerKnowledge(t *testing.T) {
	var view topology
	for i, step := range []struct {
		info         *api.ClusterInfoResponse
		node, leader string
	}{
		{document("a", 2, "n2", "n2", 5), "n2", "n2"},
		{document("a", 1, "n1", "n1", 4), "n2", "n2"},
		{document("a", 2, "n2", "", 5), "n2", "n2"},
		{document("a", 3, "n3", "", 6), "n3", ""},
		{document("a", 3, "n3", "n2", 5), "n3", "n2"}, // the candidate of term 6 is cut off
		{document("another cluster", 1, "n1", "n1", 1), "n1", "n1"},
	} {
		view.merge(step.info)
		if _, known := view.nodes[step.node]; !known || len(view.nodes) != 1 || view.groups[0].leader != step.leader {
			t.Fatalf("step %d: nodes %v, leader %q", i, view.nodes, view.groups[0].leader)
		}
	}
}

func TestInvalidDocumentsChangeNothing(t *testing.T) {
	for _, slots := range [][]int64{{0, 4096, 1}, {-1, 5, 1}, {0, 5, 257}, {0, 5, 0}, {0}} {
		var view topology
		info := document("a", 1, "n1", "n1", 1)
		if info.Slots = [][]int64{slots}; view.merge(info) || view.id != "" {
			t.Errorf("accepted the slots %v", slots)
		}
	}
}

func TestSlotsOfSeveralGroupsGoToAnyNode(t *testing.T) {
	var view topology
	view.merge(document("a", 1, "n1", "n1", 1))
	for want, target := range map[int]Target{
		LockGroup: {Locks: true}, 1: {Slots: []int{0, 99}}, 2: {Slots: []int{100}}, AnyGroup: {Slots: []int{99, 100}},
	} {
		target := target
		if got := view.groupOf(&target); got != want {
			t.Errorf("%+v goes to group %d, want %d", target, got, want)
		}
	}
}
