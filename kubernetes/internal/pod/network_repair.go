package pod

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/drover-lb/drover/internal/host/hostaddr"
)

var errNetworkLost = errors.New("the container must restart to connect the director again")

// network is what connects a director to its node and to the uplink. Its methods must run in the namespace of the node.
type network struct {
	uplink    *uplink         // as last applied
	inside    *netlink.Handle // of the director's namespace
	namespace netns.NsHandle
	own, node []netip.Prefix
	bridged   bool // the node may have the rule of bypassBridge
}

// reconcile undoes the changes of udev and network managers, and follows the gateways and the MTU of the node.
func (n *network) reconcile() error {
	u, err := findUplink()
	if err != nil {
		return err // a new container would fail too, and the kubelet would delay the next one
	}
	if u.link.Attrs().Index != n.uplink.link.Attrs().Index {
		return fmt.Errorf("the node's address has moved to a new interface %s: %w", u.name(), errNetworkLost)
	}
	outside, veth, mtu := new(netlink.Handle), vethName(n.own), u.link.Attrs().MTU
	err = errors.Join(setMTU(outside, veth, mtu), setMTU(n.inside, nodeLinkName, mtu), setMTU(n.inside, linkName, mtu))
	if _, removed := errors.AsType[netlink.LinkNotFoundError](err); removed {
		return fmt.Errorf("an interface of the director was removed: %w", errNetworkLost)
	}
	err = errors.Join(err, loosenReversePath(veth), n.restoreRoutes(veth))
	if !slices.Equal(u.gateways, n.uplink.gateways) {
		err = errors.Join(err, setGateways(n.inside, u, n.own))
	}
	if err == nil {
		n.uplink = u
	}
	return errors.Join(err, n.bypassBridge(u))
}

func setMTU(h *netlink.Handle, name string, mtu int) error {
	link, err := h.LinkByName(name)
	if err != nil || link.Attrs().MTU == mtu {
		return err
	}
	return h.LinkSetMTU(link, mtu)
}

// restoreRoutes configures the veth again if the node no longer reaches the director through it.
func (n *network) restoreRoutes(veth string) error {
	link, err := netlink.LinkByName(veth)
	if err != nil {
		return err
	}
	for _, p := range n.own {
		if hop, _ := hostaddr.NextHop(nil, p.Addr(), netip.Addr{}); hop.Link != link.Attrs().Index {
			return configureVeth(veth, n.node, n.own)
		}
	}
	return nil
}
