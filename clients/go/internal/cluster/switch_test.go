package cluster

import (
	"strings"
	"testing"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/transport"
)

// clusterOf returns a document whose ID has two halves, and whose nodes have these addresses.
func clusterOf(lineage, rest string, restoredAt int64, addresses ...string) *api.ClusterInfoResponse {
	info := document(strings.Repeat(lineage, 16)+strings.Repeat(rest, 16), 1, "", "", 1)
	info.RestoredAt, info.Nodes = restoredAt, nil
	for _, address := range addresses {
		info.Nodes = append(info.Nodes, api.ClusterNode{Name: "node " + address, RPC: address})
	}
	return info
}

func TestWhichClusterTheClientFollows(t *testing.T) {
	for name, test := range map[string]struct {
		other       *api.ClusterInfoResponse
		atEndpoints int
		change      func(*Cluster)
		want        bool
	}{
		"a restore":                          {clusterOf("a", "2", 100, "x"), 0, nil, true},
		"an earlier restore":                 {clusterOf("a", "2", 99, "x"), 0, nil, false},
		"the source of a restore":            {clusterOf("a", "2", 0, "x"), 0, func(c *Cluster) { c.topology.restoredAt = 0 }, false},
		"a restore of another cluster":       {clusterOf("b", "2", 200, "x"), 0, nil, false},
		"a replacement at the addresses":     {clusterOf("b", "2", 0, "p", "q", "r"), 0, nil, true},
		"a replacement at all endpoints":     {clusterOf("b", "2", 0, "x", "y", "z"), 2, nil, true},
		"a replacement at one endpoint":      {clusterOf("b", "2", 0, "p", "q", "z"), 1, nil, false},
		"an empty node at all endpoints":     {clusterOf("b", "2", 0, "p"), 2, nil, false},
		"a restore while a member responds":  {clusterOf("a", "2", 100, "x"), 0, func(c *Cluster) { c.lastContact = time.Now() }, false},
		"a cluster that the client has left": {clusterOf("a", "2", 100, "x"), 0, func(c *Cluster) { c.left[strings.Repeat("a", 16)+strings.Repeat("2", 16)] = true }, false},
	} {
		c := New(Config{Patience: time.Hour, Endpoints: []transport.Endpoint{{Address: "p"}, {Address: "q"}}})
		c.merge(clusterOf("a", "1", 100, "p", "q", "r"))
		for _, l := range c.links[:test.atEndpoints] {
			l.cluster = test.other.Cluster
		}
		if test.change != nil {
			test.change(c)
		}
		if got := c.mayFollow(test.other); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestOnlyASmallFirstClusterIsLeftForALargerOne(t *testing.T) {
	one, two, three := clusterOf("a", "1", 0, "p"), clusterOf("b", "1", 0, "q", "r"), clusterOf("c", "1", 0, "x", "y", "z")
	for name, test := range map[string]struct {
		joined     []*api.ClusterInfoResponse
		other      *api.ClusterInfoResponse
		isEndpoint bool
		want       bool
	}{
		"a larger cluster":           {[]*api.ClusterInfoResponse{one}, two, true, true},
		"a cluster of the same size": {[]*api.ClusterInfoResponse{one}, clusterOf("b", "1", 0, "q"), true, false},
		"at another address":         {[]*api.ClusterInfoResponse{one}, two, false, false},
		"after a switch":             {[]*api.ClusterInfoResponse{one, two}, three, true, false},
		"after a cluster has shrunk": {[]*api.ClusterInfoResponse{clusterOf("a", "1", 0, "p", "q", "r"), one}, two, true, false},
	} {
		c := New(Config{Patience: time.Hour, OnSwitch: func() {}, Endpoints: []transport.Endpoint{{Address: "p"}, {Address: "q"}, {Address: "r"}}})
		c.lastContact, c.joiningSince = time.Now(), time.Now().Add(-minorityJoinTime)
		c.mu.Lock()
		for _, info := range test.joined {
			if failure := c.join(c.links[0], info); failure != nil {
				t.Fatalf("%s: %s", name, failure.Reason)
			}
		}
		if got := c.join(&link{isEndpoint: test.isEndpoint}, test.other) == nil; got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
		c.mu.Unlock()
	}
}

func TestOnlyEndpointsAndAdvertisedAddressesAreKept(t *testing.T) {
	c := New(Config{Endpoints: []transport.Endpoint{{Address: "p"}}})
	c.merge(clusterOf("a", "1", 0, "p", "q", "r"))
	c.byAddress["r"].large = &link{connecting: true}
	c.merge(clusterOf("a", "1", 0, "x"))
	c.forgetAddresses()
	var kept string
	for _, l := range c.links {
		kept += l.address
	}
	if kept != "prx" || len(c.byAddress) != 3 {
		t.Fatalf("kept %q and %v", kept, c.byAddress)
	}
}
