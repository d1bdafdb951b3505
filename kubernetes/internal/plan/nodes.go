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

// serverLists has the real servers of each family, for each traffic policy. The lists only differ in the nodes that are drained.
type serverLists struct {
	cluster, local map[Family][]realServer
	// unproven has the names of the servers that are only listed because no other node is left. All others have been ready.
	unproven []string
}

// of returns the real servers of a service.
func (l *serverLists) of(s *service) []realServer {
	if s.isLocal() {
		return l.local[familyOf(s.Address)]
	}
	return l.cluster[familyOf(s.Address)]
}

// usable reports whether any node may get new connections of a service.
func (l *serverLists) usable(s *service) bool {
	return slices.ContainsFunc(l.of(s), func(r realServer) bool { return !r.Drain })
}

// nodeAddress is an address at which a node can get traffic.
type nodeAddress struct {
	*Node
	name    string
	address netip.Addr
	listed  bool // in the source in force
	proven  bool // the node is ready, or has been
}

// wanted reports whether the configuration permits traffic to a node.
func (n *Node) wanted() bool { return n.Selected && !n.Leaving }

// capable reports whether a node can probably serve, even if it is cordoned or looks unready.
func (a *nodeAddress) capable() bool { return a.wanted() && a.proven && !a.NoNetwork }

// selectNodes returns the real servers, and warnings about nodes that the directors cannot reach. Nodes that must get no new traffic are
// drained until they are deleted, so that their connections continue.
func selectNodes(in *Input, current *content) (*serverLists, []Event) {
	byFamily, events := reachableNodes(in, current)
	out := &serverLists{cluster: make(map[Family][]realServer), local: make(map[Family][]realServer)}
	for f, all := range byFamily {
		// In the order of the kernel's table, so that the directors need not sort them for each service.
		slices.SortFunc(all, func(a, b nodeAddress) int { return a.address.Compare(b.address) })
		cluster := inService(all, func(n *Node) bool { return n.Unready || n.Cordoned })
		local := inService(all, func(n *Node) bool { return n.Unready }) // the pods of a cordoned node still serve
		for i := range all {
			a := &all[i]
			known := a.listed || (a.Selected && a.proven)
			if !known && !cluster(a) {
				continue
			}
			out.cluster[f] = append(out.cluster[f], realServer{a.name, a.address, !cluster(a)})
			out.local[f] = append(out.local[f], realServer{a.name, a.address, !local(a)})
			if !a.proven {
				out.unproven = append(out.unproven, a.name)
			}
		}
	}
	slices.Sort(out.unproven)
	out.unproven = slices.Compact(out.unproven)
	return out, events
}

// inService returns the condition for new traffic. It excludes the doubtful nodes, unless fewer than half would remain: then the control
// plane is more likely at fault than the nodes, and the rest could not carry the load. Nodes that are already drained count too, because
// Kubernetes marks nodes one after another.
func inService(all []nodeAddress, doubtful func(*Node) bool) func(*nodeAddress) bool {
	sound := func(a *nodeAddress) bool { return a.capable() && !doubtful(a.Node) }
	count := func(condition func(*nodeAddress) bool) (n int) {
		for i := range all {
			if condition(&all[i]) {
				n++
			}
		}
		return n
	}
	switch capable := count((*nodeAddress).capable); {
	case capable == 0:
		return func(a *nodeAddress) bool { return a.wanted() }
	case 2*count(sound) < capable:
		return (*nodeAddress).capable
	}
	return sound
}

// reachableNodes returns the addresses of the nodes by family, and warnings about the nodes that have none in a subnet of the directors.
func reachableNodes(in *Input, current *content) (out map[Family][]nodeAddress, events []Event) {
	// Of two Nodes with one address, the newer one has replaced the other.
	nodes := slices.SortedFunc(slices.Values(in.Nodes), func(a, b Node) int {
		return cmp.Or(b.Created.Compare(a.Created), compareObjects(a.Object, b.Object))
	})
	out = make(map[Family][]nodeAddress)
	listed, seen := current.servers(), make(map[netip.Addr]bool)
	for j := range nodes {
		n := &nodes[j]
		name := shortName(n.Name)
		isListed := len(listed[name]) > 0
		if !isListed && !n.Selected {
			continue
		}
		proven := !n.Unready || (isListed && !slices.Contains(current.unproven, name))
		for _, f := range []Family{IPv4, IPv6} {
			own := n.candidates(f, listed[name])
			switch i := reachable(own, in.Networks, listed[name]); {
			case i >= 0 && !seen[own[i]]:
				seen[own[i]] = true
				out[f] = append(out[f], nodeAddress{n, name, own[i], isListed, proven})
			case i >= 0, len(own) == 0, n.Unready:
			case n.wanted() && hasFamily(in.Ranges, f):
				events = append(events, Event{n.Object, NodeSkipped, fmt.Sprintf("this node gets no %s traffic of load balancers, because %s is "+
					"not in a subnet of the directors", f, own[0])})
			}
		}
	}
	return out, events
}

// ReadyAddress returns the first address of a node within some networks; the zero value unless the node is ready and should get traffic.
func (n *Node) ReadyAddress(networks []netip.Prefix) netip.Addr {
	own := slices.Concat(n.Internal, n.External)
	if i := reachable(own, networks, nil); i >= 0 && n.wanted() && !n.Unready {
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
