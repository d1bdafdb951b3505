// Package sysctls lists the kernel settings that the daemons need, each with its reason. The daemons write them, and the doctor compares
// them.
package sysctls

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/ipvs"
)

// Setting is a kernel setting of a director, with the source that documents it.
type Setting struct {
	sysctl.Row
	Source string
}

// OfDirector returns the kernel settings that a director needs for a file, in the order in which they must be written.
//
// The following settings are often recommended, but intentionally omitted:
//
//   - net.ipv4.ip_forward: a VIP is a local address of the director, so its packets are delivered locally, where IPVS takes them
//     (NF_INET_LOCAL_IN) and forwards them itself. For the replies of servers with masquerading, see [OfServerInterface].
//   - net.ipv4.conf.*.send_redirects=0: redirects are sent by the forwarding code (ip_forward() in
//     net/ipv4/ip_forward.c), which direct routing does not use.
//   - net.ipv4.conf.*.arp_ignore, arp_announce: a director must answer for its VIPs. It resolves its real servers' addresses with the
//     primary address of their subnet, as the packets that it forwards have a source that is not local (arp_solicit() in net/ipv4/arp.c).
//   - net.ipv4.conf.*.rp_filter: replies to clients leave by the interface on which the requests arrive. If the routes differ from that,
//     their administrator must choose the setting.
//   - net.ipv4.vs.sloppy_tcp: only a director that takes over connections of another one needs it; see [OfCluster].
func OfDirector(f *spec.File) []Setting {
	if !f.Director.Sysctls {
		return nil
	}
	var out []Setting
	add := func(key, value, reason, source string, optional bool) {
		out = append(out, Setting{Row: sysctl.Row{Key: key, Value: value, Reason: reason, Optional: optional}, Source: source})
	}

	const vs = "Documentation/networking/ipvs-sysctl.rst"
	add(ExpireNodest, "1", "if a real server is removed, its clients are notified when they send the next packet; "+
		"otherwise they would get no response until the connection times out (15 minutes)", vs, false)
	add(ExpireTemplates, "1", MovePersistent, vs, false)
	add("net.ipv4.vs.conn_reuse_mode", "1", "a new connection from a port that the client has used before is scheduled again, "+
		"so it does not reach a real server with weight 0; this is the default of the kernel, but container tools set it to 0", vs, false)

	if f.HasAnycast() {
		add("net.ipv4.vs.schedule_icmp", "1", "routers may send an ICMP error and its connection to different directors; "+
			"it must reach the real server, or large responses hang", vs, true)
	}

	for _, name := range AcceptLocalInterfaces(f) {
		add(sysctl.Interface("ipv4", "conf", name, "accept_local"), "1",
			"the reply to a health check through a VIP has the VIP as its source, which is an address of this host",
			"Documentation/networking/ip-sysctl.rst; __fib_validate_source() in net/ipv4/fib_frontend.c", true)
	}

	var subnets []string
	for _, v := range f.Spec.VIPs {
		if v.Prefix.Addr().Is4() && !v.Prefix.IsSingleIP() {
			subnets = append(subnets, cmp.Or(v.Interface, f.Director.Interface))
		}
	}
	slices.Sort(subnets)
	for _, name := range slices.Compact(subnets) {
		add(sysctl.Interface("ipv4", "conf", name, "promote_secondaries"), "1",
			"if a VIP is the first address of its subnet, removing it must not remove the other addresses of this host in the subnet",
			"Documentation/networking/ip-sysctl.rst; __inet_del_ifa() in net/ipv4/devinet.c", true)
	}
	return out
}

const (
	ExpireNodest    = "net.ipv4.vs.expire_nodest_conn"
	ExpireTemplates = "net.ipv4.vs.expire_quiescent_template"
)

const MovePersistent = "a persistent client moves to another real server when the weight of its own is set to 0; " +
	"otherwise a drain would never end"

