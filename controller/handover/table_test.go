package handover

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

func TestConnectionsGetTheMarkOfTheirService(t *testing.T) {
	f, err := spec.ParseSpec("test", []byte(`{vips: [192.0.2.10], services: [
		{address: 192.0.2.10, port: 25, real_servers: [10.0.0.1]},
		{address: 192.0.2.10, port: [80, 443], fwmark: 8, forwarding: tunnel, real_servers: [10.0.0.1]},
		{fwmark: 7, real_servers: [10.0.0.1]}, {fwmark: 9, family: ipv6, forwarding: tunnel, real_servers: [10.0.0.1]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	several := &f.Spec.Services[1]
	facts := Facts{Table: plan.Want(&f.Spec), Ports: map[ipvs.Key]spec.Ports{several.Key: several.Ports}}
	for port, want := range map[uint16]uint32{25: 0, 443: 8, 22: 7} {
		got, ok := facts.router()(conntable.Entry{Protocol: ipvs.TCP,
			Virtual: netip.AddrPortFrom(several.VIP(), port), Destination: netip.AddrPortFrom(several.RealServers[0].Addr, port)})
		if !ok || got.FWMark != want || (got.Forward == ipvs.Tunnel) != (want == 8) {
			t.Errorf("port %d: mark %d, %s", port, got.FWMark, got.Forward)
		}
	}
}
