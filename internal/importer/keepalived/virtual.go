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

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/importer"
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

// reports returns the notes of a virtual server, and separately those of each real server that was kept.
func reports(n *Node, kept []*Node) (own importer.Report, servers []importer.Report) {
	rest := *n
	rest.Block = slices.DeleteFunc(slices.Clone(n.Block), func(b *Node) bool { return slices.Contains(kept, b) })
	for _, r := range kept {
		servers = append(servers, r.notes(nil))
	}
	return rest.notes(nil), servers
}

// merge adds the real servers of a virtual server to an earlier one that the kernel finds by the same key: so does keepalived,
// and the other settings of the later one have no effect.
func (c *converter) merge(n *Node, s *importer.Service) bool {
	at, again := c.keys[s.Key]
	if !again {
		return false
	}
	first := &c.out.Services[at]
	n.approximate("%s has %s already: its real servers are added there, without other settings", first.From, s.Key)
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
			notes = append(notes, importer.Note{Place: n.At, Outcome: importer.Approximated, What: s.Title,
				Why: "it is checked like the other real servers of the service"})
		}
		first.Servers = append(first.Servers, notes)
	}
	c.out.Omit(n.At, s.Title, fmt.Sprintf("%s has %s already: its real servers are there", first.From, s.Key))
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

// family returns the address family of a service by firewall mark: the configured one, or that of the first real server without a tunnel.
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

