//go:build kernel

package admission

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/iprange"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	ft "github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

const tcp, udp = unix.IPPROTO_TCP, unix.IPPROTO_UDP

var director4, director6 = netip.MustParseAddr("192.0.2.5"), netip.MustParseAddr("2001:db8::5")

// loaded is a program with the capabilities of a container, which make the verifier strictest.
type loaded struct {
	t        *testing.T
	program  *ebpf.Program
	counters *counters
}

func load(t *testing.T, r rules, ethernet bool) *loaded {
	t.Helper()
	ft.DropCapabilities(t)
	l := &loaded{t: t, counters: new(counters)}
	m, err := l.counters.open()
	if err != nil {
		t.Fatal(err)
	}
	directors := []netip.Prefix{netip.PrefixFrom(director4, 32), netip.PrefixFrom(director6, 128)}
	p, err := newProgram(r, new(tablesOf(directors, nil)), m)
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	in, err := p.Load("test", ethernet)
	if err != nil {
		t.Fatalf("%+v", err)
	}
	t.Cleanup(in.Close)
	l.program = in.Program
	return l
}

func (l *loaded) drops(frame []byte) bool {
	return ft.Run(l.t, l.program, frame, 0).Action == tcfilter.Drop
}

func parseSite(t *testing.T, text string) (*spec.File, *site) {
	t.Helper()
	f, err := spec.ParseSpec("site", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	f.Director.CheckMark = spec.DefaultCheckMark
	return f, siteOf(f, nil)
}

// withHopLimit sets the hop limit in a frame without VLAN tags.
func withHopLimit(frame []byte, limit byte) []byte {
	at := tcfilter.EthernetHeader + 8
	if frame[tcfilter.EthernetHeader]>>4 == 6 {
		at--
	}
	frame[at] = limit
	return frame
}

// world is a random site with its bans.
type world struct {
	*rand.Rand
	spec     *spec.Spec
	bans     *Bans
	prefixes []netip.Prefix // all that occur
}

func (w *world) prefix() netip.Prefix {
	b := [16]byte{0: []byte{0, 0x20, 0xff}[w.IntN(3)]}
	for i := 1; i < len(b); i++ {
		b[i] = []byte{0, 1, 0x80, 0xff}[w.IntN(4)] // so that prefixes overlap, and borrows cross words
	}
	a := netip.AddrFrom16(b)
	if w.IntN(2) == 0 || a.Is4In6() {
		a = netip.AddrFrom4([4]byte(b[:4]))
	}
	p := netip.PrefixFrom(a, min(2+w.IntN(a.BitLen()+8), a.BitLen())).Masked()
	w.prefixes = append(w.prefixes, p)
	return p
}

func (w *world) list(most int) (out []netip.Prefix) {
	for range w.IntN(most + 1) {
		out = append(out, w.prefix())
	}
	return out
}

func newWorld(t *testing.T, seed uint64) (*world, *site) {
	text := fmt.Sprintf("vips: [%s, %q, 192.0.2.11]\nservices:\n", ft.VIP4, ft.VIP6)
	for _, vip := range []netip.Addr{ft.VIP4, ft.VIP6} {
		for _, keys := range []string{"port: 80", "port: 80, protocol: udp", "port: [443, 1000-2000]", "port: 21, persistence: 1m",
			"port: 0, protocol: udp, persistence: 1m"} {
			text += fmt.Sprintf("  - {address: %q, %s, real_servers: []}\n", vip, keys)
		}
	}
	f, _ := parseSite(t, text+"  - {address: 192.0.2.12, port: 80, real_servers: []}\n")
	w := &world{Rand: rand.New(rand.NewPCG(seed, 1)), spec: &f.Spec, bans: &Bans{Prefixes: make(map[string][]netip.Prefix)}}
	w.bans.Prefixes[""], f.Spec.NeverBan = w.list(20), w.list(3)
	for i := range f.Spec.Services {
		s := &f.Spec.Services[i]
		s.Clients.Limited, s.Clients.Deny, w.bans.Prefixes[s.Name] = w.IntN(3) == 0, w.list(2), w.list(2)
		if s.Clients.Limited {
			s.Clients.Allow = w.list(30)
		}
	}
	return w, siteOf(f, nil)
}

// client returns an address at or next to the edge of a prefix.
func (w *world) client(ipv6 bool) netip.Addr {
	for {
		p := w.prefix()
		if w.IntN(8) > 0 {
			w.prefixes = w.prefixes[:len(w.prefixes)-1]
			p = w.prefixes[w.IntN(len(w.prefixes))]
		}
		a := []netip.Addr{p.Addr(), p.Addr().Prev(), iprange.Last(p), iprange.Last(p).Next()}[w.IntN(4)]
		if a.IsValid() && a.Is6() == ipv6 && !a.Is4In6() {
			return a
		}
	}
}

// service finds a service in the order of IPVS: by mark, by port, for FTP, and for all ports.
func (w *world) service(protocol uint8, to netip.AddrPort) *spec.Service {
	port := to.Port()
	for _, matches := range []func(*spec.Service) bool{
		func(s *spec.Service) bool { return s.Ports.Contains(port) },
		func(s *spec.Service) bool { return s.Port != 0 && s.Port == port },
		func(s *spec.Service) bool { return s.Port == 21 && (port == 20 || port >= 1024) },
		func(s *spec.Service) bool { return s.Port == 0 && !s.MultiPort() },
	} {
		for i := range w.spec.Services {
			if s := &w.spec.Services[i]; s.VIP() == to.Addr() && uint8(s.Transport()) == protocol && matches(s) {
				return s
			}
		}
	}
	return nil
}

// refuses is the plain model.
func (w *world) refuses(client netip.Addr, s *spec.Service, vip netip.Addr) bool {
	in := func(list []netip.Prefix) bool {
		return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(client) })
	}
	banned := func(name string) bool { return in(w.bans.Prefixes[name]) && !in(w.spec.NeverBan) }
	if s == nil {
		return banned("") && slices.ContainsFunc(w.spec.VIPs, func(v spec.VIP) bool { return v.Prefix.Addr() == vip })
	}
	unlisted := in(s.Clients.Deny) || (s.Clients.Limited && !in(s.Clients.Allow))
	return unlisted || banned("") || banned(s.Name)
}

