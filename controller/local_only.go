package controller

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// switchTimeout limits how long a role change waits for the kernel's table before it leaves the rest to the next pass.
const switchTimeout = 100 * time.Millisecond

// localOnly prevents loops on a host that is both director and real server, where net.ipv4.vs.backup_only cannot: that setting applies to
// all groups at once, and only while connections are synchronised.
//
// The packets that the holder of a group sends to the real server on this host also pass this host's IPVS. So while a group is standby
// here, its services are restricted: they schedule every new connection to that server, as the holder did. The other servers stay in the
// table with weight 0, so that synchronised connections are bound to them and a takeover only changes weights.
type localOnly struct {
	// inUse is held while the kernel's table is read or changed, by a reconciliation or a role change.
	inUse sync.Mutex
	// local contains the services that have a real server on this host, by key. Only the goroutine of Run uses it.
	local map[ipvs.Key]localService
	// applied is local as of the last change of the kernel's table. It is never modified.
	applied atomic.Pointer[appliedServices]
}

// appliedServices are the local services in the kernel's table.
type appliedServices struct {
	byKey map[ipvs.Key]localService
	byVIP map[netip.Addr][]*localService
}

func (l *localOnly) setApplied(local map[ipvs.Key]localService) {
	byVIP := make(map[netip.Addr][]*localService)
	for _, x := range local {
		byVIP[x.vip] = append(byVIP[x.vip], &x)
	}
	l.applied.Store(&appliedServices{local, byVIP})
}

// servicesOf is like services, for one VIP.
func (l *localOnly) servicesOf(vip netip.Addr) []*localService {
	if p := l.applied.Load(); p != nil {
		return p.byVIP[vip]
	}
	return nil
}

// localService is a service with a real server on this host.
type localService struct {
	vip        netip.Addr         // invalid for a service by the user's own mark
	servers    []ipvs.Destination // those on this host, as specified
	restricted bool
	// balancing is the service while its group is active here, and standby while it is restricted.
	balancing, standby plan.Service
}

// inKernel returns the service as the kernel must have it.
func (x *localService) inKernel() plan.Service {
	if x.restricted {
		return x.standby
	}
	return x.balancing
}

// localServices returns the services of f that have a real server at one of the addresses of this host, unless backup_only is sufficient.
// synced is set if connections are synchronised.
func localServices(f *spec.File, roles roleSet, synced bool, addresses map[netip.Addr]bool) map[ipvs.Key]localService {
	if roles == nil || synced && !hasSeveralGroups(f) {
		return nil
	}
	groups, out := groupsByAddress(f), make(map[ipvs.Key]localService)
	for i := range f.Spec.Services {
		s := &f.Spec.Services[i]
		if groups[s.VIP()] == AnycastGroup { // the tables of all directors must be equal
			continue
		}
		var servers []ipvs.Destination
		add := func(d *ipvs.Destination) {
			// With masquerading, packets arrive for the server's own address. A loopback address is on every director.
			if addresses[d.Addr] && d.Forward != ipvs.Masq && !d.Addr.IsLoopback() {
				servers = append(servers, *d)
			}
		}
		for j := range s.RealServers {
			add(&s.RealServers[j].Destination)
		}
		add(&s.Health.Sorry)
		if servers != nil {
			out[s.Key] = localService{vip: s.VIP(), servers: servers, restricted: !roles.counts(s, groups)}
		}
	}
	return out
}

// set replaces the local services, and reports whether the desired table changes as a result.
func (l *localOnly) set(local map[ipvs.Key]localService) (changed bool) {
	changed = !maps.EqualFunc(l.local, local, func(a, b localService) bool {
		return a.restricted == b.restricted && slices.Equal(a.servers, b.servers)
	})
	if changed {
		l.local = local
	}
	return changed
}

// restrict changes the restricted services in want, and returns it.
func (l *localOnly) restrict(want plan.State) plan.State {
	for k, x := range l.local {
		if s := want.Find(k); s != nil {
			x.balancing, x.standby = *s, onlyTo(s, x.servers)
			*s, l.local[k] = x.inKernel(), x
		}
	}
	return want
}

// unrestricted returns have with the restricted services as they would be after a takeover. A server without check results keeps its
// state in that table, not the weight that the restriction gave it.
func (l *localOnly) unrestricted(have plan.State) plan.State {
	local := l.services()
	if len(local) == 0 {
		return have
	}
	out := plan.State{Services: slices.Clone(have.Services)}
	for k, x := range local {
		if s := out.Find(k); s != nil && x.restricted {
			*s = x.balancing
		}
	}
	return out
}

// switchServices implements [tableState].
func (t *table) switchServices(ctx context.Context, vips []vipKey, active bool) {
	l := &t.localOnly
	if len(l.services()) == 0 || !l.inUse.TryLock() {
		return
	}
	defer l.inUse.Unlock()
	local := maps.Clone(l.services())
	moves := make(map[netip.Addr]bool, len(vips))
	for _, v := range vips {
		moves[v.Prefix.Addr()] = true
	}
	var have, want []plan.Service
	for k, x := range local {
		if x.restricted == active && moves[x.vip] {
			have = append(have, x.inKernel())
			x.restricted = !active
			want, local[k] = append(want, x.inKernel()), x
		}
	}
	if len(want) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	if errors.Join(plan.Diff(plan.NewState(want), plan.NewState(have), nil).Apply(ctx, t.kernel.Apply)...) == nil {
		l.setApplied(local)
	}
}

