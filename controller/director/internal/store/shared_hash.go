package store

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
)

// sharedHash caches the hash of a specification without the values that may differ between hosts: the order of entries, the interfaces
// and netmasks of VIPs, and the addresses of sorry servers, which often run on the directors.
type sharedHash struct {
	full, shared string
	portable     string // also without the values of checks that belong to a host
}

// of returns the hash for s, whose complete hash is full.
func (h *sharedHash) of(s *spec.Spec, full string) string {
	if full == h.full {
		return h.shared
	}
	shared := *s
	shared.VIPs, shared.Services = slices.Clone(s.VIPs), slices.Clone(s.Services)
	for i := range shared.VIPs {
		v := &shared.VIPs[i]
		v.Interface, v.Prefix = "", netip.PrefixFrom(v.Prefix.Addr(), v.Prefix.Addr().BitLen())
	}
	slices.SortFunc(shared.VIPs, func(a, b spec.VIP) int { return a.Prefix.Compare(b.Prefix) })
	for i := range shared.Services {
		svc := &shared.Services[i]
		svc.Health.Sorry.Addr, svc.RealServers = netip.Addr{}, slices.Clone(svc.RealServers)
		slices.SortFunc(svc.RealServers, func(a, b spec.RealServer) int { return cmp.Compare(a.Name, b.Name) })
	}
	slices.SortFunc(shared.Services, func(a, b spec.Service) int { return cmp.Compare(a.Name, b.Name) })
	h.full, h.shared = full, shared.Hash()
	differs := false
	for i := range shared.Services {
		svc := &shared.Services[i]
		svc.Checks = slices.Clone(svc.Checks)
		for j := range svc.Checks {
			c := &svc.Checks[j]
			before := *c
			c.Bind, c.Mark, c.Script.Command, c.Script.User = netip.Addr{}, 0, "", ""
			c.TLS.CA, c.TLS.Cert, c.TLS.Key = "", "", ""
			differs = differs || *c != before
		}
	}
	h.portable = h.shared
	if differs {
		h.portable = shared.Hash()
	}
	return h.shared
}
