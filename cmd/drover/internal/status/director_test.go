package status

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cmd/internal/api"
)

// The first of 100 nodes is not in service, and no node serves the last of 500 services.
func TestStatusOfALargeSiteStaysShort(t *testing.T) {
	for _, c := range []struct {
		name string
		node api.Server
		want []string
	}{
		{"a node is down", api.Server{Name: "node0", State: api.Out, Health: "down"},
			[]string{"0 of 500 services have no problem", "\ns499 ", "\n  node0 ", "480 more services with problems"}},
		{"a node has no pods", api.Server{Name: "node0", State: api.Drained, Reasons: []api.Reason{{Code: api.ReasonIdle}}},
			[]string{"499 of 500 services have no problem", "\ns499 "}},
	} {
		t.Run(c.name, func(t *testing.T) {
			nodes := []api.Server{c.node}
			for len(nodes) < 100 {
				nodes = append(nodes, api.Server{Name: fmt.Sprint("node", len(nodes)), State: api.In})
			}
			v := Director{Services: new(api.Services)}
			for i := range 500 {
				v.Services.Services = append(v.Services.Services, api.Service{Name: fmt.Sprint("s", i), State: api.In, Servers: nodes})
			}
			v.Services.Services[499].State, v.Services.Services[499].Servers = api.Out, nil
			var out strings.Builder
			if err := v.printServices(&out, false); err != nil {
				t.Fatal(err)
			}
			for _, want := range c.want {
				if got := out.String(); !strings.Contains(got, want) || strings.Count(got, "\n") > 50 {
					t.Fatalf("want at most 50 lines with %q, got\n%.3000s", want, got)
				}
			}
		})
	}
}
