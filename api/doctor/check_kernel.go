package doctor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/api/doctor/kernelfeatures"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/internal/host/sysctl"
)

// stoppedDaemons finds configured daemons that are not running.
func stoppedDaemons(f *Facts) (out []Finding) {
	harm := map[Role]string{
		Director:    "no program manages this host's IPVS table, and the host cannot take over from another director",
		RealServer:  "no program manages the virtual IPs of this host and suppresses ARP for them",
		Distributor: "its listeners do not respond",
	}
	for _, d := range f.Daemons {
		if d.PID == 0 {
			out = append(out, Finding{What: fmt.Sprintf("%s is not running, although %s exists", d.Program(), d.File), Breaks: harm[d.Role], Command: "systemctl enable --now " + d.Program()})
		}
	}
	return out
}

func missingModules(f *Facts) (out []Finding) {
	for _, m := range f.Modules {
		if !m.There && !slices.ContainsFunc(f.gaps[Director], func(g kernelfeatures.Gap) bool { return g.Module == m.Name }) {
			out = append(out, Finding{What: "the kernel's module " + m.Name + " is not loaded", Breaks: m.Reason, repair: loadModule{m.Name}})
		}
	}
	return out
}

// missingFeatures finds features of the configuration that this kernel does not support.
func missingFeatures(f *Facts) (out []Finding) {
	for _, d := range f.Daemons {
		for _, g := range f.gaps[d.Role] {
			out = append(out, Finding{What: g.Cause, Breaks: g.Effect,
				Command: "uname -r  # install a kernel, or its extra modules, as in " + f.page("where-it-runs.md#kernels")})
		}
	}
	return out
}

// neededSettings returns the kernel settings that this host's daemons need, even if the configuration does not allow them to change any.
func (f *Facts) neededSettings() (out []sysctl.Row) {
	if f.Director != nil {
		file := *f.Director
		file.Director.Sysctls = true
		list := append(f.natSettings(), sysctls.OfDirector(&file)...)
		if c := file.Cluster; c != nil {
			list = append(list, sysctls.OfCluster(&file, c.Sync.Enabled)...)
		}
		for _, s := range list {
			switch {
			case strings.HasSuffix(s.Key, ".accept_local"): // only matters if IPVS forwards the health checks, which then report the problem themselves
			case strings.HasSuffix(s.Key, ".sloppy_tcp") && file.Unknown: // depends on the schedulers in the specification, which could not be read
			case s.Key == sysctls.SloppyTCP && f.Director.Director.Sysctls && sysctls.SloppyAfterTakeover(&file.Spec, file.Cluster.Sync.Enabled):
			case strings.HasSuffix(s.Key, ".expire_quiescent_template") && file.Director.KeepPersistent: // follows the drains
			default:
				out = append(out, s.Row)
			}
		}
	}
	out = append(out, f.neighbourSettings()...)
	for _, v := range f.realServerVIPs() {
		if v.prefix.Addr().Is4() {
			out = append(out, sysctls.OfRealServer...)
			if slices.ContainsFunc(f.Links, unnumbered) { // with 1, the host would not answer for its own address
				out[len(out)-len(sysctls.OfRealServer)].Value = "3"
			}
			break
		}
	}
	if f.Distributor != nil {
		out = append(out, sysctl.Row{Key: "net.core.somaxconn", Value: "4096", Compare: sysctl.AtLeast,
			Reason: "at most that many new connections wait for the distributor; the kernel drops others, and clients retry a second later"})
	}
	return out
}

// unnumbered reports whether the IPv4 default route uses an Ethernet interface without an IPv4 address.
func unnumbered(l Link) bool {
	return l.Default && l.Ethernet && !slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return p.Addr().Is4() })
}

// neighbourSettings returns the settings that make room for all real servers in the kernel's neighbour table.
func (f *Facts) neighbourSettings() (out []sysctl.Row) {
	if f.Director == nil {
		return nil
	}
	seen := make(map[netip.Addr]bool)
	count := make(map[string]int)
	for i := range f.Director.Spec.Services {
		for _, r := range f.Director.Spec.Services[i].RealServers {
			if !seen[r.Addr] {
				seen[r.Addr] = true
				count[map[bool]string{false: "ipv4", true: "ipv6"}[r.Addr.Is6()]]++
			}
		}
	}
	for _, family := range []string{"ipv4", "ipv6"} {
		if n := count[family]; n > 0 {
			out = append(out, sysctl.Row{Key: "net." + family + ".neigh.default.gc_thresh3", Value: strconv.Itoa(2 * n), Compare: sysctl.AtLeast,
				Reason: fmt.Sprintf("the kernel keeps at most that many hardware addresses of neighbours; there are %d real servers, and packets to any in excess are lost", n)})
		}
	}
	return out
}

func wrongSettings(f *Facts) (out []Finding) {
	for _, r := range f.neededSettings() {
		if have, ok := f.Settings[r.Key]; ok && !r.SatisfiedBy(have) {
			want := r.Value
			if r.Compare == sysctl.AtLeast {
				want = "at least " + want
			}
			out = append(out, Finding{What: fmt.Sprintf("%s is %s and should be %s", r.Key, have, want), Breaks: r.Reason, repair: setSysctl{r.Key, r.Value}})
		}
	}
	return out
}

