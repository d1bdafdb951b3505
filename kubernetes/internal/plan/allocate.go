package plan

import (
	"fmt"
	"hash/fnv"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/internal/conf/iprange"
)

const usedByHost = "is used by another host"

// allocator assigns addresses. The statuses are the record, so a lost or stale source changes no address.
type allocator struct {
	ranges    []netip.Prefix
	holders   map[netip.Addr][]*claim
	nodes     map[netip.Addr]bool
	unusable  map[netip.Addr]string // why an address cannot be served, even if a status has it
	occupied  map[netip.Addr]string // why an address is not assigned anew
	requested map[netip.Addr]bool   // never assigned without a request
	exhausted map[netip.Prefix]bool
}

// allocate sets the addresses of claims, which are in the order of their priority.
func allocate(in *Input, claims []*claim) {
	a, named := newAllocator(in), namedRanges(in)
	for _, c := range claims {
		for _, address := range a.withoutNodes(c.Status) {
			a.keep(c, address)
		}
		c.recorded = maps.Clone(c.assigned)
		c.checkRestrictions(in.ClientLists)
		c.adoptForeignRequest()
		c.selectRanges(named)
		for _, address := range slices.Concat(slices.Collect(maps.Values(c.requested)), c.ExternalIPs) {
			a.requested[address] = true
		}
	}
	for _, c := range claims {
		for _, s := range c.running { // a predecessor has written the source, but not the status
			if !c.withheld[familyOf(s.Address)] && a.obstacle(c, s.Address) == "" {
				a.keep(c, s.Address)
			}
		}
	}
	for _, c := range claims {
		a.grantRequests(c)
	}
	for _, c := range claims {
		a.assignFree(c)
		a.finish(c)
	}
}

// namedRanges returns the addresses of the source by the names of their ranges. "" has those for Services that ask for none.
func namedRanges(in *Input) map[string][]netip.Prefix {
	out := map[string][]netip.Prefix{"": in.Ranges}
	for _, r := range in.Settings.Ranges {
		out[r.Name] = iprange.Intersect(in.Ranges, r.Addresses)
		if !r.AutoAssign {
			out[""] = iprange.Subtract(out[""], r.Addresses)
		}
	}
	return out
}

func newAllocator(in *Input) *allocator {
	a := &allocator{ranges: in.Ranges, holders: make(map[netip.Addr][]*claim), nodes: make(map[netip.Addr]bool),
		unusable: make(map[netip.Addr]string), occupied: make(map[netip.Addr]string), requested: make(map[netip.Addr]bool),
		exhausted: make(map[netip.Prefix]bool)}
	mark := func(reasons map[netip.Addr]string, why string, addresses ...netip.Addr) {
		for _, address := range addresses {
			reasons[address] = max(reasons[address], why) // independent of the order
		}
	}
	mark(a.unusable, usedByHost, in.InUse...)
	mark(a.unusable, "is used by the specification", in.Reserved...)
	mark(a.unusable, "belongs to a director", in.Directors...)
	for _, n := range in.Nodes {
		mark(a.unusable, "belongs to node "+n.Name, slices.Concat(n.Internal, n.External)...)
		for _, address := range slices.Concat(n.Internal, n.External) {
			a.nodes[address] = true
		}
	}
	for _, p := range in.Networks {
		if hostBits(p) > 1 {
			mark(a.occupied, "is the address of its subnet", p.Masked().Addr())
		}
		if hostBits(p) > 1 && p.Addr().Is4() {
			mark(a.occupied, "is a broadcast address", iprange.Last(p))
		}
	}
	for _, s := range in.Services {
		if !s.Managed {
			mark(a.occupied, "is used by Service "+s.String(), slices.Concat(s.Status, s.ExternalIPs)...)
		}
	}
	return a
}

// withoutNodes removes the addresses of nodes from a status, which the load balancer of k3s leaves there. Such a status can also have
// nodes that no longer exist.
func (a *allocator) withoutNodes(status []netip.Addr) []netip.Addr {
	foreign := func(address netip.Addr) bool { return !within(a.ranges, address) }
	if !slices.ContainsFunc(status, func(address netip.Addr) bool { return a.nodes[address] && foreign(address) }) {
		return status
	}
	return slices.DeleteFunc(slices.Clone(status), foreign)
}

// keep leaves an address with a Service, unless another one holds it with the same port and they have never shared it. An address that the
// Service gives up stays reserved, until a later plan no longer finds it in the status.
func (a *allocator) keep(c *claim, address netip.Addr) {
	if slices.ContainsFunc(a.holders[address], func(h *claim) bool {
		return h == c || c.commonPort(h) != "" && !c.sharesWith(h) && (!c.runsAt(address) || !h.runsAt(address))
	}) {
		return
	}
	a.holders[address] = append(a.holders[address], c)
	if f := familyOf(address); c.lacks(f) {
		c.assigned[f] = address
	}
}

func (a *allocator) assign(c *claim, address netip.Addr) {
	if !slices.Contains(a.holders[address], c) {
		a.holders[address] = append(a.holders[address], c)
	}
	c.assigned[familyOf(address)] = address
}

