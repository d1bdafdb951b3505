package ldirectord

import (
	"errors"
	"fmt"
	"math/bits"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/ipvs"
)

// maxRange limits the number of real servers in one line.
const maxRange = 65536

// service is a virtual service, with the details of real servers that its checks need.
type service struct {
	index map[ipvs.DestKey]int // of RealServers
	importer.Service
	reals []real
}

// real is a real server of the source.
type real struct {
	line             *line
	port             uint16 // as written, 0 if it is not
	own              bool   // it has a request and a response of its own
	request, receive string
}

func (s *section) service() (*service, error) {
	out := &service{Service: importer.Service{From: s.head.at, Title: s.head.key + " = " + s.head.value}}
	if err := s.key(&out.Key); err != nil {
		return nil, err
	}
	s.scheduling(&out.Service.Service)
	out.Name = out.Key.String()
	if l := last(s.own, "servicename"); l != nil && l.text() != "" {
		if utf8.ValidString(l.text()) {
			out.Name = l.text()
		} else {
			l.mark(importer.Approximated, "the service gets a default name, as this one is not UTF-8: save the file as UTF-8")
		}
	}
	for _, l := range s.own {
		if l.key == "real" || l.key == "real6" {
			if err := out.real(l); err != nil {
				l.mark(importer.NotTranslated, "%v", err)
			}
		}
	}
	s.health(out)
	return out, nil
}

func (s *section) scheduling(svc *spec.Service) {
	svc.Scheduler = "wrr"
	if l := last(s.own, "scheduler"); l != nil {
		if name := regexp.MustCompile(`[a-z]+`).FindString(l.value); slices.Contains(spec.Schedulers, name) {
			svc.Scheduler = name
		} else {
			l.mark(importer.NotTranslated, "the kernel has no such scheduler: wrr is used")
		}
	}
	svc.Netmask = uint8(svc.Family.Bits())
	if t := last(s.own, "persistent").number(0, 31*24*3600, 0); t > 0 {
		svc.Flags, svc.Timeout = ipvs.Persistent, uint32(t)
		svc.Netmask = netmask(last(s.own, "netmask"), svc.Family)
	}
	if l := last(s.own, "ops"); l != nil && l.text() == "yes" {
		if svc.Protocol == ipvs.UDP {
			svc.Flags |= ipvs.OnePacket
		} else {
			l.mark(importer.Translated, "it is for udp only, and has no effect here")
		}
	}
	if l := last(s.own, "schedflags"); l != nil {
		for name := range strings.SplitSeq(l.text(), ",") {
			f, ok := spec.SchedulerFlag(name)
			if of, _, _ := strings.Cut(name, "-"); !ok || of != "flag" && of != svc.Scheduler {
				l.mark(importer.NotTranslated, "%s has no flag %q", svc.Scheduler, name)
				continue
			}
			svc.Flags |= f
		}
	}
}

func netmask(l *line, family ipvs.Family) uint8 {
	if l == nil {
		return uint8(family.Bits())
	}
	a, err := netip.ParseAddr(l.text())
	if err != nil || !a.Is4() {
		return uint8(l.number(1, int64(family.Bits()), int64(family.Bits())))
	}
	b := a.As4()
	mask := uint32(b[0])<<24 | uint32(b[1])<<16 | uint32(b[2])<<8 | uint32(b[3])
	ones := bits.LeadingZeros32(^mask)
	if ones == 0 || ones != bits.OnesCount32(mask) {
		l.mark(importer.NotTranslated, "not a valid netmask; persistence applies to each address")
		return 32
	}
	return uint8(ones)
}

