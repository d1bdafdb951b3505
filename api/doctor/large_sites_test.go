package doctor

import (
	"net/netip"
	"runtime"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/firewall"
	"github.com/drover-lb/drover/ipvs"
)

// Directors repeat this examination at a high priority, so it must not starve an agent on the same CPU.
func TestExaminationGrowsLinearly(t *testing.T) {
	allocated := func(vips int) uint64 {
		f := &Facts{Director: new(spec.File), Firewall: []firewall.Chain{{}}}
		s := &f.Director.Spec
		for a := netip.MustParseAddr("10.0.100.1"); len(s.VIPs) < vips; a = a.Next() {
			svc := spec.Service{RealServers: make([]spec.RealServer, 10)}
			svc.Protocol, svc.Addr, svc.Port = ipvs.TCP, a, 80
			s.VIPs, s.Services = append(s.VIPs, spec.VIP{Prefix: netip.PrefixFrom(a, 32)}), append(s.Services, svc)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f.outages()
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if small, large := allocated(100), allocated(1000); large > 20*small {
		t.Errorf("%d bytes for 100 VIPs, and %d for 1,000", small, large)
	}
}
