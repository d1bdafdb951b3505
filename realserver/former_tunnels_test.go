package realserver

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/realserver/listening"
)

func TestFormerTunnelsStayForTheirConnections(t *testing.T) {
	const (
		none = "vips: [192.0.2.10]\n"
		ipip = none + "tunnel: {directors: 10.0.0.5}"
		gre  = none + "tunnel: {type: gre, directors: 10.0.0.5}"
	)
	type step struct {
		after   time.Duration
		file    string
		clients []uint16
		want    string
	}
	for _, tt := range []struct {
		name  string
		steps []step
	}{
		{"removed without connections", []step{{0, ipip, nil, "ipip"}, {0, none, nil, ""}}},
		{"later connections do not count", []step{{0, ipip, nil, "ipip"}, {0, none, []uint16{1, 2}, "ipip"},
			{time.Hour, none, []uint16{2, 3}, "ipip"}, {0, none, []uint16{3}, ""}}},
		{"replaced", []step{{0, ipip, nil, "ipip"}, {0, gre, nil, "gre ipip"},
			{switchGrace, gre, []uint16{1}, "gre ipip"}, {0, gre, nil, "gre"}}},
		{"restored", []step{{0, ipip, nil, "ipip"}, {0, none, []uint16{1}, "ipip"}, {0, ipip, []uint16{1}, "ipip"}}},
		{"its VIP is removed", []step{{0, ipip, nil, "ipip"}, {0, "vips: [192.0.2.11]", []uint16{1}, ""}}},
		{"two kinds of GRE", []step{{0, gre, nil, "gre"}, {0, none + "tunnel: {type: gre, checksum: true, directors: 10.0.0.5}", nil, "gre"}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var f formerTunnels
			now := time.Now()
			for i, s := range tt.steps {
				connections := func(_ []netip.Addr, visit func(listening.Connection)) error {
					for _, port := range s.clients {
						visit(listening.Connection{Client: netip.AddrPortFrom(netip.MustParseAddr("203.0.113.7"), port),
							Local: netip.MustParseAddrPort("192.0.2.10:80"), State: listening.Established})
					}
					return nil
				}
				now = now.Add(s.after)
				c := config(t, s.file)
				var types []string
				for _, x := range f.addTo(c.Tunnels, c, connections, now).List {
					types = append(types, x.Type)
				}
				if got := strings.Join(types, " "); got != s.want {
					t.Fatalf("step %d: got %q, want %q", i, got, s.want)
				}
			}
		})
	}
}
