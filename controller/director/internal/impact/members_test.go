package impact

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/ipvs"
)

func webService(t *testing.T, keys string) *spec.Spec {
	t.Helper()
	if !strings.Contains(keys, "port:") {
		keys += ", port: 80"
	}
	const site = "vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, scheduler: wrr, checks: tcp, %s}]"
	f, err := spec.ParseSpec("test", fmt.Appendf(nil, site, keys))
	if err != nil {
		t.Fatal(err)
	}
	return &f.Spec
}

// siteOf returns a site with the members m1 to m3 of blue and m4 of green, at 10.0.0.1 to 10.0.0.4. They have the VIPs of their pools in
// s. down has the last digits of the servers that fail.
func siteOf(s *spec.Spec, down string) *Site {
	x := &Site{Failed: func(string) bool { return false }, KeepsListedVIPs: func(string) bool { return true }}
	for i, pool := range []string{"blue", "blue", "blue", "green"} {
		x.Members = append(x.Members, spec.Member{Name: fmt.Sprint("m", i+1), Pool: pool, Weight: 1,
			Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})})
	}
	x.Members = WithVIPs(x.Members, s)
	svc := s.Expand(x.Members).Services[0]
	results := &health.Service{Servers: make(map[ipvs.DestKey]health.Verdict)}
	for _, r := range svc.RealServers {
		results.Servers[r.DestKey] = health.Verdict{State: health.Up}
		if strings.Contains(down, fmt.Sprint(r.Addr.As4()[3])) {
			results.Servers[r.DestKey] = health.Verdict{State: health.Down}
		}
	}
	x.Health = health.View{svc.Key: results}
	return x
}

func TestOutagesOfMembers(t *testing.T) {
	const (
		listed = "real_servers: [10.0.0.1, 10.0.0.2, 10.0.0.3]"
		backup = "pool: green, real_servers: [{address: 10.0.0.9, backup: true"
	)
	oldAgents := func(x *Site) { x.KeepsListedVIPs = func(string) bool { return false } }
	rollback := func(x *Site) { x.Rollback = true }
	deadAgents := func(x *Site) { x.Rollback, x.Failed = true, func(string) bool { return true } }
	for _, tc := range []struct {
		name, old, next, down string
		change                func(*Site)
		rejected              string // a part of the reason; "" if min_servers: 2 permits it
	}{
		{"listing the members", "pool: blue", listed, "", nil, ""},
		{"listing members that would release the VIP", "pool: blue", listed, "", oldAgents, "left with 0 of 3"},
		{"listing them next to their pool", "pool: blue", "pool: blue, " + listed, "", oldAgents, ""},
		{"a canary", "pool: blue", "pool: {blue: 95, green: 5}", "", nil, ""},
		{"equal shares", "pool: {blue: 95, green: 5}", "pool: {green: 50, blue: 50}", "", nil, ""},
		{"a small pool with the largest share", "pool: {blue: 95, green: 5}", "pool: {blue: 49, green: 51}", "", nil,
			"1 of 3 serving real servers in pool green"},
		{"a canary does not make up for a drain", "pool: {blue: 95, green: 5}", "pool: {blue: 95, green: 5}, drained_members: [{name: m2}]",
			"1", nil, "1 of 2"},
		{"the last server of any pool", "pool: {blue: 95, green: 5}", "pool: {blue: 100, green: 0}", "123", nil, "0 of 1"},
		{"backups do not count", backup + "}]", backup + "}], drained_members: [{name: m4}]", "", nil, "0 of 1"},
		{"an unused backup", backup + "}]", backup + ", drain: true}]", "", nil, ""},
		{"a backup in use", backup + "}]", backup + ", drain: true}]", "4", nil, "0 of 1"},
		{"another pool", "pool: green", "pool: blue", "", nil, "0 of 1"},
		{"a rollback to a pool whose agents run", "pool: green", "pool: blue", "", rollback, ""},
		{"a rollback to a pool whose agents have failed", "pool: green", "pool: blue", "", deadAgents, "0 of 1"},
		{"a rollback for servers without their VIP", listed, "pool: blue", "23", rollback, ""},
		{"a rollback to listed servers from failing ones", listed, "real_servers: [10.0.0.7, 10.0.0.8]", "23", rollback, ""},
		{"a rollback to untested servers from healthy ones", listed, "real_servers: [10.0.0.7, 10.0.0.8]", "", rollback, "0 of 3"},
		{"a rollback to the former port", "pool: blue, port: 81", "pool: blue", "", rollback, ""},
		{"a change of the port", "pool: blue, port: 81", "pool: blue", "123", nil, "is removed"},
	} {
		old, next := webService(t, "min_servers: 2, "+tc.old), webService(t, "min_servers: 2, "+tc.next)
		x := siteOf(old, tc.down)
		if tc.change != nil {
			tc.change(x)
		}
		got := slices.DeleteFunc(x.Outages(old, next), func(o Outage) bool { return !o.Limited })
		if (len(got) == 0) != (tc.rejected == "") || !strings.Contains(fmt.Sprint(got), tc.rejected) {
			t.Errorf("%s: got %v, want %q", tc.name, got, tc.rejected)
		}
	}
}

func TestPreviewOfShares(t *testing.T) {
	old, next := webService(t, "pool: blue"), webService(t, "pool: {blue: 99, green: 1}")
	next.Services[0].Scheduler = "mh"
	if got := siteOf(old, "12").Shares(old, next); len(got) != 1 || !strings.Contains(got[0], "blue 98.4%, green 1.6%") {
		t.Errorf("one member of blue with mh: %q", got)
	}
	if got := siteOf(next, "").Shares(next, next); got != nil {
		t.Errorf("without a change: %q", got)
	}
}

func TestCheckMembers(t *testing.T) {
	old := webService(t, "pool: blue, members: [{name: gone, weight: 2}]")
	for name, valid := range map[string]bool{"m1": true, "gone": true, "m4": false, "typo": false} {
		err := siteOf(old, "").CheckMembers(old, webService(t, "pool: blue, members: [{name: "+name+", weight: 3}]"))
		if (err == nil) != valid {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A shift to a pool without a serving member is an outage, also without min_servers.
func TestShiftToAFailedPool(t *testing.T) {
	for _, tc := range []struct {
		name, next, down string
		rejected         bool
	}{
		{"all clients", "pool: {blue: 0, green: 100}", "4", true},
		{"the largest share", "pool: {blue: 40, green: 60}", "4", true},
		{"a canary, whose clients stay with blue", "pool: {blue: 95, green: 5}", "4", false},
		{"a healthy pool", "pool: {blue: 0, green: 100}", "", false},
		{"a single pool only gets a warning", "pool: green", "4", false},
	} {
		old := webService(t, "pool: {blue: 100, green: 0}")
		got := siteOf(old, tc.down).Outages(old, webService(t, tc.next))
		rejected := slices.ContainsFunc(got, func(o Outage) bool { return o.Limited })
		if rejected != tc.rejected || strings.Contains(fmt.Sprint(got), "min_servers") {
			t.Errorf("%s: %+v", tc.name, got)
		}
	}
}
