package pod

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

const (
	nodeLinkName = "node0" // the director's end of the veth to its node
	// vethPrefix begins the name of the node's end. Calico's method first-found skips such interfaces, but its other methods do not.
	vethPrefix  = "vethdrv"
	probeWindow = 500 * time.Millisecond
	// linkTimeout limits the wait for the kernel to remove the links of the previous container, which had the same MAC address.
	linkTimeout = 15 * time.Second
)

// uplink is the interface with the addresses of this node.
type uplink struct {
	link      netlink.Link
	addresses []netip.Prefix // the primary one first
	assigned  []netip.Prefix // the same, with the lengths that they have on the interface
	gateways  []netip.Addr   // of its default routes
}

func (u *uplink) name() string { return u.link.Attrs().Name }

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

func single(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// findUplink returns the interface with the addresses in NODE_IPS.
func findUplink() (*uplink, error) {
	list, err := hostaddr.Details(nil)
	if err != nil {
		return nil, fmt.Errorf("failed to list the addresses of the node: %w", err)
	}
	u, index := new(uplink), 0
	for text := range strings.SplitSeq(os.Getenv("NODE_IPS"), ",") {
		a, _ := netip.ParseAddr(text) // the zero value matches nothing
		on := func(link int) int {
			return slices.IndexFunc(list, func(x netlink.Addr) bool { return x.LinkIndex == link && addrOf(x.IP) == a })
		}
		i := slices.IndexFunc(list, func(x netlink.Addr) bool {
			// The address itself may lack a subnet, such as the VIP of kube-vip.
			bits, all := x.Mask.Size()
			inSubnet := bits < all && x.Contains(a.AsSlice())
			hasAddresses := (index == 0 || index == x.LinkIndex) && on(x.LinkIndex) >= 0
			return inSubnet && hasAddresses && !isDirectorsVeth(x.LinkIndex)
		})
		if i >= 0 {
			assigned, _ := list[on(list[i].LinkIndex)].Mask.Size()
			u.assigned = append(u.assigned, netip.PrefixFrom(a, assigned))
			bits, _ := list[i].Mask.Size()
			u.addresses, index = append(u.addresses, netip.PrefixFrom(a, bits)), list[i].LinkIndex
		}
	}
	if index == 0 {
		return nil, fmt.Errorf("no interface has the node's address %s with a subnet: the nodes must share a layer-2 network",
			os.Getenv("NODE_IPS"))
	}
	u.link, err = netlink.LinkByIndex(index)
	if err != nil {
		return nil, fmt.Errorf("failed to look up the node's interface: %w", err)
	}
	routes, err := dump.All(func() ([]netlink.Route, error) { return netlink.RouteList(u.link, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("failed to list the routes of the node: %w", err)
	}
	for _, r := range routes {
		if r.Gw != nil && (r.Dst == nil || r.Dst.IP.IsUnspecified()) {
			u.gateways = append(u.gateways, addrOf(r.Gw))
		}
	}
	return u, nil
}

// isDirectorsVeth reports whether an interface only has copies of the node's addresses, or has just been removed.
func isDirectorsVeth(index int) bool {
	link, err := netlink.LinkByIndex(index)
	_, removed := errors.AsType[netlink.LinkNotFoundError](err)
	return removed || (err == nil && strings.HasPrefix(link.Attrs().Name, vethPrefix))
}

// gateway returns the gateway for the family of an address; the zero value if there is none.
func (u *uplink) gateway(a netip.Addr) netip.Addr {
	if i := slices.IndexFunc(u.gateways, func(g netip.Addr) bool { return g.Is4() == a.Is4() }); i >= 0 {
		return u.gateways[i]
	}
	return netip.Addr{}
}

// resolve returns the MAC address of a host that answers for an address; "" if none does.
func resolve(ctx context.Context, link string, a netip.Addr) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	prober := arp.Prober{Interval: probeWindow / 5, Notify: func(frame.MAC, frame.Kind, time.Duration) { cancel() }}
	result, err := prober.Probe(ctx, link, a, probeWindow)
	if err != nil || len(result.Answers) == 0 {
		return "", err
	}
	return result.Answers[0].MAC.String(), nil
}

// observeSite returns the network of this node. It has no subnets while the node lacks its address.
func observeSite(ctx context.Context) *site {
	u, err := findUplink()
	if err != nil {
		return &site{answered: func(netip.Addr) (bool, error) { return false, err }}
	}
	s := &site{gateways: u.gateways, answered: func(a netip.Addr) (bool, error) {
		mac, err := resolve(ctx, u.name(), a)
		return mac != "", err
	}}
	for _, p := range u.addresses {
		s.networks = append(s.networks, p.Masked())
	}
	return s
}

// match returns the addresses of a director that are in the subnets of the node, and the node's addresses in those subnets. The
// latter keep their lengths, because programs such as Calico take the node's subnet from the newest interface that has its address.
func (u *uplink) match(addresses []netip.Addr) (own, node []netip.Prefix) {
	for _, a := range addresses {
		if i := slices.IndexFunc(u.addresses, func(p netip.Prefix) bool { return p.Contains(a) }); i >= 0 {
			own, node = append(own, netip.PrefixFrom(a, u.addresses[i].Bits())), append(node, u.assigned[i])
		}
	}
	return own, node
}

// newNetwork creates a namespace with some addresses on the network of the node. It has no name, so its links disappear with the container.
func newNetwork(ctx context.Context, addresses []netip.Addr) (*network, error) {
	u, err := findUplink()
	if err != nil {
		return nil, err
	}
	n := &network{uplink: u}
	n.own, n.node = u.match(addresses)
	if len(n.own) == 0 {
		return nil, fmt.Errorf("the director's addresses %v are outside of this node's network, %v: all nodes must share one",
			addresses, u.addresses)
	}
	gateway, gatewayMAC := u.gateway(n.own[0].Addr()), ""
	if gateway.IsValid() {
		gatewayMAC, _ = resolve(ctx, u.name(), gateway) // without a reply, the test below is skipped
	}
	if err := restoreNamespaceAfter(n.createNamespace); err != nil {
		return nil, fmt.Errorf("failed to create a network namespace (the container must be privileged): %w", err)
	}
	err = createLinks(u, n.namespace, n.own, n.node)
	if err == nil {
		err = n.within(func() error { return configureLinks(ctx, u, n.own, n.node) })
	}
	if err == nil && gatewayMAC != "" {
		err = n.within(func() error { return checkGateway(ctx, u, gateway) })
	}
	if err != nil {
		n.close()
		return nil, err
	}
	_ = n.bypassBridge(u) // the director still serves without it, and reconcile reports the error
	return n, nil
}

// createNamespace leaves the thread in the new namespace.
func (n *network) createNamespace() (err error) {
	n.namespace, err = netns.New()
	if err != nil {
		return err
	}
	n.inside, err = netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return errors.Join(err, n.namespace.Close())
	}
	return n.inside.SetSocketTimeout(linkTimeout)
}

// extend adds the address of a further family.
func (n *network) extend(ctx context.Context, addresses []netip.Addr) error {
	own, node := n.uplink.match(slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool {
		return slices.ContainsFunc(n.own, func(p netip.Prefix) bool { return p.Addr() == a })
	}))
	if len(own) == 0 {
		return nil
	}
	err := errors.Join(configureVeth(vethName(n.own), node, own), n.within(func() error { return configureLinks(ctx, n.uplink, own, node) }))
	if err == nil {
		n.own, n.node = append(n.own, own...), append(n.node, node...)
	}
	return err
}

