package plan

import (
	"fmt"
	"hash/fnv"
	"maps"
	"net/netip"
	"slices"
)

// allocator assigns addresses. The statuses are the record, so a lost or stale source changes no address.
type allocator struct {
	ranges    []netip.Prefix
	holders   map[netip.Addr]*claim
	unusable  map[netip.Addr]string // why an address cannot be served, even if a status has it
	occupied  map[netip.Addr]string // why an address is not assigned anew
	requested map[netip.Addr]bool   // never assigned without a request
	exhausted map[Family]bool
}

// allocate sets the addresses of claims, which are in the order of their priority.
func allocate(in *Input, claims []*claim) {
	a := newAllocator(in, claims)
	for _, c := range claims {
		for _, address := range c.Status {
			a.keep(c, address)
		}
		c.recorded = maps.Clone(c.assigned)
	}
	for _, c := range claims {
		for _, address := range c.inSource { // a predecessor has written the source, but not the status
			if a.obstacle(c, address) == "" {
				a.keep(c, address)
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

func newAllocator(in *Input, claims []*claim) *allocator {
	a := &allocator{ranges: in.Ranges, holders: make(map[netip.Addr]*claim), unusable: make(map[netip.Addr]string),
		occupied: make(map[netip.Addr]string), requested: make(map[netip.Addr]bool), exhausted: make(map[Family]bool)}
	mark := func(reasons map[netip.Addr]string, why string, addresses ...netip.Addr) {
		for _, address := range addresses {
			reasons[address] = max(reasons[address], why) // independent of the order
		}
	}
	mark(a.unusable, "is used by another host", in.InUse...)
	mark(a.unusable, "is used by the specification", in.Reserved...)
	mark(a.unusable, "belongs to a director", in.Directors...)
	for _, n := range in.Nodes {
		mark(a.unusable, "belongs to node "+n.Name, slices.Concat(n.Internal, n.External)...)
	}
	for _, p := range in.Networks {
		if hostBits(p) > 1 {
			mark(a.occupied, "is the address of its subnet", p.Masked().Addr())
		}
		if hostBits(p) > 1 && p.Addr().Is4() {
			mark(a.occupied, "is a broadcast address", nth(p, 1<<hostBits(p)-1))
		}
	}
	for _, s := range in.Services {
		if !s.Managed {
			mark(a.occupied, "is used by Service "+s.String(), slices.Concat(s.Status, s.ExternalIPs)...)
		}
	}
	for _, c := range claims {
		for _, address := range slices.Concat(slices.Collect(maps.Values(c.requested)), c.ExternalIPs) {
			a.requested[address] = true
		}
	}
	return a
}

// keep leaves an address with a Service unless another one holds it. An address that the Service gives up stays reserved, until a later
// plan no longer finds it in the status.
func (a *allocator) keep(c *claim, address netip.Addr) {
	if a.holders[address] != nil {
		return
	}
	a.holders[address] = c
	if f := familyOf(address); c.lacks(f) {
		c.assigned[f] = address
	}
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
	if holder := a.holders[address]; holder != nil && holder != c {
		return "is used by Service " + holder.String()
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
		if !address.IsValid() || address == c.assigned[f] {
			continue
		}
		why := a.obstacle(c, address)
		if why == "" {
			a.holders[address], c.assigned[f] = c, address
			continue
		}
		c.warn("the requested address %s %s", address, why)
		c.assigned[f] = c.recorded[f]
	}
}

// assignFree assigns addresses to the families without a request.
func (a *allocator) assignFree(c *claim) {
	for _, f := range c.Families {
		if !c.lacks(f) || c.requested == nil || c.requested[f].IsValid() {
			continue
		}
		ranges := slices.DeleteFunc(slices.Clone(a.ranges), func(p netip.Prefix) bool { return familyOf(p.Addr()) != f })
		address := a.findFree(c, f, ranges)
		switch {
		case address.IsValid():
			a.holders[address], c.assigned[f] = c, address
		case len(ranges) == 0:
			c.warn("the source has no %s addresses: add a range to it in the specification", f)
		default:
			c.warn("no %s address is free in %v: delete a Service, or add a range to the source", f, ranges)
		}
	}
}

// findFree searches from a hash of the name, so that a Service that is created again usually gets the same address.
func (a *allocator) findFree(c *claim, f Family, ranges []netip.Prefix) netip.Addr {
	if a.exhausted[f] {
		return netip.Addr{}
	}
	for _, p := range ranges {
		size := uint64(1) << min(hostBits(p), 32)
		start := uint64(hash(c.String()))
		for i := range size {
			address := nth(p, (start+i)%size)
			if a.holders[address] == nil && !a.requested[address] && a.obstacle(c, address) == "" {
				return address
			}
		}
	}
	a.exhausted[f] = true
	return netip.Addr{}
}

// finish decides which addresses of a Service are served. One that requires both families gets no new address without the other.
func (a *allocator) finish(c *claim) {
	if c.RequireAll && slices.ContainsFunc(c.Families, c.lacks) {
		for f, address := range c.assigned {
			if address != c.recorded[f] {
				delete(a.holders, address)
				a.exhausted[f] = false
			}
		}
		c.assigned = c.recorded
	}
	for _, address := range c.addresses() {
		if why := a.unservable(address); why != "" {
			c.warn("%s is not served, because it %s: correct that, or request another address", address, why)
		} else {
			c.served = append(c.served, address)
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
