package doctor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/quoting"
)

// Speaker is the status of drover-speaker.
type Speaker struct {
	Failed string    `json:"-"` // why the speaker does not respond; "" if it does
	Peers  []Session `json:"peers"`
}

// Session is a BGP session with a router.
type Session struct {
	Address netip.Addr `json:"address"`
	State   string     `json:"state"`
	Why     string     `json:"why"` // the problem; "" if there is none
	// Cause is the type of problem in Why. It may be empty.
	Cause bgpconf.Cause `json:"cause"`
	// Unstable is set if the session was lost several times in the last few minutes.
	Unstable bool `json:"unstable"`
}

// anycastVIPs returns the anycast VIPs of this director.
func (f *Facts) anycastVIPs() (out []netip.Addr) {
	if f.Director != nil {
		for i := range f.Director.Spec.VIPs {
			if v := &f.Director.Spec.VIPs[i]; v.IsAnycast() {
				out = append(out, v.Prefix.Addr())
			}
		}
	}
	return out
}

// uplinks returns the interfaces on which packets for anycast VIPs arrive: those towards the routers or, without routers, the default
// interface of the director.
func (f *Facts) uplinks() (out []string) {
	if o := f.Director.BGP; o != nil {
		for _, p := range o.Peers {
			if link := f.interfaceTowards(p.Address); link != "" && !slices.Contains(out, link) {
				out = append(out, link)
			}
		}
	}
	if len(out) == 0 {
		out = append(out, f.Director.Director.Interface)
	}
	return out
}

// interfaceTowards returns the interface towards an address; "" if unknown.
func (f *Facts) interfaceTowards(a netip.Addr) string {
	way := ""
	for i := range f.Links {
		switch l := &f.Links[i]; {
		case l.Ethernet && l.on(a):
			return l.Name
		case l.Ethernet && l.Default && way == "":
			way = l.Name
		}
	}
	return way
}

func speakerDown(f *Facts) []Finding {
	if f.Speaker == nil || f.Speaker.Failed == "" {
		return nil
	}
	return []Finding{{What: fmt.Sprintf("drover-speaker does not respond at %s: %s", f.Director.BGP.Socket, f.Speaker.Failed), Breaks: "the virtual IPs are not advertised, so routers send nothing to this director",
		Command: "systemctl restart drover-speaker.socket drover-speaker"}}
}

func missingSessions(f *Facts) (out []Finding) {
	if f.Speaker == nil || f.Speaker.Failed != "" {
		return nil
	}
	for i := range f.Speaker.Peers {
		p := &f.Speaker.Peers[i]
		x := Finding{Command: f.routerFix(p)}
		switch {
		case p.State != admin.Established:
			x.What, x.Breaks = fmt.Sprintf("there is no BGP session with router %s: %s", p.Address, cmp.Or(p.Why, p.State)), "it sends nothing to this director"
		case p.Why == "":
			continue
		case p.Cause == bgpconf.CauseRoutes:
			x.What, x.Breaks = fmt.Sprintf("router %s: %s", p.Address, p.Why), "drover-speaker needs more memory than necessary"
		case p.Cause == bgpconf.CauseBFD && !p.Unstable, p.Cause == bgpconf.CauseBFDTaken:
			x.What, x.Breaks = fmt.Sprintf("router %s: %s", p.Address, p.Why), "if this host fails, clients are interrupted for longer"
		default:
			x.What, x.Breaks = fmt.Sprintf("the BGP session with router %s is unstable: %s", p.Address, p.Why), "it often sends nothing to this director"
		}
		if len(f.Speakers) > 0 && (p.State != admin.Established || p.Unstable) {
			x.What += fmt.Sprintf("; %s on this host may have a session with it as well, and BGP allows only one between two addresses", strings.Join(f.Speakers, " and "))
			x.Command = "${EDITOR:-vi} " + quoting.Shell(f.daemon(Director).File) + "  # bgp: peers: " + p.Address.String() +
				": local_address: another address of this host; or vips: announce: none"
		}
		out = append(out, x)
	}
	return out
}

