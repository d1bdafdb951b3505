package agent

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/realserver/listening"
)

// lingerInterval is how often the connections to a former VIP are counted.
const lingerInterval = 500 * time.Millisecond

// need is a tunnel that this host must accept or, without a type, a VIP that it must have.
type need = gossip.Tunnel

// neededVIPs returns the sorted VIPs of a member: for its pools, for the services that list its host, and former ones with
// connections. tunnels has the tunnels for the last two. ok is false until a director is known: then nothing may change.
func (m *member) neededVIPs(c *agentconf.Config) (vips []netip.Addr, tunnels []gossip.Tunnel, ok bool) {
	pooled, ok := m.poolVIPs(c.AllPools()...)
	if !ok || !c.Learn {
		return pooled, nil, ok
	}
	wanted, complete := m.listedNeeds(c)
	listed := maps.Clone(wanted)
	for _, vip := range pooled {
		wanted[need{VIP: vip}] = true
	}
	for r, d := range gossip.DirectorRecord.All(m.node) {
		for _, t := range poolTunnels(d.Tunnels, c) {
			if r.State != cluster.Left {
				wanted[t] = true
			}
		}
	}
	// Directors announce the former tunnels of a pool for as long as connections use them.
	ofPool := func(n need) bool {
		_, found := slices.BinarySearchFunc(pooled, n.VIP, netip.Addr.Compare)
		return found && !listed[need{VIP: n.VIP}]
	}
	maps.DeleteFunc(m.former.until, func(n need, _ time.Time) bool { return ofPool(n) })
	for _, n := range m.former.update(wanted, complete, c.Drain, time.Now()) {
		if n.Type == "" {
			vips = append(vips, n.VIP)
		} else if !ofPool(n) {
			tunnels = append(tunnels, n)
		}
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	return vips[:min(len(vips), agentconf.MaxVIPs)], tunnels, true
}

// poolTunnels returns the tunnels of a director to the pools of a host. t may be nil.
func poolTunnels(t *gossip.Tunnels, c *agentconf.Config) (out []gossip.Tunnel) {
	if t == nil {
		return nil
	}
	for _, pool := range c.AllPools() {
		out = append(out, t.Pools[pool]...)
	}
	return out
}

// listedNeeds returns what the services need that list an address of this host. complete is false if there may be more.
func (m *member) listedNeeds(c *agentconf.Config) (out map[need]bool, complete bool) {
	out, complete = make(map[need]bool), true
	var local map[netip.Addr]bool
	for r, d := range gossip.DirectorRecord.All(m.node) {
		if r.State == cluster.Left || d.Listed == "" {
			continue
		}
		listed := gossip.ListedRecord.Of(m.node, r.Node)
		if local == nil {
			var err error
			local, err = hostaddr.Set()
			complete = err == nil
		}
		complete = complete && listed.Digest == d.Listed && !listed.Incomplete
		// A VIP on this host is not one of its own addresses.
		own := func(a netip.Addr) bool {
			_, isVIP := m.former.until[need{VIP: a}]
			return a == c.Address || (local[a] && !isVIP)
		}
		for _, g := range listed.Groups {
			if !slices.ContainsFunc(g.Hosts, own) {
				continue
			}
			for _, vip := range g.VIPs {
				out[need{VIP: vip}] = true
			}
			for _, t := range g.Tunnels {
				out[t] = true
			}
		}
	}
	return out, complete
}

// formerNeeds keeps VIPs and tunnels that are no longer announced, until their connections have ended.
type formerNeeds struct {
	connections func(vips []netip.Addr, f func(listening.Connection)) error
	// until has all that this host has now: with the deadline, or with the zero time while it is announced.
	until map[need]time.Time
	// lingers is set if some have a deadline.
	lingers bool
}

func newFormerNeeds(adopted []netip.Addr, connections func([]netip.Addr, func(listening.Connection)) error) *formerNeeds {
	f := &formerNeeds{connections: connections, until: make(map[need]time.Time)}
	for _, vip := range adopted {
		f.until[need{VIP: vip}] = time.Time{}
	}
	return f
}

// update returns wanted, and the former needs that have connections, for at most patience. Unless complete is set, all of those remain.
func (f *formerNeeds) update(wanted map[need]bool, complete bool, patience time.Duration, now time.Time) []need {
	var vips []netip.Addr
	for n := range wanted {
		f.until[n] = time.Time{}
	}
	for n, deadline := range f.until {
		switch {
		case wanted[n] || !complete:
			continue
		case deadline.IsZero():
			f.until[n] = now.Add(patience)
		}
		vips = append(vips, n.VIP)
	}
	f.lingers = false
	if len(vips) > 0 {
		used := make(map[netip.Addr]bool)
		err := f.connections(vips, func(c listening.Connection) { used[c.Local.Addr()] = used[c.Local.Addr()] || c.Live() })
		maps.DeleteFunc(f.until, func(n need, deadline time.Time) bool {
			mayBeUsed := used[n.VIP] || err != nil
			stays := now.Before(deadline) && mayBeUsed && !replacesGRE(wanted, n)
			f.lingers = f.lingers || stays
			return !wanted[n] && !stays
		})
	}
	return slices.Collect(maps.Keys(f.until))
}

// replacesGRE reports whether a former tunnel conflicts with a wanted one, because a host has one kind of GRE.
func replacesGRE(wanted map[need]bool, former need) bool {
	if former.Type != "gre" {
		return false
	}
	for n := range wanted {
		if n.Type == former.Type && n.Checksum != former.Checksum {
			return true
		}
	}
	return false
}

// recount returns a channel that reports when to count the connections again; nil while no VIP waits for them.
func (f *formerNeeds) recount() <-chan time.Time {
	if !f.lingers {
		return nil
	}
	return time.After(lingerInterval)
}
