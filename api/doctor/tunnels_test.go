package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"
)

func TestNarrowTunnelAfterAgentHasAdapted(t *testing.T) {
	director := func(ports string) *Facts {
		f := withService("{name: web, address: 10.0.0.100, " + ports + ", forwarding: tunnel, real_servers: [10.0.1.11]}")
		f.TunnelPaths = []TunnelPath{{Role: Director, To: netip.MustParseAddr("10.0.1.11")}}
		return f
	}
	member := func(state, address string) string {
		return `{"members": [{"state": "` + state + `", "agent": {"address": "` + address + `", "fitted_mtu": {"ipv4": 1400}}}]}`
	}
	const uploads, datagrams = "large uploads may hang", "large datagrams may be lost"
	for _, tc := range []struct {
		name           string
		facts          *Facts
		response, want string
	}{
		{"adapted", goodTunnel(), `{"fitted_mtu": {"ipv4": 1400}}`, ""},
		{"not enough", goodTunnel(), `{"fitted_mtu": {"ipv4": 1401}}`, uploads},
		{"other family", goodTunnel(), `{"fitted_mtu": {"ipv6": 1400}}`, uploads},
		{"earlier version", goodTunnel(), `{"mtu": 1500}`, uploads},
		{"agent does not respond", goodTunnel(), "", uploads},
		{"director", director("port: 80"), member("alive", "10.0.1.11"), ""},
		{"director, port list", director("port: [80, 443]"), member("alive", "10.0.1.11"), ""},
		{"director, UDP", director("port: 53, protocol: udp"), member("alive", "10.0.1.11"), datagrams},
		{"director, failed agent", director("port: 80"), member("failed", "10.0.1.11"), uploads},
		{"director, other server", director("port: 80"), member("alive", "10.0.1.12"), uploads},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := tc.facts
			f.TunnelPaths[0].Ping = &Ping{Answered: true, Sent: 1500, Largest: 1400}
			f.readFittedMTUs(t.Context(), func(_ context.Context, _, _ string, out any) error {
				if tc.response == "" {
					return errors.New("connection refused")
				}
				return json.Unmarshal([]byte(tc.response), out)
			}, f.TunnelPaths)
			got := narrowTunnels(f)
			if tc.want == "" && len(got) > 0 || tc.want != "" && (len(got) != 1 || !strings.HasPrefix(got[0].Breaks, tc.want)) {
				t.Errorf("got %v, want %q", got, tc.want)
			}
		})
	}
}