//test:essential
func TestKernelAgreesWithModel(t *testing.T) {
	ports := []uint16{0, 20, 21, 22, 79, 80, 81, 443, 999, 1000, 1023, 1024, 2000, 2001, 65535}
	others := []netip.Addr{ft.VIP4, ft.VIP4, netip.MustParseAddr("192.0.2.11"), netip.MustParseAddr("192.0.2.12"), ft.Server4}
	outcomes := make(map[bool]int)
	for seed := range uint64(6) {
		w, s := newWorld(t, seed)
		r, ethernet := newClientRules(s, w.bans), seed%3 != 0
		l := load(t, r, ethernet)
		for range 600 {
			form := &ft.Forms[w.IntN(len(ft.Forms))]
			vip, _, router := form.Addresses()
			if !form.IPv6 {
				vip = others[w.IntN(len(others))]
			}
			client, protocol := w.client(form.IPv6), []uint8{tcp, udp}[w.IntN(2)]
			to := netip.AddrPortFrom(vip, ports[w.IntN(len(ports))])
			svc, frame := w.service(protocol, to), form.Frame(client, vip, protocol, ft.Segment(40000, to.Port(), 0x10, 0))
			if tagged := frame[12] == 0x81 || frame[12] == 0x88; tagged && !ethernet {
				continue
			}
			if want := w.refuses(client, svc, vip); r.refuses(client, protocol, to) != want {
				t.Fatalf("seed %d: %s to %s, protocol %d: the tables do not return %t", seed, client, to, protocol, want)
			}
			if form.Later {
				svc = nil // only the first fragment has ports
			} else if w.IntN(4) == 0 {
				icmp, message := form.Unreachable(form.Packet(vip, client, protocol, ft.Segment(to.Port(), 40000, 0x10, 0)))
				frame = form.Frame([]netip.Addr{router, w.client(form.IPv6)}[w.IntN(2)], vip, icmp, message)
			}
			want := w.refuses(client, svc, vip)
			if l.drops(frame) != want {
				t.Fatalf("seed %d, %s: %s to %s, protocol %d: want drop %t for\n%x", seed, form.Name, client, to, protocol, want, frame)
			}
			outcomes[want]++
		}
	}
	if outcomes[true] < 500 || outcomes[false] < 500 {
		t.Errorf("the packets are one-sided: %v", outcomes)
	}
}

