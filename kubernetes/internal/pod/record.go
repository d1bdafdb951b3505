// Package pod runs a director inside the cluster, in the pods of the Helm chart.
//
// An init container calls [Prepare], which needs the API server. It agrees with the other pods on the addresses of the directors, and
// writes the files of this one. The director's container calls [RunDirector], and the controller's [NewDirector].
package pod

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/internal/config/iprange"
)

// maxCandidates limits the addresses that are probed for one director.
const maxCandidates = 256

// Values are the values of the chart that the pods read.
type Values struct {
	Namespace string   `json:"namespace"`
	Secret    string   `json:"secret"` // has the record
	Addresses []string `json:"addresses"`
	Nodes     []string `json:"nodes"` // the nodes that should run directors
	// DirectorAddresses has the addresses for the directors that have none yet. By default, they are taken from Addresses.
	DirectorAddresses []string `json:"directorAddresses"`
	Lease             string   `json:"lease"`
}

// priorityMode reports whether the directors use mode priority, because two voters have no majority after a failure.
func (v *Values) priorityMode() bool { return len(v.Nodes) == 2 }

// directors returns the sorted names of the directors on the nodes.
func (v *Values) directors() (names []string) {
	for _, node := range v.Nodes {
		names = append(names, directorName(node))
	}
	slices.Sort(names)
	return names
}

// record is what the pods have agreed on, by the names of the nodes. It only changes with the list of nodes, so a new range moves no
// director.
type record map[string]member

type member struct {
	Addresses []netip.Addr `json:"addresses"` // one for each family; directors talk to each other at the first
	Added     bool         `json:"added"`     // after the cluster was founded
	Voters    []string     `json:"voters"`    // the nodes with which its director last started
}

// site is what a pod knows about the network of its node.
type site struct {
	networks []netip.Prefix      // of the node's addresses, the primary one first
	used     map[netip.Addr]bool // by Services and Nodes
	// answered reports whether a host answers for an address.
	answered func(netip.Addr) (bool, error)
}

func parseRanges(texts []string) (out []netip.Prefix, err error) {
	for _, text := range texts {
		prefixes, err := iprange.Parse(text)
		if err != nil {
			return nil, err
		}
		out = append(out, prefixes...)
	}
	return out, nil
}

// complete gives an address to each node that lacks one. reserved has the parts of the range that are only assigned on request.
func (r record) complete(v *Values, reserved []netip.Prefix, s *site) error {
	ranges, err := parseRanges(v.Addresses)
	if err != nil {
		return fmt.Errorf("addresses: %w", err)
	}
	named, err := parseRanges(v.DirectorAddresses)
	if err != nil {
		return fmt.Errorf("directorAddresses: %w", err)
	}
	if outside := iprange.Subtract(ranges, s.networks); len(outside) > 0 {
		return fmt.Errorf("addresses: %s is outside of the network of the nodes, %v: choose unused addresses of that network", outside[0],
			s.networks)
	}
	candidates := named
	if len(named) == 0 {
		candidates = iprange.Subtract(ranges, reserved)
	}
	founded := len(r) > 0
	for _, node := range v.Nodes {
		m, known := r[node]
		m.Added = m.Added || founded && !known
		for _, network := range s.networks {
			inNetwork := func(p netip.Prefix) bool { return p.Overlaps(network) }
			if slices.ContainsFunc(m.Addresses, network.Contains) || !slices.ContainsFunc(ranges, inNetwork) {
				continue
			}
			a, err := r.findFree(iprange.Intersect(candidates, []netip.Prefix{network}), network, s)
			if err != nil {
				return fmt.Errorf("the director on node %s needs an address in %s: %w", node, network, err)
			}
			m.Addresses = append(m.Addresses, a)
			r[node] = m
		}
	}
	return nil
}

// findFree returns the highest address that nothing uses.
func (r record) findFree(candidates []netip.Prefix, network netip.Prefix, s *site) (netip.Addr, error) {
	taken := maps.Clone(s.used)
	taken[network.Addr()], taken[iprange.Last(network)] = true, true
	for _, m := range r {
		for _, a := range m.Addresses {
			taken[a] = true
		}
	}
	probes := 0
	for _, p := range slices.Backward(candidates) {
		for a := iprange.Last(p); p.Contains(a) && probes < maxCandidates; a = a.Prev() {
			if taken[a] {
				continue
			}
			probes++
			if answered, err := s.answered(a); err != nil || !answered {
				return a, err
			}
			s.used[a] = true
		}
	}
	return netip.Addr{}, errors.New("none is free: extend addresses, or name unused ones in directorAddresses")
}

// joins reports whether the values list a node that has not started as a director yet.
func (r record) joins(v *Values, node string) bool {
	return slices.Contains(v.Nodes, node) && !slices.Contains(r[node].Voters, node)
}

// listedByAll reports whether all directors that remain list a node.
func (r record) listedByAll(v *Values, node string) bool {
	return !slices.ContainsFunc(v.Nodes, func(other string) bool { return !r.joins(v, other) && !slices.Contains(r[other].Voters, node) })
}

// forget removes the nodes that no pod lists any longer, which frees their addresses.
func (r record) forget(v *Values, self string) {
	listed := func(node string) bool {
		return node == self || slices.Contains(v.Nodes, node) ||
			slices.ContainsFunc(v.Nodes, func(voter string) bool { return slices.Contains(r[voter].Voters, node) })
	}
	// A removed director runs, with the current list, until the next upgrade.
	maps.DeleteFunc(r, func(node string, m member) bool { return !listed(node) && !slices.Equal(m.Voters, v.Nodes) })
}