// commit records that the result of restrict has been written to the kernel.
func (l *localOnly) commit() { l.setApplied(maps.Clone(l.local)) }

// services returns the local services as last written to the kernel. Any goroutine may call it.
func (l *localOnly) services() map[ipvs.Key]localService {
	if p := l.applied.Load(); p != nil {
		return p.byKey
	}
	return nil
}

// onlyTo returns s so that it schedules every connection to one of the local servers, even if that is down or drained: the health checks of
// the holder must reach it.
func onlyTo(s *plan.Service, local []ipvs.Destination) plan.Service {
	out := plan.Service{Service: s.Service, Servers: slices.Clone(s.Servers), Slots: s.Slots, FixedSlots: s.FixedSlots}
	switch out.Scheduler {
	case "sh", "mh":
		out.Flags |= ipvs.Sched1 // fallback
	case "dh": // cannot skip servers with weight 0
		out.Scheduler = "rr"
	}
	// The checks of the holder must not leave entries here: they would be synchronised, and delay its drains until they expire.
	if out.Protocol == ipvs.UDP || out.FWMark != 0 {
		out.Flags |= ipvs.OnePacket
	}
	if out.Port != 0 || out.FWMark != 0 { // a service for all ports must be persistent
		out.Flags &^= ipvs.Persistent
		out.Timeout = 0
	}
	served := false
	for i := range out.Servers {
		if d := &out.Servers[i]; containsServer(local, d.DestKey) {
			d.Upper, d.Lower = 0, 0
			served = served || d.Weight > 0
		} else {
			d.Weight = 0
		}
	}
	if served {
		return out
	}
	if d := out.Find(local[0].DestKey); d != nil {
		d.Weight = 1
		return out
	}
	d := local[0]
	d.Weight, d.Upper, d.Lower = 1, 0, 0
	out.Servers = append(out.Servers, d)
	return plan.NewState([]plan.Service{out}).Services[0]
}

func containsServer(list []ipvs.Destination, k ipvs.DestKey) bool {
	return slices.ContainsFunc(list, func(d ipvs.Destination) bool { return d.DestKey == k })
}

// misdirects reports whether a restricted service of a VIP would send clients to a wrong server: to one that must get no connections, or to
// another one than before. Otherwise a takeover need not wait for a table that is busy.
func (l *localOnly) misdirects(vip netip.Addr) bool {
	for _, x := range l.servicesOf(vip) {
		s := &x.balancing
		if !x.restricted {
			continue
		}
		sticky := s.Flags&ipvs.Persistent != 0 || s.Scheduler == "sh" || s.Scheduler == "mh"
		serving := slices.ContainsFunc(s.Servers, func(d ipvs.Destination) bool { return d.Weight > 0 && containsServer(x.servers, d.DestKey) })
		if sticky || !serving {
			return true
		}
	}
	return false
}

// rebalances reports whether the kernel would balance the packets that another director sends to this host's real server of a VIP.
func (l *localOnly) rebalances(vip netip.Addr) bool {
	for _, x := range l.servicesOf(vip) {
		if !x.restricted {
			return true
		}
	}
	return false
}

// asBalancing returns a listing with the restricted services as they would be after a takeover. It does not modify the listing. A service
// that another program has changed stays as it is.
func (l *localOnly) asBalancing(listing []ipvs.ServiceEntry) []ipvs.ServiceEntry {
	local := l.services()
	if len(local) == 0 {
		return listing
	}
	out := slices.Clone(listing)
	for i := range out {
		e := &out[i]
		x := local[e.Key]
		if !x.restricted || len(plan.Diff(plan.State{Services: []plan.Service{x.standby}}, plan.StateOf(out[i:i+1]), nil).Ops) > 0 {
			continue
		}
		listed := e.Destinations
		e.Service, e.Destinations = x.balancing.Service, nil
		for _, d := range listed {
			if want := x.balancing.Find(d.DestKey); want != nil {
				d.Destination = *want
				e.Destinations = append(e.Destinations, d)
			}
		}
	}
	return out
}

// AsBalancing returns a listing of the kernel's table with the weights and flags that this director uses when it is active. They differ for
// the standby groups of a host that is also a real server. It does not block or modify the listing.
func (c *Controller) AsBalancing(listing []ipvs.ServiceEntry) []ipvs.ServiceEntry {
	return c.table.asBalancing(listing)
}

func (t *table) asBalancing(listing []ipvs.ServiceEntry) []ipvs.ServiceEntry {
	return t.localOnly.asBalancing(listing)
}

// followRoles updates the services that are restricted to the real server on this host.
func (t *table) followRoles() {
	if t.localOnly.set(localServices(t.file, t.vips.roleSet(), t.opts.Sync != nil, t.vips.hostAddresses())) {
		t.outdated = true
	}
}

// rebalances implements [tableState].
func (t *table) rebalances(vip netip.Addr) bool { return t.localOnly.rebalances(vip) }

// followsRoles implements [tableState].
func (t *table) followsRoles() bool { return len(t.localOnly.services()) > 0 }

// hostAddresses implements [vipState].
func (g *vipGroups) hostAddresses() map[netip.Addr]bool {
	g.acquire()
	defer g.release()
	return g.vips.onHost
}
