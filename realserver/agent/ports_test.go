package agent

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/realserver/listening"
)

func TestClosedPortOfAList(t *testing.T) {
	for _, c := range []struct {
		name        string
		before, now []uint16
		other       string
		steps, want int
	}{
		{"all are open", []uint16{80, 443}, []uint16{80, 443}, "web2", closedRuns, 0},
		{"one has closed", []uint16{80, 443}, []uint16{80}, "web2", closedRuns, 1},
		{"it has just closed", []uint16{80, 443}, []uint16{80}, "web2", closedRuns - 1, 0},
		{"it has closed on all servers", []uint16{80, 443}, []uint16{80}, "", closedRuns, 1},
		{"it is only open on another server", nil, []uint16{80}, "web2", closedRuns, 1},
		{"no server uses it", nil, []uint16{80}, "", closedRuns, 0},
		{"all are forwarded to a container", nil, nil, "web2", closedRuns, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			at := func(port uint16) netip.AddrPort { return netip.AddrPortFrom(netip.MustParseAddr("2001:db8::1"), port) }
			lists := [][]listening.Service{{{Protocol: listening.UDP, At: at(80)}, {Protocol: listening.UDP, At: at(443)}}}
			var w portWatch
			var problems []problem.Problem
			step := func(ports []uint16) {
				var listeners []listening.Listener
				for _, port := range ports {
					listeners = append(listeners, listening.Listener{Protocol: listening.UDP, At: at(port)})
				}
				_, problems = w.step("web1", lists, listeners, func(listening.Service) string { return c.other })
			}
			step(c.before)
			for range c.steps {
				step(c.now)
			}
			if len(problems) != c.want {
				t.Errorf("got %+v, want %d", problems, c.want)
			}
		})
	}
}
