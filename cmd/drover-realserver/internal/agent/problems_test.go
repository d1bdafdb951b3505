package agent

import (
	"slices"
	"testing"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/verdict"
	"github.com/drover-lb/drover/internal/gossip"
)

func TestVerdictOnAgentWithoutVIP(t *testing.T) {
	site := []cluster.Record{{Key: gossip.DirectorRecord},
		{Key: gossip.DistributorRecord, Value: []byte(`{"pools": 1, "pool_states": [{"name": "app"}]}`)}}
	for _, x := range []struct {
		pool    string
		records []cluster.Record
		want    string
	}{
		{"", nil, "degraded: not in the cluster"},
		{"", site, "healthy"},
		{"app", site, "healthy"},
		{"ap", site, "degraded: its pool is not used"},
	} {
		s := api.RealServer{Agent: api.Agent{Pool: x.pool}}
		for _, p := range membershipProblems("web1", s.Agent, func(keys ...string) []cluster.Record {
			return slices.DeleteFunc(slices.Clone(x.records), func(r cluster.Record) bool { return !slices.Contains(keys, r.Key) })
		}) {
			s.Reported = append(s.Reported, gossip.Reported{Problem: p})
		}
		if got := verdict.Text(new(verdict.OfRealServer(&s))); got != x.want {
			t.Errorf("pool %q: got %q, want %q", x.pool, got, x.want)
		}
	}
}