// key reads the key of the service: an address with a port, or a firewall mark.
func (s *section) key(k *ipvs.Key) error {
	family := ipvs.IPv4
	if s.head.key == "virtual6" {
		family = ipvs.IPv6
	}
	protocol := last(s.own, "protocol")
	value := strings.Fields(s.head.value + " ")
	if len(value) == 0 {
		return errors.New("an address is missing")
	}
	if mark := digits.FindString(value[0]); mark == value[0] {
		n, err := strconv.ParseUint(mark, 10, 32)
		if err != nil || n == 0 {
			return errors.New("a firewall mark is between 1 and 4294967295")
		}
		*k = ipvs.Key{FWMark: uint32(n), Family: family}
		return nil
	}
	*k = ipvs.Key{Family: family, Protocol: ipvs.TCP}
	if strings.HasSuffix(value[0], ":53") || strings.HasSuffix(value[0], ":domain") {
		k.Protocol = ipvs.UDP
	}
	if protocol != nil {
		switch protocol.text() {
		case "tcp":
			k.Protocol = ipvs.TCP
		case "udp":
			k.Protocol = ipvs.UDP
		default:
			protocol.mark(importer.NotTranslated, "neither tcp nor udp, and ldirectord rejects the file")
		}
	}
	a, err := target(value[0], k.Protocol)
	switch {
	case err != nil:
		return err
	case a.Port() == 0:
		return errors.New("the port is missing")
	case ipvs.FamilyOf(a.Addr()) != family:
		return errors.New("virtual is for IPv4, and virtual6 for IPv6")
	}
	k.Addr, k.Port = a.Addr(), a.Port()
	return nil
}

// target reads ADDRESS:PORT, where the port may be missing, or the name of one.
func target(text string, protocol ipvs.Protocol) (netip.AddrPort, error) {
	if a, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return netip.AddrPortFrom(a, 0), nil
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("%q is not an address with a port", text)
	}
	a, err := netip.ParseAddr(host)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("%q is a name: write the address, as names are not looked up", host)
	}
	n, ok := importer.LookupPort(port, protocol)
	if !ok {
		return netip.AddrPort{}, fmt.Errorf("%q is not a port", port)
	}
	return netip.AddrPortFrom(a, n), nil
}

var (
	forwards = map[string]ipvs.Forward{"gate": ipvs.DirectRoute, "masq": ipvs.Masq, "ipip": ipvs.Tunnel}

	weight    = regexp.MustCompile(`\s([0-9]+)`)
	exchange  = regexp.MustCompile(`\s"(.*)"[, ]\s*"(.*)"`)
	threshold = regexp.MustCompile(`"?<?\b([lu]):([0-9]+)>?"?`)
)

// real reads "ADDRESS[->ADDRESS][:PORT] gate|masq|ipip [WEIGHT] ["REQUEST", "RECEIVE"] [l:N] [u:N]".
func (svc *service) real(l *line) error {
	address, rest, _ := strings.Cut(strings.Join(strings.Fields(l.value), " "), " ")
	method, rest, _ := strings.Cut(rest, " ")
	if address == "" {
		return errors.New("an address is missing")
	}
	l.mark(importer.Translated, "")
	d := spec.RealServer{Destination: ipvs.Destination{Weight: 1, Forward: ipvs.DirectRoute}}
	if f, ok := forwards[method]; ok {
		d.Forward = f
	} else {
		l.mark(importer.NotTranslated, "not gate, masq or ipip, and ldirectord rejects the file: gate is used")
	}
	r := real{line: l}
	rest = " " + rest
	for _, m := range threshold.FindAllStringSubmatch(rest, -1) {
		n, _ := strconv.ParseUint(m[2], 10, 31)
		if m[1] == "l" {
			d.Lower = uint32(n)
		} else {
			d.Upper = uint32(n)
		}
	}
	rest = threshold.ReplaceAllString(rest, "")
	if d.Lower > d.Upper {
		l.mark(importer.Approximated, "a lower threshold above the upper one has no effect")
		d.Lower = 0
	}
	if m := exchange.FindStringSubmatch(rest); m != nil {
		r.own, r.request, r.receive = true, m[1], m[2]
		rest = exchange.ReplaceAllString(rest, "")
	}
	if m := weight.FindStringSubmatch(rest); m != nil {
		w, err := strconv.ParseUint(m[1], 10, 16)
		if err != nil {
			return fmt.Errorf("%s is not a weight between 0 and 65535", m[1])
		}
		d.Weight = uint32(w)
	}
	from, to, ranged := strings.Cut(address, "->")
	if !ranged {
		to = from
	}
	last, err := target(to, svc.Protocol)
	if err != nil {
		return err
	}
	first, err := target(from, svc.Protocol)
	if err != nil {
		return err
	}
	r.port = last.Port()
	return svc.add(r, d, first.Addr(), last.Addr())
}

