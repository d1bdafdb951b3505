package cluster

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/clustertest"
)

// A node that has left stays so for nodes that start later. Once it is forgotten, nothing remains of it.
func TestForgetLeavesNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var net clustertest.Network
		join := func(name string, seeds ...string) *node {
			o := options(name)
			o.Transport, o.Seeds, o.Timing, o.RememberFor = net.Host(name), seeds, QuietTiming(), 0
			return start(t, o)
		}
		a := join("a")
		gone := join("gone", a.Address().String())
		if err := gone.Publish("k", []byte("v")); err != nil {
			t.Fatal(err)
		}
		until(t, time.Minute, "a has the record", func() bool { return len(a.Records("k")) == 1 })
		if err := a.Forget("gone"); err != ErrAlive {
			t.Fatalf("forgetting a live node: %v", err)
		}
		gone.stop()
		time.Sleep(time.Minute)
		b := join("b", a.Address().String())
		until(t, time.Minute, "b knows that it has left", func() bool { r := b.Records("k"); return len(r) == 1 && r[0].State == Left })
		if err := b.Forget("gone"); err != nil {
			t.Fatal(err)
		}
		until(t, time.Minute, "a forgets it", func() bool { return members(a) == "a alive, b alive" && a.Removed("gone", "k") })
		time.Sleep(forgetLife + time.Minute)
		for _, n := range []*Node{a.Node, b.Node} {
			n.mu.Lock()
			if len(n.records.m)+len(n.gone) > 0 {
				t.Errorf("%s still has %v and %v", n.Name(), n.records.m, n.gone)
			}
			n.mu.Unlock()
		}
	})
}

// A name that was forgotten twice has two tombstones in transit. Its next node must not renew them like its own records.
func TestForgottenTombstoneIsNotRenewed(t *testing.T) {
	n, err := New(options("a"))
	if err != nil {
		t.Fatal(err)
	}
	id := recordID{"a", forgottenKey}
	for epoch := range uint64(2) {
		tombstone := n.tombstone()
		tombstone.version.Epoch = epoch
		n.mergeState(appendRecord([]byte{stateFormat}, id, tombstone), false)
	}
	if got := n.records.m[id].version; got.Epoch >= n.start {
		t.Errorf("the tombstone has the version %v of this process", got)
	}
}

func TestCloneWithAnEarlierClock(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var net clustertest.Network
		c := startAll(t, &net, "a", "b", "c")
		_ = c["b"].Publish("k", []byte("original"))
		o := options("b")
		o.Transport, o.Seeds = net.Host("clone"), []string{c["a"].Address().String()}
		o.now = func() time.Time { return time.Now().Add(-time.Hour) }
		until(t, time.Minute, "a has the record", func() bool { return len(c["a"].Records("k")) == 1 })
		_ = start(t, o).Publish("k", []byte("clone"))
		for range 200 {
			time.Sleep(100 * time.Millisecond)
			if got := records(c["a"]); got != "b/k=original(alive)" || c["b"].muted() != nil {
				t.Fatalf("a has %s, and the original reports %v", got, c["b"].muted())
			}
		}
		c["b"].stop()
		until(t, time.Minute, "the clone has the name", func() bool { return records(c["a"]) == "b/k=clone(alive)" })
	})
}

// After a restart, the original has the later start.
func TestOriginalRestartsBesideItsClone(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates more than a minute of gossip")
	}
	bubble(t, func(t *testing.T) {
		var net clustertest.Network
		c := startAll(t, &net, "a", "b", "c")
		join := func(host *clustertest.Host, value string) *node {
			o := options("b")
			o.Transport, o.Seeds = host, []string{c["a"].Address().String()}
			n := start(t, o)
			_ = n.Publish("k", []byte(value))
			return n
		}
		time.Sleep(time.Second)
		clone := join(net.Host("clone"), "clone")
		until(t, time.Minute, "the clone is silent", func() bool { return clone.muted() != nil })
		time.Sleep(10 * time.Second)
		net.Cut(func(from, to string) bool { return from == "b" || to == "b" })
		go c["b"].stop()
		original := join(net.HostAt("restarted", c["b"].Address()), "original")
		time.Sleep(seniorityLife)
		_ = original.Publish("k", []byte("draining"))
		time.Sleep(5 * time.Second)
		if got := records(c["a"]); got != "b/k=draining(alive)" || clone.muted() == nil {
			t.Errorf("a has %s; the original reports %v, and the clone %v", got, original.muted(), clone.muted())
		}
	})
}
