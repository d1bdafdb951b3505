package verdict

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

func TestAnycastVIPsAreListedWithLinearWork(t *testing.T) {
	const n = 500
	m := api.Member{Name: "d1"}
	m.Routing = &gossip.Routing{Routers: []gossip.Router{{State: admin.Established}}}
	s := Site{Cluster: &api.Cluster{Members: []api.Member{m}}, Local: new(directorstatus.Status)}
	for a := netip.MustParseAddr("10.1.0.1"); len(s.Local.VIPs) < n; a = a.Next() {
		m.Routing.VIPs, s.Cluster.BGPVIPs = append(m.Routing.VIPs, a), append(s.Cluster.BGPVIPs, a.String())
		s.Local.VIPs = append(s.Local.VIPs, directorstatus.VIPStatus{Address: netip.PrefixFrom(a, 32), Carrier: true})
	}
	var vips []VIP
	if allocs := testing.AllocsPerRun(1, func() { vips = s.VIPs() }); allocs > 20*n || !vips[n-1].Served() || vips[n-1].Director != "d1" {
		t.Errorf("%.0f allocations for %d VIPs; the last is %+v", allocs, n, vips[n-1])
	}
}
