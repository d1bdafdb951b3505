package spec

import (
	"fmt"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/ipvs"
)

// Schedulers lists the kernel's schedulers in the order of the ipvsadm manual, and twos (since Linux 5.12). Not every kernel has all of
// them.
var Schedulers = []string{"rr", "wrr", "lc", "wlc", "lblc", "lblcr", "dh", "sh", "sed", "nq", "fo", "ovf", "mh", "twos"}

// schedulerFlags has the names that ipvsadm -b accepts. The kernel only knows bits: flag-1 and sh-fallback are the same one.
var schedulerFlags = map[string]struct {
	bit       ipvs.Flags
	scheduler string // "" for any
}{
	"sh-fallback": {ipvs.Sched1, "sh"},
	"sh-port":     {ipvs.Sched2, "sh"},
	"mh-fallback": {ipvs.Sched1, "mh"},
	"mh-port":     {ipvs.Sched2, "mh"},
	"flag-1":      {ipvs.Sched1, ""},
	"flag-2":      {ipvs.Sched2, ""},
	"flag-3":      {ipvs.Sched3, ""},
}

var forwards = map[string]ipvs.Forward{
	"direct":     ipvs.DirectRoute,
	"tunnel":     ipvs.Tunnel,
	"masquerade": ipvs.Masq,
}

var tunnelTypes = map[string]ipvs.TunnelType{
	"ipip": ipvs.TunnelIPIP,
	"gue":  ipvs.TunnelGUE,
	"gre":  ipvs.TunnelGRE,
}

var tunnelChecksums = map[string]ipvs.TunnelFlags{
	"false":  ipvs.TunnelNoChecksum,
	"true":   ipvs.TunnelChecksum,
	"remote": ipvs.TunnelRemoteChecksum,
}

func (rd *reader) services(raw *rawFile) {
	services := list(rd.Reader, raw.Services, "services", start)
	var (
		keys   = make(map[ipvs.Key]conf.Pos, len(services))
		names  = make(map[string]conf.Pos, len(services))
		claims = newPortClaims(services)
		s      serviceReader
	)
	rd.file.Spec.Services = make([]Service, 0, len(services))
	for i := range services {
		if rd.Stopped() {
			break
		}
		s = serviceReader{reader: rd, raw: &services[i].V, pos: services[i].Pos, claims: claims}
		s.place = label("services", i, s.raw.Name)
		s.r = rd.In("%s", s.place)
		s.read()
		again := false
		if s.keyOK {
			var first conf.Pos
			pos := s.keyPos()
			if first, again = keys[s.svc.Key]; again {
				s.r.Errorf(pos, s.keyField(), "%s is already a service in line %d", s.svc.Key, first.Line)
			} else {
				keys[s.svc.Key] = pos
			}
			s.claimPorts()
			vip := s.svc.VIP()
			if _, ok := rd.vip[vip]; !ok && vip.IsValid() && len(raw.VIPs.V) > 0 {
				rd.warn(pos, s.place, "%s is not one of the VIPs of this file", vip)
			}
		}
		if name := s.svc.Name; name != "" && (s.raw.Name.Set || !again) {
			pos := s.raw.Name.Pos
			if !s.raw.Name.Set {
				pos = s.keyPos()
			}
			if first, again := names[name]; again {
				s.r.Errorf(pos, "name", "%q is already the name of a service in line %d", name, first.Line)
			} else {
				names[name] = pos
			}
		}
		rd.file.Spec.Services = append(rd.file.Spec.Services, s.svc)
	}
}

// serviceReader reads one service. If a field is missing or invalid, checks that depend on it are skipped, so that each mistake causes one
// error.
type serviceReader struct {
	*reader
	r      *conf.Reader
	raw    *rawService
	pos    conf.Pos
	place  string
	svc    Service
	claims *portClaims

	keyOK      bool // svc.Key is complete
	schedOK    bool // svc.Scheduler is valid
	port       int64
	persistent bool // requested, validly or not
	forward    ipvs.Forward
	forwardOK  bool
	tunnel     tunnel
}

type tunnel struct {
	typ   ipvs.TunnelType
	port  uint16
	flags ipvs.TunnelFlags
}

