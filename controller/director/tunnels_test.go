package director

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestMixedFamiliesOfMembersAreReportedInAdvance(t *testing.T) {
	f, err := spec.Parse("test", []byte(`{director: {interface: eth0},
		cluster: {name: d1, key_file: k, voters: [{name: d1, address: 10.0.0.5}]},
		vips: ["fd00::100"], services: [{name: web, address: "fd00::100", port: 80, pool: web, forwarding: tunnel}]}`))
	if err != nil {
		t.Fatal(err)
	}
	m := &Members{ready: []spec.Member{{Name: "web1", Pool: "web", Address: netip.MustParseAddr("10.0.1.11")}}}
	if got := m.syncConflicts(f); len(got) != 1 || !strings.Contains(got[0], "web1 is IPv4 and the service is IPv6") {
		t.Errorf("got %q", got)
	}
	f.Cluster.Sync.Enabled = false
	if got := m.syncConflicts(f); got != nil {
		t.Errorf("without synchronisation: %q", got)
	}
}
