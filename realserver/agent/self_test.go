package agent

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
)

// A monitoring agent must get a response in time, whatever the number of directors that hang.
func TestServicesHasOneTimeoutForAllDirectors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		hang := func(context.Context, string, api.SelfRequest) (api.SelfResponse, error) {
			<-t.Context().Done()
			return api.SelfResponse{}, nil
		}
		r1, _ := gossiptest.Join(t, &net, "r1", cluster.RealServer)
		for _, name := range []string{"d1", "d2", "d3"} {
			d, _ := gossiptest.JoinWith(t, &net, name, cluster.Director, func(n *cluster.Node) { api.SelfCall.Serve(n, hang) },
				r1.Address().String())
			if err := gossip.DirectorRecord.Publish(d, gossip.Director{}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(gossipTime)
		m, start := &member{log: slog.New(slog.DiscardHandler), node: r1}, time.Now()
		if _, err := m.Services(t.Context()); err == nil || time.Since(start) != viewTimeout {
			t.Errorf("returned %v after %s, want an error after %s", err, time.Since(start), viewTimeout)
		}
	})
}