func (s *serviceReader) read() {
	s.svc.Name = properName(s.r, s.raw.Name, s.nameLimit())
	s.persistent = s.raw.Persistence.Set
	s.key()
	s.clients()
	s.scheduling()
	s.persistence()
	s.forward, s.forwardOK = s.forwarding(s.r, s.raw.Forwarding, ipvs.DirectRoute, true)
	s.tunnel, _ = readTunnel(s.r, s.raw.Tunnel, tunnel{})
	if s.svc.Name == "" && s.keyOK {
		s.svc.Name = s.svc.Endpoint()
	}
	s.pool()
	s.r.RejectEmpty(s.raw.Empty, "min_servers")
	s.svc.MinServers = int(s.r.Int(s.raw.MinServers, "min_servers", 0, math.MaxUint16, 0))
	s.checks()
	s.drain()
	s.members()
	s.drainedMembers()
	s.adaptive()
	s.svc.OneBackup = conf.OneOf(s.r, s.raw.Backups, "backups", "all", "all", "one") == "one"
	s.servers()
	s.checkShares()
}

// byOwnMark reports whether the user's firewall rules select the packets of the service.
func (s *serviceReader) byOwnMark() bool { return s.raw.FWMark.Set && !s.raw.Address.Set }

func (s *serviceReader) keyField() string {
	if s.svc.FWMark != 0 && s.raw.FWMark.Set {
		return "fwmark"
	}
	return "address"
}

func (s *serviceReader) keyPos() conf.Pos {
	if s.svc.FWMark != 0 && s.raw.FWMark.Set {
		return s.raw.FWMark.Pos
	}
	return s.raw.Address.Pos
}

// key reads the fields by which the kernel identifies the service.
func (s *serviceReader) key() {
	r, raw, k := s.r, s.raw, &s.svc.Key
	s.port = -1
	switch {
	case raw.FWMark.Set && raw.Address.Set && !raw.Port.several():
		r.Errorf(raw.FWMark.Pos, "fwmark", "cannot be combined with address: a service has one of them")
		return
	case s.byOwnMark():
		s.mark()
		return
	case !raw.Address.Set:
		r.Errorf(s.pos, "", "needs an address with port, or an fwmark")
		return
	}

	k.Addr = hostAddr(r, raw.Address)
	protocol := conf.OneOf(r, raw.Protocol, "protocol", "tcp", "tcp", "udp", "sctp")
	protocolOK := !raw.Protocol.Set || raw.Protocol.Text == protocol
	switch {
	case !protocolOK: // remains 0
	case protocol == "tcp":
		k.Protocol = ipvs.TCP
	case protocol == "udp":
		k.Protocol = ipvs.UDP
	default:
		k.Protocol = ipvs.SCTP
	}
	_, inAddress := netip.ParseAddrPort(raw.Address.Text) // an invalid address was already reported
	if !raw.Port.several() && (raw.Port.Set || inAddress != nil) && r.Required(raw.Port.Value, "port", s.pos) {
		s.singlePort()
	}
	if raw.Family.Set {
		r.Errorf(raw.Family.Pos, "family", "is only for services with an fwmark: the family follows from the address")
	}
	if raw.Port.several() {
		s.multiPortKey()
		return
	}
	if !k.Addr.IsValid() {
		return
	}
	k.Family = ipvs.FamilyOf(k.Addr)
	if s.port >= 0 {
		k.Port = uint16(s.port)
		s.keyOK = protocolOK
	}
}

func (s *serviceReader) singlePort() {
	s.port = port(s.r, s.raw.Port.Value, 0)
	if s.port == 0 && !s.persistent {
		s.r.Errorf(s.raw.Port.Pos, "port", "0 means all ports and requires persistence: without it must be between 1 and 65535")
		s.port = -1
	}
}

func (s *serviceReader) mark() {
	r, raw, k := s.r, s.raw, &s.svc.Key
	for _, f := range []struct {
		name string
		v    conf.Value
	}{{"port", raw.Port.Value}, {"protocol", raw.Protocol}} {
		if f.v.Set {
			r.Errorf(f.v.Pos, f.name, "cannot be combined with fwmark: the rule that sets the mark selects the packets of the service")
		}
	}
	family := conf.OneOf(r, raw.Family, "family", "ipv4", "ipv4", "ipv6")
	if raw.Family.Set && raw.Family.Text != family {
		family = ""
	}
	switch family {
	case "ipv4":
		k.Family = ipvs.IPv4
	case "ipv6":
		k.Family = ipvs.IPv6
	}
	k.FWMark = uint32(r.Int(raw.FWMark, "fwmark", 1, math.MaxUint32, 0))
	s.port = 0 // the kernel's port of such a service
	s.keyOK = k.FWMark != 0 && family != ""
	s.rejectClosedVIPs()
}

