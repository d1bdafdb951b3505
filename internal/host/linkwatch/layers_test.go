package linkwatch

import (
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestStack(t *testing.T) {
	const here, elsewhere = -1, 0
	var links []netlink.Link
	for i, l := range []struct {
		name, kind                string
		master, parent, namespace int
	}{
		{"eth0", "device", 3, 0, here},
		{"eth1", "device", 3, 0, here},
		{"bond0", "bond", 0, 0, here},
		{"bond0.5", "vlan", 5, 3, here},
		{"br0", "bridge", 0, 0, here},
		{"foreign", "macvlan", 0, 1, elsewhere},
		{"veth0", "veth", 0, 8, here},
		{"veth1", "veth", 0, 7, here},
		{"self", "device", 0, 9, here},
	} {
		links = append(links, &netlink.GenericLink{LinkType: l.kind,
			LinkAttrs: netlink.LinkAttrs{Name: l.name, Index: i + 1, MasterIndex: l.master, ParentIndex: l.parent, NetNsID: l.namespace}})
	}
	for index, want := range map[int]string{1: "eth0", 5: "br0 bond0.5 bond0 eth0 eth1", 6: "foreign", 7: "veth0", 9: "self"} {
		var names []string
		for _, l := range LayersOf(links).Stack(links[index-1]) {
			names = append(names, l.Attrs().Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
