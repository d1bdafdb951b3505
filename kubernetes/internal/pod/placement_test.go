package pod

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestSparesJoinByPreference(t *testing.T) {
	ready := Node{Exists: true, Ready: true, Selected: true}
	in := func(zone string) Node {
		n := ready
		n.Zone = zone
		return n
	}
	cordoned := ready
	cordoned.Cordoned = true
	excluded := ready
	excluded.Excluded = true
	for _, row := range []struct {
		name, voters string // a voter's name is also its zone
		self, other  Node   // other is another spare
		keep         bool
		want         string
	}{
		{name: "no vacancy", voters: "b c d", self: ready, want: "never"},
		{name: "a cordoned voter", voters: "b c d:cordoned", self: ready, want: "at once"},
		{name: "the spare is cordoned too", voters: "b c d:cordoned", self: cordoned, want: "never"},
		{name: "the spare is excluded", voters: "b c d:cordoned", self: excluded, want: "at once"},
		{name: "the voter is excluded too", voters: "b c d:excluded", self: excluded, want: "never"},
		{name: "only the voter is excluded", voters: "b c d:excluded", self: ready, want: "at once"},
		{name: "a cordoned spare for an excluded voter", voters: "b c d:excluded", self: cordoned, want: "never"},
		{name: "a cordoned spare yields to an excluded one", voters: "b c", self: cordoned, other: excluded, want: "later"},
		{name: "the only spare is cordoned", voters: "b c", self: cordoned, want: "at once"},
		{name: "a better spare", voters: "b c", self: cordoned, other: in("b"), want: "later"},
		{name: "a new zone", voters: "b c", self: in("x"), other: in("y"), want: "at once"},
		{name: "another spare has a new zone", voters: "b c", self: in("b"), other: in("x"), want: "later"},
		{name: "no spare has one", voters: "b c", self: in("b"), other: in("c"), want: "at once"},
		{name: "the zone of the cordoned voter", voters: "b c d:cordoned", self: in("d"), other: in("x"), want: "at once"},
		{name: "unready voters", voters: "b:off c:off d:off", self: ready, want: "never"},
		{name: "unready voters with keep", voters: "b:off c:off d:off", self: ready, keep: true, want: "at once"},
	} {
		p := testPlanner(row.voters, "")
		for name, n := range p.nodes {
			n.Zone = name
			p.nodes[name] = n
		}
		p.nodes["a"], p.patience = row.self, time.Minute
		p.selectedNodes = func() map[string]Node { return map[string]Node{"a": row.self, "z": row.other} }
		if row.keep {
			p.WithoutMajority = "keep"
		}
		got := "never"
		for i, when := range []string{"at once", "later"} {
			p.watch.beginPass(time.Unix(int64(i)*3600, 0))
			if p.needed() && got == "never" {
				got = when
			}
		}
		if got != row.want {
			t.Errorf("%s: the spare joins %s, want %s", row.name, got, row.want)
		}
	}
}

func TestIsolatedNodeFoundsNoCluster(t *testing.T) {
	const answers, silent = "10.0.0.252", "10.0.0.1"
	for _, row := range []struct {
		name, voters, spares, gateway string
		founds                        bool
	}{
		{"a voter has lost its link", "a b:off c:off", "d:off", silent, false},
		{"a spare has lost its link", "b:off c:off d:off", "a", silent, false},
		{"its gateway answers", "a b:off c:off", "", answers, true},
		{"another node is ready", "a b:off c:off", "d", silent, true},
		{"the others are deleted", "a b:deleted c:deleted", "", silent, true},
	} {
		p := testPlanner(row.voters, row.spares)
		p.WithoutMajority, p.site.gateways = "keep", []netip.Addr{netip.MustParseAddr(row.gateway)}
		p.selectedNodes = func() map[string]Node { return p.nodes }
		for d := time.Duration(0); d < 2*lostAfter && p.Generation == 0; d += followInterval {
			p.watch.beginPass(time.Unix(1, 0).Add(d))
			p.advance()
		}
		if founds := p.Generation > 0; founds != row.founds {
			t.Errorf("%s: founds a cluster: %t", row.name, founds)
		}
	}
}

func TestTakeoverReason(t *testing.T) {
	ready, cordoned := Node{Ready: true}, Node{Ready: true, Cordoned: true}
	excluded := Node{Ready: true, Excluded: true}
	for _, row := range []struct {
		name              string
		holder, own       Node
		noAPI, firewalled bool
		want              string
	}{
		{name: "all is well", holder: ready, own: ready},
		{name: "behind a firewall", holder: ready, own: ready, firewalled: true},
		{name: "only its kubelet has failed", own: ready},
		{name: "the control plane has failed", firewalled: true},
		{name: "both are cordoned", holder: cordoned, own: cordoned},
		{name: "no API server", holder: ready, own: cordoned, noAPI: true, want: "API server"},
		{name: "unready behind a firewall", own: ready, firewalled: true, want: "not ready"},
		{name: "a cordon is worse than an exclusion", holder: cordoned, own: excluded, want: "cordoned"},
		{name: "an exclusion is better than a cordon", holder: excluded, own: cordoned},
		{name: "cordoned", holder: cordoned, own: ready, want: "cordoned"},
	} {
		got := takeoverReason("a", row.holder, row.own, Summary{NoAPIServer: row.noAPI}, !row.firewalled)
		if !strings.Contains(got, row.want) || (got == "") != (row.want == "") {
			t.Errorf("%s: got %q", row.name, got)
		}
	}
}
