package gossip

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cluster"
)

// Agent has no decoder of its own, so this test reads records as earlier releases do.
func TestLargeAgentsFit(t *testing.T) {
	for _, tc := range []struct {
		first    string
		vips     int
		accepted bool
	}{
		{"10.0.100.1", 300, true}, {"10.0.100.1", 1250, true}, {"10.0.100.1", 4096, false},
		{"2001:db8:1111:2222:3333:4444:5555:1000", 800, true}, // more than earlier releases could report
	} {
		failed := AgentVIP{Address: netip.MustParseAddr("192.0.2.1"), Phase: "failed", Reason: "no memory"}
		a := Agent{Pool: "web", Down: make(map[string]string)}
		var vips []netip.Addr
		for x := netip.MustParseAddr(tc.first); len(vips) < tc.vips; x = x.Next() {
			vips = append(vips, x)
			a.VIPs = append(a.VIPs, AgentVIP{Address: x, Phase: "unproven", Ready: true, Reason: strings.Repeat("why ", 60)})
			a.Down["TCP "+x.String()+":80"] = "no process listens"
		}
		a.VIPs = append(a.VIPs, failed)
		record, unreported := a.Fit()
		b, err := json.Marshal(record)
		var got Agent
		if err != nil || len(b) > cluster.MaxValue || json.Unmarshal(b, &got) != nil || got.Pool != a.Pool {
			t.Fatalf("%v: %d bytes, pool %q, %v", tc, len(b), got.Pool, err)
		}
		if tc.accepted && (!slices.Contains(got.VIPs, failed) || got.VIPs[0] != a.VIPs[0] || len(got.Down) == 0) {
			t.Errorf("%v: reasons are missing", tc)
		}
		ready := len(slices.DeleteFunc(got.VIPs, func(v AgentVIP) bool { return !v.Ready }))
		if err := CheckAgentVIPs(vips); ready+unreported != tc.vips || (unreported == 0) != tc.accepted || (err == nil) != tc.accepted {
			t.Errorf("%v: %d ready, %d unreported, %v", tc, ready, unreported, err)
		}
	}
}

func TestLargeDirectorsFit(t *testing.T) {
	d := Director{Services: map[string][]string{"web": slices.Repeat([]string{"TCP 192.0.2.10:80"}, 5000)}}
	if size := Size(d.Fit()); size > cluster.MaxValue || size < cluster.MaxValue/2 || len(d.Services["web"]) != 5000 {
		t.Errorf("%d bytes, and the original has %d services", size, len(d.Services["web"]))
	}
}

// A director that cannot publish its record also cannot report that it is ineligible.
func TestFailedDirectorsFit(t *testing.T) {
	text := strings.Repeat("VIP 192.0.2.10/32 on eth0: waiting\n", 2000)
	vips := slices.Repeat([]netip.Addr{netip.MustParseAddr("192.0.2.10")}, 4000)
	d := Director{
		Spec: Spec{Error: text}, TableError: text, Tunnels: &Tunnels{Pending: vips},
		Unfit: map[string]string{"default": text}, Ineligible: map[string]Ineligibility{"default": {FailedToServe, text}},
		Routing: &Routing{VIPs: vips, Behind: text, Error: text, RouterVIPs: map[netip.Addr][]netip.Addr{vips[0]: vips},
			Order: map[string][]string{"TCP 192.0.2.10:80": slices.Repeat([]string{"192.0.2.11:80"}, 1024)}},
	}
	before, got := Size(d), d.Fit()
	if Size(got) > cluster.MaxValue || len(got.Routing.VIPs) != len(vips) || got.Ineligible["default"].Text == "" || Size(d) != before {
		t.Errorf("%d bytes with %d VIPs; the original had %d, and has %d", Size(got), len(got.Routing.VIPs), before, Size(d))
	}
}

// Neither list may displace the other.
func TestUnmanagedVIPsFitWithManyServices(t *testing.T) {
	for addresses, want := range map[int]int{3: 3, 10000: 500} {
		d := Director{Services: make(map[string][]string)}
		for i := range 10000 {
			d.Services["web"] = append(d.Services["web"], fmt.Sprint("TCP 192.0.2.10:", i+1))
		}
		for i := range addresses {
			d.UnmanagedVIPs = append(d.UnmanagedVIPs, netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}))
		}
		got := d.Fit()
		if Size(got) > cluster.MaxValue || len(got.UnmanagedVIPs) < want || len(got.Services["web"]) == 0 {
			t.Errorf("%d bytes, %d of %d addresses, %d services", Size(got), len(got.UnmanagedVIPs), addresses, len(got.Services["web"]))
		}
	}
}
