package linkwatch

import (
	"slices"

	"github.com/vishvananda/netlink"
)

// Layers has, for the index of each interface, the interfaces from which it directly receives packets: the ports of a bond or a bridge, and
// the parent of a VLAN or a macvlan.
type Layers map[int][]netlink.Link

// LayersOf returns the layers of a listing.
func LayersOf(links []netlink.Link) Layers {
	byIndex := make(map[int]netlink.Link, len(links))
	for _, l := range links {
		byIndex[l.Attrs().Index] = l
	}
	layers := make(Layers)
	for _, l := range links {
		a := l.Attrs()
		if a.MasterIndex != 0 {
			layers[a.MasterIndex] = append(layers[a.MasterIndex], l)
		}
		hasLocalParent := a.NetNsID < 0 && l.Type() != "veth" // a veth names its peer there
		if parent := byIndex[a.ParentIndex]; parent != nil && hasLocalParent {
			layers[a.Index] = append(layers[a.Index], parent)
		}
	}
	return layers
}

// Stack returns an interface, followed by all interfaces below it.
func (layers Layers) Stack(top netlink.Link) []netlink.Link {
	stack, seen := []netlink.Link{top}, map[int]bool{top.Attrs().Index: true}
	for i := 0; i < len(stack); i++ {
		for _, l := range layers[stack[i].Attrs().Index] {
			if !seen[l.Attrs().Index] {
				seen[l.Attrs().Index] = true
				stack = append(stack, l)
			}
		}
	}
	return stack
}

// IsEthernetTunnel reports whether an interface carries Ethernet frames in IP packets.
func IsEthernetTunnel(l netlink.Link) bool {
	return slices.Contains([]string{"vxlan", "geneve", "gretap", "ip6gretap", "erspan", "ip6erspan"}, l.Type())
}
