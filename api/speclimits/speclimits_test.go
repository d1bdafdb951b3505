package speclimits

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func site(vips int, pool string) *spec.Spec {
	s := new(spec.Spec)
	for a := netip.MustParseAddr("10.0.100.1"); len(s.VIPs) < vips; a = a.Next() {
		svc := spec.Service{Pool: pool}
		svc.Addr = a
		s.VIPs, s.Services = append(s.VIPs, spec.VIP{Prefix: netip.PrefixFrom(a, 32)}), append(s.Services, svc)
	}
	return s
}

func TestLimits(t *testing.T) {
	for _, tc := range []struct {
		old, next int
		pool      string
		accepted  bool
	}{
		{0, 1400, "web", true},
		{0, 1500, "web", false},
		{0, 4096, "", true},
		{0, 4600, "", false},
		{1500, 1500, "web", true},
		{1500, 1501, "web", false},
	} {
		if err := CheckChange(site(tc.old, tc.pool), site(tc.next, tc.pool)); (err == nil) != tc.accepted {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}