// perLink lists settings of interfaces that are checked in addition to neededSettings. The value for "all" applies too.
var perLink = []string{"arp_ignore", "rp_filter"}

// settingKeys returns the keys of all settings that the checks read.
func (f *Facts) settingKeys() []string {
	out := append(watchedSettingKeys(f.Links), portRange, sysctls.Forwarding4, sysctls.Forwarding6, sysctls.ForceForwarding6)
	for _, r := range f.neededSettings() {
		out = append(out, r.Key)
	}
	for _, l := range f.Links {
		for _, name := range []string{"disable_ipv6", "accept_ra", "forwarding", "force_forwarding"} {
			out = append(out, sysctl.Interface("ipv6", "conf", l.Name, name))
		}
	}
	return out
}

// watchedSettingKeys returns the keys of the settings that the checks of daemons read, for some interfaces.
func watchedSettingKeys(links []Link) []string {
	out := []string{tracked, mayTracked, ipvsConntrack}
	for _, name := range perLink {
		out = append(out, sysctl.Interface("ipv4", "conf", "all", name))
		for i := range links {
			out = append(out, sysctl.Interface("ipv4", "conf", links[i].Name, name))
		}
	}
	return out
}

// effectiveSetting returns the effective value of a setting for an interface, which is the larger one of its own value and the value for
// "all", and the corresponding key.
func (f *Facts) effectiveSetting(link, name string) (value int, key string) {
	value = -1
	for _, where := range []string{link, "all"} {
		k := sysctl.Interface("ipv4", "conf", where, name)
		if n, err := strconv.Atoi(f.Settings[k]); err == nil && n > value {
			value, key = n, k
		}
	}
	return value, key
}

// arpIgnore finds settings with which this host does not answer ARP requests for its own addresses; see arp_ignore() in the kernel's
// net/ipv4/arp.c.
func arpIgnore(f *Facts) (out []Finding) {
	reported := make(map[string]bool)
	add := func(key string, value int, what string) {
		if !reported[key] {
			reported[key] = true
			out = append(out, Finding{What: fmt.Sprintf("%s is %d and should be 0 or 1", key, value), Breaks: what, repair: setSysctl{key, "1"}})
		}
	}
	for _, v := range f.directorVIPs() {
		if v.routed {
			continue
		}
		// With 2, a host only answers requests from the subnet of the address, and most VIPs have no subnet.
		if n, key := f.effectiveSetting(v.link, "arp_ignore"); v.prefix.Addr().Is4() && (n == 2 && v.prefix.IsSingleIP() || n == 8) {
			add(key, n, fmt.Sprintf("this director does not answer ARP requests for %s, so clients cannot find it", v.prefix.Addr()))
		}
	}
	for _, v := range f.realServerVIPs() {
		if n, key := f.effectiveSetting(v.link, "arp_ignore"); v.link != "" && n == 8 {
			add(key, n, "this host does not answer ARP requests for its own addresses either, so directors cannot find it")
		}
	}
	return out
}

// rpFilter finds interfaces with strict reverse path filtering that receive packets from clients although the default route uses another
// interface.
func rpFilter(f *Facts) (out []Finding) {
	way := ""
	for _, l := range f.Links {
		if l.Default {
			way = cmp.Or(way, l.Name)
		}
	}
	reported := make(map[string]bool)
	for _, v := range append(f.directorVIPs(), f.realServerVIPs()...) {
		l := f.link(v.link)
		if l == nil || l.Default || l.Routed || way == "" || reported[l.Name] || !v.prefix.Addr().Is4() {
			continue
		}
		if n, key := f.effectiveSetting(l.Name, "rp_filter"); n == 1 {
			reported[l.Name] = true
			out = append(out, Finding{What: fmt.Sprintf("%s is 1 and should be 0 or 2, as the default route uses %s", key, way),
				Breaks: fmt.Sprintf("packets from clients behind a router to %s arrive on %s, and are dropped", v.prefix.Addr(), l.Name),
				repair: setSysctl{sysctl.Interface("ipv4", "conf", l.Name, "rp_filter"), "2"}, routed: true, link: l.Index})
		}
	}
	return out
}

func disabledIPv6(f *Facts) (out []Finding) {
	reported := make(map[string]bool)
	look := func(v vip, link string) {
		key := sysctl.Interface("ipv6", "conf", link, "disable_ipv6")
		if v.prefix.Addr().Is6() && f.Settings[key] == "1" && !reported[key] {
			reported[key] = true
			out = append(out, Finding{What: key + " is 1 and should be 0", Breaks: fmt.Sprintf("%s cannot be added to %s", v.prefix.Addr(), link), repair: setSysctl{key, "0"}})
		}
	}
	for _, v := range f.directorVIPs() {
		if v.routed {
			v.link = spec.Loopback
		}
		look(v, v.link)
	}
	for _, v := range f.realServerVIPs() {
		look(v, f.RealServer.Device)
	}
	return out
}
