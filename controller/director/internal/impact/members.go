package impact

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/ipvs"
)

// WithVIPs returns the members as they are once their agents have added the VIPs of their pools in s.
func WithVIPs(members []spec.Member, s *spec.Spec) []spec.Member {
	pools := s.Pools()
	members = slices.Clone(members)
	for i := range members {
		members[i].VIPs = pools[members[i].Pool]
	}
	return members
}

// prospects has what a rollback can expect in addition to the servers that pass their checks now.
type prospects struct {
	rollback bool
	live     map[netip.Addr][]netip.Addr // the present VIPs of the members whose agents run, by their addresses
}

// returns reports whether a real server has a running agent, and has either been out of the service, or lacks its VIP. known is set if
// the service has the server now.
func (p prospects) returns(svc *spec.Service, r *spec.RealServer, known bool) bool {
	vips, live := p.live[r.Addr]
	return live && (!known || !slices.Contains(vips, svc.VIP()))
}

// restoredMembers returns the members after a rollback to next. Those whose agents run will add its VIPs again.
func (x *Site) restoredMembers(next *spec.Spec) ([]spec.Member, prospects) {
	members, out := WithVIPs(x.Members, next), prospects{rollback: true, live: make(map[netip.Addr][]netip.Addr)}
	for i, m := range x.Members {
		if m.Remembered || x.Failed(m.Name) {
			members[i] = m
		} else {
			out.live[m.Address] = m.VIPs
		}
	}
	return members, out
}

// dropWithoutVIP removes the listed real servers whose agents would release their VIP from full, which is next with its members.
// It returns an outage for each service that loses some.
func (x *Site) dropWithoutVIP(full, old, next *spec.Spec) (out []Outage) {
	before, after := old.Pools(), next.Pools()
	released := make(map[[2]netip.Addr]bool) // by host and VIP
	for _, m := range x.Members {
		if !slices.Equal(before[m.Pool], after[m.Pool]) && !x.KeepsListedVIPs(m.Name) {
			for _, vip := range before[m.Pool] {
				released[[2]netip.Addr{m.Address, vip}] = true
			}
		}
	}
	if len(released) == 0 {
		return nil
	}
	for _, m := range x.Members {
		for _, vip := range after[m.Pool] {
			delete(released, [2]netip.Addr{m.Address, vip})
		}
	}
	full.Services = slices.Clone(full.Services)
	for i := range full.Services {
		svc := &full.Services[i]
		had := len(svc.RealServers)
		svc.RealServers = slices.DeleteFunc(slices.Clone(svc.RealServers), func(r spec.RealServer) bool {
			return r.Forward != ipvs.Masq && released[[2]netip.Addr{r.Addr, svc.VIP()}]
		})
		if n := had - len(svc.RealServers); n > 0 {
			out = append(out, Outage{Text: fmt.Sprintf("service %q loses %s, because agents before 0.11 release %s once their pools lack it: "+
				"upgrade them first, or keep the pool", svc.Name, phrase.Plural(n, "real server"), svc.VIP())})
		}
	}
	return out
}

// Shares returns a sentence with the shares that the kernel can give, for each service with several pools that differs in next.
func (x *Site) Shares(old, next *spec.Spec) (out []string) {
	var changed spec.Spec
	for i := range next.Services {
		svc := &next.Services[i]
		if len(svc.Shares) > 0 && !slices.ContainsFunc(old.Services, func(o spec.Service) bool { return o.Key == svc.Key && o.Equal(svc) }) {
			changed.Services = append(changed.Services, *svc)
		}
	}
	if len(changed.Services) == 0 {
		return nil
	}
	full := changed.Expand(WithVIPs(x.Members, &changed))
	for i := range full.Services {
		svc := &full.Services[i]
		weights := make([]uint32, len(svc.RealServers))
		for j := range svc.RealServers {
			if r := &svc.RealServers[j]; !r.Backup && stateOf(svc, r.DestKey, x.Health[svc.Key]) != health.Down {
				weights[j] = r.InForce()
			}
		}
		health.DivideShares(svc, weights)
		var parts []string
		for k, percent := range health.ActualShares(svc, weights) {
			parts = append(parts, fmt.Sprintf("%s %g%%", svc.Shares[k].Pool, math.Round(percent*10)/10))
		}
		out = append(out, fmt.Sprintf("%s: the kernel gives %s of the new clients", svc.Name, strings.Join(parts, ", ")))
	}
	return out
}

// CheckMembers returns an error if next adds settings for a node that is not a member of the pools of their service.
func (x *Site) CheckMembers(old, next *spec.Spec) error {
	for i := range next.Services {
		svc := &next.Services[i]
		if len(svc.Members) == 0 {
			continue
		}
		known := make(map[string]bool)
		for _, m := range x.Members {
			known[m.Name] = known[m.Name] || svc.HasPool(m.Pool)
		}
		for j := range old.Services {
			for _, m := range old.Services[j].Members {
				known[m.Name] = true
			}
		}
		if j := slices.IndexFunc(svc.Members, func(m spec.MemberSettings) bool { return !known[m.Name] }); j >= 0 {
			return fmt.Errorf("service %q: members: %q is not a member of the pool %s: correct the name, or add --allow-absent if it has yet "+
				"to join", svc.Name, svc.Members[j].Name, strings.Join(svc.PoolNames(), " or "))
		}
	}
	return nil
}