// close removes the links at once. The kernel would keep them until the last socket of the namespace has timed out.
func (n *network) close() {
	for _, name := range []string{linkName, nodeLinkName} {
		if link, err := n.inside.LinkByName(name); err == nil {
			_ = n.inside.LinkDel(link) // it then disappears with the namespace
		}
	}
	n.inside.Close()
	if n.bridged {
		_ = removeBridgeRule(vethName(n.own)) // it only matches frames for this director
	}
	_ = n.namespace.Close()
}

// within calls f in the director's namespace. The sockets and processes that f creates stay there.
func (n *network) within(f func() error) error {
	return restoreNamespaceAfter(func() error {
		if err := netns.Set(n.namespace); err != nil {
			return fmt.Errorf("failed to enter the network namespace: %w", err)
		}
		return f()
	})
}

// restoreNamespaceAfter calls a function that changes the network namespace of its thread.
func restoreNamespaceAfter(f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	outside, err := netns.Get()
	if err != nil {
		return err
	}
	defer outside.Close()
	err = f()
	// A container without privileges has not left.
	if err := netns.Set(outside); err != nil && !errors.Is(err, unix.EPERM) {
		panic("pod: cannot return to the node's network namespace: " + err.Error())
	}
	return err
}

// createLinks creates a macvlan to the network, and a veth to the node, because a macvlan cannot reach its own parent. A second macvlan
// would answer for the node's address with another MAC address.
func createLinks(u *uplink, inside netns.NsHandle, own, node []netip.Prefix) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.ParentIndex, attrs.Namespace = linkName, u.link.Attrs().Index, netlink.NsFd(inside)
	attrs.HardwareAddr = directorMAC(own)
	if err := whileBusy(func() error { return netlink.LinkAdd(&netlink.Macvlan{LinkAttrs: attrs}) }); err != nil {
		return fmt.Errorf("failed to create a macvlan on %s (it must be Ethernet, and the node needs the module macvlan): %w", u.name(), err)
	}
	attrs = netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU = vethName(own), u.link.Attrs().MTU
	if old, err := netlink.LinkByName(attrs.Name); err == nil {
		_ = netlink.LinkDel(old) // the kernel may be removing it already
	}
	veth := netlink.NewVeth(attrs)
	veth.PeerName, veth.PeerNamespace = nodeLinkName, netlink.NsFd(inside)
	err := whileBusy(func() error { return netlink.LinkAdd(veth) })
	if err == nil {
		err = loosenReversePath(attrs.Name)
	}
	if err == nil {
		err = configureVeth(attrs.Name, node, own)
	}
	if err != nil {
		return fmt.Errorf("failed to create the link between the director and its node: %w", err)
	}
	return nil
}

