package admission

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
)

// Pseudo-protocols for the destinations of packets without ports. IANA has reserved their numbers.
const (
	portless  = 253 // later fragments, and ICMP echo requests
	truncated = 255 // packets that end before their ports
)

// endpoint returns the last word in the key of a destination.
func endpoint(protocol uint8, port uint16) uint32 { return uint32(protocol)<<16 | uint32(port) }

// span assigns a value to a range of endpoints, including both ends.
type span struct{ first, last, value uint32 }

func portSpan(protocol uint8, r spec.PortRange, value uint32) span {
	return span{endpoint(protocol, r.First), endpoint(protocol, r.Last), value}
}

// address has the values for the endpoints of one address.
type address struct {
	own   []span // disjoint
	spare []span // where own has none; the narrowest one applies
}

// destinations collects the rows of a table whose keys are an address and an [endpoint].
type destinations map[netip.Addr]*address

func (d destinations) at(a netip.Addr) *address {
	if d[a] == nil {
		d[a] = new(address)
	}
	return d[a]
}

// addService assigns a value to the ports of a service.
func (d destinations) addService(s *service, value uint32) {
	a := d.at(s.vip)
	for _, r := range s.own {
		a.own = append(a.own, portSpan(s.protocol, r, value))
	}
	for _, r := range s.spare {
		a.spare = append(a.spare, portSpan(s.protocol, r, value))
	}
}

// addRest assigns a value to all endpoints of an address that get no other.
func (d destinations) addRest(vip netip.Addr, value uint32) {
	a := d.at(vip)
	a.spare = append(a.spare, span{0, endpoint(math.MaxUint8, math.MaxUint16), value})
}

// addHidden assigns a value to the packets for an address whose ports a filter cannot read, although the kernel might: truncated ones, and
// those with more extension headers than [tcfilter.Writer.Parse] skips.
func (d destinations) addHidden(vip netip.Addr, value uint32) {
	protocols := []uint8{truncated}
	if vip.Is6() {
		protocols = append(protocols, unix.IPPROTO_HOPOPTS, unix.IPPROTO_ROUTING, unix.IPPROTO_FRAGMENT, unix.IPPROTO_AH, unix.IPPROTO_DSTOPTS)
	}
	a := d.at(vip)
	for _, protocol := range protocols {
		a.spare = append(a.spare, portSpan(protocol, spec.PortRange{Last: math.MaxUint16}, value))
	}
}

func (d destinations) tables() tables {
	t := newTables(1)
	for _, vip := range slices.SortedFunc(maps.Keys(d), netip.Addr.Compare) {
		a := d[vip]
		slices.SortFunc(a.own, func(x, y span) int { return cmp.Compare(x.first, y.first) })
		slices.SortStableFunc(a.spare, func(x, y span) int { return cmp.Compare(x.last-x.first, y.last-y.first) })
		var edges []uint32
		for _, s := range slices.Concat(a.own, a.spare) {
			edges = append(edges, s.first, s.last+1)
		}
		slices.Sort(edges)
		for _, edge := range slices.Compact(edges) {
			t[familyOf(vip)].setFrom(append(appendAddress(nil, vip), edge), a.valueAt(edge))
		}
	}
	return t
}

// valueAt returns the value of an endpoint. Both lists must be sorted.
func (a *address) valueAt(at uint32) uint32 {
	i, _ := slices.BinarySearchFunc(a.own, at, func(s span, at uint32) int { return cmp.Compare(s.last, at) })
	if i < len(a.own) && a.own[i].first <= at {
		return a.own[i].value
	}
	for _, s := range a.spare {
		if s.first <= at && at <= s.last {
			return s.value
		}
	}
	return 0
}
