package spec

import (
	"fmt"
	"hash"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/ipvs"
)

// Format returns f as a file that Load parses to the same values. Defaults are omitted, except for the settings of the director. The http
// addresses, notification sinks and cluster options are omitted as well. Invalid values are not corrected.
func (f *File) Format() []byte {
	w := writerFor(&f.Spec)
	w.file(f)
	return w.b
}

func (w *writer) file(f *File) {
	w.director(&f.Director)
	w.spec(&f.Spec)
}

func (w *writer) director(d *Options) {
	w.line(0, "director:")
	if d.Interface != "" {
		w.line(1, "interface: %s", conf.FormatText(d.Interface))
	}
	w.line(1, "ownership: %s", d.Ownership)
	w.line(1, "on_stop: %s", d.OnStop)
	w.line(1, "reconcile_interval: %s", conf.FormatDuration(d.ReconcileInterval))
	if d.SetsLifetime() {
		w.line(1, "vip_lifetime: %s", conf.FormatDuration(d.VIPLifetime))
	}
	w.line(1, "sysctls: %t", d.Sysctls)
	if d.GatewaySet {
		w.line(1, "gateway: %t", d.Gateway)
	}
	if d.Scripts || d.ScriptCommands != "" {
		w.line(1, "scripts: %t", d.Scripts)
	}
	if d.ScriptCommands != "" {
		w.b = append(w.b, d.ScriptCommands.Format()...)
	}
	if users := d.ScriptUsers.List(); len(users) > 0 {
		for i := range users {
			users[i] = conf.FormatText(users[i])
		}
		w.line(1, "script_users: [%s]", strings.Join(users, ", "))
	}
	if d.KeepPersistent {
		w.line(1, "drain_keeps_persistent: true")
	}
	if d.ShortcutAlways {
		w.line(1, "shortcut: always")
	} else if d.Shortcut || d.ShortcutDeclined {
		w.line(1, "shortcut: %t", d.Shortcut)
	}
	if d.NoEchoes {
		w.line(1, "echoes: false")
	}
	w.line(1, "check_mark: %d", d.CheckMark)
	w.line(1, "socket: %s", conf.FormatText(d.Socket))
}

// Format returns s as a document that ParseSpec parses to the same values.
func (s *Spec) Format() []byte {
	w := writerFor(s)
	w.spec(s)
	return w.b
}

// Format returns v as an element of the list of VIPs, on one line without the dash and the line ending.
func (v *VIP) Format() string {
	more := ""
	if v.IsAnycast() {
		more += ", announce: " + string(v.Announce)
	} else if v.Interface != "" {
		more += ", interface: " + conf.FormatText(v.Interface)
	}
	if v.Group != DefaultGroup {
		more += ", group: " + conf.FormatText(v.Group)
	}
	if v.Closed {
		more += ", other_ports: closed"
	}
	if more == "" {
		return prefix(v.Prefix)
	}
	return fmt.Sprintf("{address: %s%s}", prefix(v.Prefix), more)
}

// Format returns s as an element of a list of services that is indented by two, including the dash.
func (s *Service) Format() []byte {
	var w writer
	w.service(s)
	return w.b
}

// Format returns d as an element of the list of real servers, on one line without the dash and the line ending. The parameters are the
// defaults of its service.
func (d *RealServer) Format(port uint16, forward ipvs.Forward, drain DrainPolicy) string {
	return string(appendServer(nil, d, port, forward, tunnel{}, drain))
}

func (w *writer) spec(s *Spec) {
	w.list(0, "vips", len(s.VIPs))
	for i := range s.VIPs {
		w.line(1, "- %s", s.VIPs[i].Format())
	}
	w.list(0, "services", len(s.Services))
	for i := range s.Services {
		w.service(&s.Services[i])
		w.flush()
	}
	if len(s.Tickets) > 0 {
		w.line(0, "tickets:")
	}
	for i := range s.Tickets {
		w.line(1, "- %s", s.Tickets[i].Format())
	}
	if text := s.formatAllTimeouts(); text != "" {
		w.line(0, "timeouts: %s", text)
	}
	if len(s.NeverBan) > 0 {
		w.line(0, "never_ban: %s", prefixList(s.NeverBan))
	}
	w.sources(s.Sources)
	w.distribution(&s.Distribution)
	if len(s.Distribution.SelfDrained) > 0 {
		w.line(0, "self_drained:")
	}
	for _, name := range s.Distribution.SelfDrained {
		w.line(1, "- %s", conf.FormatText(name))
	}
}