// serviceKeys are what the kernel finds the services by.
func (c *converter) serviceKeys(n *Node) ([]ipvs.Key, error) {
	switch n.arg(0) {
	case "group":
	case "fwmark":
		return addresses(n.Words[1:])
	default: // a range or a prefix length is ignored
		if a, _, cut := strings.Cut(strings.ReplaceAll(n.arg(0), "/", "-"), "-"); cut {
			n.approximate("only %s is meant: ranges are for a virtual_server_group", a)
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
		if err != nil {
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

// host reads an address. What follows it as in a range is ignored.
func host(s string) (netip.Addr, error) {
	if i := strings.IndexAny(s, "-/"); i >= 0 {
		s = s[:i]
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
			return nil, fmt.Errorf("%s is more than %d addresses", words[0], maxRange)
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
			return first, first, fmt.Errorf("%s is not the first address of its network: keepalived ignores it", s)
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
		if last, err = netip.ParseAddr(from[:strings.LastIndex(from, sep)+1] + to); err != nil {
			return bad()
		}
	}
	if last.Less(first) || last.BitLen() != first.BitLen() {
		return bad()
	}
	return first, last, nil
}

// protocol is UDP where none is written, as in keepalived since 1.4.
func protocol(vs *Node) ipvs.Protocol {
	n := vs.get("protocol")
	if n == nil {
		if vs.arg(0) != "fwmark" {
			vs.approximate("it names no protocol: keepalived takes UDP then, and so does this")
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
		n.refuse("%q is none of TCP, UDP and SCTP: UDP is taken", n.arg(0))
	}
	return ipvs.UDP
}

// settle corrects what keepalived corrects when it has read a virtual server.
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
			n.approximate("keepalived reads a mask such as 255.255.255.0 here: the prefix length is meant")
		}
		return uint8(n.number(1, int64(family.Bits()), int64(family.Bits())))
	}
	b := mask.As4()
	ones := bits.LeadingZeros32(^binary.BigEndian.Uint32(b[:]))
	if ones == 0 || ones != bits.OnesCount32(binary.BigEndian.Uint32(b[:])) {
		n.refuse("it is not ones followed by zeros: each client counts by itself")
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
			n.approximate("none of NAT, DR and TUN: keepalived ignores the line")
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
				return d, fmt.Errorf("%q is none of ipip, gue and gre", value)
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
		return d, errors.New("a tunnel of type gue needs a port, and no other has one")
	case d.TunnelType == ipvs.TunnelIPIP && d.TunnelFlags != 0, d.TunnelType == ipvs.TunnelGRE && d.TunnelFlags == ipvs.TunnelRemoteChecksum:
		return d, errors.New("a tunnel of this type has no such checksum")
	}
	return d, nil
}

// servers reads the real servers of a virtual server, how they are checked, and what happens when they fail. It returns the
// statements of those that the service has.
func (c *converter) servers(n *Node, s *spec.Service, forward ipvs.Destination) (nodes []*Node) {
	s.Health = spec.Health{OnFail: spec.Remove, Panic: 100}
	s.Health.Quorum = uint32(n.get("quorum").number(1, 1<<31, spec.DefaultQuorum))
	s.Health.Hysteresis = uint32(n.get("hysteresis").number(0, 1<<31, 0))
	weight := n.get("weight").number(1, 65535, 1)
	all := n.get("inhibit_on_failure") != nil
	var without []*Node // inhibit_on_failure
	var checks [][]spec.Check
	for _, r := range n.Block {
		if r.Words[0] != "real_server" {
			continue
		}
		d, err := server(r, s, method(r, forward, "lvs_method"), weight)
		if err != nil {
			r.refuse("%v", err)
			continue
		}
		if i := r.get("inhibit_on_failure"); i == nil && !all || i != nil && !i.on() {
			without = append(without, r)
		}
		s.RealServers = append(s.RealServers, d)
		own := c.checks(r, n, &d)
		for i := range own {
			if s.Port != 0 && own[i].Port == d.Port {
				own[i].Port = 0 // the port of the real server
			}
		}
		checks, nodes = append(checks, own), append(nodes, r)
		known(r, serverKeywords)
	}
	if len(without) < len(nodes) {
		s.Health.OnFail = spec.WeightZero
		for _, r := range without {
			r.approximate("it stays with weight 0 when it fails, like the others, which have inhibit_on_failure")
		}
	}
	attainable(n, s)
	sorry(n, s, forward)
	s.Checks = common(checks, nodes)
	portless(n, s)
	if len(s.Checks) == 0 {
		if s.Health.Sorry.Addr.IsValid() {
			n.get("sorry_server").approximate("it has no use: without checks no real server is ever down")
		}
		s.Health = spec.Health{}
	}
	return nodes
}

// portless removes checks that have no port to connect to. Programs do without, though the key is required.
func portless(n *Node, s *spec.Service) {
	if s.Port != 0 {
		return
	}
	s.Checks = slices.DeleteFunc(s.Checks, func(ch spec.Check) bool {
		lacks := ch.Port == 0 && ch.Kind != spec.CheckICMP && ch.Kind != spec.CheckScript
		if lacks {
			n.approximate("%s checks need a connect_port, as neither the virtual server nor the real servers have a port", ch.Kind)
		}
		return lacks
	})
	for i := range s.Checks {
		if ch := &s.Checks[i]; ch.Port == 0 && ch.Kind == spec.CheckScript {
			ch.Port = 1
			n.approximate("port: 1 only fills the required key of the check: the program does not use it")
		}
	}
}

func server(n *Node, s *spec.Service, via ipvs.Destination, weight int64) (d spec.RealServer, err error) {
	d.Destination = via
	if d.Addr, err = host(n.arg(0)); err != nil {
		return d, fmt.Errorf("%q is not an address", n.arg(0))
	}
	n.done()
	d.Port = s.Port
	if p := n.arg(1); strings.Trim(p, "0") != "" {
		port, err := strconv.ParseUint(p, 10, 16)
		if err != nil {
			return d, fmt.Errorf("%q is not a port", p)
		}
		d.Port = uint16(port)
	}
	if port := importer.ServerPort(d.Port, s, d.Forward); port != d.Port {
		if s.FWMark == 0 {
			n.approximate("the port has no effect: packets keep the port of the virtual server")
		}
		d.Port = port
	}
	d.Weight = uint32(n.get("weight").number(0, 65535, weight))
	d.Upper = uint32(n.get("uthreshold").number(0, 1<<31-1, 0))
	d.Lower = uint32(n.get("lthreshold").number(0, 1<<31-1, 0))
	if d.Lower > d.Upper {
		n.get("lthreshold").approximate("it has no effect above the uthreshold")
		d.Lower = 0
	}
	d.Name = d.Addr.String()
	if d.Port != s.Port {
		d.Name = d.DestKey.String()
	}
	if name := n.get("snmp_name"); name != nil {
		d.Name = name.arg(0)
	}
	if slices.ContainsFunc(s.RealServers, func(o spec.RealServer) bool { return o.DestKey == d.DestKey }) {
		return d, fmt.Errorf("the virtual server has %s already", d.DestKey)
	}
	return d, nil
}

func sorry(n *Node, s *spec.Service, forward ipvs.Destination) {
	line := n.get("sorry_server")
	via := method(n, forward, "sorry_server_lvs_method")
	if i := n.get("sorry_server_inhibit"); i != nil {
		i.approximate("the sorry server is removed while the quorum is met")
	}
	if line == nil {
		return
	}
	a, err := host(line.arg(0))
	port, portErr := strconv.ParseUint("0"+line.arg(1), 10, 16)
	if err != nil || portErr != nil {
		line.refuse("not an address with a port")
		return
	}
	if port == 0 {
		port = uint64(s.Port)
	}
	via.DestKey, via.Weight = ipvs.DestKey{Addr: a, Port: importer.ServerPort(uint16(port), s, via.Forward)}, 1
	if a.IsLoopback() { // the kernel passes packets to local addresses on unchanged, whatever the method
		via = ipvs.Destination{DestKey: ipvs.DestKey{Addr: a, Port: s.Port}, Weight: 1, Forward: ipvs.DirectRoute}
	}
	if uint16(port) != via.Port && s.FWMark == 0 {
		line.approximate("the port has no effect: packets keep the port of the virtual server")
	}
	s.Health.Sorry = via
}
