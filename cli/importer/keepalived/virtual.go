package keepalived

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/bits"
	"net/netip"
	"slices"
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
	var members membership
	if err == nil {
		members, err = readMembership(n, keys)
	}
	if err != nil {
		omit(err.Error())
		return
	}
	n.done()
	s := importer.Service{From: n.At, Title: title}
	c.scheduling(n, &s.Service)
	if slices.ContainsFunc(keys, func(k ipvs.Key) bool { return k.FWMark == 0 && k.Port == 0 }) && s.Flags&ipvs.Persistent == 0 {
		n.approximate("a virtual server without a port is persistent: %d s", defaultPersistence)
		s.Flags, s.Timeout = s.Flags|ipvs.Persistent, defaultPersistence
	}
	for i := range keys {
		k := &keys[i]
		if k.FWMark == 0 {
			k.Protocol = protocol(n)
		} else {
			n.get("protocol") // the mark matches packets of any protocol
			k.Family = cmp.Or(k.Family, members.family)
		}
		one := s
		one.Key = *k
		settle(n, &one.Service)
		one.Netmask = granularity(n.get("persistence_granularity"), k.Family)
		if at, again := c.keys[one.Key]; again { // the persistence of the first one decides whether the ports of servers apply
			one.Flags = c.out.Services[at].Flags
		}
		kept := c.servers(n, &one.Service, members)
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
	rest.Block = nil
	for _, b := range n.Block { // kept has the same order
		if len(servers) < len(kept) && b == kept[len(servers)] {
			servers = append(servers, b.notes(nil))
		} else {
			rest.Block = append(rest.Block, b)
		}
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
		var notes importer.Report
		if i < len(s.Servers) {
			notes = s.Servers[i]
		}
		if !slices.Equal(s.Checks, first.Checks) {
			lost := importer.Note{Place: n.At, Outcome: importer.NotTranslated, What: s.Title,
				Why: "its real servers are checked like the others of the service"}
			notes, c.out.Report = append(notes, lost), append(c.out.Report, lost)
		}
		if slices.ContainsFunc(first.RealServers, func(o spec.RealServer) bool { return o.DestKey == d.DestKey }) {
			continue
		}
		first.Servers = append(first.Servers, make([]importer.Report, len(first.RealServers)-len(first.Servers))...)
		first.RealServers, first.Servers = append(first.RealServers, d), append(first.Servers, notes)
	}
	c.out.Omit(n.At, s.Title, fmt.Sprintf("%s has %s already: its real servers are in that service", first.From, s.Key))
	return true
}

// protocol is UDP where none is written, as in keepalived since 1.4.
func protocol(vs *Node) ipvs.Protocol {
	n := vs.get("protocol")
	switch {
	case n == nil:
		vs.approximate("it has no protocol; assuming UDP, as keepalived does")
	case n.arg(0) == "TCP":
		return ipvs.TCP
	case n.arg(0) == "SCTP":
		return ipvs.SCTP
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
	for _, b := range n.Block {
		switch key := b.Words[0]; key {
		case "lb_algo", "lvs_sched":
			s.Scheduler = b.arg(0)
		case "flag-1", "flag-2", "flag-3", "sh-port", "sh-fallback", "mh-port", "mh-fallback":
			if of, _, _ := strings.Cut(key, "-"); of != "flag" && of != s.Scheduler {
				b.approximate("it only has an effect after lb_algo %s", of)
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
				b.approximate("keepalived ignores the line, as 0 is not a valid value: remove it")
			} else {
				s.Timeout = uint32(b.number(1, 31*24*3600, 0))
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
	s.Scheduler = cmp.Or(s.Scheduler, "wlc")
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
