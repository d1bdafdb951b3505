package keepalived

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/ipvs"
)

// virtualServer makes one service, or one for each address of a virtual_server_group.
func (c *converter) virtualServer(n *Node) {
	title := strings.Join(n.Words, " ")
	omit := func(why string) {
		n.refuse("%s", why)
		c.out.Omit(n.At, title, why)
	}
	keys, err := c.serviceKeys(n)
	if err == nil && firstServer(n) == "" {
		err = errors.New("it has no real_server, and keepalived ignores it, too")
	}
	if err != nil {
		omit(err.Error())
		return
	}
	n.done()
	s := importer.Service{From: n.At, Title: title}
	c.scheduling(n, &s.Service)
	forward := method(n, ipvs.Destination{Forward: ipvs.Masq}, "lb_kind", "lvs_method")
	family := family(n)
	for i := range keys {
		k := &keys[i]
		if k.Protocol = protocol(n); k.FWMark != 0 {
			k.Protocol = 0 // the mark matches packets of any protocol
			if k.Family == 0 {
				k.Family = family
			}
		}
		one := s
		one.Key = *k
		settle(n, &one.Service)
		one.Netmask = granularity(n.get("persistence_granularity"), k.Family)
		kept := c.servers(n, &one.Service, forward)
		if name := n.get("snmp_name"); name != nil && len(keys) == 1 {
			one.Name = name.arg(0)
		}
		if one.Name == "" {
			one.Name = one.Key.String()
		}
		known(n, virtualKeywords)
		if i == 0 {
			one.Report, one.Servers = reports(n, kept)
		}
		if c.merge(n, &one) {
			continue
		}
		c.keys[one.Key] = len(c.out.Services)
		c.out.Services = append(c.out.Services, one)
	}
}

// reports returns the notes of a virtual server, and the notes of each remaining real server.
func reports(n *Node, kept []*Node) (own importer.Report, servers []importer.Report) {
	rest := *n
	rest.Block = slices.DeleteFunc(slices.Clone(n.Block), func(b *Node) bool { return slices.Contains(kept, b) })
	for _, r := range kept {
		servers = append(servers, r.notes(nil))
	}
	return rest.notes(nil), servers
}

// merge adds the real servers of a virtual server to an earlier one with the same key, as keepalived does,
// and the other settings of the later one have no effect.
func (c *converter) merge(n *Node, s *importer.Service) bool {
	at, again := c.keys[s.Key]
	if !again {
		return false
	}
	first := &c.out.Services[at]
	n.approximate("%s has %s already: its real servers are added to that service, and its other settings are ignored", first.From, s.Key)
	for i, d := range s.RealServers {
		if slices.ContainsFunc(first.RealServers, func(o spec.RealServer) bool { return o.DestKey == d.DestKey }) {
			continue
		}
		first.Servers = append(first.Servers, make([]importer.Report, len(first.RealServers)-len(first.Servers))...)
		first.RealServers = append(first.RealServers, d)
		var notes importer.Report
		if i < len(s.Servers) {
			notes = s.Servers[i]
		}
		if !slices.Equal(s.Checks, first.Checks) {
			lost := importer.Note{Place: n.At, Outcome: importer.NotTranslated, What: s.Title,
				Why: "its real servers are checked like the others of the service"}
			notes, c.out.Report = append(notes, lost), append(c.out.Report, lost)
		}
		first.Servers = append(first.Servers, notes)
	}
	c.out.Omit(n.At, s.Title, fmt.Sprintf("%s has %s already: its real servers are in that service", first.From, s.Key))
	return true
}

func firstServer(n *Node) string {
	for _, b := range n.Block {
		if b.Words[0] == "real_server" {
			return b.arg(0)
		}
	}
	return ""
}

// family returns the address family of a service by firewall mark: the configured one, or the family of the first real server without a
// tunnel.
func family(n *Node) ipvs.Family {
	if f := n.get("ip_family"); f != nil {
		switch f.arg(0) {
		case "inet":
			return ipvs.IPv4
		case "inet6":
			return ipvs.IPv6
		}
		f.refuse("neither inet nor inet6")
	}
	if a, err := host(firstServer(n)); err == nil {
		return ipvs.FamilyOf(a)
	}
	return ipvs.IPv4
}

// protocol is UDP where none is written, as in keepalived since 1.4.
func protocol(vs *Node) ipvs.Protocol {
	n := vs.get("protocol")
	if n == nil {
		if vs.arg(0) != "fwmark" {
			vs.approximate("it has no protocol; assuming UDP, as keepalived does")
		}
		return ipvs.UDP
	}
	switch strings.ToUpper(n.arg(0)) {
	case "TCP":
		return ipvs.TCP
	case "SCTP":
		return ipvs.SCTP
	case "UDP":
	default:
		n.refuse("%q is not TCP, UDP or SCTP; assuming UDP", n.arg(0))
	}
	return ipvs.UDP
}