// AcceptLocalInterfaces returns the interfaces of IPv4 VIPs that are checked through real servers or used by local programs, sorted.
// It adds "all" if such a service has tunnels: the replies of its servers are routed, and may arrive on any uplink.
func AcceptLocalInterfaces(f *spec.File) []string {
	checked := make(map[netip.Addr]bool)
	var names []string
	for i := range f.Spec.Services {
		s := &f.Spec.Services[i]
		throughVIP := slices.ContainsFunc(s.Checks, func(c spec.Check) bool { return c.Path == spec.PathVIP })
		checked[s.VIP()] = checked[s.VIP()] || throughVIP
		tunnelled := s.Tunnel.On || slices.ContainsFunc(s.RealServers, func(r spec.RealServer) bool { return r.Forward == ipvs.Tunnel })
		hasCheck := throughVIP || s.Pool != "" // a pool always has a check of its tunnel
		if tunnelled && s.VIP().Is4() && hasCheck {
			names = append(names, "all")
		}
	}
	for _, v := range f.Spec.VIPs {
		if a, name := v.Prefix.Addr(), f.ArrivalInterface(&v); a.Is4() && checked[a] && name != "" {
			names = append(names, name)
		}
	}
	for _, v := range f.BalancedInSubnet() { // programs on this host get such replies too
		names = append(names, f.ArrivalInterface(&v))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ReplySources returns the addresses from which real servers reply to this host, although it may have them too.
func ReplySources(f *spec.File) map[netip.Addr]bool {
	out := make(map[netip.Addr]bool, len(f.Spec.VIPs))
	for i := range f.Spec.VIPs {
		out[f.Spec.VIPs[i].Prefix.Addr()] = true
	}
	repliesDirectly := func(r spec.RealServer) bool { return r.Forward != ipvs.Masq }
	for i := range f.Spec.Services {
		if s := &f.Spec.Services[i]; slices.ContainsFunc(s.RealServers, repliesDirectly) {
			out[s.VIP()] = true
		}
	}
	return out
}

// OfCluster returns the additional settings of a director in a cluster. synced is set if connections are synchronised. In addition,
// net.ipv4.vs.backup_only follows the role; see [Syncer].
func OfCluster(f *spec.File, synced bool) []Setting {
	if !f.Director.Sysctls {
		return nil
	}
	var out []Setting
	add := func(key, value, reason, source string) {
		out = append(out, Setting{Row: sysctl.Row{Key: "net.ipv4.vs." + key, Value: value, Reason: reason}, Source: source})
	}
	const (
		vs     = "Documentation/networking/ipvs-sysctl.rst"
		needed = vs + "; ip_vs_sync_conn_needed() in net/netfilter/ipvs/ip_vs_sync.c"
	)
	if synced {
		// The refresh period must be written first: with both it and the threshold at 0, only changes of state would be sent.
		add("sync_refresh_period", "10", "an established connection is sent to the standby every 10 seconds, "+
			"so that a standby that joins later soon knows it", needed)
		add("sync_threshold", "0 0", "a connection is sent to the standby with the first packet after its handshake instead of the third, "+
			"which is the default, so that a request in progress is not reset if the active director fails", needed)
		add("sync_retries", "3", "an active connection is sent up to three more times, 1.25 seconds apart (an eighth of the refresh period), "+
			"so that a lost datagram is replaced after about a second instead of ten", needed)
		add("sync_persist_mode", "0", "for persistent services, connections are sent in addition to the server of each client; "+
			"without the connection, the next packet of an established stream would be reset", vs)
		add("sync_sock_size", "16777216", "the backup daemon loses fewer messages in a burst; the kernel limits this to net.core.rmem_max", vs)
		add("sync_ports", "1", "all directors must use the same number of ports, and one thread is enough for the connections of one host", vs)
	}
	sloppy, why := "0", "the director resets an unknown TCP connection at once: the schedulers in use would send its packets to an "+
		"arbitrary real server, which would reset it too, and a flood of such packets would fill the table"
	if needsSloppyTCP(&f.Spec, synced) {
		sloppy, why = "1", "with a scheduler that hashes the client address (sh, mh), an unknown TCP connection reaches the same real server "+
			"as before and continues"
	}
	add("sloppy_tcp", sloppy, why, vs+"; tcp_conn_schedule() in net/netfilter/ipvs/ip_vs_proto_tcp.c")
	return out
}

// needsSloppyTCP reports whether IPVS should schedule the packets of unknown TCP connections. That saves those of services that hash, but
// applies to all: after a failover, other schedulers send such packets to a wrong server, which resets the connection before the right one
// can report it. With both kinds of services, it is therefore only needed for connections that no agent reports in time.
func needsSloppyTCP(s *spec.Spec, synced bool) bool {
	var hashing, other bool
	for i := range s.Services {
		switch x := &s.Services[i]; {
		case x.Protocol != ipvs.TCP && x.FWMark == 0:
		case !x.Hashes():
			other = true
		case !synced || x.Pool == "" || x.Everywhere:
			return true
		default:
			hashing = true
		}
	}
	return hashing && !other
}

// SloppyTCP makes IPVS schedule the segments of unknown TCP connections.
const SloppyTCP = "net.ipv4.vs.sloppy_tcp"

// SloppyAfterTakeover reports whether [OfCluster] sets [SloppyTCP] only for the connections that a takeover can lose. A director then turns
// it off at other times. With anycast, routers can move a connection at any time.
func SloppyAfterTakeover(s *spec.Spec, synced bool) bool {
	return needsSloppyTCP(s, synced) && !slices.ContainsFunc(s.Services, func(x spec.Service) bool {
		return x.Everywhere && x.Hashes() && x.Transport() == ipvs.TCP
	})
}
