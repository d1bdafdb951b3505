package shortcut

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

func TestSelectServices(t *testing.T) {
	const at = "address: 10.0.0.100, "
	for _, tc := range []struct {
		services           []string
		selected, obstacle int
	}{
		{[]string{at + "port: 80"}, 1, 0},
		{[]string{at + "port: 53, protocol: udp"}, 1, 0},
		{[]string{at + "port: [80, 443]"}, 1, 0},
		{[]string{at + "port: 80, persistence: 30s"}, 1, 0},
		{[]string{at + "port: 0, persistence: 60s", at + "port: 53, protocol: udp"}, 2, 0},
		{[]string{at + "port: 0, persistence: 60s", at + "port: 80"}, 1, 1},
		{[]string{at + "port: 80, persistence: 29s"}, 0, 1},
		{[]string{at + "port: 53, protocol: udp, one_packet: true"}, 0, 0},
		{[]string{at + "port: [53, 54], protocol: udp, one_packet: true"}, 0, 0},
		{[]string{at + "port: 80, protocol: sctp"}, 0, 0},
		{[]string{at + "port: 80, forwarding: masquerade"}, 0, 0},
		{[]string{at + "port: 80, forwarding: tunnel"}, 0, 0},
		{[]string{"fwmark: 7"}, 0, 0},
	} {
		text := "director: {interface: eth0}\nvips: [10.0.0.100]\nservices:\n"
		for _, s := range tc.services {
			text += fmt.Sprintf("  - {%s, real_servers: [10.0.0.11]}\n", s)
		}
		f, err := spec.Parse("director.yaml", []byte(text))
		if err != nil {
			t.Error(err)
			continue
		}
		selected, obstacles := selectServices(&f.Spec, plan.Want(&f.Spec))
		if len(selected) != tc.selected || len(obstacles) != tc.obstacle {
			t.Errorf("%v: %d selected; obstacles: %v", tc.services, len(selected), obstacles)
		}
	}
}

func TestShare(t *testing.T) {
	a, b := ipvs.Key{Addr: netip.IPv6Loopback(), Port: 1}, ipvs.Key{Addr: netip.IPv6Loopback(), Port: 2}
	var m shareMeter
	var now time.Time
	for _, step := range []struct {
		name    string
		after   time.Duration
		counted map[ipvs.Key]split
		want    split
	}{
		{"the packets of a previous process", 0, map[ipvs.Key]split{a: {500, 9000}}, split{}},
		{"more packets", time.Second, map[ipvs.Key]split{a: {510, 9090}}, split{10, 90}},
		{"a reset", time.Second, map[ipvs.Key]split{a: {1, 9100}}, split{11, 100}},
		{"a service returns", time.Second, map[ipvs.Key]split{a: {1, 9100}, b: {2, 7000}}, split{13, 100}},
		{"its index was reused", time.Second, map[ipvs.Key]split{a: {1, 9100}, b: {2, 0}}, split{13, 100}},
		{"a minute later", time.Minute + 1, map[ipvs.Key]split{a: {2, 9101}}, split{1, 1}},
	} {
		now = now.Add(step.after)
		if got := m.add(now, step.counted); got != step.want {
			t.Errorf("%s: %+v", step.name, got)
		}
	}
}
