package tunnel

import (
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// namePrefix begins the names of the agent's devices. Seven hexadecimal digits follow.
const namePrefix = agentconf.TunnelDevicePrefix

// placeholder is the address of devices for IPv4 packets: on a device without one, even a loose reverse path filter drops everything.
var placeholder = &net.IPNet{IP: net.IPv4(127, 0, 0, 2), Mask: net.CIDRMask(32, 32)}

// device receives packets from one address of a director, for any local address.
type device struct {
	kind     string // as in ip link: ipip, sit, ip6tnl, gre or ip6gre
	remote   netip.Addr
	checksum bool // of GRE; the kernel drops packets that differ in it
	vips     []netip.Addr
	link     netlink.Link // nil if it does not exist
}

func (d *device) name() string {
	h := fnv.New32a()
	_, _ = fmt.Fprint(h, d.kind, d.remote, d.checksum)
	return fmt.Sprintf("%s%07x", namePrefix, h.Sum32()>>4)
}

func (d *device) String() string { return fmt.Sprintf("%s (%s from %s)", d.name(), d.kind, d.remote) }

// kindOf returns the kind of device for a tunnel. GUE needs the same ones as IPIP, behind its UDP port.
func kindOf(t *agentconf.Tunnel, director netip.Addr) string {
	switch {
	case t.Type == "gre" && director.Is6():
		return "ip6gre"
	case t.Type == "gre":
		return "gre"
	case director.Is6():
		return "ip6tnl"
	case t.VIP.Is6():
		return "sit"
	}
	return "ipip"
}

// devicesOf returns the devices that t needs.
func devicesOf(t *agentconf.Tunnels) (out []*device) {
	for _, x := range t.List {
		for _, director := range x.Directors {
			kind := kindOf(&x, director)
			i := slices.IndexFunc(out, func(d *device) bool { return d.kind == kind && d.remote == director })
			if i < 0 {
				i, out = len(out), append(out, &device{kind: kind, remote: director, checksum: x.Type == "gre" && x.Checksum != ""})
			}
			out[i].vips = append(out[i].vips, x.VIP)
		}
	}
	return out
}

// describe returns a link as a device, without VIPs; kind is empty if it is no tunnel. remote is invalid if it accepts any sender.
func describe(l netlink.Link) device {
	d := device{kind: l.Type(), link: l}
	var remote net.IP
	switch x := l.(type) {
	case *netlink.Iptun:
		remote = x.Remote
	case *netlink.Sittun:
		remote = x.Remote
	case *netlink.Ip6tnl:
		remote = x.Remote
	case *netlink.Gretun:
		remote, d.checksum = x.Remote, x.IFlags&nl.GRE_CSUM != 0
		if d.kind = "gre"; l.Attrs().EncapType != "gre" {
			d.kind = "ip6gre"
		}
	default:
		return device{}
	}
	if a, _ := netip.AddrFromSlice(remote); !remote.IsUnspecified() {
		d.remote = a.Unmap()
	}
	return d
}

func isOurs(l netlink.Link) bool {
	name := l.Attrs().Name
	return len(name) == len(namePrefix)+7 && strings.HasPrefix(name, namePrefix) && describe(l).kind != ""
}

// Sources returns the addresses from which the devices of this agent or its predecessor accept packets.
func Sources() (out []netip.Addr) {
	host, err := tcfilter.Open()
	if err != nil {
		return nil // Apply reports that
	}
	defer host.Close()
	for _, l := range host.Links {
		if isOurs(l) {
			out = append(out, describe(l).remote)
		}
	}
	return out
}

// applyDevices removes the agent's devices that are not wanted, and completes the others. A device is set up only after it has its filter.
func (p *pass) applyDevices(want []*device) {
	p.matchDevices(want)
	filters := make(map[int]*tcfilter.Program)
	for _, d := range want {
		if d.link == nil {
			p.create(d)
		}
		// Packets that another device would accept arrive on this one instead, and must not be lost.
		if d.link != nil && !p.shadows(d) {
			entries := make([]tcfilter.Entry, len(d.vips))
			for i, vip := range d.vips {
				entries[i].Addr = vip
			}
			filters[d.link.Attrs().Index] = tcfilter.Admit(entries)
		}
	}
	repaired, failed := p.admit.Apply(p.host, filters)
	working := make(map[string]bool)
	for _, d := range want {
		name := d.name()
		if p.working[name] { // also if this pass fails, so that the one that restores the device reports a repair
			working[name] = true
		}
		if d.link == nil {
			continue
		}
		changed, err := false, failed[d.link.Attrs().Index]
		if err == nil {
			changed, err = p.configure(d)
		}
		switch {
		case err != nil:
			p.fail(d.vips, fmt.Errorf("failed to set up %s: %w", d, err))
			continue
		case !p.working[name]:
			p.report.Changes = append(p.report.Changes, fmt.Sprintf("%s is ready", d))
		case changed || slices.Contains(repaired, name):
			p.report.Repairs = append(p.report.Repairs, fmt.Sprintf("the tunnel device %s was changed by another program, and restored", d))
		}
		working[name] = true
	}
	p.working = working
}

// matchDevices finds the links of the wanted devices, and removes the agent's other devices.
func (p *pass) matchDevices(want []*device) {
	for _, l := range p.host.Links {
		if !isOurs(l) {
			continue
		}
		have := describe(l)
		if i := slices.IndexFunc(want, func(d *device) bool { return d.name() == have.name() }); i >= 0 && have.name() == l.Attrs().Name {
			want[i].link = l
		} else if err := p.host.LinkDel(l); err != nil && !errors.Is(err, unix.ENODEV) {
			p.warn(fmt.Errorf("failed to remove the interface %s: %w", l.Attrs().Name, err))
		} else {
			p.report.Changes = append(p.report.Changes, l.Attrs().Name+" removed")
		}
	}
}

// shadows reports whether another program's device is up that accepts the packets of d.
func (p *pass) shadows(d *device) bool {
	return slices.ContainsFunc(p.host.Links, func(l netlink.Link) bool {
		other := describe(l)
		return other.kind == d.kind && !isOurs(l) && l.Attrs().Flags&net.FlagUp != 0 && (!other.remote.IsValid() || other.remote == d.remote)
	})
}

// create adds a device, which is down at first. The kernel loads the module itself.
func (p *pass) create(d *device) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU = d.name(), 1400 // nothing is sent; below 1280, the kernel would disable IPv6
	remote, anyLocal := net.IP(d.remote.AsSlice()), net.IPv4zero
	if d.remote.Is6() {
		anyLocal = net.IPv6zero
	}
	var l netlink.Link
	switch d.kind {
	case "ipip":
		l = &netlink.Iptun{LinkAttrs: attrs, Remote: remote}
	case "sit":
		l = &netlink.Sittun{LinkAttrs: attrs, Remote: remote, Proto: unix.IPPROTO_IPV6}
	case "ip6tnl":
		l = &netlink.Ip6tnl{LinkAttrs: attrs, Local: anyLocal, Remote: remote}
	default:
		gre := &netlink.Gretun{LinkAttrs: attrs, Local: anyLocal, Remote: remote}
		if d.checksum {
			gre.IFlags = nl.GRE_CSUM
		}
		l = gre
	}
	err := p.host.LinkAdd(l)
	if err == nil {
		l, err = p.host.LinkByName(attrs.Name)
	}
	switch {
	case err == nil:
		d.link, p.host.Links = l, append(p.host.Links, l)
		_ = p.host.LinkSetIP6AddrGenMode(l, 1) // no link-local address; fails without IPv6
	case errors.Is(err, unix.EEXIST) && p.shadows(d): // made by hand
	case errors.Is(err, unix.EEXIST):
		p.fail(d.vips, fmt.Errorf("another %s device for %s exists, and is down: set it up, or remove it", d.kind, d.remote))
	case errors.Is(err, unix.EOPNOTSUPP):
		p.fail(d.vips, fmt.Errorf("the kernel has no module for devices of type %s", d.kind))
	default:
		p.fail(d.vips, fmt.Errorf("failed to create %s: %w", d, err))
	}
}

