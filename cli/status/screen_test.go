package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// siteWith returns a cluster whose last real servers have failed.
func siteWith(services, perService, failed int) *Director {
	const why = "the http check of 10.0.0.100:80 failed (not connected: no answer within 1s)"
	v := &Director{Local: &directorstatus.Status{Ready: true, Healthy: true}, Services: new(api.Services), Now: time.Now(),
		Paint: output.Paint{On: true},
		Cluster: &api.Cluster{Node: "director1", Label: "production", Mode: "lease", Spec: gossip.Spec{Hash: "ab"},
			Groups: []api.Group{{Name: "default", Active: "director2", VIPs: []string{"10.0.0.100"}}},
			Members: []api.Member{
				{Name: "director1", Role: "director", State: "alive"},
				{Name: "director2", Role: "director", State: "alive"},
			}}}
	for i := range services {
		s := api.Service{Name: fmt.Sprint("shop", i), Service: fmt.Sprint("TCP 10.0.0.100:", 8000+i), Scheduler: "wlc", State: admin.In}
		for j := range perService {
			n := i*perService + j
			d := api.Server{Name: fmt.Sprint("web", n), Server: fmt.Sprintf("10.0.%d.%d:8000", i, j), State: admin.In}
			if n >= services*perService-failed {
				d.State, d.Health, d.Failure, d.Reasons = api.Out, "down", why, []api.Reason{{Source: "check", Text: why, Change: api.SeeChecks}}
			}
			s.Servers = append(s.Servers, d)
			v.Cluster.Members = append(v.Cluster.Members, api.Member{Name: d.Name, Role: "realserver", State: "alive", Agent: new(gossip.Agent)})
		}
		v.Services.Services = append(v.Services.Services, s)
	}
	v.Result = verdict.Of(v.site())
	return v
}

func TestStatusFitsOneScreen(t *testing.T) {
	sizes := [][3]int{{1, 3, 0}, {1, 3, 1}, {1, 3, 3}, {5, 20, 1}, {1, 300, 0}, {1, 300, 1}, {1, 300, 150}, {100, 3, 1}, {15, 20, 300}}
	for _, size := range sizes {
		for _, screen := range []struct {
			size  output.Size
			lines int
		}{{output.Size{Columns: 80, Rows: 24}, 23}, {output.Size{}, 40}} {
			var out strings.Builder
			if err := output.FitScreen(&out, screen.size, More, siteWith(size[0], size[1], size[2]).Print); err != nil {
				t.Fatal(err)
			}
			lines, widest := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n"), 0
			for _, line := range lines {
				widest = max(widest, output.Width(line))
			}
			fits := len(lines) <= screen.lines && (screen.size.Columns == 0 || widest <= screen.size.Columns)
			problems, _, _ := strings.Cut(out.String(), "\nVIP ")
			if !fits || strings.Contains(problems, "to fix it: ") != (size[2] > 0) {
				t.Errorf("%v on %+v: %d lines, %d columns:\n%s", size, screen, len(lines), widest, &out)
			}
		}
	}
}

func TestOnlyTerminalsOmitTheElection(t *testing.T) {
	terminal := output.Size{Columns: 200, Rows: 100}
	for _, tc := range []struct {
		name  string
		size  output.Size
		wide  bool
		state string
		want  bool
	}{
		{"a terminal", terminal, false, admin.Degraded, false},
		{"a pipe", output.Size{}, false, admin.Degraded, true},
		{"-o wide", terminal, true, admin.Degraded, true},
		{"no verdict", terminal, false, admin.Undetermined, true},
	} {
		v := siteWith(1, 3, 1)
		v.Cluster.Spec.Hash, v.Wide, v.Result.State = "", tc.wide, tc.state
		var out strings.Builder
		if err := output.FitScreen(&out, tc.size, More, v.Print); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(out.String(), "EPOCH"); got != tc.want {
			t.Errorf("%s: shows the election: %t, want %t:\n%s", tc.name, got, tc.want, &out)
		}
	}
}