// directorMAC returns the address of the macvlan.
func directorMAC(own []netip.Prefix) net.HardwareAddr {
	id := sha256.Sum256(own[0].Addr().AsSlice())
	mac := append(net.HardwareAddr{0x02, 0x44}, id[:4]...)
	if own[0].Addr().Is4() {
		copy(mac[2:], own[0].Addr().AsSlice())
	}
	return mac
}

// vethName returns the name of the node's end of the veth.
func vethName(own []netip.Prefix) string {
	id := sha256.Sum256(own[0].Addr().AsSlice())
	return fmt.Sprintf("%s%x", vethPrefix, id[:3])
}

// loosenReversePath lets clients' packets arrive on the veth, although their replies leave through the uplink.
func loosenReversePath(veth string) error {
	return os.WriteFile("/proc/sys/net/ipv4/conf/"+veth+"/rp_filter", []byte("2"), 0)
}

// whileBusy repeats a change while a link of the previous container prevents it.
func whileBusy(change func() error) error {
	for end := time.Now().Add(linkTimeout); ; time.Sleep(100 * time.Millisecond) {
		if err := change(); !errors.Is(err, unix.EADDRINUSE) && !errors.Is(err, unix.EEXIST) || time.Now().After(end) {
			return err
		}
	}
}

// configureVeth configures the node's end of the veth. The copies of the node's addresses must attract no traffic for their subnets.
func configureVeth(name string, node, own []netip.Prefix) error {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	err = configure(name, nil, own)
	for _, p := range node {
		a := &netlink.Addr{IPNet: ipNet(p), Flags: unix.IFA_F_NODAD | unix.IFA_F_NOPREFIXROUTE}
		err = errors.Join(err, netlink.AddrReplace(link, a))
	}
	// IPv4 adds a route for the broadcast address of the subnet regardless.
	filter := &netlink.Route{LinkIndex: link.Attrs().Index, Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_BROADCAST}
	broadcasts, listErr := dump.All(func() ([]netlink.Route, error) {
		return netlink.RouteListFiltered(netlink.FAMILY_V4, filter, netlink.RT_FILTER_OIF|netlink.RT_FILTER_TABLE|netlink.RT_FILTER_TYPE)
	})
	for _, r := range broadcasts {
		r.Flags = 0 // the kernel rejects the flag linkdown that it has reported
		err = errors.Join(err, netlink.RouteDel(&r))
	}
	return errors.Join(err, listErr)
}