// settle applies the corrections that keepalived makes after it has read a virtual server.
func settle(n *Node, s *spec.Service) {
	if s.FWMark != 0 {
		return
	}
	if s.Flags&ipvs.OnePacket != 0 && s.Protocol != ipvs.UDP {
		n.get("ops").approximate("it is for UDP only, and has no effect here")
		s.Flags &^= ipvs.OnePacket
	}
	if s.Port == 0 && s.Flags&ipvs.Persistent == 0 {
		n.approximate("a virtual server without a port is persistent: %d s", defaultPersistence)
		s.Flags, s.Timeout = s.Flags|ipvs.Persistent, defaultPersistence
	}
}

// attainable limits the quorum to the weight of all real servers, and the hysteresis to less than the quorum.
func attainable(n *Node, s *spec.Service) {
	h := &s.Health
	total := uint32(0)
	for i := range s.RealServers {
		total += s.RealServers[i].Weight
	}
	if total = max(total, 1); h.Quorum > total {
		n.get("quorum").approximate("it is %d, the weight of all real servers", total)
		h.Quorum = total
	}
	if h.Hysteresis >= h.Quorum {
		n.get("hysteresis").approximate("it is %d, as it must be below the quorum", h.Quorum-1)
		h.Hysteresis = h.Quorum - 1
	}
}

// defaultPersistence is the value of persistence_timeout without an argument, in seconds.
const defaultPersistence = 360

// scheduling reads the scheduler and the persistence. As in keepalived, the order matters: flags apply to the scheduler above them, and
// an invalid value leaves the previous one in place.
func (c *converter) scheduling(n *Node, s *spec.Service) {
	s.Scheduler = "wlc"
	for _, b := range n.Block {
		switch key := b.Words[0]; key {
		case "lb_algo", "lvs_sched":
			if !slices.Contains(spec.Schedulers, b.arg(0)) {
				b.approximate("no such scheduler: keepalived ignores the line, and %s is used", s.Scheduler)
				continue
			}
			s.Scheduler = b.arg(0)
		case "flag-1", "flag-2", "flag-3", "sh-port", "sh-fallback", "mh-port", "mh-fallback":
			if of, _, _ := strings.Cut(key, "-"); of != "flag" && of != s.Scheduler {
				b.approximate("it is for the scheduler %s, and has no effect on %s", of, s.Scheduler)
				continue
			}
			f, _ := spec.SchedulerFlag(key)
			s.Flags |= f
		case "ops":
			s.Flags |= ipvs.OnePacket
		case "persistence_timeout":
			if b.arg(0) == "" {
				s.Timeout = defaultPersistence
			} else if strings.Trim(b.arg(0), "0") == "" {
				b.mark(importer.Translated, "0 is not a valid value, and has no effect")
			} else if t := b.number(1, 31*24*3600, 0); t > 0 {
				s.Timeout = uint32(t)
			}
		case "persistence_granularity":
			if s.Timeout == 0 {
				s.Timeout = defaultPersistence
			}
		case "persistence_engine":
			s.PE = b.arg(0)
		default:
			continue
		}
		b.done()
	}
	if s.Timeout > 0 {
		s.Flags |= ipvs.Persistent
	}
}

func granularity(n *Node, family ipvs.Family) uint8 {
	if n == nil {
		return uint8(family.Bits())
	}
	mask, err := netip.ParseAddr(n.arg(0))
	if family == ipvs.IPv6 || err != nil || !mask.Is4() {
		if family == ipvs.IPv4 {
			n.approximate("keepalived expects a mask such as 255.255.255.0 here; assuming a prefix length")
		}
		return uint8(n.number(1, int64(family.Bits()), int64(family.Bits())))
	}
	b := mask.As4()
	ones := bits.LeadingZeros32(^binary.BigEndian.Uint32(b[:]))
	if ones == 0 || ones != bits.OnesCount32(binary.BigEndian.Uint32(b[:])) {
		n.refuse("not a valid netmask; persistence applies to each address")
		return 32
	}
	return uint8(ones)
}

// method reads the last valid forwarding method of a block: "NAT", "DR" or "TUN [type {ipip|gue port NUM|gre} [nocsum|csum|remcsum]]".
func method(block *Node, def ipvs.Destination, keys ...string) ipvs.Destination {
	for _, n := range block.Block {
		if !slices.Contains(keys, n.Words[0]) {
			continue
		}
		n.done()
		forward, ok := map[string]ipvs.Forward{"NAT": ipvs.Masq, "DR": ipvs.DirectRoute, "TUN": ipvs.Tunnel}[n.arg(0)]
		if !ok {
			n.approximate("not NAT, DR or TUN: keepalived ignores the line")
			continue
		}
		d, err := tunnel(n.Words[2:])
		if err != nil {
			n.approximate("%v: keepalived ignores the line", err)
			continue
		}
		d.Forward = forward
		def = d
	}
	return def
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
	case d.TunnelType == ipvs.TunnelIPIP && d.TunnelFlags != 0, d.TunnelType == ipvs.TunnelGRE && d.TunnelFlags == ipvs.TunnelRemoteChecksum:
		return d, errors.New("a tunnel of this type has no such checksum")
	}
	return d, nil
}