// anycast reports whether the VIP of the service is served by all directors at once.
func (s *serviceReader) anycast() bool {
	return s.keyOK && s.reader.anycast[s.svc.VIP()]
}

func (s *serviceReader) scheduling() {
	r, raw, svc := s.r, s.raw, &s.svc
	def := "wlc"
	if svc.Everywhere = s.anycast(); svc.Everywhere {
		def = "mh"
		if !raw.Scheduler.Set && raw.SchedulerFlags == nil {
			svc.Flags |= ipvs.Sched1 | ipvs.Sched2 // mh-fallback, mh-port
		}
	}
	svc.Scheduler = conf.OneOf(r, raw.Scheduler, "scheduler", def, Schedulers...)
	s.schedOK = !raw.Scheduler.Set || raw.Scheduler.Text == svc.Scheduler
	for _, v := range raw.SchedulerFlags {
		f, known := schedulerFlags[v.Text]
		switch {
		case !known:
			r.Errorf(v.Pos, "scheduler_flags", "%q is not one of: %s", v.Text, strings.Join(flagsFor(svc.Scheduler, s.schedOK), ", "))
		case !s.schedOK:
		case f.scheduler != "" && f.scheduler != svc.Scheduler:
			r.Errorf(v.Pos, "scheduler_flags", "%q belongs to the scheduler %s, and this one is %s: expected one of: %s",
				v.Text, f.scheduler, svc.Scheduler, strings.Join(flagsFor(svc.Scheduler, true), ", "))
		case svc.Flags&f.bit != 0:
			r.Errorf(v.Pos, "scheduler_flags", "%q is set twice", v.Text)
		default:
			svc.Flags |= f.bit
			if f.scheduler == "" && (!svc.Hashes() || f.bit == ipvs.Sched3) {
				s.warn(v.Pos, s.place, "scheduler_flags: the scheduler %s ignores %s", svc.Scheduler, v.Text)
			}
		}
	}
	// The kernel uses the flag only for UDP packets (ip_vs_schedule). The protocol of packets with a mark is unknown here.
	if r.Bool(raw.OnePacket, "one_packet", false) {
		if p := svc.Transport(); p != ipvs.UDP && p != 0 {
			r.Errorf(raw.OnePacket.Pos, "one_packet", "needs protocol udp, not %s", strings.ToLower(p.String()))
		}
		svc.Flags |= ipvs.OnePacket
	}
}

// flagsFor returns the flag names that are valid for a scheduler.
func flagsFor(scheduler string, known bool) []string {
	var names []string
	for _, n := range []string{"sh-fallback", "sh-port", "mh-fallback", "mh-port", "flag-1", "flag-2", "flag-3"} {
		if f := schedulerFlags[n]; !known || f.scheduler == "" || f.scheduler == scheduler {
			names = append(names, n)
		}
	}
	return names
}

func (s *serviceReader) persistence() {
	r, svc := s.r.In("persistence"), &s.svc
	svc.Netmask = uint8(svc.Family.Bits())
	if !s.persistent {
		return
	}
	p := &s.raw.Persistence.V
	svc.Flags |= ipvs.Persistent
	svc.Timeout = uint32(r.WholeSeconds(p.Timeout, "timeout", time.Second, MaxPersistence, DefaultPersistence) / time.Second)
	if p.Netmask.Set && (svc.Family != 0) {
		svc.Netmask = readNetmask(r, p.Netmask, svc.Family)
	}
	svc.PE = conf.OneOf(r, p.Engine, "engine", "", "sip")
	// The engine reads SIP only in UDP packets (ip_vs_sip_fill_param).
	if svc.PE == "sip" && svc.Transport() != ipvs.UDP && svc.Transport() != 0 {
		r.Errorf(p.Engine.Pos, "engine", "sip needs protocol udp, not %s", strings.ToLower(svc.Transport().String()))
	}
}

