//go:build kernel

package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/dnat"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/lab/firewall"
)

// run runs shell commands.
func run(t *testing.T, script string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// layout describes the network of the VIPs and real servers, as seen from the director.
type layout struct {
	name, vips, servers string // interfaces
	vip, rip            [2]netip.Addr
}

var layouts = []layout{
	{"one interface", "eth0", "eth0", [2]netip.Addr{netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("fd00::100")}, [2]netip.Addr{netip.MustParseAddr("10.0.0.11"), netip.MustParseAddr("fd00::11")}},
	{"two interfaces", "eth1", "eth0", [2]netip.Addr{netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("2001:db8::10")}, [2]netip.Addr{netip.MustParseAddr("10.0.0.11"), netip.MustParseAddr("fd00::11")}},
}

// build creates a real server in its own namespace, with all VIPs, whose services only listen on them. The test itself runs on the director.
func build(t *testing.T) {
	for _, module := range []string{"veth", "ipv6", "sch_ingress", "cls_bpf"} {
		_ = exec.CommandContext(t.Context(), "modprobe", module).Run() // or it is built in
	}
	t.Cleanup(func() { _ = exec.Command("sh", "-c", "ip netns del rs; ip link del eth0; ip link del eth1").Run() })
	run(t, `
ip link set lo up
ip netns add rs
ip link add name eth0 type veth peer name eth0 netns rs
ip link add name eth1 type veth peer name eth1 netns rs
for i in eth0 eth1; do ip link set $i up; done
ip addr add 10.0.0.5/24 dev eth0; ip addr add fd00::5/64 dev eth0 nodad
ip addr add 192.0.2.5/24 dev eth1; ip addr add 2001:db8::5/64 dev eth1 nodad
ip -n rs link set lo up; ip -n rs link set eth0 up; ip -n rs link set eth1 up
ip -n rs addr add 10.0.0.11/24 dev eth0; ip -n rs addr add fd00::11/64 dev eth0 nodad
ip netns exec rs sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2 net.ipv4.icmp_ratelimit=0 net.ipv6.icmp.ratelimit=0`)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	here, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	there, err := netns.GetFromName("rs")
	if err := errors.Join(err, netns.Set(there)); err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	defer func() {
		if err := netns.Set(here); err != nil {
			panic(err) // otherwise the thread would continue in that namespace
		}
	}()
	for i := range layouts {
		for _, vip := range layouts[i].vip {
			run(t, fmt.Sprintf("ip addr add %s/%d dev lo %s", vip, vip.BitLen(), map[bool]string{true: "nodad"}[vip.Is6()]))
			serveVIP(t, vip)
		}
	}
}

// serveVIP serves HTTP and UDP at a VIP.
func serveVIP(t *testing.T, vip netip.Addr) {
	t.Helper()
	l := nettest.Listen(t, "tcp", netip.AddrPortFrom(vip, 80).String())
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintf(w, "%s for %s", r.RemoteAddr, r.Host) })}
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { srv.Close() })
	u, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(vip, 80)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { u.Close() })
	go func() {
		b := make([]byte, 65536)
		for {
			n, from, err := u.ReadFromUDPAddrPort(b)
			if err != nil {
				return
			}
			_, _ = u.WriteToUDPAddrPort(b[:n], from)
		}
	}()
}

// preparedProber installs the filters first: a probe that takes long for that returns [healthcheck.ErrNotAsked].
func preparedProber(t *testing.T, nat *dnat.NAT) *Prober {
	t.Helper()
	if _, err := nat.Through(layouts[0].vip[0], layouts[0].rip[0]); err != nil {
		t.Fatal(err)
	}
	return &Prober{NAT: opened{nat}}
}

