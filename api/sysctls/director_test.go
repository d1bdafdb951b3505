package sysctls

import (
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

func TestSloppyTCP(t *testing.T) {
	service := func(protocol ipvs.Protocol, scheduler, pool string) spec.Service {
		return spec.Service{Service: ipvs.Service{Key: ipvs.Key{Protocol: protocol}, Scheduler: scheduler}, Pool: pool}
	}
	hashed, rotating := service(ipvs.TCP, "sh", "web"), service(ipvs.TCP, "rr", "web")
	anycast := hashed
	anycast.Everywhere = true
	for _, row := range []struct {
		name         string
		services     []spec.Service
		synced, want bool
	}{
		{name: "no service hashes", services: []spec.Service{rotating}, synced: true},
		{name: "all services hash", services: []spec.Service{hashed}, synced: true, want: true},
		{name: "only a UDP service does not", services: []spec.Service{hashed, service(ipvs.UDP, "rr", "web")}, synced: true, want: true},
		{name: "agents report the hashed connections", services: []spec.Service{hashed, rotating}, synced: true},
		{name: "no pool", services: []spec.Service{rotating, service(ipvs.TCP, "mh", "")}, synced: true, want: true},
		{name: "no synchronisation", services: []spec.Service{hashed, rotating}, want: true},
		{name: "anycast", services: []spec.Service{rotating, anycast}, synced: true, want: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			if got := needsSloppyTCP(&spec.Spec{Services: row.services}, row.synced); got != row.want {
				t.Errorf("got %t, want %t", got, row.want)
			}
		})
	}
}