// routerFix returns a command that fixes a session, or shows the operator what to change.
func (f *Facts) routerFix(p *Session) string {
	edit := func(what string) string {
		return "${EDITOR:-vi} " + quoting.Shell(f.daemon(Director).File) + "  # bgp: " + what
	}
	peer := "peers: " + p.Address.String() + ": "
	side := f.page("../examples/routers/README.md") + "  # the router's side: "
	switch p.Cause {
	case bgpconf.CauseAS:
		return edit("as, or " + peer + "as, as the router has them")
	case bgpconf.CausePassword:
		return edit(peer + "password_file, or ttl_security: true, as the router has it")
	case bgpconf.CauseLocalAddress:
		return edit(peer + "local_address")
	case bgpconf.CauseMultihop:
		return edit(peer + "multihop: true")
	case bgpconf.CauseTTL:
		return edit(peer + "ttl_security: true, if the router requires TTL 255")
	case bgpconf.CausePort:
		return edit(peer + "port, if the router does not use 179")
	case bgpconf.CauseMTU:
		link := f.link(f.interfaceTowards(p.Address))
		if link == nil {
			return "tracepath -n " + p.Address.String() + "  # shows the largest packet that gets there"
		}
		return fmt.Sprintf("ping -M do -c 3 -s %d %s  # without a reply: ip link set dev %s mtu 1500", link.MTU-28, p.Address,
			quoting.Shell(link.Name))
	case bgpconf.CauseLimit:
		return "less " + side + "raise its prefix limit for this neighbor"
	case bgpconf.CauseNeighbor:
		return "less " + side + "this host must be a neighbor there"
	case bgpconf.CauseBFD:
		return "less " + side + "bfd; or " + peer + "bfd: false in " + quoting.Shell(f.daemon(Director).File)
	case bgpconf.CauseBFDTaken:
		return edit(peer + "bfd: false; or vips: announce: none. 'ss -ulpn sport = 3784' shows the program")
	case bgpconf.CauseRoutes:
		return "less " + side + "it should send directors no routes"
	case bgpconf.CauseRouter:
		return "less " + side + "its log contains the reason"
	case bgpconf.CauseUnreachable:
		return "ip route get " + p.Address.String() + "; ping -c 3 " + p.Address.String()
	}
	if p.Cause == "" && (strings.Contains(p.Why, " AS ") || strings.Contains(p.Why, "password")) { // such as an unreadable password file
		return edit("as, and peers: as and password_file, as the router has them")
	}
	return "ping " + p.Address.String() + "  # and " + f.page("routers.md") + " has the router's side"
}

// anycastVIPInSubnet finds anycast VIPs in a subnet of this host. The neighbours there send ARP requests for them, which no host answers.
func anycastVIPInSubnet(f *Facts) (out []Finding) {
	for _, a := range f.anycastVIPs() {
		for _, l := range f.Links {
			if !l.Ethernet || !l.on(a) {
				continue
			}
			subnet := l.Addrs[slices.IndexFunc(l.Addrs, func(p netip.Prefix) bool { return !p.IsSingleIP() && p.Contains(a) })].Masked()
			out = append(out, Finding{What: fmt.Sprintf("%s, which is advertised to routers, is in the subnet of %s, %s", a, l.Name, subnet), Breaks: "hosts in that subnet send ARP requests for it, which no host answers",
				Command: "ip route add " + netip.PrefixFrom(a, a.BitLen()).String() + " via ROUTER  # on those hosts; or choose a virtual IP outside of " + subnet.String()})
		}
	}
	return out
}

// directorsAsServers finds directors among the real servers of anycast services. Their own IPVS tables would balance the packets of other
// directors again.
func directorsAsServers(f *Facts) (out []Finding) {
	if len(f.anycastVIPs()) == 0 {
		return nil
	}
	directors := make(map[netip.Addr]string)
	if c := f.Director.Cluster; c != nil {
		for _, v := range c.Voters {
			if v.Director {
				directors[v.Address.Addr()] = v.Name
			}
		}
	}
	for i := range f.Director.Spec.Services {
		s := &f.Director.Spec.Services[i]
		if !s.Everywhere {
			continue
		}
		for _, r := range s.RealServers {
			name := directors[r.Addr]
			if f.interfaceOf(r.Addr) != "" {
				name = "this one"
			}
			if name == "" {
				continue
			}
			command := fmt.Sprintf("drover server delete %s %s", quoting.Shell(s.Name), r.Addr)
			if !f.Director.Replicated {
				command = "${EDITOR:-vi} " + quoting.Shell(f.daemon(Director).File) + "  # remove it from real_servers"
			}
			out = append(out, Finding{What: fmt.Sprintf("real server %s of service %q is a director, %s", r.Addr, s.Name, name), Breaks: "it balances packets from other directors again, and connections break",
				Command: command})
		}
	}
	return out
}
