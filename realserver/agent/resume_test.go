package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/realserver"
	"github.com/drover-lb/drover/realserver/arpproof"
	"github.com/drover-lb/drover/realserver/kernel"
)

// silentHost has a VIP on lo, and never responds for it.
type silentHost struct {
	mu   sync.Mutex
	vips []netip.Addr
}

func (h *silentHost) Snapshot() (*kernel.Snapshot, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &kernel.Snapshot{Links: map[string]kernel.Link{"lo": {Index: 1, Running: true}, "eth0": {Index: 2, Answers: true, Running: true}}}
	for _, a := range h.vips {
		s.Addresses = append(s.Addresses, kernel.Address{Prefix: netip.PrefixFrom(a, a.BitLen()), Device: "lo", Index: 1})
	}
	return s, nil
}

func (h *silentHost) AddAddress(_ string, a netip.Addr) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.vips = append(h.vips, a)
	return nil
}

func (h *silentHost) RemoveAddress(_ string, p netip.Prefix) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.vips = slices.DeleteFunc(h.vips, func(a netip.Addr) bool { return a == p.Addr() })
	return nil
}

func (h *silentHost) AddDummy(string) error                       { return nil }
func (h *silentHost) RemoveDummy(string) error                    { return nil }
func (h *silentHost) ARPIgnore(string) (int, error)               { return 1, nil }
func (h *silentHost) Unnumbered([]netip.Addr) bool                { return false }
func (h *silentHost) Changed() <-chan struct{}                    { return nil }
func (h *silentHost) Apply([]sysctl.Row) ([]sysctl.Change, error) { return nil, nil }
func (h *silentHost) Repair() ([]sysctl.Change, error)            { return nil, nil }
func (h *silentHost) Restore() ([]sysctl.Change, error)           { return nil, nil }

func (h *silentHost) Prove(_ context.Context, i arpproof.Interface, addrs []netip.Addr) (out []arpproof.Verdict) {
	for _, a := range addrs {
		out = append(out, arpproof.Verdict{Addr: a, Interface: i.Name, Result: arpproof.Silent})
	}
	return out
}

// Directors end the connections to a member whose record lacks the VIP. Therefore no record of a restarted agent may
// lack it, neither before nor after it has received the VIPs of its pool. The VIP is removed when the pool no longer has it.
func TestRestartedMemberKeepsItsVIPs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		vip := netip.MustParseAddr("192.0.2.1")
		var net clustertest.Network
		d1, _ := gossiptest.Join(t, &net, "d1", cluster.Director)
		seed := d1.Address().String()
		c := &agentconf.Config{Pool: "web", Learn: true, Address: netip.MustParseAddr("10.0.0.11"), Weight: 1,
			Device: agentconf.Loopback, CheckInterval: time.Second}

		before, stop := gossiptest.Join(t, &net, "r1", cluster.RealServer, seed)
		(&member{log: slog.New(slog.DiscardHandler), node: before}).publish(c, realserver.Status{VIPs: []realserver.VIPStatus{{Address: vip, Bound: true, Phase: realserver.Silent}}})
		time.Sleep(10 * time.Second)
		net.Cut(func(from, to string) bool { return from == "r1" || to == "r1" }) // killed: it does not leave the cluster
		stop()
		net.Cut(nil)

		// The records that the director receives from now on.
		records, end := d1.WatchRecords(gossip.AgentRecord.Key())
		defer end()
		var seen []string
		look := func() {
			text := "none"
			for _, r := range gossip.AgentRecord.Raw(d1) {
				var a gossip.Agent
				if err := json.Unmarshal(r.Value, &a); err != nil {
					t.Error(err)
				}
				text = fmt.Sprint(a.VIPs)
			}
			if len(seen) == 0 || seen[len(seen)-1] != text {
				seen = append(seen, text)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-records:
					look()
				}
			}
		})

		state := filepath.Join(t.TempDir(), "realserver.json")
		boot, namespace := sysctl.Scope()
		text := fmt.Sprintf(`{"version": 1, "boot": %q, "namespace": %q, "vips": [{"address": "192.0.2.1", "device": "lo", "ours": true}]}`, boot, namespace)
		filetest.Write(t, state, text)
		h := &silentHost{vips: []netip.Addr{vip}}
		m := &member{log: slog.New(slog.DiscardHandler), changed: make(chan struct{}, 1)}
		a, err := realserver.New(realserver.Options{Kernel: h, Sysctls: h, Prover: h, State: state, Changed: func() { wakeup.Signal(m.changed) }}, c)
		if err != nil {
			t.Fatal(err)
		}
		gossiptest.JoinWith(t, &net, "r1", cluster.RealServer, func(n *cluster.Node) {
			m.node = n
			if err := m.adoptVIPs(ctx, a, c); err != nil {
				t.Fatal(err)
			}
		}, seed)
		running.Go(func() { m.follow(ctx, a, func() *agentconf.Config { return c }) })
		running.Go(func() {
			if err := a.Run(ctx); err != nil {
				t.Error(err)
			}
		})
		expect := func(when string, want ...string) {
			t.Helper()
			time.Sleep(time.Minute)
			synctest.Wait()
			if !slices.Equal(seen, want) {
				t.Errorf("%s: the director has seen %q, want %q", when, seen, want)
			}
		}
		const ready = "[{192.0.2.1 silent true }]"
		expect("no specification yet", ready)
		publish := func(vips ...netip.Addr) {
			t.Helper()
			if err := gossip.DirectorRecord.Publish(d1, gossip.Director{Spec: gossip.Spec{Hash: "h"},
				Pools: map[string][]netip.Addr{"web": vips}}); err != nil {
				t.Fatal(err)
			}
		}
		publish(vip)
		expect("the pool has it", ready)
		publish()
		expect("the pool has none", ready, "[]")
		if s, _ := h.Snapshot(); len(s.Addresses) > 0 {
			t.Errorf("still there: %v", s.Addresses)
		}
	})
}
