package keepalived

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/ipvs"
)

// serviceKeys returns the keys of the services in the kernel.
func (c *converter) serviceKeys(n *Node) ([]ipvs.Key, error) {
	switch n.arg(0) {
	case "group":
	case "fwmark":
		return addresses(n.Words[1:])
	default: // a range or a prefix length is ignored
		if a, _, cut := strings.Cut(strings.ReplaceAll(n.arg(0), "/", "-"), "-"); cut {
			n.approximate("only %s is used: ranges are for a virtual_server_group", a)
			return addresses(append([]string{a}, n.Words[2:]...))
		}
		return addresses(n.Words[1:])
	}
	g := c.groups[n.arg(1)]
	if g == nil {
		return nil, fmt.Errorf("unknown virtual_server_group %s", n.arg(1))
	}
	g.done()
	var all []ipvs.Key
	for _, line := range g.Block {
		keys, err := addresses(line.Words)
		if err != nil { // too many for the import
			line.refuse("%v", err)
			continue
		}
		line.done()
		all = append(all, keys...)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("virtual_server_group %s has no address", n.arg(1))
	}
	return all, nil
}

// validateGroup removes the lines of a virtual_server_group that keepalived ignores, and returns why it ignores the whole group.
func validateGroup(g *Node) string {
	families := map[ipvs.Family]bool{}
	g.skipIf(func(line *Node) string {
		validate := func(n *Node) (string, bool) { return portAt(n, 1) }
		if line.Words[0] == "fwmark" {
			validate = lenient(0, maxUnsigned)
		}
		why, accepted := validate(line)
		if !accepted {
			return why
		}
		if why != "" {
			g.remark(line, importer.Approximated, why)
		}
		keys, err := addresses(line.Words)
		if err == nil {
			families[keys[0].Family] = true
		} else if !errors.Is(err, errLargeRange) {
			return err.Error() + ", so keepalived ignores the line"
		}
		return ""
	})
	switch {
	case len(g.Block) == 0:
		return "it has no address, so keepalived ignores it"
	case len(families) == 3:
		return "it has IPv4, IPv6 and a firewall mark without a family, so keepalived ignores it"
	}
	return ""
}

var errLargeRange = fmt.Errorf("it has more than %d addresses", maxRange)

// host reads an address. What follows it as in a range is ignored.
func host(s string) (netip.Addr, error) {
	if i := strings.IndexAny(s, "-/"); i >= 0 {
		s = s[:i]
	}
	if strings.Contains(s, "%") {
		return netip.Addr{}, errors.New("keepalived accepts no zone")
	}
	return netip.ParseAddr(s)
}

// maxRange limits the number of addresses in one line.
const maxRange = 65536

// addresses reads "ADDRESS [PORT]", a range of addresses with a port, or "fwmark NUMBER".
func addresses(words []string) ([]ipvs.Key, error) {
	if len(words) == 0 {
		return nil, fmt.Errorf("an address is missing")
	}
	if words[0] == "fwmark" {
		if len(words) < 2 {
			return nil, fmt.Errorf("a firewall mark is missing")
		}
		mark, err := strconv.ParseUint(words[1], 10, 32)
		if err != nil || mark == 0 {
			return nil, fmt.Errorf("%q is not a firewall mark between 1 and 4294967295", words[1])
		}
		k := ipvs.Key{FWMark: uint32(mark)}
		if len(words) > 2 {
			switch words[2] {
			case "inet":
				k.Family = ipvs.IPv4
			case "inet6":
				k.Family = ipvs.IPv6
			default:
				return nil, fmt.Errorf("%q is neither inet nor inet6", words[2])
			}
		}
		return []ipvs.Key{k}, nil
	}
	port := uint64(0)
	if len(words) > 1 {
		var err error
		if port, err = strconv.ParseUint(words[1], 10, 16); err != nil {
			return nil, fmt.Errorf("%q is not a port", words[1])
		}
	}
	first, last, err := span(words[0])
	if err != nil {
		return nil, err
	}
	var keys []ipvs.Key
	for a := first; ; a = a.Next() {
		keys = append(keys, ipvs.Key{Family: ipvs.FamilyOf(a), Addr: a, Port: uint16(port)})
		if a == last || !a.IsValid() {
			return keys, nil
		}
		if len(keys) == maxRange {
			return nil, errLargeRange
		}
	}
}

// span reads an address, 192.0.2.3-10, 192.0.2.250-192.0.3.10 or 192.0.2.8/29.
func span(s string) (first, last netip.Addr, err error) {
	bad := func() (netip.Addr, netip.Addr, error) {
		return netip.Addr{}, netip.Addr{}, fmt.Errorf("%q is neither an address nor a range of them", s)
	}
	if p, err := netip.ParsePrefix(s); err == nil {
		if first = p.Addr(); first != p.Masked().Addr() {
			return first, first, fmt.Errorf("%s is not the first address of its network", s)
		}
		b := first.AsSlice()
		for i := p.Bits(); i < len(b)*8; i++ {
			b[i/8] |= 0x80 >> (i % 8)
		}
		last, _ = netip.AddrFromSlice(b)
		return first, last, nil
	}
	from, to, ranged := strings.Cut(s, "-")
	if first, err = netip.ParseAddr(from); err != nil {
		return bad()
	}
	if !ranged {
		return first, first, nil
	}
	if last, err = netip.ParseAddr(to); err != nil { // only its last part
		sep := "."
		if first.Is6() {
			sep = ":"
		}
		last, err = netip.ParseAddr(from[:strings.LastIndex(from, sep)+1] + to)
		if err != nil || last == first {
			return bad()
		}
	}
	if last.Less(first) || last.BitLen() != first.BitLen() {
		return bad()
	}
	return first, last, nil
}