// Checks at VIPs pass ordinary firewalls, with every reverse path filter, whether the director has the VIP or not.
func TestFirewalls(t *testing.T) {
	build(t)
	nat, err := dnat.Open(spec.DefaultCheckMark, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nat.Close() })
	p := preparedProber(t, nat)
	probe := func(l *layout, i int, text string) string {
		c := check(t, text)
		to := netip.AddrPortFrom(l.vip[i], 80)
		if c.Port != 0 {
			to = netip.AddrPortFrom(l.vip[i], c.Port)
		}
		ctx, cancel := context.WithTimeout(t.Context(), c.Timeout)
		defer cancel()
		via := ipvs.Destination{DestKey: ipvs.DestKey{Addr: l.rip[i]}, Forward: ipvs.DirectRoute, Weight: 1}
		if _, err := p.Probe(ctx, healthcheck.Target{Check: c, Place: spec.Place{To: to, Via: via}}, 0); err != nil {
			return err.Error()
		}
		return ""
	}
	for _, fw := range []struct{ name, rpFilter string }{{"none", "0"}, {"none", "2"}, {"ufw", "1"}, {"firewalld", "1"}} {
		run(t, "sysctl -qw net.ipv4.conf.all.rp_filter="+fw.rpFilter)
		if err := firewall.Load(t.Context(), fw.name, nil, []uint16{80}); err != nil {
			t.Fatal(err)
		}
		for i := range layouts {
			l := &layouts[i]
			for _, active := range []bool{true, false} {
				op := map[bool]string{true: "add", false: "del"}[active]
				run(t, fmt.Sprintf("ip addr %s %s/32 dev %s; ip addr %s %s/128 dev %s %s", op, l.vip[0], l.vips, op, l.vip[1], l.vips, map[bool]string{true: "nodad preferred_lft 0"}[active])) // as a director has it
				for family, own := range []string{"10.0.0.5", "[fd00::5]"} {
					for _, c := range []struct{ check, want string }{
						{"{type: tcp, timeout: 5s}", ""},
						{`{type: http, timeout: 5s, body: "^` + strings.NewReplacer("[", `\\[`, "]", `\\]`, ".", `\\.`).Replace(own) + `:[0-9]+ for "}`, ""},
						{"{type: udp, timeout: 5s, send: ping, expect: ^ping$}", ""},
						{"{type: udp, timeout: 5s, send: " + strings.Repeat("long", 4000/4) + ", expect: ^(long)+$}", ""},
						{"{type: udp, timeout: 5s, send: " + strings.Repeat("l", 1473) + ", expect: ^l+$}", ""}, // a last fragment of one byte
						{"{type: udp, timeout: 5s, send: " + strings.Repeat("l", 1441) + ", expect: ^l+$}", ""}, // likewise by IPv6
						{"{type: tcp, timeout: 5s, port: 81}", "connection refused"},
						{"{type: udp, timeout: 5s, port: 81, send: ping}", "connection refused"},
						{"{type: udp, timeout: 5s, port: 81, send: " + strings.Repeat("long", 2000/4) + "}", "connection refused"},
					} {
						if got := probe(l, family, c.check); got != c.want {
							t.Errorf("firewall %s, %s, active %v, rp_filter %s, %s %s: got %q, want %q", fw.name, l.name, active, fw.rpFilter, l.vip[family], c.check[:min(50, len(c.check))], got, c.want)
						}
					}
				}
			}
		}
	}
	nat.Close()
	if out := run(t, "tc qdisc show dev eth0; tc filter show dev eth0 egress; tc filter show dev eth0 ingress"); strings.Contains(out, "clsact") || strings.Contains(out, "drover") {
		t.Errorf("left behind: %s", out)
	}
}

// A UDP service that listens on all addresses replies from the real server's own, and no client accepts that.
func TestReplyFromOwnAddress(t *testing.T) {
	build(t)
	if err := firewall.Load(t.Context(), "none", nil, nil); err != nil {
		t.Fatal(err)
	}
	nat, err := dnat.Open(spec.DefaultCheckMark, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nat.Close() })
	careless := exec.CommandContext(t.Context(), "ip", "netns", "exec", "rs", "python3", "-uc", `
import socket
s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM); s.bind(("::", 99)); print("ready")
while True: d, a = s.recvfrom(2000); s.sendto(d, a)`)
	out, err := careless.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := careless.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = careless.Process.Kill(); _ = careless.Wait() })
	if _, err := out.Read(make([]byte, 6)); err != nil {
		t.Fatal(err)
	}
	p := preparedProber(t, nat)
	for i, l := 0, &layouts[0]; i < 2; i++ {
		for port, want := range map[uint16]string{80: "", 99: "replies come from " + l.rip[i].String() + " instead of the VIP"} {
			c := check(t, "{type: udp, timeout: 5s, send: ping, expect: ^ping$}")
			ctx, cancel := context.WithTimeout(t.Context(), c.Timeout)
			via := ipvs.Destination{DestKey: ipvs.DestKey{Addr: l.rip[i]}, Forward: ipvs.DirectRoute, Weight: 1}
			_, err := p.Probe(ctx, healthcheck.Target{Check: c, Place: spec.Place{To: netip.AddrPortFrom(l.vip[i], port), Via: via}}, 0)
			cancel()
			if want == "" && err != nil || want != "" && (err == nil || !strings.HasPrefix(err.Error(), want)) {
				t.Errorf("%s port %d: %v, want %q", l.vip[i], port, err, want)
			}
		}
	}
}

