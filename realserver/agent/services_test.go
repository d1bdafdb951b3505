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

// An agent whose pool is no longer used by a service sends a last heartbeat, so that directors do not consider its host down.
func TestLastHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		n, _ := gossiptest.Join(t, &net, "r1", cluster.RealServer)
		var heartbeats, lasts atomic.Int64
		receive := func(_ string, message []byte) {
			var b gossip.Heartbeat
			if err := json.Unmarshal(message, &b); err != nil {
				t.Error(err)
			}
			if heartbeats.Add(1); b.Last {
				lasts.Add(1)
			}
		}
		d, _ := gossiptest.JoinWith(t, &net, "d1", cluster.Director, func(n *cluster.Node) { n.Handle(gossip.KindHeartbeat, receive) }, n.Address().String())
		m := &member{log: slog.New(slog.DiscardHandler), node: n, changed: make(chan struct{}, 1), serviceWatch: make(chan struct{}, 1)}
		cfg := &agentconf.Config{Pool: "web", Address: netip.MustParseAddr("10.0.0.11"), Cluster: &clusterconf.Options{
			Voters: []clusterconf.Voter{{Name: "d1", Address: d.Address(), Director: true}}}}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			m.watchServices(ctx, func() *agentconf.Config { return cfg })
			close(done)
		}()
		for _, x := range []struct {
			services map[string][]string
			lasts    int64
		}{{map[string][]string{"web": {"TCP 192.0.2.10:80"}}, 0}, {nil, 1}} {
			if err := gossip.DirectorRecord.Publish(d, gossip.Director{Spec: gossip.Spec{Hash: "h"}, Services: x.services}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second) // the gossip settles
			wakeup.Signal(m.serviceWatch)
			time.Sleep(time.Second)
			before := heartbeats.Load()
			time.Sleep(time.Second)
			if sent := heartbeats.Load() > before; sent != (x.services != nil) || lasts.Load() != x.lasts {
				t.Errorf("services %v: heartbeats %t, %d last ones", x.services, sent, lasts.Load())
			}
		}
		cancel()
		<-done
	})
}
