package drains

import (
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
)

// Listing is a real server in one service or pool.
type Listing struct {
	Group   string // identifies the service or pool
	Name    string // by default the address, with or without the port
	Address netip.Addr
}

func (l Listing) named() bool { return !edit.ParseServer(l.Name).Addr.IsValid() }

// SameHost returns the listings that are on the host called name, but do not have that name. agent has the addresses of the agent with
// that name, if there is one. Without an agent, a name may denote one of several programs on a host, or unrelated servers of different
// pools. It then only stands for a host if no other name shares its address, and it has one address in each family.
func SameHost(name string, agent []netip.Addr, all []Listing) (out []Listing) {
	addresses, groups := agent, []string(nil)
	if len(agent) == 0 {
		addresses, groups = hostOf(name, all)
	}
	for _, l := range all {
		onHost := !isLocalhost(l.Address) && slices.Contains(addresses, l.Address)
		if l.Name != name && onHost && !slices.Contains(groups, l.Group) {
			out = append(out, l)
		}
	}
	return out
}

// isLocalhost reports whether an address is that of localhost, which unrelated programs share.
func isLocalhost(a netip.Addr) bool {
	return a == netip.IPv6Loopback() || a == netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

// hostOf returns the addresses that a name stands for, and the groups that list the name: their other servers are distinct from it.
func hostOf(name string, all []Listing) (addresses []netip.Addr, groups []string) {
	for _, l := range all {
		if l.Name != name {
			continue
		}
		if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a != l.Address && a.Is4() == l.Address.Is4() }) {
			return nil, nil
		}
		if groups = append(groups, l.Group); !slices.Contains(addresses, l.Address) {
			addresses = append(addresses, l.Address)
		}
	}
	if slices.ContainsFunc(all, func(l Listing) bool { return l.Name != name && slices.Contains(addresses, l.Address) && l.named() }) {
		return nil, nil
	}
	return addresses, groups
}

// Aliases are the other entries of a specification for the host that a drain names.
type Aliases struct {
	Services []Listing // Group is the endpoint of the service
	Pools    []string  // names in the pools of distributors

	host *Host // replaces Services and the name for the request of a host about itself
}

// poolsGroup starts the group of listings in a pool of distributors.
const poolsGroup = "pool "

// FindAliases returns the aliases of a real server. members are the nodes of the cluster.
func FindAliases(s *spec.Spec, members []api.Member, server edit.ServerRef) (out Aliases) {
	var inServices, inPools []Listing
	for i := range s.Services {
		svc := &s.Services[i]
		endpoint := svc.Endpoint()
		for j := range svc.RealServers {
			inServices = append(inServices, Listing{endpoint, svc.RealServers[j].Name, svc.RealServers[j].Addr})
		}
	}
	if server.Addr.IsValid() { // a service may have several ports of the address
		out.Services = slices.DeleteFunc(inServices, func(l Listing) bool { return l.Address != server.Addr || server.Port != 0 })
		return out
	}
	for _, pool := range s.Distribution.PoolConfigs() {
		for i := range pool.Servers {
			if x := &pool.Servers[i]; x.Address.IsValid() {
				inPools = append(inPools, Listing{poolsGroup + pool.Name, x.Name, x.Address.Addr()})
			}
		}
	}
	host := SameHost(server.Name, agentAddresses(members, server.Name), slices.Concat(inServices, inPools))
	for _, l := range host {
		// Distributors drain a name in all pools, so it must not also belong to another host.
		elsewhere := func(o Listing) bool { return o.Name == l.Name && !slices.Contains(host, o) }
		if !slices.Contains(inPools, l) {
			out.Services = append(out.Services, l)
		} else if !slices.Contains(out.Pools, l.Name) && !slices.ContainsFunc(inPools, elsewhere) {
			out.Pools = append(out.Pools, l.Name)
		}
	}
	return out
}

// agentAddresses returns the addresses of the host whose agent has a name.
func agentAddresses(members []api.Member, name string) []netip.Addr {
	i := slices.IndexFunc(members, func(m api.Member) bool { return m.Name == name && m.Agent != nil })
	if i < 0 {
		return nil
	}
	out := members[i].Agent.Addresses()
	if gossip, err := netip.ParseAddrPort(members[i].Address); err == nil {
		out = append(out, gossip.Addr())
	}
	return out
}

// Has reports whether a real server of a service, given by its endpoint, is an alias.
func (a Aliases) Has(service, name string) bool {
	return slices.ContainsFunc(a.Services, func(l Listing) bool { return l.Group == service && l.Name == name })
}
