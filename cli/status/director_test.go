package status

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

func TestSessionsWithManyVIPsStayReadable(t *testing.T) {
	var m api.Member
	m.Routing = &gossip.Routing{VIPs: slices.Repeat([]netip.Addr{netip.MustParseAddr("192.0.2.10")}, 1000)}
	var out strings.Builder
	printRouting(&out, &api.Cluster{Members: []api.Member{m}}, time.Now())
	if !strings.Contains(out.String(), "192.0.2.10 and 992 more\t") {
		t.Errorf("got %.300s", &out)
	}
}

func TestSimilarProblemsDoNotHideOthers(t *testing.T) {
	v := admin.Verdict{Problems: append(slices.Repeat([]problem.Problem{{Code: "a", Text: "effect"}}, 1000),
		problem.Problem{Code: "b", Text: "cause"})}
	for all, want := range map[bool]int{false: 3, true: 1000} {
		var out strings.Builder
		printProblems(&out, &v, all)
		got := out.String()
		if strings.Count(got, "effect") != want || !strings.Contains(got, "cause") || strings.Contains(got, "997 more problems") == all {
			t.Errorf("all: %t, got %.600s", all, got)
		}
	}
}

// The first of 100 nodes is not in service, and no node serves the last of 500 services.
func TestStatusOfALargeSiteStaysShort(t *testing.T) {
	for _, c := range []struct {
		name string
		node api.Server
		want []string
	}{
		{"a node is down", api.Server{Name: "node0", State: api.Out, Health: "down"},
			[]string{"0 of 500 services have no problem", "\ns499 ", "\n  node0 ", "495 more services with problems"}},
		{"a node has no pods", api.Server{Name: "node0", State: admin.Drained, Reasons: []api.Reason{{Code: api.ReasonIdle}}},
			[]string{"499 of 500 services have no problem", "\ns499 "}},
	} {
		t.Run(c.name, func(t *testing.T) {
			nodes := []api.Server{c.node}
			for len(nodes) < 100 {
				nodes = append(nodes, api.Server{Name: fmt.Sprint("node", len(nodes)), State: admin.In})
			}
			v := Director{Services: new(api.Services)}
			for i := range 500 {
				v.Services.Services = append(v.Services.Services, api.Service{Name: fmt.Sprint("s", i), State: admin.In, Servers: nodes})
			}
			v.Services.Services[499].State, v.Services.Services[499].Servers = api.Out, nil
			var out strings.Builder
			if err := v.printServices(&out, false); err != nil {
				t.Fatal(err)
			}
			for _, want := range c.want {
				if got := out.String(); !strings.Contains(got, want) || strings.Count(got, "\n") > 15 {
					t.Fatalf("want at most 15 lines with %q, got\n%.3000s", want, got)
				}
			}
		})
	}
}
