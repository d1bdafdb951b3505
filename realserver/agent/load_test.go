package agent

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Loads are reported only while a director requests those of the pool. Heartbeats are also sent only then, unless services need them.
func TestWatchLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		n, _ := gossiptest.Join(t, &net, "r1", cluster.RealServer)
		var heartbeats, loads atomic.Int64
		receive := func(_ string, message []byte) {
			var b gossip.Heartbeat
			if err := json.Unmarshal(message, &b); err != nil {
				t.Error(err)
			}
			heartbeats.Add(1)
			if b.Load != nil {
				loads.Add(1)
			}
		}
		d, _ := gossiptest.JoinWith(t, &net, "d1", cluster.Director, func(n *cluster.Node) { n.Handle(gossip.KindHeartbeat, receive) }, n.Address().String())
		asks := func(pools ...string) {
			t.Helper()
			if err := gossip.DirectorRecord.Publish(d, gossip.Director{Adaptive: pools}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second) // the gossip settles
		}
		m := &member{log: slog.New(slog.DiscardHandler), node: n, changed: make(chan struct{}, 1), loadWatch: make(chan struct{}, 1)}
		var cfg atomic.Pointer[agentconf.Config]
		set := func(l *agentconf.LoadConfig) {
			cfg.Store(&agentconf.Config{Pool: "web", Address: netip.MustParseAddr("10.0.0.11"), Load: l, Cluster: &clusterconf.Options{
				Voters: []clusterconf.Voter{{Name: "d1", Address: d.Address(), Director: true}}}})
			m.loadWatch <- struct{}{}
		}
		set(&agentconf.LoadConfig{Source: agentconf.LoadRunQueue, Interval: time.Second, Timeout: time.Second, Full: 1})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			m.watchLoad(ctx, cfg.Load)
			close(done)
		}()
		in10s := func(what string, wantHeartbeats, wantLoads int64) {
			t.Helper()
			wakeup.Signal(m.loadWatch) // as follow does for each record
			time.Sleep(500 * time.Millisecond)
			heartbeats.Store(0)
			loads.Store(0)
			time.Sleep(10 * time.Second)
			if b, l := heartbeats.Load(), loads.Load(); b != wantHeartbeats || l != wantLoads {
				t.Errorf("%s: %d heartbeats with %d loads, want %d and %d", what, b, l, wantHeartbeats, wantLoads)
			}
		}
		asks("mail")
		in10s("no director requests them", 0, 0)
		asks("mail", "web")
		in10s("a director asks", 10, 10)
		m.heartbeats.Store(true)
		in10s("heartbeats are sent anyway", 0, 0)
		if m.load.Load() == nil {
			t.Error("those heartbeats have no load")
		}
		m.heartbeats.Store(false)
		set(&agentconf.LoadConfig{Source: agentconf.LoadHTTP, URL: "http://127.0.0.1:1/",
			Interval: 2 * time.Second, Timeout: time.Second, Full: 1})
		in10s("it cannot be measured", 5, 0)
		set(nil)
		in10s("the file no longer has a source", 0, 0)
		asks()
		cancel()
		<-done
	})
}
