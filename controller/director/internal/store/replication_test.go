package store

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// testRole is the role of a director, which it gets from its election.
type testRole struct {
	mu      sync.Mutex // guards what follows
	now     election.RoleChange
	changed chan struct{}
}

func (r *testRole) get() (election.RoleChange, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.now, r.changed
}

func (r *testRole) activeEpoch(string) uint64 {
	if now, _ := r.get(); now.Role == election.Active {
		return now.Epoch
	}
	return 0
}

func (r *testRole) Role(now election.RoleChange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.changed)
	r.now, r.changed = now, make(chan struct{})
}

func (*testRole) Extended(string, time.Duration) {}
func (*testRole) Event(election.Event)           {}
func (*testRole) Late(time.Duration)             {}

// replicating returns the follower of a director of two, d1 and d2, with its node. It runs an election in which it is the only voter.
func replicating(t *testing.T, net *clustertest.Network, name string, seeds ...string) (s *Follower, n *cluster.Node) {
	t.Helper()
	o := &clusterconf.Options{Name: name, Groups: []string{"default"},
		Voters: []clusterconf.Voter{{Name: "d1", Director: true}, {Name: "d2", Director: true}}}
	log, event := slog.New(slog.DiscardHandler), func(slog.Level, string, ...any) {}
	file, dir, start := &spec.File{Cluster: o, Replicated: true, Unknown: true}, t.TempDir(), time.Now()
	logs, err := OpenLogs(file, "d.yaml", dir, event)
	if err != nil {
		t.Fatal(err)
	}
	k, err := lease.New(lease.Options{
		Config: election.Config{Self: name, Candidate: true, Voters: []string{name}, Groups: o.Groups, Lease: clusterconf.DefaultLease,
			Incarnation: 1, Epoch: 8},
		Now:  func() time.Duration { return time.Hour + time.Since(start) },
		Send: func(string, []byte) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	role := &testRole{now: election.RoleChange{Role: election.Standby}, changed: make(chan struct{})}
	runtest.Start(t, func(ctx context.Context) error { return k.Run(ctx, role) })
	n, _ = gossiptest.JoinWith(t, net, name, cluster.Director, func(n *cluster.Node) {
		others := peers.New(n, o, k)
		st, err := Open(Options{Settings: o, Node: n, Election: k, Peers: others, Logs: logs, File: file, Path: "d.yaml", DataDir: dir,
			Log: log, Event: event, Group: "default", Role: role.get})
		if err != nil {
			t.Fatal(err)
		}
		s = NewFollower(st, FollowerOptions{Settings: o, Node: n, Election: k, Peers: others, Log: log, Event: event, Group: "default",
			Role: role.get, ActiveEpoch: role.activeEpoch, Changed: func() {}, EmptyPools: func(*spec.Spec) map[string]string { return nil }})
	}, seeds...)
	return s, n
}

// A director that was suspended for a while without noticing it catches up with the changes made meanwhile.
func TestCatchUpAfterPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		d1, n1 := replicating(t, &net, "d1")
		d2, _ := replicating(t, &net, "d2", n1.Address().String())
		polltest.Until(t, "d2 sees d1", func() bool { return len(d2.o.Peers.Live()) == 1 })
		seen := make(map[string]uint64)
		d2.catchUp(t.Context(), seen)
		if seen["d1"] == 0 {
			t.Fatal("d2 cannot catch up with d1")
		}
		_, e, err := replica.Log{}.Propose(3, replica.Version{}, []byte("vips: []\nservices: []\n"), replica.Meta{Node: "d1", When: time.Now()})
		if err != nil {
			t.Fatal(err)
		}
		if err := d1.store.rep.Receive(e, e.Version); err != nil {
			t.Fatal(err)
		}
		if err := d1.store.adopt(); err != nil {
			t.Fatal(err)
		}
		if err := gossip.DirectorRecord.Publish(n1, gossip.Director{Spec: d1.store.Source()}); err != nil {
			t.Fatal(err)
		}
		polltest.Until(t, "d2 receives the announcement", func() bool { return d2.o.Peers.Others()["d1"].Spec.Version == "3.1" })
		d2.catchUp(t.Context(), seen)
		if got := d2.store.Log().Version(); got != e.Version {
			t.Errorf("d2 has version %v, want %v", got, e.Version)
		}
	})
}

// A specification is parsed only once, even if it is acknowledged after it was stored: with thousands of services, parsing takes seconds.
func TestSpecificationIsParsedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		s, _ := replicating(t, &net, "d1")
		_, e, err := replica.Log{}.Propose(3, replica.Version{}, []byte("vips: [{address: 192.0.2.10, interface: eth0}]\nservices: []\n"),
			replica.Meta{Node: "d2", When: time.Now()})
		if err := errors.Join(err, s.store.rep.Receive(e, replica.Version{}), s.store.adopt()); err != nil {
			t.Fatal(err)
		}
		before, _ := s.store.InForce()
		s.store.rep.Acknowledged(e.Version)
		if err := s.store.adopt(); err != nil {
			t.Fatal(err)
		}
		if after, _ := s.store.InForce(); &after.Spec.VIPs[0] != &before.Spec.VIPs[0] || s.store.Source().Acked != "3.1" {
			t.Errorf("it was parsed again, or version %s is acknowledged", s.store.Source().Acked)
		}
	})
}

// The goroutine of the election also renews the leases of other groups and grants votes, so it must not wait for a slow disk.
func TestElectionDoesNotWaitForTheStore(t *testing.T) {
	store, err := replica.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	f := NewFollower(new(Store), FollowerOptions{})
	f.store.rep, err = replica.New(replica.Options{Node: "d1", Store: store, Peers: new(peers.Peers)})
	if err != nil {
		t.Fatal(err)
	}
	_ = store.Update(func(l replica.Log) (replica.Log, error) { // a write in progress
		for range 2 {
			f.Restated(election.Event{Kind: election.Restated})
		}
		return l, nil
	})
	if len(f.restated) != 1 {
		t.Error("the restatement is not queued")
	}
}