// readNetmask reads a prefix length, with or without a slash, or an IPv4 netmask.
func readNetmask(r *conf.Reader, v conf.Value, family ipvs.Family) uint8 {
	all := family.Bits()
	if m, err := netip.ParseAddr(v.Text); err == nil && m.Is4() && family == ipvs.IPv4 {
		b := m.As4()
		mask := uint32(b[0])<<24 | uint32(b[1])<<16 | uint32(b[2])<<8 | uint32(b[3])
		n := bits.OnesCount32(mask)
		if n == 0 || bits.LeadingZeros32(^mask) != n {
			r.Errorf(v.Pos, "netmask", "%s is not a mask: must be ones followed by zeros, 128.0.0.0 to 255.255.255.255", v.Text)
			return uint8(all)
		}
		return uint8(n)
	}
	n, err := strconv.Atoi(strings.TrimPrefix(v.Text, "/"))
	switch {
	case err != nil && family == ipvs.IPv4:
		r.Errorf(v.Pos, "netmask", "%q is neither a prefix length between 1 and 32 nor a mask such as 255.255.255.0", v.Text)
	case err != nil:
		r.Errorf(v.Pos, "netmask", "%q is not a prefix length between 1 and 128", v.Text)
	case n < 1 || n > all:
		r.Errorf(v.Pos, "netmask", "%d is out of range: must be between 1 and %d", n, all)
	default:
		return uint8(n)
	}
	return uint8(all)
}

// forwarding reads a forwarding method; ok is false if it is invalid.
func (s *serviceReader) forwarding(r *conf.Reader, v conf.Value, def ipvs.Forward, defOK bool) (f ipvs.Forward, ok bool) {
	if !v.Set {
		return def, defOK
	}
	word := conf.OneOf(r, v, "forwarding", "", "direct", "tunnel", "masquerade")
	f, ok = forwards[word]
	return f, ok
}

// readTunnel reads the encapsulation of a tunnel; ok is false if it is invalid.
func readTunnel(r *conf.Reader, v conf.At[rawTunnel], def tunnel) (t tunnel, ok bool) {
	if !v.Set {
		return def, true
	}
	r = r.In("tunnel")
	word := conf.OneOf(r, v.V.Type, "type", "ipip", "ipip", "gue", "gre")
	if v.V.Type.Set && v.V.Type.Text != word {
		return t, false
	}
	t.typ = tunnelTypes[word]
	switch {
	case t.typ == ipvs.TunnelGUE:
		if !r.Required(v.V.Port, "port", v.Pos) {
			return t, false
		}
		n := port(r, v.V.Port, 1)
		if n < 0 {
			return t, false
		}
		t.port = uint16(n)
	case v.V.Port.Set:
		r.Errorf(v.V.Port.Pos, "port", "is only for type gue, not %s", word)
		return t, false
	}
	if !v.V.Checksum.Set {
		return t, true
	}
	if t.typ == ipvs.TunnelIPIP {
		r.Errorf(v.V.Checksum.Pos, "checksum", "is only for types gue and gre, not ipip")
		return t, false
	}
	allowed := []string{"true", "false"}
	if t.typ == ipvs.TunnelGUE {
		allowed = append(allowed, "remote")
	}
	t.flags, ok = tunnelChecksums[conf.OneOf(r, v.V.Checksum, "checksum", "", allowed...)]
	return t, ok
}

// pool reads the pools of the service. Pools require direct routing or tunnels, because their members have the VIPs.
func (s *serviceReader) pool() {
	v := s.raw.Pool
	if !v.Set {
		return
	}
	switch shares := s.shares(); {
	case shares == nil:
	case s.byOwnMark():
		s.r.Errorf(v.Pos, "pool", "requires a service with an address, because the VIPs of an fwmark are unknown")
	case s.forwardOK && s.forward == ipvs.Masq:
		s.r.Errorf(v.Pos, "pool", "requires forwarding: direct or tunnel, not %s", forwardName(s.forward))
	default:
		s.svc.SetShares(shares)
		if t := s.tunnel; s.forward == ipvs.Tunnel {
			s.svc.Tunnel = Tunnel{On: true, Type: t.typ, Port: t.port, Flags: t.flags}
		}
	}
}