// Searches in both of the largest tables stay within the limits of the verifier.
func TestLargeTables(t *testing.T) {
	_, s := parseSite(t, fmt.Sprintf("vips: [%s, %q]\nservices: [{name: web, address: %[2]q, port: 80, real_servers: []}]", ft.VIP4, ft.VIP6))
	bans := &Bans{Prefixes: make(map[string][]netip.Prefix)}
	var v4, v6 []netip.Addr
	for i := range 100_000 {
		v4 = append(v4, netip.AddrFrom4([4]byte{byte(1 + i>>15), byte(i >> 7), byte(i << 1), 7}))
		v6 = append(v6, netip.AddrFrom16([16]byte{0x20, 1, 12: byte(i >> 16), 13: byte(i >> 8), 14: byte(i), 15: 7}))
		bans.Prefixes[""] = append(bans.Prefixes[""], netip.PrefixFrom(v4[i], 32), netip.PrefixFrom(v6[i], 128))
	}
	bans.Prefixes["web"] = bans.Prefixes[""][:100_000]
	l := load(t, newClientRules(s, bans), true)
	for i := 0; i < len(v4); i += 997 {
		for form, client := range map[*ft.Form]netip.Addr{&ft.Forms[0]: v4[i], &ft.Forms[6]: v6[i]} {
			vip, _, _ := form.Addresses()
			for a, want := range map[netip.Addr]bool{client.Prev(): false, client: true, client.Next(): false} {
				if l.drops(form.Frame(a, vip, tcp, ft.Segment(40000, 80, 0x10, 0))) != want {
					t.Fatalf("%s: want drop %t", a, want)
				}
			}
		}
	}
}

func TestWhatPassesAClosedService(t *testing.T) {
	for _, form := range []*ft.Form{&ft.Forms[0], &ft.Forms[6]} {
		vip, client, _ := form.Addresses()
		director := map[bool]netip.Addr{false: director4, true: director6}[form.IPv6]
		_, s := parseSite(t, fmt.Sprintf("vips: [%q]\nservices: [{address: %[1]q, port: 80, clients: {allow: []}, real_servers: []}]", vip))
		l := load(t, newClientRules(s, &Bans{map[string][]netip.Prefix{"": {netip.PrefixFrom(client, 0).Masked()}}}), true)
		syn := func(from netip.Addr, hops byte) []byte {
			return withHopLimit(form.Frame(from, vip, tcp, ft.Segment(40000, 80, tcpSYN, 0)), hops)
		}
		icmp := func(type4, type6 byte) []byte {
			if form.IPv6 {
				return form.Frame(client, vip, unix.IPPROTO_ICMPV6, []byte{type6, 0, 0, 0, 0, 0, 0, 0})
			}
			return form.Frame(client, vip, unix.IPPROTO_ICMP, []byte{type4, 0, 0, 0, 0, 0, 0, 0})
		}
		for _, row := range []struct {
			name  string
			frame []byte
			drop  bool
		}{
			{"a check", syn(director, spec.CheckHopLimit), false},
			{"an echo, or the check of an anycast VIP", syn(director, spec.LowHopLimit), false},
			{"another program on a director", syn(director, 64), true},
			{"a client with the hop limit of a check", syn(client, spec.CheckHopLimit), true},
			{"a client with that of an echo", syn(client, spec.LowHopLimit), true},
			{"gossip", form.Frame(client, director, udp, ft.Segment(7946, 7946, 0, 0)), false},
			{"the reply to a check", form.Frame(vip, director, tcp, ft.Segment(80, 40000, 0x12, 0)), false},
			{"neighbour discovery, or other ICMP", icmp(0, 135), false},
			{"a ping", icmp(8, 128), true},
		} {
			if l.drops(row.frame) != row.drop {
				t.Errorf("%s: %s: want drop %t", form.Name, row.name, row.drop)
			}
		}
		if byList, byBan := l.counters.read(listed), l.counters.read(ban); byList != 3 || byBan != 1 {
			t.Errorf("%s: counted %d for the list and %d for the ban, want 3 and 1", form.Name, byList, byBan)
		}
	}
}

// The kernel finds the ports behind any number of extension headers, and in a later fragment.
func TestHiddenPortsDoNotPassAList(t *testing.T) {
	_, s := parseSite(t, fmt.Sprintf(`{vips: [{address: %q, other_ports: closed}],
services: [{address: %[1]q, port: 80, clients: {deny: ["::1"]}, real_servers: []}]}`, ft.VIP6))
	payload := ft.Segment(40000, 80, tcpSYN, 0)
	for i := range 7 {
		payload = append([]byte{map[bool]byte{true: tcp, false: unix.IPPROTO_DSTOPTS}[i == 0], 0, 0, 0, 0, 0, 0, 0}, payload...)
	}
	form := &ft.Forms[6]
	for _, r := range []rules{newClientRules(s, nil), newPortRules(s)} {
		l := load(t, r, true)
		if !l.drops(form.Frame(ft.Client6, ft.VIP6, unix.IPPROTO_DSTOPTS, payload)) {
			t.Errorf("%T passes seven extension headers", r)
		}
		if !l.drops(form.Frame(ft.Client6, ft.VIP6, tcp, nil)) {
			t.Errorf("%T passes a packet without ports", r)
		}
		if l.drops(form.Frame(ft.Client6, ft.Server6, tcp, nil)) {
			t.Errorf("%T drops a packet for another address", r)
		}
	}
}
