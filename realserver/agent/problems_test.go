package agent

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
)

func TestVerdictOnAgentWithoutVIP(t *testing.T) {
	site := []cluster.Record{{Key: gossip.DirectorRecord.Key(), Value: []byte("{}")},
		{Key: gossip.DistributorRecord.Key(), Value: []byte(`{"pools": 1, "pool_states": [{"name": "app"}]}`)}}
	direct := func(record string) []cluster.Record {
		return append(slices.Clone(site), cluster.Record{Key: gossip.DirectReturnRecord.Key(), Value: []byte(record)})
	}
	for _, x := range []struct {
		pool    string
		records []cluster.Record
		want    string
	}{
		{"", nil, "degraded: not in the cluster"},
		{"", site, "healthy"},
		{"app", site, "healthy"},
		{"ap", site, "degraded: its pool is not used"},
		{"web", direct(`{"servers": ["10.0.0.21"]}`), "healthy"},
		{"web", direct(`{"addresses": ["10.0.1.21"], "servers": ["10.0.1.21"]}`), "healthy"},
		{"web", direct(`{"servers": ["10.0.0.22"]}`), "degraded: its pool is not used"},
	} {
		s := api.RealServer{Agent: gossip.Agent{Pool: x.pool, Address: netip.MustParseAddr("10.0.0.21")}}
		n, err := cluster.New(cluster.Options{Name: "web1", Role: cluster.RealServer, Insecure: true, Transport: cluster.Isolated()})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range x.records {
			if err := n.Publish(r.Key, r.Value); err != nil {
				t.Fatal(err)
			}
		}
		for _, p := range membershipProblems("web1", s.Agent, n) {
			s.Reported = append(s.Reported, gossip.Reported{Problem: p})
		}
		if got := verdict.Text(new(verdict.OfRealServer(&s, nil, nil))); got != x.want {
			t.Errorf("pool %q: got %q, want %q", x.pool, got, x.want)
		}
	}
}