// unservable returns why the source cannot have an address; "" if it can.
func (a *allocator) unservable(address netip.Addr) string {
	if !within(a.ranges, address) {
		return fmt.Sprintf("is outside of the addresses of the source, %v", a.ranges)
	}
	return a.unusable[address]
}

// obstacle returns why a Service cannot get an address; "" if it can.
func (a *allocator) obstacle(c *claim, address netip.Addr) string {
	for _, holder := range a.holders[address] {
		switch {
		case holder == c:
		case c.commonPort(holder) != "":
			return fmt.Sprintf("is used by Service %s, which also has port %s", holder, c.commonPort(holder))
		case !c.sharesWith(holder):
			return fmt.Sprintf("is used by Service %s: to share it, give both the same annotation %s", holder, SharingAnnotation)
		}
	}
	if why := a.unservable(address); why != "" {
		return why
	}
	return a.occupied[address]
}

// grantRequests assigns the requested addresses. If one is not available, a Service keeps the address in its status.
func (a *allocator) grantRequests(c *claim) {
	for _, f := range c.Families {
		address := c.requested[f]
		if !address.IsValid() || address == c.assigned[f] || c.withheld[f] {
			continue
		}
		why := a.obstacle(c, address)
		if why == "" {
			a.assign(c, address)
			continue
		}
		c.warn("the requested address %s %s", address, why)
		c.assigned[f] = c.recorded[f]
	}
}

// assignFree assigns addresses to the families without a request.
func (a *allocator) assignFree(c *claim) {
	for _, f := range c.Families {
		if !c.lacks(f) || c.withheld[f] || c.requested == nil || c.requested[f].IsValid() {
			continue
		}
		ranges := slices.DeleteFunc(slices.Clone(c.ranges), func(p netip.Prefix) bool { return familyOf(p.Addr()) != f })
		address := a.findShared(c, f)
		if !address.IsValid() {
			address = a.findFree(c, ranges)
		}
		switch {
		case address.IsValid():
			a.assign(c, address)
		case len(ranges) > 0:
			c.warn("no %s address is free in %v: delete a Service, or add a range to the source", f, ranges)
		case c.rangeName != "":
			c.warn("the range %s has no %s addresses within the source's addresses, %v", c.rangeName, f, a.ranges)
		case hasFamily(a.ranges, f):
			c.warn("no %s range has auto_assign: choose one with the annotation %s", f, RangeAnnotation)
		default:
			c.warn("the source has no %s addresses: add a range to it in the specification", f)
		}
	}
}

// findShared returns the lowest address of other Services that c may share.
func (a *allocator) findShared(c *claim, f Family) (found netip.Addr) {
	if !c.admits(c.Service) {
		return found
	}
	for address, holders := range a.holders {
		inRange := c.rangeName == "" || within(c.ranges, address)
		inUse := slices.ContainsFunc(holders, func(h *claim) bool { return h.assigned[f] == address })
		if inUse && inRange && (!found.IsValid() || address.Less(found)) && a.obstacle(c, address) == "" {
			found = address
		}
	}
	return found
}

// findFree searches from a hash of the name, so that a Service that is created again usually gets the same address.
func (a *allocator) findFree(c *claim, ranges []netip.Prefix) netip.Addr {
	for _, p := range ranges {
		if a.exhausted[p] {
			continue
		}
		size := uint64(1) << min(hostBits(p), 32)
		start := uint64(hash(c.String()))
		for i := range size {
			address := nth(p, (start+i)%size)
			if len(a.holders[address]) == 0 && !a.requested[address] && a.obstacle(c, address) == "" {
				return address
			}
		}
		a.exhausted[p] = true
	}
	return netip.Addr{}
}

// finish decides which addresses of a Service are served. One that requires both families gets no new address without the other.
func (a *allocator) finish(c *claim) {
	if c.RequireAll && slices.ContainsFunc(c.Families, c.lacks) {
		for f, address := range c.assigned {
			if address != c.recorded[f] {
				a.holders[address] = slices.DeleteFunc(a.holders[address], func(h *claim) bool { return h == c })
				clear(a.exhausted)
			}
		}
		c.assigned = c.recorded
	}
	for _, address := range c.addresses() {
		if c.closed[familyOf(address)] {
			continue
		}
		switch why := a.unservable(address); why {
		case "":
			c.served = append(c.served, address)
		case usedByHost:
			c.warn("%s is not served, because it %s: the directors take over as soon as that stops answering for it", address, why)
		default:
			c.warn("%s is not served, because it %s: correct that, or request another address", address, why)
		}
	}
}

func hostBits(p netip.Prefix) int { return p.Addr().BitLen() - p.Bits() }

// nth returns the address with the number n in a range.
func nth(p netip.Prefix, n uint64) netip.Addr {
	b := p.Masked().Addr().AsSlice()
	for i := len(b) - 1; n > 0; i, n = i-1, n>>8 {
		b[i] |= byte(n)
	}
	address, _ := netip.AddrFromSlice(b)
	return address
}

func hash(text string) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(text))
	return h.Sum32()
}
