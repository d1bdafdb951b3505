package kernel

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/linkwatch"
	"github.com/drover-lb/drover/realserver/arpproof"
)

// callTimeout limits each netlink request.
const callTimeout = 5 * time.Second

// Address is an address of an interface.
type Address struct {
	Prefix netip.Prefix
	Device string
	Index  int
}

// Snapshot is the network configuration at one point in time.
type Snapshot struct {
	// Links has all interfaces by name.
	Links map[string]Link
	// Addresses has the addresses of all interfaces.
	Addresses []Address
}

// Link is an interface.
type Link struct {
	Index int
	Type  string // as named by the kernel: dummy, veth, bridge, ...; "device" for hardware
	MAC   frame.MAC
	// Answers reports whether the kernel can receive ARP requests on the link: it is an Ethernet interface with ARP, and not a port of a
	// bridge or bond.
	Answers bool
	Running bool // up and with carrier
	Own     []netip.Addr
}

// Proof converts the link to the type that package proof uses.
func (l Link) Proof(name string) arpproof.Interface {
	return arpproof.Interface{Index: l.Index, Name: name, MAC: l.MAC, Own: l.Own}
}

// Kernel is a connection to the network namespace in which it was opened. It is safe for concurrent use.
type Kernel struct {
	h       *netlink.Handle
	links   linkwatch.Lister
	changed chan struct{}
}

// Open opens the network namespace of the calling thread.
func Open() (*Kernel, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("failed to open a netlink socket: %w", err)
	}
	if err := h.SetSocketTimeout(callTimeout); err != nil {
		h.Close()
		return nil, fmt.Errorf("failed to set a timeout for netlink calls: %w", err)
	}
	return &Kernel{h: h, links: linkwatch.NewLister(h), changed: make(chan struct{}, 1)}, nil
}

func (k *Kernel) Close() { k.h.Close() }

// Snapshot reads the network configuration.
func (k *Kernel) Snapshot() (*Snapshot, error) {
	links, err := k.links.List()
	if err != nil {
		return nil, fmt.Errorf("failed to list the interfaces: %w", err)
	}
	addrs, err := hostaddr.Details(k.h)
	if err != nil {
		return nil, fmt.Errorf("failed to list the addresses: %w", err)
	}
	s := &Snapshot{Links: make(map[string]Link, len(links))}
	names := make(map[int]string, len(links))
	types := make(map[int]string, len(links))
	for _, l := range links {
		names[l.Attrs().Index] = l.Attrs().Name
		types[l.Attrs().Index] = l.Type()
	}
	own := make(map[int][]netip.Addr)
	for _, a := range addrs {
		p, ok := prefixOf(a.IPNet)
		if !ok {
			continue
		}
		s.Addresses = append(s.Addresses, Address{Prefix: p, Device: names[a.LinkIndex], Index: a.LinkIndex})
		// The kernel must answer for the control address of a proof. It does not for a tentative address, nor, with arp_ignore 3, for one of
		// less than link scope.
		if a.Flags&(unix.IFA_F_TENTATIVE|unix.IFA_F_OPTIMISTIC|unix.IFA_F_DADFAILED) == 0 && a.Scope <= int(netlink.SCOPE_LINK) {
			own[a.LinkIndex] = append(own[a.LinkIndex], p.Addr())
		}
	}
	for _, l := range links {
		s.Links[l.Attrs().Name] = linkOf(l, types[l.Attrs().MasterIndex], own[l.Attrs().Index])
	}
	return s, nil
}

func linkOf(l netlink.Link, masterType string, own []netip.Addr) Link {
	a := l.Attrs()
	mac, ethernet := frame.Ethernet(&net.Interface{HardwareAddr: a.HardwareAddr, Flags: a.Flags})
	return Link{
		Index: a.Index, Type: l.Type(), MAC: mac, Own: own,
		// Members of a VRF have a master too, but their packets reach the kernel's IP stack.
		Answers: ethernet && a.RawFlags&unix.IFF_NOARP == 0 && (a.MasterIndex == 0 || masterType == "vrf"),
		Running: a.RawFlags&(unix.IFF_UP|unix.IFF_RUNNING) == unix.IFF_UP|unix.IFF_RUNNING,
	}
}

func prefixOf(n *net.IPNet) (netip.Prefix, bool) {
	if n == nil {
		return netip.Prefix{}, false
	}
	a, ok := netip.AddrFromSlice(n.IP)
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(a.Unmap(), bits), ok
}

