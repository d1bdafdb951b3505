package clientwatch

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/internal/problem"
)

func withSorry(sorry string) string {
	return strings.Replace(threeServers, "checks: tcp", "checks: tcp, health: {sorry_server: "+sorry+"}", 1)
}

func TestSorryServers(t *testing.T) {
	const degraded = "degraded sorry_server 10.0.0.99"
	tcp := withSorry("10.0.0.99")
	udp := strings.Replace(tcp, "port: 80", "port: 53, protocol: udp", 1)
	for _, tt := range []struct {
		name, service string
		state         echo.State
		want, fix     string
	}{
		{"it replies", tcp, echo.OK, "", ""},
		{"there is no result yet", tcp, echo.Pending, "", ""},
		{"it never had the VIP", tcp, echo.Unverified, degraded, "vips: [10.0.0.100]"},
		{"it has lost the VIP", tcp, echo.Lost, degraded, "vips: [10.0.0.100]"},
		{"its port is closed", tcp, echo.NeverOpen, degraded, "listens on 10.0.0.100:80"},
		{"its port is closed with masquerading", withSorry("{address: 10.0.0.99, port: 8080, forwarding: masquerade}"), echo.Closed,
			degraded, "listens on 10.0.0.99:8080"},
		{"a UDP server may drop TCP", udp, echo.Unverified, "", "firewall"},
		{"a UDP server no longer replies", udp, echo.Lost, degraded, "vips: [10.0.0.100]"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newSimulation(t, tt.service)
			m.Results = []echo.Result{{Target: m.sorryProbes()[0].Target, State: tt.state}}
			m.expect(tt.want, 3)
			m.expect(tt.want, 0, visits(0, 59, 8, all(served))) // the clients of real servers prove nothing
			if (len(m.problems) == 0) != (tt.fix == "") || tt.fix != "" && !strings.Contains(m.problems[0].Fix, tt.fix) {
				t.Errorf("got %+v, want a fix with %q", m.problems, tt.fix)
			}
		})
	}
}

// With IPv6 and direct routing, the echo is not a SYN, so a stateful firewall may drop it.
func TestSorryServerWithoutSYN(t *testing.T) {
	f, err := spec.ParseSpec("test", []byte(
		`{vips: [], services: [{address: "fd00::100", port: 80, checks: tcp, health: {sorry_server: "fd00::99"}, pool: web}]}`))
	if err != nil {
		t.Fatal(err)
	}
	svc := &f.Spec.Services[0]
	s := &site{index: newIndex(&f.Spec), held: map[netip.Addr]bool{svc.VIP(): true}}
	for _, tt := range []struct {
		name  string
		state echo.State
		want  problem.Severity
	}{
		{"it has never replied", echo.Unverified, problem.Notice},
		{"it no longer replies", echo.Lost, problem.Degraded},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := sorryProblem("d1", svc, &echo.Result{Target: s.sorryProbes()[0].Target, State: tt.state})
			if got.Severity != tt.want {
				t.Errorf("got %+v, want the severity %s", got, tt.want)
			}
		})
	}
}

func TestSorryProbes(t *testing.T) {
	for _, tt := range []struct {
		name, vip, keys, sorry string
		standby, sloppy        bool
		want                   string
	}{
		{name: "TCP", vip: "10.0.0.100", keys: "port: 80", sorry: "10.0.0.99", want: "to_port 80"},
		{name: "a list of ports", vip: "10.0.0.100", keys: "port: [80, 443]", sorry: "10.0.0.99", want: "to_port 80"},
		{name: "UDP", vip: "10.0.0.100", keys: "port: 53, protocol: udp", sorry: "10.0.0.99", want: "to_server 53"},
		{name: "IPVS would schedule a SYN with IPv6", vip: "fd00::100", keys: "port: 80", sorry: "fd00::99", want: "to_server 80"},
		{name: "IPVS would schedule any segment", vip: "fd00::100", keys: "port: 80", sorry: "fd00::99", sloppy: true, want: "to_server 9"},
		{name: "local", vip: "10.0.0.100", keys: "port: 80", sorry: "local"},
		{name: "an address of this director", vip: "10.0.0.100", keys: "port: 80", sorry: "10.0.0.5"},
		{name: "a standby", vip: "10.0.0.100", keys: "port: 80", sorry: "10.0.0.99", standby: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, err := spec.ParseSpec("test", fmt.Appendf(nil,
				"vips: []\nservices: [{address: %q, %s, checks: tcp, health: {sorry_server: %q}, pool: web}]", tt.vip, tt.keys, tt.sorry))
			if err != nil {
				t.Fatal(err)
			}
			s := &site{index: newIndex(&f.Spec), sloppy: tt.sloppy, held: map[netip.Addr]bool{netip.MustParseAddr(tt.vip): !tt.standby},
				own: map[netip.Addr]bool{netip.MustParseAddr("10.0.0.5"): true}}
			got := ""
			for _, p := range s.sorryProbes() {
				got += fmt.Sprint(p.Kind, " ", p.VIP.Port())
			}
			if got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