// configure applies the settings of a device and sets it up. It reports whether anything had to be changed.
func (p *pass) configure(d *device) (changed bool, err error) {
	settings := map[string]string{}
	if slices.ContainsFunc(d.vips, netip.Addr.Is6) {
		settings["ipv6/conf/"+d.name()+"/disable_ipv6"] = "0"
	}
	if d.kind != "sit" {
		// Replies leave through another interface. The effective value is the maximum of this one and conf.all, so 2 (loose) always applies.
		settings["ipv4/conf/"+d.name()+"/rp_filter"] = "2"
		switch err := p.host.AddrAdd(d.link, &netlink.Addr{IPNet: placeholder, Scope: unix.RT_SCOPE_HOST}); {
		case err == nil:
			changed = true
		case !errors.Is(err, unix.EEXIST):
			return false, err
		}
	}
	for key, value := range settings {
		path := "/proc/sys/net/" + key
		if have, _ := os.ReadFile(path); strings.TrimSpace(string(have)) == value {
			continue
		}
		if err := os.WriteFile(path, []byte(value), fs.ModePerm); err != nil {
			return false, err
		}
		changed = true
	}
	if d.link.Attrs().Flags&net.FlagUp != 0 {
		return changed, nil
	}
	return true, p.host.LinkSetUp(d.link)
}
