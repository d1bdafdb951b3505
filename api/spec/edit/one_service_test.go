package edit

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

const severalServices = `vips: [192.0.2.10]
services:
  # The name of another service is in this comment: s1
  - name: s10
    address: 192.0.2.10
    port: 80
    real_servers:
      - 10.0.0.1 # first
      - {address: 10.0.0.2, weight: 3}

  - {name: s1, address: 192.0.2.10, port: 80, protocol: udp, real_servers: [10.0.0.1]}
  - address: 192.0.2.10
    port: 8080
    scheduler: rr
    real_servers: [10.0.0.1, 10.0.0.2]
  - {name: FWM 5, address: 192.0.2.10, port: 81, pool: web}
  - {name: marked, fwmark: 5, real_servers: [10.0.0.1]}
  - {name: range, address: 192.0.2.10, port: 90-99, real_servers: [10.0.0.1]}
  - name: last
    address: 192.0.2.10
    port: 82
    real_servers:
      - 10.0.0.1`

func TestApplyToServiceEqualsApply(t *testing.T) {
	server := ParseServer("10.0.0.1")
	changes := []func(Ref) Change{
		func(r Ref) Change {
			return EditServer(r, server, func(d *spec.RealServer) error { d.Weight = 7; return nil })
		},
		func(r Ref) Change {
			return EditServer(r, server, func(d *spec.RealServer) error { d.Weight = 1 << 20; return nil })
		},
		func(r Ref) Change { return DeleteServer(r, server) },
		func(r Ref) Change {
			key := ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.9")}
			return AddServer(r, spec.RealServer{Destination: ipvs.Destination{DestKey: key, Weight: 1, Forward: ipvs.DirectRoute}})
		},
		func(r Ref) Change { return EditService(r, func(s *spec.Service) error { s.Name = "last"; return nil }) },
		func(r Ref) Change { return EditService(r, func(s *spec.Service) error { s.Pool = ""; return nil }) },
		DeleteService,
	}
	vip := netip.MustParseAddr("192.0.2.10")
	refs := map[Ref]bool{ // whether an edit of a weight needs only that service
		{Name: "s1"}: true, {Name: "s10"}: true, {Name: "last"}: true, {Name: "TCP 192.0.2.10:8080"}: true, {Name: "UDP 192.0.2.10:80"}: true,
		{Key: ipvs.Key{Family: ipvs.IPv4, Protocol: ipvs.TCP, Addr: vip, Port: 80}}: true, {Key: ipvs.Key{Family: ipvs.IPv4, FWMark: 5}}: true,
		{Name: "FWM 5"}: false, {Name: "range"}: false, {Name: "192.0.2.10:95"}: false, {Name: "s"}: false, {}: false,
	}
	for _, text := range []string{severalServices, strings.ReplaceAll(severalServices+"\ntickets: [{pool: web}]\n", "\n", "\r\n")} {
		for r, short := range refs {
			if got := applyToExcerpt([]byte(text), r, []Change{changes[0](r)}); (got != nil) != short {
				t.Errorf("%s: only the service was parsed: %t", r, got != nil)
			}
			for i, change := range changes {
				want, wantErr := Apply([]byte(text), change(r))
				got, err := ApplyToService([]byte(text), r, change(r))
				if fmt.Sprint(err) != fmt.Sprint(wantErr) {
					t.Errorf("%s, change %d: error %v, want %v", r, i, err, wantErr)
				} else if err == nil && (string(got.Text) != string(want.Text) || !slices.Equal(got.Warnings, want.Warnings)) {
					t.Errorf("%s, change %d: got\n%s\n%q\nwant\n%s\n%q", r, i, got.Text, got.Warnings, want.Text, want.Warnings)
				}
			}
		}
	}
}