// configure starts a link with some addresses, and routes to the addresses of peers.
func configure(name string, addresses, peers []netip.Prefix) error {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	err = whileBusy(func() error { return netlink.LinkSetUp(link) })
	for _, p := range addresses {
		err = errors.Join(err, netlink.AddrReplace(link, &netlink.Addr{IPNet: ipNet(p), Flags: unix.IFA_F_NODAD}))
	}
	for _, p := range peers {
		route := &netlink.Route{LinkIndex: link.Attrs().Index, Dst: ipNet(single(p.Addr())), Scope: netlink.SCOPE_LINK}
		err = errors.Join(err, netlink.RouteReplace(route))
	}
	return err
}

// configureLinks configures the links inside the namespace.
func configureLinks(ctx context.Context, u *uplink, own, node []netip.Prefix) error {
	if err := errors.Join(configure("lo", nil, nil), configure(linkName, nil, nil)); err != nil {
		return fmt.Errorf("failed to start the director's interface: %w", err)
	}
	var singles []netip.Prefix
	for _, p := range own {
		if mac, _ := resolve(ctx, linkName, p.Addr()); mac != "" {
			return fmt.Errorf("the host with the MAC address %s uses the director's address %s: give that host another address", mac, p.Addr())
		}
		singles = append(singles, single(p.Addr()))
	}
	err := errors.Join(configure(linkName, own, nil), configure(nodeLinkName, singles, node), setGateways(new(netlink.Handle), u, own))
	if err != nil {
		return fmt.Errorf("failed to configure the director's interfaces: %w", err)
	}
	return nil
}

// setGateways gives the director the default routes of its node.
func setGateways(inside *netlink.Handle, u *uplink, own []netip.Prefix) error {
	link, err := inside.LinkByName(linkName)
	if err != nil {
		return err
	}
	for _, p := range own {
		if g := u.gateway(p.Addr()); g.IsValid() {
			route := &netlink.Route{LinkIndex: link.Attrs().Index, Gw: g.AsSlice(), Flags: int(netlink.FLAG_ONLINK)}
			err = errors.Join(err, inside.RouteReplace(route))
		}
	}
	return err
}

// checkGateway returns an error if a gateway that replies to the node does not reply to the director.
func checkGateway(ctx context.Context, u *uplink, gateway netip.Addr) error {
	const attempts = 6
	for range attempts {
		if mac, _ := resolve(ctx, linkName, gateway); mac != "" {
			return nil
		}
	}
	return fmt.Errorf("the gateway %s replies to the node, but not to the director, which has a MAC address of its own on %s: permit "+
		"additional MAC addresses in the switch or hypervisor; Wi-Fi and most clouds cannot", gateway, u.name())
}