func (s *serviceReader) servers() {
	servers := s.raw.RealServers.V
	if !s.raw.Pool.Set {
		servers = list(s.r, s.raw.RealServers, "real_servers", s.pos)
	}
	read := s.sharedServers(servers)
	s.svc.RealServers = read.servers
	if !s.schedOK || !s.keyOK {
		return
	}
	at := s.raw.Scheduler.Pos
	limited := read.refuses || slices.ContainsFunc(s.svc.Members, func(m MemberSettings) bool { return m.Upper != 0 })
	sch := s.svc.Scheduler
	if s.svc.Hashes() && limited && s.svc.Flags&ipvs.Sched1 == 0 {
		s.warn(at, s.place, "scheduler %s drops connections of clients whose server is above its upper_threshold: set "+
			"scheduler_flags: [%s-fallback]", sch, sch)
	}
	if why := s.svc.MixedFamilies(); why != "" && s.file.synchronises() {
		s.warn(s.raw.RealServers.Pos, s.place, "%s", why)
	}
	if s.svc.losesReplies() {
		s.warn(s.raw.OnePacket.Pos, s.place, "one_packet: with forwarding: masquerade, replies keep the address of the real server instead "+
			"of the VIP, and clients discard them: unless the traffic is one-way, remove one_packet, or use forwarding: direct or tunnel")
	}
	if s.svc.Scheduler == "mh" && len(servers) > mhSlots {
		s.r.Errorf(at, "scheduler", "the table of mh has %d slots, too few for %d real servers: must be at most %d", mhSlots, len(servers),
			mhSlots)
	}
}

// losesReplies reports whether the kernel cannot translate the replies of a server with masquerading, because one-packet scheduling keeps
// no connection entry. With the SIP engine, a reply creates its own (ip_vs_sip_conn_out).
func (s *Service) losesReplies() bool {
	if s.Flags&ipvs.OnePacket == 0 || s.PE == "sip" {
		return false
	}
	return s.Health.Sorry.Addr.IsValid() && s.Health.Sorry.Forward == ipvs.Masq ||
		slices.ContainsFunc(s.RealServers, func(d RealServer) bool { return d.Forward == ipvs.Masq })
}

// readServers reads a list of real servers.
func (s *serviceReader) readServers(servers []conf.At[rawServer]) serverList {
	out := serverList{servers: make([]RealServer, 0, len(servers)), keys: make(map[ipvs.DestKey]conf.Pos, len(servers))}
	names := make(map[string]conf.Pos, len(servers))
	for i := range servers {
		if s.r.Stopped() {
			break
		}
		raw, pos := &servers[i].V, servers[i].Pos
		r := s.r.In("%s", label("real_servers", i, raw.Name, raw.Address))
		d, ok := s.server(r, raw, pos)
		if !ok {
			continue
		}
		if first, again := out.keys[d.DestKey]; again {
			r.Errorf(raw.Address.Pos, "address", "%s is already a real server of this service in line %d", d.DestKey, first.Line)
			continue
		}
		out.keys[d.DestKey] = raw.Address.Pos
		if first, again := names[d.Name]; again {
			p := raw.Name.Pos
			if !raw.Name.Set {
				p = raw.Address.Pos
			}
			r.Errorf(p, "name", "%q is already the name of a real server of this service in line %d", d.Name, first.Line)
			continue
		}
		names[d.Name] = raw.Address.Pos
		out.refuses = out.refuses || d.Upper != 0
		out.servers = append(out.servers, d)
	}
	return out
}

// server reads a real server; ok is false if any part of it is invalid.
func (s *serviceReader) server(r *conf.Reader, raw *rawServer, pos conf.Pos) (d RealServer, ok bool) {
	ok = true
	d.Name = properName(r, raw.Name, s.nameLimit())
	if raw.Name.Set && d.Name == "" {
		ok = false
	}
	if r.Required(raw.Address, "address", pos) {
		d.Addr = hostAddr(r, raw.Address)
	}
	ok = ok && d.Addr.IsValid()
	var weightOK, thresholdsOK bool
	d.Weight, weightOK = readNumber(r, raw.Weight, "weight", math.MaxUint16, 1)
	d.Upper, d.Lower, thresholdsOK = readThresholds(r, raw.UpperThreshold, raw.LowerThreshold)
	ok = ok && weightOK && thresholdsOK

	d.Backup = s.backup(r, raw.Backup)
	d.Drain = readDrain(r, raw.Drain, s.svc.Drain)

	f, forwardOK := s.forwarding(r, raw.Forwarding, s.forward, s.forwardOK)
	d.Forward = f
	own, tunnelOK := readTunnel(r, raw.Tunnel, s.tunnel)
	switch {
	case !forwardOK || !tunnelOK:
		ok = false
	case f == ipvs.Tunnel:
		d.TunnelType, d.TunnelPort, d.TunnelFlags = own.typ, own.port, own.flags
	case raw.Tunnel.Set:
		r.Errorf(raw.Tunnel.Pos, "tunnel", "is only for forwarding: tunnel, not %s", forwardName(f))
		ok = false
	}

	d.Port = uint16(max(s.port, 0))
	if raw.Port.Set && s.svc.MultiPort() {
		r.Errorf(raw.Port.Pos, "port", "cannot be set in a service with several ports, where each connection keeps its port")
		ok = false
	} else if raw.Port.Set {
		n := port(r, raw.Port, 0)
		ok = ok && n >= 0
		if n >= 0 && ok && s.port >= 0 && n != s.port {
			if why := s.translates(f); why != "" {
				r.Errorf(raw.Port.Pos, "port", "%d differs from the service's %s: %s, must be %d", n, s.portName(), why, s.port)
				ok = false
			}
		}
		d.Port = uint16(max(n, 0))
	}
	if forwardOK && d.Addr.IsValid() && s.svc.Family != 0 && s.addressMismatch(r, raw.Address.Pos, d.Addr, f) {
		ok = false
	}
	if d.Name == "" && d.Addr.IsValid() {
		if int64(d.Port) == s.port {
			d.Name = d.Addr.String()
		} else {
			d.Name = d.DestKey.String()
		}
	}
	return d, ok
}

