// Package peerstest connects two directors for the tests of their parts.
package peerstest

import (
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// Pair is director d1 with its peer d2. Their election has a third voter, and gets no votes.
type Pair struct {
	Settings *clusterconf.Options
	Node     *cluster.Node
	Peers    *peers.Peers
	Election *lease.Keeper
	Announce func(gossip.Director) // publishes an announcement of d2, and waits until d1 has it
	Leave    func()                // makes d2 leave the cluster
}

// Run calls f with a new pair, on a simulated network and clock.
func Run(t *testing.T, f func(*testing.T, *Pair)) {
	synctest.Test(t, func(t *testing.T) {
		// memberlist ends its last probes after all nodes have stopped.
		t.Cleanup(func() { time.Sleep(time.Minute) })
		var network clustertest.Network
		d1, _ := gossiptest.Join(t, &network, "d1", cluster.Director)
		d2, leave := gossiptest.Join(t, &network, "d2", cluster.Director, d1.Address().String())
		k, err := lease.New(lease.Options{
			Config: election.Config{Self: "d1", Candidate: true, Voters: []string{"d1", "d2", "w"}, Groups: []string{"default"},
				Lease: clusterconf.DefaultLease, Incarnation: 1},
			Send: func(string, []byte) {},
			Now:  func() time.Duration { return time.Since(time.Unix(0, 0)) },
		})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = k.Run(t.Context(), lease.Unobserved{}) }()
		o := &clusterconf.Options{Name: "d1", Groups: []string{"default"}, Sync: clusterconf.Sync{Enabled: true},
			Voters: []clusterconf.Voter{{Name: "d1", Director: true}, {Name: "d2", Director: true}, {Name: "w"}}}
		others := peers.New(d1, o, k)
		f(t, &Pair{Settings: o, Node: d1, Peers: others, Election: k, Leave: leave, Announce: func(x gossip.Director) {
			t.Helper()
			b, err := json.Marshal(x)
			if err == nil {
				err = d2.Publish(gossip.DirectorRecord.Key(), b)
			}
			if err != nil {
				t.Fatal(err)
			}
			polltest.Until(t, "d1 receives the announcement of d2", func() bool {
				got, ok := others.Others()["d2"]
				g, _ := json.Marshal(got)
				return ok && slices.Equal(g, b)
			})
		}})
	})
}
