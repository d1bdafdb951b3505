package plan

import (
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

// idle is the kernel's name for "no scheduler" (ip_vs_add_service in net/netfilter/ipvs/ip_vs_ctl.c, since Linux 4.2).
const idle = "none"

// cost ranks schedulers by their work whenever a server is added, changed or deleted: mh refills its whole table (4,093 slots by default);
// sh and dh fill 256 slots, and wrr walks all servers to compute the greatest common divisor of the weights. The others do little or nothing.
func cost(scheduler string) int {
	switch scheduler {
	case "mh":
		return 2
	case "sh", "dh", "wrr":
		return 1
	}
	return 0
}

// later reports whether a new service with n servers should get its scheduler after them. That costs one more command, but the
// scheduler then builds its state once, instead of after each server. The more expensive that state is, the fewer servers it takes to
// pay off.
func later(scheduler string, n int) bool {
	switch cost(scheduler) {
	case 2:
		return n > 1
	case 1:
		return n >= 64
	}
	return false
}

// Owner returns the function that Diff uses to decide whether an unwanted service may be deleted: under "all" every service, otherwise those in before,
// the services that the director added or adopted earlier.
func Owner(mode spec.Ownership, before map[ipvs.Key]struct{}) func(ipvs.Key) bool {
	if mode == spec.OwnAll {
		return func(ipvs.Key) bool { return true }
	}
	return func(k ipvs.Key) bool {
		_, ok := before[k]
		return ok
	}
}

// Diff returns the changes that turn have into want. Both must be sorted, as [NewState] returns them. owns reports whether a service that is not in want
// may be deleted; nil means none. All servers in a wanted service are managed, regardless of who added them.
//
// Correct entries are not touched, so a table that matches yields an empty plan. The order of the operations keeps clients served at every intermediate step:
//
//   - Services that are not wanted are deleted last, in one op each; the kernel deletes their servers too.
//   - Within a service: new servers, then edits, then deletions. Edits that lower a weight come after
//     the others. A service that has a server before and after the change therefore has one at all times, and
//     the same applies to servers with a weight above 0.
//   - A new service whose scheduler does much work for every change of its servers, such as mh, gets its servers
//     while it has no scheduler, and the scheduler at the end. "No scheduler" is used instead of a cheap one, because
//     replacing a scheduler makes the kernel wait for an RCU grace period (ip_vs_edit_service), some
//     10 ms on a machine with several processors, while setting the first one does not.
//   - A service that changes to such a scheduler changes it after its servers, and from such a scheduler before them.
//     A service that loses the fallback flag of sh or mh loses it last, because without it, clients of a
//     server with weight 0 are rejected.
//
// A server to be deleted does not get weight 0 first. Both commands would reach the kernel within microseconds of each other, and the deletion alone
// already removes the server from the scheduler in one step. The first command would only cost a write (a whole table in mh; and without the fallback
// flag, rejected clients). Clients would only benefit from time between the two, because connections to a deleted server are not completed: the kernel
// drops their packets or, with the sysctl expire_nodest_conn, treats the next one as the start of a new connection (ip_vs_in). To drain a server, keep
// it in want with weight 0 until its connections have ended.
//
// Every property of a server except address and port can be edited in place, including the forwarding method
// and the tunnel (__ip_vs_update_dest); existing connections keep their method.
func Diff(want, have State, owns func(ipvs.Key) bool) Plan {
	var (
		p        Plan
		unwanted []ipvs.Key
		trimmer  = make(listdiff.Trimmer[ipvs.Destination])
	)
	if n := want.Servers() - have.Servers(); n > 0 { // a table created from scratch is the largest plan
		p.Ops = make([]Op, 0, n+2*max(0, len(want.Services)-len(have.Services)))
	}
	merge(want.Services, have.Services, func(a, b *Service) int { return a.Key.Compare(b.Key) }, func(w, h *Service) {
		switch {
		case h == nil:
			p.addService(w)
		case w != nil:
			p.changeService(w, h, trimmer)
		case owns != nil && owns(h.Key):
			unwanted = append(unwanted, h.Key)
		default:
			p.Strangers = append(p.Strangers, h.Key)
		}
	})
	for _, k := range unwanted {
		p.Ops = append(p.Ops, Op{Kind: DeleteService, Service: ipvs.Service{Key: k}})
	}
	return p
}

// merge walks through two sorted lists and calls f for every key, with nil if a list does not contain it.
func merge[T any](want, have []T, compare func(a, b *T) int, f func(w, h *T)) {
	for i, j := 0, 0; i < len(want) || j < len(have); {
		c := 0
		switch {
		case i == len(want):
			c = 1
		case j == len(have):
			c = -1
		default:
			c = compare(&want[i], &have[j])
		}
		switch {
		case c < 0:
			f(&want[i], nil)
			i++
		case c > 0:
			f(nil, &have[j])
			j++
		default:
			f(&want[i], &have[j])
			i++
			j++
		}
	}
}

func (p *Plan) addService(s *Service) {
	first := s.Service
	late := later(s.Scheduler, len(s.Servers))
	if late {
		first.Scheduler = idle
	}
	p.Ops = append(p.Ops, Op{Kind: AddService, Service: first})
	for i := range s.Servers {
		p.addServer(s, &s.Servers[i])
	}
	if late {
		p.Ops = append(p.Ops, Op{Kind: EditService, Service: s.Service, OldService: &first})
	}
}

// addServer adds a server that the service does not have.
func (p *Plan) addServer(s *Service, d *ipvs.Destination) {
	o := Op{Kind: AddServer, Service: ipvs.Service{Key: s.Key}, Server: *d}
	weight := s.Slots[d.DestKey]
	if d.Weight > 0 || weight == 0 {
		p.Ops = append(p.Ops, o)
		return
	}
	o.Server.Weight = weight
	added := o.Server
	p.Ops = append(p.Ops, o, Op{Kind: EditServer, Service: o.Service, Server: *d, OldServer: &added})
}

func (p *Plan) changeService(want, have *Service, trimmer listdiff.Trimmer[ipvs.Destination]) {
	edit := !sameService(&want.Service, &have.Service)
	late := edit && (cost(want.Scheduler) > cost(have.Scheduler) ||
		want.Scheduler == have.Scheduler && have.Flags&^want.Flags&ipvs.Sched1 != 0)
	editService := Op{Kind: EditService, Service: want.Service, OldService: &have.Service}
	if edit && !late {
		p.Ops = append(p.Ops, editService)
	}
	if wanted, present := trimmer.Trim(want.Servers, have.Servers); len(wanted)+len(present) > 0 {
		p.changeServers(want, wanted, present)
	}
	if late {
		p.Ops = append(p.Ops, editService)
	}
}

// changeServers walks over the servers once to count the changes, and then once for each kind of change. This is cheaper than collecting them
// separately, as usually nothing has changed.
func (p *Plan) changeServers(want *Service, wanted, present []ipvs.Destination) {
	const (
		add = iota
		edit
		lower
		remove
		kinds
	)
	kind := func(w, h *ipvs.Destination) int {
		switch {
		case h == nil:
			return add
		case w == nil:
			return remove
		case sameServer(w, h):
			return kinds
		case w.Weight < h.Weight:
			return lower
		}
		return edit
	}
	compare := func(a, b *ipvs.Destination) int { return a.DestKey.Compare(b.DestKey) }
	var count [kinds + 1]int
	merge(wanted, present, compare, func(w, h *ipvs.Destination) { count[kind(w, h)]++ })
	p.Ops = slices.Grow(p.Ops, count[add]+count[edit]+count[lower]+count[remove]+1)
	for k := range kinds {
		if count[k] == 0 {
			continue
		}
		merge(wanted, present, compare, func(w, h *ipvs.Destination) {
			if kind(w, h) != k {
				return
			}
			if k == add {
				p.addServer(want, w)
				return
			}
			if k == lower && want.FixedSlots {
				h = p.fixSlots(want, h)
			}
			op := Op{Service: ipvs.Service{Key: want.Key}}
			switch k {
			case remove:
				op.Kind, op.Server.DestKey = DeleteServer, h.DestKey
			default:
				op.Kind, op.Server, op.OldServer = EditServer, *w, h
			}
			p.Ops = append(p.Ops, op)
		})
	}
}

// fixSlots gives a server that is about to get weight 0 the weight for its slots, and returns the result.
func (p *Plan) fixSlots(s *Service, have *ipvs.Destination) *ipvs.Destination {
	weight := s.Slots[have.DestKey]
	if weight == 0 || weight == have.Weight {
		return have
	}
	next := *have
	next.Weight = weight
	p.Ops = append(p.Ops, Op{Kind: EditServer, Service: ipvs.Service{Key: s.Key}, Server: next, OldServer: have})
	return &next
}

// sameService compares the effective settings. For a service that is not persistent, the kernel stores timeout and netmask as they were sent and ignores
// them; each tool sends different values.
func sameService(a, b *ipvs.Service) bool {
	x, y := *a, *b
	for _, s := range []*ipvs.Service{&x, &y} {
		s.Flags &= ipvs.SettableFlags
		if s.Flags&ipvs.Persistent == 0 {
			s.Timeout, s.Netmask = 0, 0
		}
	}
	return x == y
}

// sameServer compares the effective settings: of a tunnel only those that its type uses, and none if the server is not reached through a tunnel.
func sameServer(a, b *ipvs.Destination) bool {
	if *a == *b {
		return true
	}
	x, y := *a, *b
	for _, d := range []*ipvs.Destination{&x, &y} {
		if d.Forward != ipvs.Tunnel {
			d.TunnelType = ipvs.TunnelIPIP
		}
		if d.TunnelType != ipvs.TunnelGUE {
			d.TunnelPort = 0
		}
		if d.Forward != ipvs.Tunnel || d.TunnelType == ipvs.TunnelIPIP {
			d.TunnelFlags = 0
		}
	}
	return x == y
}

// Arrange deletes servers of s and adds them again until the kernel has them in the order of want; have is their current order. It does nothing if the
// two contain different servers.
func (p *Plan) Arrange(s *Service, have, want []ipvs.DestKey) {
	if len(have) != len(want) || slices.ContainsFunc(want, func(k ipvs.DestKey) bool { return !slices.Contains(have, k) || s.Find(k) == nil }) {
		return
	}
	stay := 0 // the first servers of want that are already in order; those added again follow them
	for _, k := range have {
		if stay < len(want) && k == want[stay] {
			stay++
		}
	}
	for _, k := range want[stay:] {
		p.Ops = append(p.Ops, Op{Kind: DeleteServer, Service: ipvs.Service{Key: s.Key}, Server: ipvs.Destination{DestKey: k}})
		p.addServer(s, s.Find(k))
	}
}
