package reach

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// reachTargets chooses the real servers to try. It keeps them sorted, which takes a while if there are thousands.
type reachTargets struct {
	spec      *spec.Spec
	own       map[netip.Addr]bool
	all       []netip.Addr
	preferred netip.Addr // has responded, and stays in the sample for as long as it is a real server
}

// update returns the real servers to try. own has the addresses of this host.
func (t *reachTargets) update(s *spec.Spec, own map[netip.Addr]bool) []netip.Addr {
	if t.spec == nil || !t.spec.Equal(s) || !maps.Equal(t.own, own) {
		t.all = remoteServers(s, among(own))
	}
	t.spec, t.own = s, own
	return t.sample()
}

// sample returns servers that are spread evenly over all, and among them the preferred one.
func (t *reachTargets) sample() []netip.Addr {
	if len(t.all) <= reachServers {
		return t.all
	}
	out := make([]netip.Addr, reachServers)
	for i := range out {
		out[i] = t.all[i*len(t.all)/reachServers]
	}
	if at, found := slices.BinarySearchFunc(t.all, t.preferred, netip.Addr.Compare); found && !slices.Contains(out, t.preferred) {
		out[at*reachServers/len(t.all)] = t.preferred
	}
	return out
}

// untried returns a function that reports whether an address is a real server outside the present sample.
func (t *reachTargets) untried() func(netip.Addr) bool {
	all, sample := t.all, t.sample()
	return func(a netip.Addr) bool {
		_, found := slices.BinarySearchFunc(all, a, netip.Addr.Compare)
		return found && !slices.Contains(sample, a)
	}
}

// remoteServers returns the sorted addresses of the real servers, except those on this host.
func remoteServers(s *spec.Spec, local func(netip.Addr) bool) []netip.Addr {
	var all []netip.Addr
	for i := range s.Services {
		for _, r := range s.Services[i].RealServers {
			if !local(r.Addr) {
				all = append(all, r.Addr)
			}
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// Local returns a function that reports whether an address belongs to this host.
func Local() func(netip.Addr) bool {
	own, _ := hostaddr.Set() // after an error, only loopback addresses count as local
	return among(own)
}

// among returns a function that reports whether an address is one of own, or a loopback address.
func among(own map[netip.Addr]bool) func(netip.Addr) bool {
	return func(a netip.Addr) bool { return own[a] || a.IsLoopback() }
}
