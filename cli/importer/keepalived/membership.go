package keepalived

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/ipvs"
)

// membership has what depends on the order of the lines in a virtual server. A server gets the forwarding method above it, and only
// without one the last one. The first line with an address family decides which servers need a tunnel.
type membership struct {
	family  ipvs.Family                // for firewall marks
	methods map[*Node]ipvs.Destination // of each real_server and sorry_server that has one of its own or above it
	last    ipvs.Destination           // for the others
}

func (m *membership) method(server *Node) ipvs.Destination {
	if d, ok := m.methods[server]; ok {
		return d
	}
	return m.last
}

// readMembership removes the servers that keepalived ignores from a virtual server, and returns an error if it ignores all of it.
func readMembership(n *Node, keys []ipvs.Key) (membership, error) {
	m := membership{methods: map[*Node]ipvs.Destination{}, last: ipvs.Destination{Forward: ipvs.Masq}}
	var family firstFamily
	if n.arg(0) != "group" {
		family.Family = keys[0].Family
	}
	mismatch := func(server *Node) string {
		a, _ := host(server.arg(0))
		if m.methods[server].Forward == ipvs.Tunnel || family.admits(ipvs.FamilyOf(a)) {
			return ""
		}
		return fmt.Sprintf("the virtual server is for %s, so keepalived ignores it, unless lb_kind TUN precedes it", family)
	}
	var sorry *Node
	hasMethod := false
	n.skipIf(func(b *Node) string {
		switch b.Words[0] {
		case "lb_kind", "lvs_method":
			m.last, hasMethod = method(b, m.last), true
		case "ip_family":
			b.done()
			if !family.admits(map[string]ipvs.Family{"inet": ipvs.IPv4, "inet6": ipvs.IPv6}[b.arg(0)]) {
				return fmt.Sprintf("the virtual server is for %s already, so keepalived ignores the line", family)
			}
		case "persistence_granularity":
			return granularityProblem(b, &family)
		case "sorry_server_lvs_method":
			if sorry == nil {
				return "no sorry_server precedes it, so keepalived ignores it"
			}
			m.methods[sorry] = method(b, m.methods[sorry])
		case "sorry_server", "real_server":
			m.readServer(b, hasMethod)
			if b.Words[0] == "real_server" {
				return mismatch(b)
			}
			sorry = b
		}
		return ""
	})
	if sorry != nil {
		why := mismatch(sorry)
		n.skipIf(func(b *Node) string {
			if b.Words[0] == "sorry_server" {
				return why
			}
			return ""
		})
	}
	if n.find("real_server") == nil {
		return m, errors.New("it has no real_server, and keepalived ignores it, too")
	}
	if family.Family == 0 && n.arg(0) != "group" {
		family.Family = sharedFamily(n)
	}
	for _, k := range keys {
		if k.Family != 0 && cmp.Or(family.Family, k.Family) != k.Family {
			return m, fmt.Errorf("it is for %s, but its group has other addresses, so keepalived ignores it", family)
		}
		m.family = cmp.Or(m.family, k.Family)
	}
	m.family = cmp.Or(family.Family, m.family, ipvs.IPv4)
	return m, nil
}

// readServer records the method of a server. inherits is set if the virtual server has one above it.
func (m *membership) readServer(server *Node, inherits bool) {
	if inherits {
		m.methods[server] = m.last
	}
	for _, own := range server.Block {
		if own.Words[0] == "lvs_method" {
			m.methods[server] = method(own, m.methods[server])
		}
	}
}

// sharedFamily returns IPv6 if all servers have that family, and otherwise IPv4.
func sharedFamily(virtual *Node) ipvs.Family {
	if slices.ContainsFunc(virtual.Block, func(b *Node) bool {
		return strings.HasSuffix(b.Words[0], "_server") && !strings.Contains(b.arg(0), ":")
	}) {
		return ipvs.IPv4
	}
	return ipvs.IPv6
}

// granularityProblem returns why keepalived ignores a persistence_granularity. A valid one decides the address family.
func granularityProblem(n *Node, family *firstFamily) string {
	own := ipvs.IPv6
	if strings.Contains(n.arg(0), ".") {
		own = ipvs.IPv4
	}
	if cmp.Or(family.Family, own) == ipvs.IPv6 {
		if why, accepted := integer(1, 128)(n); !accepted {
			return why
		}
	} else if _, err := netip.ParseAddr(n.arg(0)); err != nil && own == ipvs.IPv4 {
		return "not a netmask, so keepalived ignores the line"
	}
	family.admits(own)
	return ""
}

// method reads "NAT", "DR" or "TUN [type {ipip|gue port NUM|gre} [nocsum|csum|remcsum]]". If an option is wrong, the method applies
// nevertheless, with the previous options.
func method(n *Node, previous ipvs.Destination) ipvs.Destination {
	n.done()
	d, err := tunnel(n.Words[2:])
	if err != nil {
		n.approximate("%v: keepalived uses the method, and ignores its options", err)
		d = previous
	}
	d.Forward = map[string]ipvs.Forward{"NAT": ipvs.Masq, "DR": ipvs.DirectRoute, "TUN": ipvs.Tunnel}[n.arg(0)]
	if d.Forward != ipvs.Tunnel {
		return ipvs.Destination{Forward: d.Forward}
	}
	return d
}

func tunnel(words []string) (d ipvs.Destination, err error) {
	for i := 0; i < len(words); i++ {
		value := ""
		if i+1 < len(words) {
			value = words[i+1]
		}
		switch words[i] {
		case "type":
			t, ok := map[string]ipvs.TunnelType{"ipip": ipvs.TunnelIPIP, "gue": ipvs.TunnelGUE, "gre": ipvs.TunnelGRE}[value]
			if !ok {
				return d, fmt.Errorf("%q is not ipip, gue or gre", value)
			}
			d.TunnelType = t
			i++
		case "port":
			port, err := strconv.ParseUint(value, 10, 16)
			if err != nil || port == 0 {
				return d, fmt.Errorf("%q is not a port", value)
			}
			d.TunnelPort = uint16(port)
			i++
		case "nocsum":
			d.TunnelFlags = 0
		case "csum":
			d.TunnelFlags = ipvs.TunnelChecksum
		case "remcsum":
			d.TunnelFlags = ipvs.TunnelRemoteChecksum
		default:
			return d, fmt.Errorf("%q is not a tunnel option", words[i])
		}
	}
	switch {
	case (d.TunnelType == ipvs.TunnelGUE) != (d.TunnelPort != 0):
		return d, errors.New("a tunnel of type gue needs a port, and other types have none")
	case d.TunnelType == ipvs.TunnelIPIP && d.TunnelFlags != 0, d.TunnelType == ipvs.TunnelGRE &&
		d.TunnelFlags == ipvs.TunnelRemoteChecksum:
		return d, errors.New("a tunnel of this type has no such checksum")
	}
	return d, nil
}