// add adds a real server for each address from first to last.
func (svc *service) add(r real, d spec.RealServer, first, last netip.Addr) error {
	written := r.port
	if written == 0 {
		written = svc.Port
	}
	if d.Port = importer.ServerPort(written, &svc.Service.Service, d.Forward); d.Port != written && svc.FWMark == 0 {
		r.line.mark(importer.Approximated, "the port has no effect: packets keep the port of the virtual service")
	}
	if svc.index == nil {
		svc.index = map[ipvs.DestKey]int{}
	}
	n := 0
	for a := first; a.IsValid() && !last.Less(a); a = a.Next() {
		if n++; n > maxRange {
			return fmt.Errorf("more than %d addresses", maxRange)
		}
		d.Addr = a
		if i, again := svc.index[d.DestKey]; again {
			r.line.mark(importer.Translated, "%s is a duplicate, and counts once, with this weight", d.DestKey)
			svc.RealServers[i].Weight = d.Weight
			continue
		}
		d.Name, svc.index[d.DestKey] = svc.nameOf(d.DestKey), len(svc.RealServers)
		svc.RealServers, svc.reals = append(svc.RealServers, d), append(svc.reals, r)
	}
	if n == 0 {
		return errors.New("the range ends before it begins")
	}
	return nil
}

// health reads how servers are checked, and what happens when they fail.
func (s *section) health(svc *service) {
	h := spec.Health{OnFail: spec.Remove, Quorum: spec.DefaultQuorum, Panic: 100}
	if s.text("quiescent", "no") == "yes" {
		h.OnFail = spec.WeightZero
	}
	s.fallback(svc, &h)
	svc.Checks = s.checks(svc)
	if len(svc.Checks) > 0 {
		svc.Health = h
	} else if kind, _ := s.kind(svc); kind == "off" && h.Sorry.Addr.IsValid() {
		svc.serveFallback(h.Sorry)
	}
}

// serveFallback makes the fallback an ordinary server of a service whose real servers are all switched off.
func (svc *service) serveFallback(d ipvs.Destination) {
	if i, listed := svc.index[d.DestKey]; listed {
		svc.RealServers[i].Destination = d
		return
	}
	svc.RealServers = append(svc.RealServers, spec.RealServer{Name: svc.nameOf(d.DestKey), Destination: d})
}

// nameOf returns the default name of a real server.
func (svc *service) nameOf(k ipvs.DestKey) string {
	if k.Port != svc.Port {
		return k.String()
	}
	return k.Addr.String()
}

// fallback reads the server that takes over when no other is up. The global one does not apply to services by firewall mark.
func (s *section) fallback(svc *service, h *spec.Health) {
	key := "fallback"
	if svc.Family == ipvs.IPv6 {
		key = "fallback6"
	}
	l := last(s.own, key)
	if l == nil {
		if l = last(s.global, key); l != nil && svc.FWMark != 0 {
			s.head.mark(importer.Approximated, "ldirectord does not use the fallback of line %d for firewall marks: write fallback here to have "+
				"one", l.at.Line)
			return
		}
	}
	if l == nil {
		return
	}
	fields := strings.Fields(l.value)
	if len(fields) == 0 {
		l.mark(importer.NotTranslated, "an address is missing")
		return
	}
	a, err := target(fields[0], svc.Protocol)
	if err != nil {
		l.mark(importer.NotTranslated, "%v", err)
		return
	}
	forward := ipvs.DirectRoute
	if len(fields) > 1 {
		forward = forwards[fields[1]]
	}
	port := a.Port()
	if port == 0 || forward != ipvs.Masq || svc.Port == 0 || a.Addr().IsLoopback() {
		port = svc.Port
	}
	if a.Addr().IsLoopback() { // the kernel passes packets to local addresses on unchanged, whatever the method
		forward = ipvs.DirectRoute
	}
	if a.Port() != 0 && a.Port() != port && svc.Port != 0 {
		if !l.inside {
			l = s.head
		}
		l.mark(importer.Approximated, "the port of the fallback has no effect: packets keep the port of the virtual service")
	}
	h.Sorry = ipvs.Destination{DestKey: ipvs.DestKey{Addr: a.Addr(), Port: port}, Weight: 1, Forward: forward}
}
