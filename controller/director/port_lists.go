package director

import (
	"net/netip"

	"github.com/drover-lb/drover/api/spec"
)

// portLists returns the single ports of the services with a pool and several ports; see [gossip.Director.PortLists].
func portLists(s *spec.Spec) (out map[string][][]string) {
	for i := range s.Services {
		svc := &s.Services[i]
		var list []string
		for _, r := range svc.Ports.Ranges() {
			if r.First == r.Last {
				list = append(list, svc.Ports.Protocol.String()+" "+netip.AddrPortFrom(svc.Ports.Addr, r.First).String())
			}
		}
		if svc.Pool == "" || len(list) < 2 {
			continue
		}
		if out == nil {
			out = make(map[string][][]string)
		}
		for _, pool := range svc.PoolNames() {
			out[pool] = append(out[pool], list)
		}
	}
	return out
}