type writer struct {
	b      []byte
	digest hash.Hash // receives the text instead of b; may be nil
}

// writerFor returns a writer with room for a typical specification of this size.
func writerFor(s *Spec) writer {
	size := 0
	for i := range s.Services {
		size += 112 + 128*len(s.Services[i].Checks) + 24*len(s.Services[i].RealServers)
	}
	return writer{b: make([]byte, 0, size)}
}

// flush passes the text to the digest, if there is one.
func (w *writer) flush() {
	if w.digest != nil {
		_, _ = w.digest.Write(w.b) // never fails
		w.b = w.b[:0]
	}
}

func (w *writer) line(depth int, format string, args ...any) {
	for range depth {
		w.b = append(w.b, "  "...)
	}
	w.b = fmt.Appendf(w.b, format, args...)
	w.b = append(w.b, '\n')
}

func (w *writer) list(depth int, key string, n int) {
	if n == 0 {
		key += ": []"
	} else {
		key += ":"
	}
	w.line(depth, "%s", key)
}

func (w *writer) service(s *Service) {
	first := "  - "
	field := func(format string, args ...any) {
		w.b = append(w.b, first...)
		w.line(0, format, args...)
		first = "    "
	}
	if s.Name != s.Endpoint() {
		field("name: %s", conf.FormatText(s.Name))
	}
	s.writeKey(field)
	if s.Clients.Restricts() {
		field("clients: %s", s.Clients.text())
	}
	field("scheduler: %s", s.Scheduler)
	if names := s.Flags.SchedulerFlags(s.Scheduler); names != "" {
		field("scheduler_flags: [%s]", strings.ReplaceAll(names, ",", ", "))
	}
	if s.Flags&ipvs.OnePacket != 0 {
		field("one_packet: true")
	}
	if s.Flags&ipvs.Persistent != 0 {
		p := fmt.Sprintf("timeout: %ds", s.Timeout)
		if int(s.Netmask) != s.Family.Bits() {
			p += fmt.Sprintf(", netmask: %d", s.Netmask)
		}
		if s.PE != "" {
			p += ", engine: " + s.PE
		}
		field("persistence: {%s}", p)
	}
	forward := w.defaultForward(s)
	if forward != ipvs.DirectRoute {
		field("forwarding: %s", forwardName(forward))
	}
	if t := s.defaultTunnel(); t != (tunnel{}) {
		field("tunnel: %s", t)
	}
	if s.Pool != "" {
		field("pool: %s", s.poolText())
	}
	if s.MinServers > 0 {
		field("min_servers: %d", s.MinServers)
	}
	w.checks(s)
	if f := s.Drain.fields(DrainPolicy{}); f != nil {
		field("drain: {%s}", strings.Join(f, ", "))
	}
	if s.OneBackup {
		field("backups: one")
	}
	if len(s.Members) > 0 {
		field("members: [%s]", strings.Join(s.memberLines(s.Drain), ", "))
	}
	if len(s.DrainedMembers) > 0 {
		field("drained_members: [%s]", strings.Join(s.drainedMemberLines(s.Drain), ", "))
	}
	if s.Adaptive.On {
		field("adaptive: %s", s.Adaptive.text())
	}
	w.list(2, "real_servers", len(s.RealServers))
	for i := range s.RealServers {
		w.b = append(w.b, "      - "...)
		w.b = appendServer(w.b, &s.RealServers[i], s.Port, forward, s.defaultTunnel(), s.Drain)
		w.b = append(w.b, '\n')
	}
}