// AddAddress adds a VIP to a device as /32 or /128, without a route, and prevents the kernel from using it as a source address. For IPv4
// this is done with scope host. IPv6 has no such scope, so the address is deprecated from the start (RFC 6724 rule 3); duplicate address
// detection is disabled because the director has the same address. It is not an error if the address already exists.
func (k *Kernel) AddAddress(device string, a netip.Addr) error {
	l, err := k.h.LinkByName(device)
	if err != nil {
		return fmt.Errorf("failed to find interface %q: %w", device, err)
	}
	addr := &netlink.Addr{IPNet: ipNet(netip.PrefixFrom(a, a.BitLen())), Flags: unix.IFA_F_NOPREFIXROUTE}
	if a.Is4() {
		addr.Scope = int(netlink.SCOPE_HOST)
	} else {
		addr.Flags |= unix.IFA_F_NODAD
		addr.ValidLft, addr.PreferedLft = math.MaxUint32, 0
	}
	if err := k.h.AddrAdd(l, addr); err != nil && !errors.Is(err, unix.EEXIST) {
		hint := ""
		switch {
		case errors.Is(err, unix.EPERM):
			hint = " (needs root or CAP_NET_ADMIN)"
		case a.Is6() && (errors.Is(err, unix.EACCES) || errors.Is(err, unix.EOPNOTSUPP)):
			hint = fmt.Sprintf(" (IPv6 is disabled: see net.ipv6.conf.%s.disable_ipv6, or the module ipv6)", device)
		}
		return fmt.Errorf("failed to add %s to %s: %w%s", a, device, err, hint)
	}
	return nil
}

// RemoveAddress removes an address from a device. It is not an error if the address or the device does not exist.
func (k *Kernel) RemoveAddress(device string, p netip.Prefix) error {
	l, err := k.h.LinkByName(device)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("failed to find interface %q: %w", device, err)
	}
	if err := k.h.AddrDel(l, &netlink.Addr{IPNet: ipNet(p)}); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
		return fmt.Errorf("failed to remove %s from %s: %w", p, device, err)
	}
	return nil
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// AddDummy creates a dummy interface without addresses and sets it up.
func (k *Kernel) AddDummy(name string) error {
	if err := k.h.LinkAdd(&netlink.Dummy{LinkAttrs: netlink.LinkAttrs{Name: name}}); err != nil {
		hint := ""
		switch {
		case errors.Is(err, unix.EPERM):
			hint = " (needs root or CAP_NET_ADMIN)"
		case errors.Is(err, unix.EOPNOTSUPP):
			hint = " (the kernel lacks the module dummy; \"device: lo\" does not need it)"
		}
		return fmt.Errorf("failed to add the interface %q: %w%s", name, err, hint)
	}
	l, err := k.h.LinkByName(name)
	if err != nil {
		return fmt.Errorf("failed to find interface %q: %w", name, err)
	}
	// This prevents a link-local address, which would be announced by multicast. It fails on kernels without IPv6, where it is not needed.
	_ = k.h.LinkSetIP6AddrGenMode(l, addrGenModeNone)
	if err := k.h.LinkSetUp(l); err != nil {
		return fmt.Errorf("failed to set %q up: %w", name, err)
	}
	return nil
}

const addrGenModeNone = 1 // IN6_ADDR_GEN_MODE_NONE, include/uapi/linux/if_link.h

// RemoveDummy removes a dummy interface. It is not an error if it does not exist.
func (k *Kernel) RemoveDummy(name string) error {
	l, err := k.h.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("failed to find interface %q: %w", name, err)
	}
	if l.Type() != "dummy" {
		return fmt.Errorf("interface %q is not removed: it is of type %s now, not dummy", name, l.Type())
	}
	if err := k.h.LinkDel(l); err != nil {
		return fmt.Errorf("failed to remove the interface %q: %w", name, err)
	}
	return nil
}

// ARPIgnore returns the effective value of arp_ignore for ARP requests received on a link: the maximum of net.ipv4.conf.all and the link's
// own value (include/linux/inetdevice.h, IN_DEV_ARP_IGNORE).
func (k *Kernel) ARPIgnore(link string) (int, error) {
	value := 0
	for _, name := range []string{"all", link} {
		b, err := os.ReadFile(filepath.Join("/proc/sys/net/ipv4/conf", name, "arp_ignore"))
		if err != nil {
			return 0, err
		}
		n, err := strconv.Atoi(strings.TrimSpace(string(b)))
		if err != nil {
			return 0, fmt.Errorf("net.ipv4.conf.%s.arp_ignore: %w", name, err)
		}
		value = max(value, n)
	}
	return value, nil
}

// Unnumbered reports whether the default route leaves through an Ethernet interface without an IPv4 address, with a source address other
// than a VIP on another interface. Its router may then need ARP replies that arp_ignore=1 would suppress.
func (k *Kernel) Unnumbered(vips []netip.Addr) bool {
	hop, err := hostaddr.NextHop(k.h, netip.MustParseAddr("192.0.2.1"), netip.Addr{}) // any remote address; nothing is sent
	if err != nil {
		return false
	}
	l, err := k.h.LinkByIndex(hop.Link)
	if !hop.Source.IsValid() || err != nil || l.Attrs().EncapType != "ether" || slices.Contains(vips, hop.Source) {
		return false
	}
	addrs, err := dump.All(func() ([]netlink.Addr, error) { return k.h.AddrList(l, netlink.FAMILY_V4) })
	return err == nil && len(addrs) == 0
}
