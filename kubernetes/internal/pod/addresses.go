package pod

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/internal/conf/iprange"
)

// maxCandidates limits the addresses that are probed for one director.
const maxCandidates = 256

// site is what a pod knows about the network of its node.
type site struct {
	networks []netip.Prefix // of the node's addresses, the primary one first
	gateways []netip.Addr   // of its default routes
	// used returns the addresses of Services and Nodes.
	used func() (map[netip.Addr]bool, error)
	// answered reports whether a host answers for an address.
	answered func(netip.Addr) (bool, error)
}

// assignAddresses gives a node an address in each network that has a range, and makes it a member if it gets the first one.
func (p *planner) assignAddresses(node string) error {
	ranges, skipped := usableRanges("addresses", p.values.Addresses, p.site.networks)
	var own []netip.Addr
	for _, network := range p.orderedNetworks(node, ranges) {
		m := p.Members[node]
		if i := slices.IndexFunc(m.Addresses, network.Contains); i >= 0 {
			own = append(own, m.Addresses[i])
			continue
		}
		a, err := p.findAddress(ranges, network)
		if err != nil {
			return fmt.Errorf("the director on node %s needs an address in %s: %w", node, network, err)
		}
		own = append(own, a)
		m.Addresses = own
		p.Members[node] = m
	}
	if len(p.Members[node].Addresses) == 0 {
		return errors.Join(fmt.Errorf("node %s cannot run a director, because it is outside of the directors' network", node), skipped)
	}
	return nil
}

// orderedNetworks returns the networks of this node in which a director needs an address, first the one in which directors communicate.
// A node outside of that one gets none, even if it has a range: its director could not serve the others.
func (p *planner) orderedNetworks(node string, ranges []netip.Prefix) (out []netip.Prefix) {
	peers := p.members(func(other string) bool { return !p.gone(other) })
	admitted := len(peers) == 0 || slices.Contains(peers, node)
	for _, network := range p.site.networks {
		if slices.ContainsFunc(peers, func(peer string) bool { return network.Contains(p.Members[peer].Addresses[0]) }) {
			out, admitted = slices.Insert(out, 0, network), true
		} else if slices.ContainsFunc(ranges, network.Overlaps) {
			out = append(out, network)
		}
	}
	if !admitted {
		return nil
	}
	return out
}

// candidateRanges returns the addresses that directors may take, in the order of increasing preference. Addresses of deleted nodes
// come first, so that a replacement needs no spare address.
func (p *planner) candidateRanges(ranges []netip.Prefix) (out []netip.Prefix) {
	for _, node := range p.members(p.gone) {
		for _, a := range p.Members[node].Addresses {
			out = append(out, single(a))
		}
	}
	if len(p.values.DirectorAddresses) > 0 {
		ranges, _ = usableRanges("", p.values.DirectorAddresses, p.site.networks) // the active director's pod reports the others
	} else if settings, err := ParseSettings(p.Settings); err == nil {
		for _, r := range settings.Ranges {
			if !r.AutoAssign {
				ranges = iprange.Subtract(ranges, r.Addresses)
			}
		}
	}
	return append(out, iprange.Subtract(ranges, out)...)
}

// findAddress returns the highest address that nothing uses.
func (p *planner) findAddress(ranges []netip.Prefix, network netip.Prefix) (netip.Addr, error) {
	taken, err := p.site.used()
	if err != nil {
		return netip.Addr{}, err
	}
	taken[network.Addr()], taken[iprange.Last(network)] = true, true
	for node, m := range p.Members {
		for _, a := range m.Addresses {
			taken[a] = taken[a] || !p.gone(node)
		}
	}
	probes := 0
	for _, r := range slices.Backward(p.candidateRanges(ranges)) {
		for a := iprange.Last(r); r.Contains(a) && network.Contains(a) && probes < maxCandidates; a = a.Prev() {
			if taken[a] {
				continue
			}
			probes++
			if answered, err := p.site.answered(a); err != nil || !answered {
				return a, err
			}
		}
	}
	return netip.Addr{}, errors.New("none is free: extend addresses, or name unused ones in directorAddresses")
}

// inherited reports whether a successor has taken the address of a deleted node.
func (p *planner) inherited(node string) bool {
	return p.gone(node) && len(p.members(func(other string) bool {
		return !p.gone(other) && p.Members[other].Addresses[0] == p.Members[node].Addresses[0]
	})) > 0
}
