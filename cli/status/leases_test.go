package status

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
)

func TestLeases(t *testing.T) {
	members := func(d1 string) []api.Member {
		return []api.Member{{Name: "d1", Role: "director", State: d1}, {Name: "d2", Role: "director", State: "alive"}}
	}
	for _, tc := range []struct {
		node, mode, d1 string
		group          api.Group
		want           string
	}{
		{"d1", "lease", "alive", api.Group{Active: "d1", Lease: 0.35, Cost: 0.394}, "lease 350ms, as configured; if d1 failed now, its VIPs would be down for up to 394ms\n"},
		{"d1", "lease", "alive", api.Group{Active: "d1", Lease: 3.92, Cost: 3.964, LeaseWhy: "this node was not scheduled for 207ms, 1s ago"},
			"lease 3.92s instead of 350ms: this node was not scheduled for 207ms, 1s ago; if d1 failed now, its VIPs would be down for up to 3.964s\n"},
		{"d2", "lease", "alive", api.Group{Active: "d1", Lease: 3.92, Cost: 3.964}, "lease 3.92s instead of 350ms: d1 requested it; drover status there shows the reason; if d1 failed now, its VIPs would be down for up to 3.964s\n"},
		{"d1", "lease", "alive", api.Group{Active: "d1", Lease: 0.35}, "lease 350ms, as configured\n"}, // no other director could take over
		{"d2", "lease", "failed", api.Group{Active: "d1", Lease: 3.92, Cost: 3.964}, "d1 has failed: another director takes over at most 3.964s after the last heartbeat\n"},
		{"d2", "lease", "alive", api.Group{}, ""},
		{"d1", "priority", "alive", api.Group{Active: "d1"}, ""}, // the other one decides
		{"d2", "priority", "alive", api.Group{Active: "d1", Cost: 1.05, LeaseWhy: "this node was not scheduled for 700ms, 3s ago"},
			"if d1 failed now, its VIPs would be down for up to 1.05s: this node was not scheduled for 700ms, 3s ago\n"},
	} {
		var b strings.Builder
		printLeases(&b, &api.Cluster{Node: tc.node, Mode: tc.mode, Lease: 0.35, Members: members(tc.d1), Groups: []api.Group{tc.group, tc.group}})
		if b.String() != tc.want {
			t.Errorf("%+v:\n%swant\n%s", tc, b.String(), tc.want)
		}
	}
}

// In mode priority, a group has no lease, so the status shows how long a standby waits.
func TestLeaseInModePriority(t *testing.T) {
	const (
		length = "lease 350ms, as configured"
		outage = length + "; if d1 failed now, its VIPs would be down for up to 394ms"
	)
	for _, tc := range []struct {
		name, mode string
		group      api.Group
		want       string
	}{
		{"an unknown outage", "priority", api.Group{Active: "d1", BaseLease: 0.35}, length},
		{"a blocked takeover", "priority", api.Group{Active: "d1", BaseLease: 0.35, Cost: 0.394, Blocked: true}, length},
		{"a known outage", "priority", api.Group{Active: "d1", BaseLease: 0.35, Cost: 0.394}, outage},
		{"no active director", "priority", api.Group{BaseLease: 0.35}, ""},
		{"an unknown length", "priority", api.Group{Active: "d1"}, ""},
		{"mode lease", "lease", api.Group{Active: "d1", BaseLease: 0.35}, ""},
	} {
		if got := leaseText(&api.Cluster{Node: "d1", Mode: tc.mode, Lease: 0.35}, &tc.group); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}
