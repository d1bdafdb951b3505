package doctor

import (
	"context"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/firewall"
)

const (
	// pausePerByte is the minimum time between two listings of the firewall, per byte of the first. Rules that keep changing then cost
	// a small, fixed share of a core, whatever their number.
	pausePerByte = 20 * time.Microsecond
	// maxPauseWithFindings limits that time while an operator may be waiting for a finding to disappear.
	maxPauseWithFindings = time.Minute
	// firewallTimeout lets a busy host complete the listing of many rules, which it would otherwise keep repeating.
	firewallTimeout = time.Minute
)

// firewallWatch reuses the findings about the firewall until the rules or the traced packets change. It does not keep the rules.
type firewallWatch struct {
	inputs *firewallInputs // of found; nil if changes cannot be detected
	found  map[string][]Finding
	next   time.Time // of the earliest next listing
}

// firewallInputs has everything that the traced checks depend on.
type firewallInputs struct {
	generation uint32
	director   *spec.File
	tunnels    []agentconf.Tunnel
	links      []Link
	conntrack  string
}

// findings returns the result of firewallFindings for the current rules, or for recent ones if there are many.
func (w *firewallWatch) findings(ctx context.Context, f *Facts) map[string][]Finding {
	if time.Now().Before(w.next) {
		return w.found
	}
	generation, known := firewall.Generation()
	inputs := &firewallInputs{generation: generation, director: f.Director, tunnels: f.Tunnels, conntrack: f.Settings[ipvsConntrack]}
	for _, l := range f.Links { // without the interfaces of containers, which come and go
		if l.Default || slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return !p.Addr().IsLinkLocalUnicast() }) {
			inputs.links = append(inputs.links, l)
		}
	}
	inputs.links = append(inputs.links, f.vipLinks()...)
	if known && reflect.DeepEqual(inputs, w.inputs) {
		return w.found
	}
	f.FirewallUnknown = true // unless the reader ends in time
	f.runWithin(ctx, firewallTimeout, reader{"the rules of the firewall", readFirewall(f.tracedAddresses())})
	if !known || f.FirewallUnknown {
		inputs = nil
	}
	found, pause := f.firewallFindings(), time.Duration(f.firewallSize)*pausePerByte
	switch {
	case len(found) == 0:
	case reflect.DeepEqual(found, w.found):
		pause = min(pause, maxPauseWithFindings)
	default:
		pause = 0 // the firewall may be in the middle of a reload
	}
	*w = firewallWatch{inputs, found, time.Now().Add(pause)}
	return found
}

// firewallFindings runs the traced checks, and returns their findings by ID.
func (f *Facts) firewallFindings() map[string][]Finding {
	out := make(map[string][]Finding)
	for _, k := range kinds {
		if k.effect != traced || f.FirewallUnknown || len(f.Firewall) == 0 {
			continue
		}
		if found := k.find(f); len(found) > 0 {
			out[k.ID] = found
		}
	}
	return out
}

// tracedAddresses returns the sorted sources and destinations of all packets that the checks trace.
func (f *Facts) tracedAddresses() []netip.Addr {
	set := make(map[netip.Addr]bool)
	for _, p := range f.expectedPackets() {
		set[p.From], set[p.To] = true, true
	}
	for _, v := range f.directorVIPs() {
		set[v.prefix.Addr()] = true
	}
	for _, s := range f.services() {
		set[s.VIP()] = true
		for i := range s.RealServers {
			set[s.RealServers[i].Addr] = true
		}
	}
	for _, t := range f.Tunnels {
		set[t.VIP] = true
		for _, a := range t.Directors {
			set[a] = true
		}
	}
	return slices.SortedFunc(maps.Keys(set), netip.Addr.Compare)
}
