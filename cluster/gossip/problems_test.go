package gossip_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/internal/problem"
)

func TestProblemsReachOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(clustertest.Network)
		director, _ := gossiptest.Join(t, net, "d1", cluster.Director)
		agent, stop := gossiptest.Join(t, net, "web1", cluster.RealServer, director.Address().String())
		received := func() (out []gossip.Reported) {
			time.Sleep(5 * time.Second)
			for _, r := range director.Records() {
				out = append(out, gossip.ProblemsIn(&r)...)
			}
			return out
		}
		report := func(problems ...problem.Problem) []gossip.Reported {
			t.Helper()
			if err := gossip.Report(agent, "file", problems...); err != nil {
				t.Fatal(err)
			}
			return received()
		}

		p := problem.Problem{Code: "rejected", Severity: problem.Degraded, Cause: "line 1"}
		first := report(p)
		if len(first) != 1 || first[0].Node != "web1" || first[0].Topic != "file" || first[0].Since.IsZero() {
			t.Fatalf("got %+v, want the problem with its origin and start", first)
		}
		p.Cause = "line 2"
		if got := report(p); got[0].Cause != p.Cause || !got[0].Since.Equal(first[0].Since) {
			t.Errorf("got %+v, want the new cause and the start %s", got, first[0].Since)
		}
		long := strings.Repeat("é", 50000)
		var many []problem.Problem
		for range 100 {
			many = append(many, problem.Problem{Code: "long", Severity: problem.Notice, Text: long, Cause: long, Fix: long})
		}
		if got := report(append(many, p)...); len(got) != 16 || got[0].Code != p.Code {
			t.Errorf("got %d problems, want 16 with the most severe first", len(got))
		}
		if got := report(); len(got) > 0 {
			t.Errorf("got %d problems after their end", len(got))
		}
		report(p)
		stop()
		if got := received(); len(got) > 0 {
			t.Errorf("got %+v from a node that has left", got)
		}
	})
}
