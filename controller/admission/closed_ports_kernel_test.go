//go:build kernel

package admission

import (
	"fmt"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	ft "github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

var closedSite = fmt.Sprintf(`
vips: [{address: %q, other_ports: closed}, {address: %q, other_ports: closed}, 192.0.2.11]
services:
  - {address: %[1]q, port: [80, 1000-2000], real_servers: []}
  - {address: %[2]q, port: [80, 1000-2000], real_servers: []}
listeners: [{address: ["0.0.0.0", "::"], port: 8443, protocol: http}]
pools: [{name: a, real_servers: ["10.0.0.1:80"]}]
routes: [{pool: a}]
`, ft.VIP4, ft.VIP6)

func TestClosedPorts(t *testing.T) {
	_, s := parseSite(t, closedSite)
	programs := map[bool]*loaded{true: load(t, newPortRules(s), true), false: load(t, newPortRules(s), false)}
	chunk := func(kind byte) []byte { b := ft.Segment(40000, 22, 0, 0); b[12] = kind; return b }
	ft.Each(t, func(t *testing.T, form *ft.Form, ethernet bool) {
		vip, client, other := form.Addresses()
		icmp, message := form.Unreachable(form.Packet(vip, client, tcp, ft.Segment(50000, 443, 0x10, 0)))
		for _, row := range []struct {
			name     string
			to       netip.Addr
			protocol byte
			payload  []byte
			drop     bool
		}{
			{"SSH", vip, tcp, ft.Segment(40000, 22, tcpSYN, 0), true},
			{"SSH at the host's address", other, tcp, ft.Segment(40000, 22, tcpSYN, 0), false},
			{"the service", vip, tcp, ft.Segment(40000, 80, tcpSYN, 0), false},
			{"the end of its range", vip, tcp, ft.Segment(40000, 2000, tcpSYN, 0), false},
			{"after its range", vip, tcp, ft.Segment(40000, 2001, tcpSYN, 0), true},
			{"the service from the port that IPVS ignores", vip, tcp, ft.Segment(20, 80, tcpSYN, 0), true},
			{"a listener", vip, tcp, ft.Segment(40000, 8443, tcpSYN, 0), false},
			{"the reply to a SYN", vip, tcp, ft.Segment(443, 50000, tcpSYN|tcpACK, 0), false},
			{"a later reply", vip, tcp, ft.Segment(443, 50000, tcpACK, 0), false},
			{"a reply with source NAT", vip, udp, ft.Segment(53, 50000, 0, 0), false},
			{"an ICMP error about a reply", vip, icmp, message, false},
			{"a new SCTP association", vip, unix.IPPROTO_SCTP, chunk(1), true},
			{"SCTP data", vip, unix.IPPROTO_SCTP, chunk(0), false},
			{"ESP", vip, unix.IPPROTO_ESP, chunk(1), false},
		} {
			if want := row.drop && !form.Later; programs[ethernet].drops(form.Frame(client, row.to, row.protocol, row.payload)) != want {
				t.Errorf("%s: want drop %t", row.name, want)
			}
		}
	})
	l, plain, first := programs[true], &ft.Forms[0], &ft.Forms[2]
	if l.drops(withHopLimit(plain.Frame(director4, ft.VIP4, tcp, ft.Segment(40000, 8081, tcpSYN, 0)), spec.CheckHopLimit)) {
		t.Error("a check of another port is dropped")
	}
	if l.drops(plain.Frame(ft.Client4, netip.MustParseAddr("192.0.2.11"), tcp, ft.Segment(40000, 22, tcpSYN, 0))) {
		t.Error("an open VIP is closed")
	}
	if padded := append(first.Frame(ft.Client4, ft.VIP4, tcp, ft.Segment(40000, 22, 0, 0)[:8]), make([]byte, 18)...); !l.drops(padded) {
		t.Error("a first fragment without its flags passes")
	}
}