// readNumber reads a number from 0 to hi; ok is false if it is invalid.
func readNumber(r *conf.Reader, v conf.Value, field string, hi int64, def uint32) (_ uint32, ok bool) {
	if n := r.Int(v, field, 0, hi, -1); n >= 0 {
		return uint32(n), true
	}
	return def, !v.Set
}

// readThresholds reads the limits of a server's connections; ok is false if they are invalid.
func readThresholds(r *conf.Reader, rawUpper, rawLower conf.Value) (upper, lower uint32, ok bool) {
	if !rawUpper.Set && rawUpper.Pos != (conf.Pos{}) { // a field of type EmptyKeys would make rawServer incomparable
		r.RejectEmpty(conf.EmptyKeys{"upper_threshold": rawUpper.Pos}, "upper_threshold")
	}
	upper, upperOK := readNumber(r, rawUpper, "upper_threshold", maxThreshold, 0)
	lower, lowerOK := readNumber(r, rawLower, "lower_threshold", maxThreshold, 0)
	switch {
	case !upperOK || !lowerOK:
	case lower <= upper:
		ok = true
	case rawUpper.Set:
		r.Errorf(rawLower.Pos, "lower_threshold", "%d is above the upper_threshold: must be between 0 and %d", lower, upper)
	default:
		r.Errorf(rawLower.Pos, "lower_threshold", "%d needs an upper_threshold: must be 0 without one", lower)
	}
	return upper, lower, ok
}

// translates returns why a port that differs from the service's port would be ignored, or "".
func (s *serviceReader) translates(f ipvs.Forward) string {
	switch {
	case f != ipvs.Masq:
		return fmt.Sprintf("forwarding: %s does not change ports (only masquerade does)", forwardName(f))
	case s.port == 0 && (s.svc.FWMark == 0 || s.persistent):
		return "the kernel keeps the port of each connection" // ip_vs_sched_persist
	}
	return ""
}

func (s *serviceReader) portName() string {
	if s.raw.FWMark.Set {
		return "port, which is 0 by fwmark"
	}
	return "port " + strconv.FormatInt(s.port, 10)
}

// addressMismatch reports a server address that does not fit the service.
func (s *serviceReader) addressMismatch(r *conf.Reader, pos conf.Pos, a netip.Addr, f ipvs.Forward) bool {
	family := ipvs.FamilyOf(a)
	switch {
	case a == s.svc.VIP():
		r.Errorf(pos, "address", "%s is the address of the service: must be the real server's own address", a)
	case family != s.svc.Family && f != ipvs.Tunnel:
		hint := ""
		if s.byOwnMark() && !s.raw.Family.Set {
			hint = ", or the service must have family: ipv6"
		}
		r.Errorf(pos, "address", "%s is %s, the service is %s: must be %s unless forwarding is tunnel%s",
			a, familyName(family), familyName(s.svc.Family), familyName(s.svc.Family), hint)
	default:
		return false
	}
	return true
}

func forwardName(f ipvs.Forward) string {
	for _, n := range []string{"direct", "tunnel", "masquerade"} {
		if forwards[n] == f {
			return n
		}
	}
	return f.String()
}

// SchedulerFlag returns the flag with a name such as sh-port.
func SchedulerFlag(name string) (ipvs.Flags, bool) {
	f, ok := schedulerFlags[name]
	return f.bit, ok
}