// writeKey writes the fields that select the packets of a service.
func (s *Service) writeKey(field func(format string, args ...any)) {
	if s.FWMark != 0 && !s.MultiPort() {
		field("fwmark: %d", s.FWMark)
		if s.Family == ipvs.IPv6 {
			field("family: ipv6")
		}
		return
	}
	field("address: %s", conf.FormatText(s.VIP().String()))
	if s.MultiPort() {
		field("port: [%s]", strings.ReplaceAll(s.Ports.List, ",", ", "))
	} else {
		field("port: %d", s.Port)
	}
	if s.Transport() != ipvs.TCP {
		field("protocol: %s", strings.ToLower(s.Transport().String()))
	}
	if s.MultiPort() && s.FWMark != s.Ports.defaultMark() {
		field("fwmark: %d", s.FWMark)
	}
}

// defaultForward returns the forwarding method that is written once, for the service: the method of its pool, or the most common one.
func (w *writer) defaultForward(s *Service) ipvs.Forward {
	switch {
	case s.Tunnel.On:
		return ipvs.Tunnel
	case s.Pool != "":
		return ipvs.DirectRoute
	}
	forward := commonForward(s.RealServers)
	checksVIP := slices.ContainsFunc(s.Checks, func(c Check) bool { return c.Path == PathVIP })
	// Remnant of 0.10: its hash has masquerade for the service even if that makes its checks invalid.
	if forward == ipvs.Masq && checksVIP && w.digest == nil {
		return ipvs.DirectRoute
	}
	return forward
}

// defaultTunnel returns the encapsulation that is written for the service.
func (s *Service) defaultTunnel() tunnel { return tunnel{s.Tunnel.Type, s.Tunnel.Port, s.Tunnel.Flags} }

func commonForward(servers []RealServer) ipvs.Forward {
	var count [3]int
	words := [3]ipvs.Forward{ipvs.DirectRoute, ipvs.Tunnel, ipvs.Masq}
	best := 0
	for i := range servers {
		for j, f := range words {
			if servers[i].Forward == f {
				count[j]++
			}
			if count[j] > count[best] {
				best = j
			}
		}
	}
	return words[best]
}

// appendServer appends a real server, in the short form if it consists only of an address.
func appendServer(b []byte, d *RealServer, port uint16, forward ipvs.Forward, def tunnel, drain DrainPolicy) []byte {
	var buffer [48]byte
	addr := d.Addr.AppendTo(buffer[:0])
	var more []byte
	add := func(key, value string) {
		more = append(more, ", "...)
		more = append(append(append(more, key...), ": "...), value...)
	}
	switch {
	case d.Port == port && d.Name == string(addr), d.Port != port && d.Name == d.DestKey.String():
	default:
		add("name", conf.FormatText(d.Name))
	}
	if d.Port != port {
		add("port", strconv.Itoa(int(d.Port)))
	}
	if d.Weight != 1 {
		add("weight", strconv.FormatUint(uint64(d.Weight), 10))
	}
	if d.Upper != 0 {
		add("upper_threshold", strconv.FormatUint(uint64(d.Upper), 10))
	}
	if d.Lower != 0 {
		add("lower_threshold", strconv.FormatUint(uint64(d.Lower), 10))
	}
	if d.Forward != forward {
		add("forwarding", forwardName(d.Forward))
	}
	if t := (tunnel{d.TunnelType, d.TunnelPort, d.TunnelFlags}); t != def && d.Forward == ipvs.Tunnel {
		add("tunnel", t.String())
	}
	if d.Backup {
		add("backup", "true")
	}
	if d.Drain.On {
		add("drain", d.Drain.text(drain))
	}
	if !d.Addr.Is4() {
		addr = []byte(conf.FormatText(d.Addr.String()))
	}
	if more == nil {
		return append(b, addr...)
	}
	b = append(append(b, "{address: "...), addr...)
	return append(append(b, more...), '}')
}

func (t tunnel) String() string {
	s := "{type: "
	for word, typ := range tunnelTypes {
		if typ == t.typ {
			s += word
		}
	}
	if t.port != 0 {
		s += ", port: " + strconv.Itoa(int(t.port))
	}
	if t.flags != 0 {
		for word, f := range tunnelChecksums {
			if f == t.flags {
				s += ", checksum: " + word
			}
		}
	}
	return s + "}"
}

func prefix(p netip.Prefix) string {
	if p.IsSingleIP() {
		return conf.FormatText(p.Addr().String())
	}
	return conf.FormatText(p.String())
}