type opened struct{ nat *dnat.NAT }

func (o opened) Open() *dnat.NAT { return o.nat }

// If IPVS sends the checks, the second one without a reply reports the reason for the drop. Here a route replaces IPVS.
func TestDroppedAnswers(t *testing.T) {
	build(t)
	if err := firewall.Load(t.Context(), "none", nil, nil); err != nil {
		t.Fatal(err)
	}
	l := &layouts[0]
	run(t, fmt.Sprintf("ip route add %s via %s; sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0.rp_filter=0", l.vip[0], l.rip[0]))
	c := check(t, "{type: tcp, timeout: 1s}")
	place := spec.Place{To: netip.AddrPortFrom(l.vip[0], 80), Via: ipvs.Destination{DestKey: ipvs.DestKey{Addr: l.rip[0]}, Forward: ipvs.DirectRoute, Weight: 1}}
	p := &Prober{}
	for _, tc := range []struct{ before, want string }{
		{"true", ""},
		{"iptables-legacy -I INPUT -s 10.0.0.100 -j DROP; sysctl -qw net.ipv4.conf.eth0.accept_local=1", "not connected: no answer within 1s"},
		{"true", "a reply arrived on eth0 and was dropped by this host's firewall as INVALID; accept it earlier: iptables -I INPUT -s 10.0.0.100 -j ACCEPT"},
		{"sysctl -qw net.ipv4.conf.eth0.rp_filter=1", "a reply arrived on eth0 and was dropped: set net.ipv4.conf.eth0.rp_filter=2"},
		{"sysctl -qw net.ipv4.conf.eth0.accept_local=0", "a reply arrived on eth0 and was dropped: set net.ipv4.conf.eth0.accept_local=1"},
		{"ip -n rs link set eth0 down", "not connected: no answer within 1s"},
	} {
		run(t, tc.before)
		ctx, cancel := context.WithTimeout(t.Context(), c.Timeout)
		_, err := p.Probe(ctx, healthcheck.Target{Check: c, Place: place}, spec.DefaultCheckMark)
		cancel()
		if got := fmt.Sprint(err); got != tc.want && (err != nil || tc.want != "") {
			t.Errorf("%s: got %q, want %q", tc.before, got, tc.want)
		}
	}
}

// Probes of silent servers share one packet socket, and each of them learns only of its own replies.
func TestSilentServersShareOneSocket(t *testing.T) {
	build(t)
	if err := firewall.Load(t.Context(), "none", nil, nil); err != nil {
		t.Fatal(err)
	}
	l, p := &layouts[0], &Prober{}
	sockets := func() int { return strings.Count(run(t, "cat /proc/net/packet"), "\n") - 1 }
	for family, own := range []string{"10.0.0.5", "fd00::5"} {
		run(t, fmt.Sprintf("ip route add %s via %s", l.vip[family], l.rip[family]))
		var list []*ear
		for vip := l.vip[family]; len(list) < maxFiltered+2; vip = vip.Next() {
			e, err := p.ears.listen(netip.AddrPortFrom(vip, 80))
			if err != nil {
				t.Fatal(err)
			}
			list = append(list, e)
			port := e.from(netip.MustParseAddr(own))
			w := wire{target: &healthcheck.Target{Place: spec.Place{To: list[0].vip}}, ear: list[0]}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			err = w.syn(ctx)
			cancel()
			if err != nil || list[0].received() != "eth0" || e != list[0] && e.received() != "" {
				t.Fatalf("%s, port %d: error %v; the reply arrived on %q, and for this probe on %q", vip, port, err, list[0].received(), e.received())
			}
		}
		open := sockets()
		for _, e := range list {
			p.ears.release(e)
		}
		if left := sockets(); open != 1 || left != 0 {
			t.Errorf("%d packet sockets during the probes, and %d afterwards; want 1 and 0", open, left)
		}
	}
}
