package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/quoting"
)

// use is the purpose of an interface.
type use struct {
	link string
	harm string // the effect if the interface does not work
	by   Role
}

// interfaceUses returns the interfaces in the configuration files, each with its first use.
func (f *Facts) interfaceUses() (out []use) {
	by := Director
	add := func(link, harm string) {
		if link != "" && !slices.ContainsFunc(out, func(u use) bool { return u.link == link }) {
			out = append(out, use{link, harm, by})
		}
	}
	for _, v := range f.directorVIPs() {
		add(v.link, fmt.Sprintf("clients cannot reach %s through this director", v.prefix.Addr()))
	}
	if f.Director != nil {
		add(f.Director.Director.Interface, "virtual IPs cannot be added to it")
		if c := f.Director.Cluster; c != nil && c.Sync.Enabled {
			add(c.Sync.Interface, "directors do not synchronize connections")
		}
	}
	by = RealServer
	if f.RealServer != nil {
		if f.RealServer.Device == agentconf.Loopback {
			add(agentconf.Loopback, "this host does not accept packets to virtual IPs from directors")
		}
		for _, v := range f.realServerVIPs() {
			add(v.link, fmt.Sprintf("packets to %s from directors do not arrive", v.prefix.Addr()))
		}
	}
	return out
}

func unusableInterfaces(f *Facts) (out []Finding) {
	if f.Links == nil {
		return nil
	}
	for _, u := range f.interfaceUses() {
		name := u.link
		l := f.link(name)
		switch {
		case l == nil:
			var have []string
			for _, l := range f.Links {
				if l.Ethernet {
					have = append(have, l.Name)
				}
			}
			out = append(out, Finding{What: fmt.Sprintf("there is no interface %s, only %s", name, strings.Join(have, ", ")), Breaks: u.harm,
				Command: "${EDITOR:-vi} " + quoting.Shell(f.daemon(u.by).File)})
		case !l.Up:
			out = append(out, Finding{What: fmt.Sprintf("%s is down", name), Breaks: u.harm,
				Command: "ip link set dev " + quoting.Shell(name) + " up"})
		case !l.Carrier:
			out = append(out, Finding{What: fmt.Sprintf("%s has no carrier (check the cable and the switch port)", name), Breaks: u.harm,
				Command: "ethtool " + quoting.Shell(name) + "  # shows the state of the link"})
		}
	}
	return out
}

func disabledARP(f *Facts) (out []Finding) {
	var reported []string
	for _, v := range f.directorVIPs() {
		l := f.link(v.link)
		if l == nil || l.ARP || !l.Ethernet || v.routed || slices.Contains(reported, l.Name) {
			continue
		}
		reported = append(reported, l.Name)
		out = append(out, Finding{What: fmt.Sprintf("ARP is disabled on interface %s", l.Name), Breaks: fmt.Sprintf("this director does not answer for %s, and cannot find real servers there", v.prefix.Addr()),
			Command: "ip link set dev " + quoting.Shell(l.Name) + " arp on"})
	}
	return out
}

func enabledLRO(f *Facts) (out []Finding) {
	for _, l := range f.forwardingLinks() {
		if l.LRO {
			fix := stopLRO{l.Name}
			out = append(out, Finding{What: fmt.Sprintf("large receive offload is enabled on interface %s", l.Name),
				Breaks:  "it merges packets into ones that are too large to be forwarded, so uploads are slow or stall",
				Command: fix.command() + "  # until the next boot", repair: fix})
		}
	}
	return out
}

// forwardingLinks returns the interfaces of VIPs or of a distributor with direct return, the interfaces below them, and the ports of bonds.
func (f *Facts) forwardingLinks() (out []Link) {
	var todo []int
	unseen, ports := make(map[int]*Link, len(f.Links)), make(map[int][]int)
	direct := f.Distributor != nil && slices.ContainsFunc(f.Distributor.Pools, func(p distconf.Pool) bool { return p.DirectReturn })
	for i, l := range f.Links {
		unseen[l.Index], ports[l.Master] = &f.Links[i], append(ports[l.Master], l.Index)
		if direct && l.Ethernet && len(l.Addrs) > 0 {
			todo = append(todo, l.Index)
		}
	}
	for _, v := range f.directorVIPs() {
		if l := f.link(v.link); l != nil {
			todo = append(todo, l.Index)
		}
	}
	for ; len(todo) > 0; todo = todo[1:] {
		if l := unseen[todo[0]]; l != nil {
			delete(unseen, l.Index)
			out, todo = append(out, *l), append(append(todo, ports[l.Index]...), l.Parent)
		}
	}
	return out
}

// vipFile returns the file that lists the virtual IPs of this host.
func (f *Facts) vipFile() string {
	role := Director
	if f.RealServer != nil {
		role = RealServer
	}
	if d := f.daemon(role); d != nil {
		return d.File
	}
	return ""
}

// misplacedVIPs finds VIPs on interfaces on which this host must not answer for them.
func misplacedVIPs(f *Facts) (out []Finding) {
	if slices.ContainsFunc(f.Daemons, func(d Daemon) bool { return d.Invalid != nil }) {
		return nil // the address may belong to the role whose file is invalid
	}
	add := func(l *Link, v vip, breaks string) {
		for _, p := range l.Addrs {
			switch a := p.Addr(); {
			case a != v.prefix.Addr():
			case f.neededForAccess(l, p):
				out = append(out, Finding{What: fmt.Sprintf("virtual IP %s is the address of this host on %s", a, l.Name), Breaks: "a virtual IP must be an address that no host uses",
					Command: "${EDITOR:-vi} " + quoting.Shell(f.vipFile()) + "  # remove it from vips"})
			default:
				out = append(out, Finding{What: fmt.Sprintf("%s is on interface %s", p.Addr(), l.Name), Breaks: breaks,
					Command: fmt.Sprintf("ip address del %s dev %s", p, quoting.Shell(l.Name))})
			}
		}
	}
	director := make(map[netip.Addr]bool) // VIPs of this host as a director
	for _, v := range f.directorVIPs() {
		director[v.prefix.Addr()] = true
	}
	for _, v := range f.realServerVIPs() {
		if director[v.prefix.Addr()] {
			continue
		}
		for i := range f.Links {
			if l := &f.Links[i]; l.Name != f.RealServer.Device && l.Ethernet && l.ARP {
				add(l, v, "this real server answers for it in addition to the director, so some clients bypass the director")
			}
		}
	}
	if f.RealServer != nil {
		return out
	}
	for _, v := range f.directorVIPs() {
		for i := range f.Links {
			switch l := &f.Links[i]; {
			case v.routed && l.Name != spec.Loopback:
				add(l, v, "its neighbours only find this director, and bypass the routers that distribute connections to all directors")
			case !v.routed && l.Name != v.link && f.link(v.link) != nil:
				add(l, v, "this director answers for it even while another one is active")
			}
		}
	}
	return out
}
