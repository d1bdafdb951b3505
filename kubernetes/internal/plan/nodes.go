package plan

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

// maxName is the limit of a source for a name. Names of nodes have up to 253 bytes.
const maxName = 150

// selectNodes returns the real servers of each family, and warnings about nodes that the directors cannot reach. Nodes that leave, or no
// longer match the selector, are drained until they are deleted, so that their connections continue.
func selectNodes(in *Input, current *content, probe check) (map[Family][]realServer, []Event) {
	// Of two Nodes with one address, the newer one has replaced the other.
	nodes := slices.SortedFunc(slices.Values(in.Nodes), func(a, b Node) int {
		return cmp.Or(b.Created.Compare(a.Created), compareObjects(a.Object, b.Object))
	})
	servers, listed, seen := make(map[Family][]realServer), current.servers(), make(map[netip.Addr]bool)
	var events []Event
	// If no node is ready, the control plane is more likely at fault than all of them.
	anyReady := slices.ContainsFunc(nodes, func(n Node) bool { return n.ReadyAddress(in.Networks).IsValid() })
	for _, n := range nodes {
		unproven := n.Unready && substitutes[probe] != ""
		name, drain := shortName(n.Name), n.Leaving || !n.Selected || unproven && anyReady
		if len(listed[name]) == 0 && (!n.Selected || unproven) {
			continue
		}
		for _, f := range []Family{IPv4, IPv6} {
			own := n.candidates(f, listed[name])
			i := reachable(own, in.Networks, listed[name])
			switch {
			case i >= 0 && !seen[own[i]]:
				seen[own[i]] = true
				servers[f] = append(servers[f], realServer{name, own[i], drain})
			case i < 0 && len(own) > 0 && hasFamily(in.Ranges, f) && !drain:
				events = append(events, Event{n.Object, NodeSkipped, fmt.Sprintf("this node gets no %s traffic of load balancers, because %s is "+
					"not in a subnet of the directors", f, own[0])})
			}
		}
	}
	for _, list := range servers { // in the order of the kernel's table, so that the directors need not sort them for each service
		slices.SortFunc(list, func(a, b realServer) int { return a.Address.Compare(b.Address) })
	}
	return servers, events
}

// ReadyAddress returns the first address of a node within some networks; the zero value unless the node is ready and should get traffic.
func (n *Node) ReadyAddress(networks []netip.Prefix) netip.Addr {
	own := slices.Concat(n.Internal, n.External)
	if i := reachable(own, networks, nil); i >= 0 && n.Selected && !n.Leaving && !n.Unready {
		return own[i]
	}
	return netip.Addr{}
}

// candidates returns the addresses of a family at which a node may get traffic, the preferred one first. listed has those in the source.
func (n *Node) candidates(f Family, listed map[netip.Addr]bool) []netip.Addr {
	internal := n.Internal
	if len(internal) == 0 { // a kubelet that restarts can clear the addresses briefly
		internal = slices.SortedFunc(maps.Keys(listed), netip.Addr.Compare)
	}
	return slices.DeleteFunc(slices.Concat(internal, n.External), func(a netip.Addr) bool { return familyOf(a) != f })
}

// reachable returns the index of the address of a node that is in a subnet of the director; -1 if none is. While the director has no
// subnet of that family, for example because its interface is restarted, the addresses in the source stay.
func reachable(own []netip.Addr, networks []netip.Prefix, listed map[netip.Addr]bool) int {
	return slices.IndexFunc(own, func(a netip.Addr) bool { return within(networks, a) || listed[a] && !hasFamily(networks, familyOf(a)) })
}

func hasFamily(list []netip.Prefix, f Family) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return familyOf(p.Addr()) == f })
}

func shortName(name string) string {
	if len(name) <= maxName {
		return name
	}
	return fmt.Sprintf("%.*s-%08x", maxName-9, name, hash(name))
}
