package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/doctor/kernelfeatures"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/problem"
)

const cluster = `
cluster:
  name: NAME
  key_file: /etc/drover/cluster.key
  lease: 1s
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: web1, address: 10.0.0.11, director: false}]
`

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// goodDirector returns the facts of d1, a director without any problem. Clients connect through eth0, which also has the default route.
func goodDirector() *Facts {
	f := &Facts{
		Daemons: []Daemon{{Role: Director, File: "/etc/drover/director.yaml", PID: 7}},
		Director: must(spec.Parse("director.yaml", []byte(strings.Replace(cluster, "NAME", "d1", 1)+`
director: {interface: eth0}
vips: [10.0.0.100, "fd00::100"]
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: rr, real_servers: [10.0.0.11, 10.0.0.12]}
  - {name: web6, address: "fd00::100", port: 80, scheduler: wlc, real_servers: ["fd00::11"]}
`))),
		Links: []Link{
			{Name: "lo", Index: 1, MTU: 65536, Up: true, Carrier: true, ARP: true, Addrs: prefixes("127.0.0.1/8,::1/128")},
			{Name: "eth0", Index: 2, MTU: 1500, Ethernet: true, Up: true, Carrier: true, ARP: true, Default: true, Addrs: prefixes("10.0.0.5/24,fd00::5/64,10.0.0.100/32,fd00::100/128")},
			{Name: "eth1", Index: 3, MTU: 1500, Ethernet: true, Up: true, Carrier: true, ARP: true, Addrs: prefixes("198.51.100.5/24")},
		},
		Files:   []File{{Path: "/etc/drover/cluster.key", Mode: 0o600, Most: 0o600, Is: "the key of the cluster", Harm: "anyone who can read it controls the cluster"}},
		Servers: []Server{{Addr: netip.MustParseAddr("10.0.0.11"), Service: "web", Route: netip.MustParsePrefix("10.0.0.0/24")}},
		Answers: []Answers{{VIP: netip.MustParseAddr("10.0.0.100"), Link: "eth0", Self: true}, {VIP: netip.MustParseAddr("fd00::100"), Link: "eth0", Others: []Host{{Addr: netip.MustParseAddr("10.0.0.6")}}}},
		Clock:   &Clock{Synchronised: true, Program: "chrony"},
	}
	for _, v := range f.Director.Cluster.Voters[1:] {
		f.Nodes = append(f.Nodes, Node{Voter: v, RTT: time.Millisecond, Ping: &Ping{Answered: true, Sent: 1500, Largest: 1500, Link: "eth0"}})
	}
	return f.settled()
}

// goodRouted returns the facts of d1 with routers that distribute connections among the directors.
func goodRouted() *Facts {
	f := goodDirector()
	f.Director = must(spec.Parse("director.yaml", []byte(strings.Replace(cluster, "NAME", "d1", 1)+`
director: {interface: eth0}
bgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000}]}
vips: [{address: 198.18.0.10, announce: bgp}]
services: [{name: web, address: 198.18.0.10, port: 80, checks: [tcp], real_servers: [10.0.0.12]}]
`)))
	f.link("lo").Addrs = prefixes("127.0.0.1/8,198.18.0.10/32")
	f.link("eth0").Addrs = prefixes("10.0.0.5/24")
	f.Answers, f.Speaker = nil, new(Speaker)
	f.Speaker.Peers = append(f.Speaker.Peers, Session{Address: netip.MustParseAddr("10.0.0.1"), State: "established"})
	return f.settled()
}

// goodServer returns the facts of web1, a real server without any problem.
func goodServer() *Facts {
	f := &Facts{
		Daemons:    []Daemon{{Role: RealServer, File: "/etc/drover/realserver.yaml", PID: 7}},
		RealServer: must(agentconf.Parse("realserver.yaml", []byte(strings.Replace(cluster, "NAME", "web1", 1)+"vips: [10.0.0.100]\n"))),
		Links: []Link{
			{Name: "lo", Index: 1, MTU: 65536, Up: true, Carrier: true, ARP: true, Addrs: prefixes("127.0.0.1/8,10.0.0.100/32")},
			{Name: "eth0", Index: 2, MTU: 1500, Ethernet: true, Up: true, Carrier: true, ARP: true, Default: true, Addrs: prefixes("10.0.0.11/24")},
			{Name: "eth1", Index: 3, MTU: 1500, Ethernet: true, Up: true, Carrier: true, ARP: true, Addrs: prefixes("198.51.100.11/24")},
		},
		Answers: []Answers{{VIP: netip.MustParseAddr("10.0.0.100"), Link: "eth0", Others: []Host{{Addr: netip.MustParseAddr("10.0.0.5")}}}},
		Clock:   &Clock{Synchronised: true},
	}
	return f.settled()
}

// goodDistributor returns the facts of l1, a distributor without any problem outside of a cluster.
func goodDistributor() *Facts {
	f := &Facts{
		Daemons: []Daemon{{Role: Distributor, File: "/etc/drover/distributor.yaml", PID: 7, Files: 1 << 20}},
		Distributor: must(distconf.Parse("distributor.yaml", []byte(`
listeners: [{name: site, address: 0.0.0.0, port: 8080}]
pools: [{name: app, port: 80, real_servers: [10.0.0.11]}]
routes: [{pool: app}]
`))),
		Links: []Link{
			{Name: "lo", Index: 1, MTU: 65536, Up: true, Carrier: true, ARP: true, Addrs: prefixes("127.0.0.1/8")},
			{Name: "eth0", Index: 2, MTU: 1500, Ethernet: true, Up: true, Carrier: true, ARP: true, Default: true, Addrs: prefixes("10.0.0.21/24")},
		},
		Clock: &Clock{Synchronised: true},
	}
	return f.settled()
}

// settled adds the desired kernel settings and modules.
func (f *Facts) settled() *Facts {
	f.Settings = make(map[string]string)
	for _, key := range f.settingKeys() {
		f.Settings[key] = "0"
	}
	f.Settings[portRange] = "32768 60999"
	for _, r := range f.neededSettings() {
		f.Settings[r.Key] = r.Value
	}
	f.Modules = f.wanted()
	for i := range f.Modules {
		f.Modules[i].There = true
	}
	return f
}

func TestNoFindingsForHealthyHosts(t *testing.T) {
	far := goodServer() // its VIP belongs to another network, on the other side of the director
	far.RealServer.VIPs = []netip.Addr{netip.MustParseAddr("192.0.2.10")}
	far.Answers = []Answers{{VIP: far.RealServer.VIPs[0], Link: "eth0"}}
	for name, f := range map[string]*Facts{"director": goodDirector(), "director behind routers": goodRouted(), "real server": goodServer(), "distributor": goodDistributor(), "real server of a far VIP": far, "unknown": {}} {
		for _, x := range Examine(f) {
			t.Errorf("%s: %s", name, x)
		}
	}
}

// Each case adds one fault to a host without problems, and lists all findings for it.
func TestFaults(t *testing.T) {
	covered := make(map[string]bool)
	web1 := func(f *Facts) *Node { return &f.Nodes[1] }
	eth0 := func(f *Facts) *Link { return f.link("eth0") }
	host := func(ip string) Host { return Host{MAC: frame.MAC{2, 0, 0, 0, 0, 9}, Addr: must(netip.ParseAddr(ip))} }
	for _, x := range []struct {
		on    func() *Facts
		fault func(*Facts)
		want  string
	}{
		{goodDirector, func(f *Facts) { f.Daemons[0].PID = 0 },
			"daemon: drover-director is not running, although /etc/drover/director.yaml exists: no program manages this host's IPVS table, and the host cannot take over from another director. Fix: systemctl enable --now drover-director"},
		{goodDistributor, func(f *Facts) {
			_, f.Daemons[0].Invalid = distconf.Parse("/etc/drover/distributor.yaml", []byte("listeners: []\nroute: []\n"))
		}, "configuration-file: /etc/drover/distributor.yaml:2:1: unknown field \"route\": did you mean routes?: drover-distributor does not start with this file, or ignores it while running, and the doctor does not check this role. Fix: ${EDITOR:-vi} /etc/drover/distributor.yaml; drover-distributor --check"},
		{goodDistributor, func(f *Facts) {
			f.Links, f.Distributor.Pools[0].DirectReturn = goodDirector().Links, true
			eth0(f).LRO = true
		}, "lro: large receive offload is enabled on interface eth0: it merges packets into ones that are too large to be forwarded, " +
			"so uploads are slow or stall. Fix: ethtool -K eth0 lro off  # until the next boot"},
		{goodDistributor, func(f *Facts) { f.Daemons[0].NotAtBoot = true },
			"at-boot: drover-distributor runs, but is not enabled at boot: it will not run after the next reboot. Fix: systemctl enable drover-distributor"},
		{goodDirector, func(f *Facts) { eth0(f).Addrs[0], f.Links[2].Addrs[0] = f.Links[2].Addrs[0], eth0(f).Addrs[0] },
			`vip-subnet: virtual IP 10.0.0.100 is configured for eth0, but its subnet 10.0.0.0/24 is on eth1: ` +
				`it is not announced on eth1, so clients there lose it at a failover, or never reach it. ` +
				`Fix: ${EDITOR:-vi} /etc/drover/director.yaml  # director: {interface: eth1}; ` +
				`or for this VIP only, in vips: {address: "10.0.0.100/32", interface: eth1}`},
		{goodDirector, func(f *Facts) {
			f.sorryServers = []problem.Problem{{Service: "web", Server: "10.0.0.99", Text: "TEXT", Cause: "CAUSE", Fix: "FIX"}}
		}, `sorry-server: TEXT: CAUSE: clients of service "web" may get no response while too few real servers are up. ` +
			`Fix on 10.0.0.99: ip -brief address; ss -lntu  # FIX`},
		{goodDirector, func(f *Facts) {
			f.services()[0].Checks = []spec.Check{{Check: checks.Check{Kind: checks.UDP, Send: `\x23`}}}
		},
			`udp-send: the udp check of service "web" has a backslash in send, and sends it literally: ` +
				`servers that expect other bytes do not reply, and are marked down. ` +
				`Fix: drover checks  # write the check with steps: [{send: ..., expect: ...}], where \xHH is a byte and \\ a backslash`},
		{goodDirector, func(f *Facts) { f.Modules[2].There = false },
			`module: the kernel's module ip_vs_wlc is not loaded: service "web6" needs scheduler wlc, and cannot be created. Fix: modprobe ip_vs_wlc`},
		{goodDirector, func(f *Facts) { f.Settings["net.ipv4.vs.conn_reuse_mode"] = "0" },
			"setting: net.ipv4.vs.conn_reuse_mode is 0 and should be 1: a new connection from a port that the client has used before is scheduled again, so it does not reach a real server with weight 0; this is the default of the kernel, but container tools set it to 0. Fix: sysctl -w net.ipv4.vs.conn_reuse_mode=1"},
		{goodDirector, func(f *Facts) { f.Settings["net.ipv4.neigh.default.gc_thresh3"] = "3" },
			"setting: net.ipv4.neigh.default.gc_thresh3 is 3 and should be at least 4: the kernel keeps at most that many hardware addresses of neighbours; there are 2 real servers, and packets to any in excess are lost. Fix: sysctl -w net.ipv4.neigh.default.gc_thresh3=4"},
		{goodDistributor, func(f *Facts) { f.Settings[tracked], f.Settings[mayTracked] = "250000", "262144" },
			"conntrack: connection tracking has 250000 of at most 262144 connections: when it is full, new connections are dropped. Fix: sysctl -w net.netfilter.nf_conntrack_max=524288"},
		{goodServer, func(f *Facts) { f.Settings["net.ipv4.conf.all.arp_ignore"] = "0" },
			"setting: net.ipv4.conf.all.arp_ignore is 0 and should be at least 1: otherwise this host answers ARP requests for a VIP on loopback, and clients bypass the director (net/ipv4/arp.c, arp_ignore). Fix: sysctl -w net.ipv4.conf.all.arp_ignore=1"},
		{goodDistributor, func(f *Facts) { f.Settings["net.core.somaxconn"] = "128" },
			"setting: net.core.somaxconn is 128 and should be at least 4096: at most that many new connections wait for the distributor; the kernel drops others, and clients retry a second later. Fix: sysctl -w net.core.somaxconn=4096"},
		{goodDirector, func(f *Facts) { f.Settings["net.ipv4.conf.eth0.arp_ignore"] = "2" },
			"arp-ignore: net.ipv4.conf.eth0.arp_ignore is 2 and should be 0 or 1: this director does not answer ARP requests for 10.0.0.100, so clients cannot find it. Fix: sysctl -w net.ipv4.conf.eth0.arp_ignore=1"},
		{goodServer, func(f *Facts) { f.Settings["net.ipv4.conf.all.arp_ignore"] = "8" },
			"arp-ignore: net.ipv4.conf.all.arp_ignore is 8 and should be 0 or 1: this host does not answer ARP requests for its own addresses either, so directors cannot find it. Fix: sysctl -w net.ipv4.conf.all.arp_ignore=1"},
		{goodDirector, func(f *Facts) {
			f.Settings["net.ipv4.conf.all.rp_filter"], f.Links[1].Default, f.Links[2].Default = "1", false, true
		}, "rp-filter: net.ipv4.conf.all.rp_filter is 1 and should be 0 or 2, as the default route uses eth1: packets from clients behind a router to 10.0.0.100 arrive on eth0, and are dropped. Fix: sysctl -w net.ipv4.conf.eth0.rp_filter=2"},
		{goodDirector, func(f *Facts) { f.Settings["net.ipv6.conf.eth0.disable_ipv6"] = "1" },
			"ipv6-off: net.ipv6.conf.eth0.disable_ipv6 is 1 and should be 0: fd00::100 cannot be added to eth0. Fix: sysctl -w net.ipv6.conf.eth0.disable_ipv6=0"},
		{goodDirector, func(f *Facts) { eth0(f).Name = "ens3" },
			"interface: there is no interface eth0, only ens3, eth1: clients cannot reach 10.0.0.100 through this director. Fix: ${EDITOR:-vi} /etc/drover/director.yaml"},
		{goodDirector, func(f *Facts) { eth0(f).Up = false },
			"interface: eth0 is down: clients cannot reach 10.0.0.100 through this director. Fix: ip link set dev eth0 up"},
		{goodServer, func(f *Facts) { eth0(f).Carrier = false },
			"interface: eth0 has no carrier (check the cable and the switch port): packets to 10.0.0.100 from directors do not arrive. Fix: ethtool eth0  # shows the state of the link"},
		{goodServer, func(f *Facts) { f.link("lo").Up = false },
			"interface: lo is down: this host does not accept packets to virtual IPs from directors. Fix: ip link set dev lo up"},
		{goodServer, func(f *Facts) { eth0(f).kind = "ipvlan" },
			"ipvlan: eth0 is an ipvlan interface, which only receives packets for its own addresses: directly routed packets to 10.0.0.100 " +
				"do not arrive; use a macvlan interface, or forwarding: tunnel. Fix: ip -details link show dev eth0  # replace it where " +
				"the container's network is defined"},
		{goodDirector, func(f *Facts) { eth0(f).ARP = false },
			"arp-off: ARP is disabled on interface eth0: this director does not answer for 10.0.0.100, and cannot find real servers there. Fix: ip link set dev eth0 arp on"},
		{goodDirector, func(f *Facts) { eth0(f).Parent, f.link("eth1").LRO = 3, true },
			"lro: large receive offload is enabled on interface eth1: it merges packets into ones that are too large to be forwarded, " +
				"so uploads are slow or stall. Fix: ethtool -K eth1 lro off  # until the next boot"},
		{goodDirector, func(f *Facts) { f.Files[0].Mode = 0o644 },
			"file-mode: /etc/drover/cluster.key, the key of the cluster, has mode 0644: anyone who can read it controls the cluster. Fix: chmod 0600 /etc/drover/cluster.key"},
		{goodDirector, func(f *Facts) { f.Servers[0].Gateway = must(netip.ParseAddr("10.0.0.1")) },
			`route: real server 10.0.0.11 is behind the router 10.0.0.1: direct routing only reaches neighbours, so it gets no connections of service "web". Fix: drover server edit --ipip web 10.0.0.11  # if it supports tunnels`},
		{goodDirector, func(f *Facts) {
			f.Servers[0].Gateway, f.Servers[0].Route = must(netip.ParseAddr("10.0.0.1")), netip.MustParsePrefix("10.0.0.11/32")
		}, `route: real server 10.0.0.11 is reached through the router 10.0.0.1: direct routing only reaches neighbours, so it gets no connections of service "web". Fix: ip route del 10.0.0.11/32 via 10.0.0.1`},
		{goodDirector, func(f *Facts) {
			f.Servers[0].Gateway, f.Servers[0].Route = must(netip.ParseAddr("fe80::1")), netip.MustParsePrefix("10.0.0.11/32")
		}, `route: real server 10.0.0.11 is reached through the router fe80::1: direct routing only reaches neighbours, ` +
			`so it gets no connections of service "web". Fix: ip route del 10.0.0.11/32 via inet6 fe80::1`},
		{goodDirector, func(f *Facts) { f.Servers[0].None = true },
			`route: there is no route to real server 10.0.0.11: it gets no connections of service "web". Fix: ip route add 10.0.0.11 dev eth0`},
		{goodServer, func(f *Facts) { eth0(f).Addrs = append(eth0(f).Addrs, prefixes("10.0.0.100/24")...) },
			"vip-elsewhere: 10.0.0.100 is on interface eth0: this real server answers for it in addition to the director, so some clients bypass the director. Fix: ip address del 10.0.0.100/24 dev eth0"},
		{goodDirector, func(f *Facts) { f.link("lo").Addrs = prefixes("10.0.0.100/32") },
			"vip-elsewhere: 10.0.0.100 is on interface lo: this director answers for it even while another one is active. Fix: ip address del 10.0.0.100/32 dev lo"},
		{goodRouted, func(f *Facts) { f.Speaker.Failed = "connection refused" },
			"speaker: drover-speaker does not respond at /run/drover/speaker.sock: connection refused: the virtual IPs are not advertised, so routers send nothing to this director. Fix: systemctl restart drover-speaker.socket drover-speaker"},
		{goodRouted, func(f *Facts) {
			f.Speaker.Peers[0].Why, f.Speaker.Peers[0].Cause = "another program uses BFD", bgpconf.CauseBFDTaken
		},
			"router: router 10.0.0.1: another program uses BFD: if this host fails, clients are interrupted for longer. " +
				"Fix: ${EDITOR:-vi} /etc/drover/director.yaml  # bgp: peers: 10.0.0.1: bfd: false; or vips: announce: none. " +
				"'ss -ulpn sport = 3784' shows the program"},
		{goodRouted, func(f *Facts) { f.Speaker.Peers[0].State = "active" },
			"router: there is no BGP session with router 10.0.0.1: active: it sends nothing to this director. Fix: ping 10.0.0.1  # and docs/routers.md has the router's side"},
		{goodRouted, func(f *Facts) {
			f.Speaker.Peers[0] = Session{Address: f.Speaker.Peers[0].Address, State: "idle", Why: "the router expects a different AS than 65001 from this director"}
		},
			"router: there is no BGP session with router 10.0.0.1: the router expects a different AS than 65001 from this director: it sends nothing to this director. Fix: ${EDITOR:-vi} /etc/drover/director.yaml  # bgp: as, and peers: as and password_file, as the router has them"},
		{goodRouted, func(f *Facts) {
			p := &f.Speaker.Peers[0]
			p.State, p.Why, p.Cause = "active", "the router is not on a network of this host, which needs multihop: true", bgpconf.CauseMultihop
		},
			"router: there is no BGP session with router 10.0.0.1: the router is not on a network of this host, which needs multihop: true: it sends nothing to this director. Fix: ${EDITOR:-vi} /etc/drover/director.yaml  # bgp: peers: 10.0.0.1: multihop: true"},
		{goodRouted, func(f *Facts) {
			p := &f.Speaker.Peers[0]
			p.Unstable, p.Why, p.Cause = true, "lost 6 times in 5 minutes: hold timer expired", bgpconf.CauseMTU
		},
			"router: the BGP session with router 10.0.0.1 is unstable: lost 6 times in 5 minutes: hold timer expired: it often sends nothing to this director. Fix: ping -M do -c 3 -s 1472 10.0.0.1  # without a reply: ip link set dev eth0 mtu 1500"},
		{goodRouted, func(f *Facts) {
			f.Speaker.Peers[0].Why, f.Speaker.Peers[0].Cause = "the router sends 300000 routes, which this host rejects", bgpconf.CauseRoutes
			f.Manual = "/usr/share/doc/drover/docs"
		},
			"router: router 10.0.0.1: the router sends 300000 routes, which this host rejects: " +
				"drover-speaker needs more memory than necessary. Fix: less /usr/share/doc/drover/examples/routers/README.md" +
				"  # the router's side: it should send directors no routes"},
		{goodRouted, func(f *Facts) {
			f.Speakers = []string{"FRR"}
			p := &f.Speaker.Peers[0]
			p.Unstable, p.Why, p.Cause = true, "lost 6 times in 5 minutes: the connection was lost without a reason from the router", bgpconf.CauseRouter
		},
			"router: the BGP session with router 10.0.0.1 is unstable: lost 6 times in 5 minutes: the connection was lost without a reason from the router; FRR on this host may have a session with it as well, and BGP allows only one between two addresses: it often sends nothing to this director. Fix: ${EDITOR:-vi} /etc/drover/director.yaml  # bgp: peers: 10.0.0.1: local_address: another address of this host; or vips: announce: none"},
		{goodRouted, func(f *Facts) { // the second router is on eth1
			f.Director.BGP.Peers = append(f.Director.BGP.Peers, bgpconf.Peer{Address: netip.MustParseAddr("10.9.0.1"), AS: 65000, Port: 179})
			f.link("eth1").Addrs, f.Settings["net.ipv4.conf.all.rp_filter"] = prefixes("10.9.0.5/24"), "1"
		},
			"rp-filter: net.ipv4.conf.all.rp_filter is 1 and should be 0 or 2, as the default route uses eth0: packets from clients behind a router to 198.18.0.10 arrive on eth1, and are dropped. Fix: sysctl -w net.ipv4.conf.eth1.rp_filter=2"},
		{goodRouted, func(f *Facts) { f.link("eth1").Addrs = prefixes("198.18.0.5/24") },
			"vip-near: 198.18.0.10, which is advertised to routers, is in the subnet of eth1, 198.18.0.0/24: hosts in that subnet send ARP requests for it, which no host answers. Fix: ip route add 198.18.0.10/32 via ROUTER  # on those hosts; or choose a virtual IP outside of 198.18.0.0/24"},
		{goodRouted, func(f *Facts) { f.Director.Spec.Services[0].RealServers[0].Addr = netip.MustParseAddr("10.0.0.6") },
			`server-here: real server 10.0.0.6 of service "web" is a director, d2: it balances packets from other directors again, and connections break. Fix: ${EDITOR:-vi} /etc/drover/director.yaml  # remove it from real_servers`},
		{goodRouted, func(f *Facts) { f.link("eth1").Addrs = prefixes("198.18.0.10/32") },
			"vip-elsewhere: 198.18.0.10 is on interface eth1: its neighbours only find this director, and bypass the routers that distribute connections to all directors. Fix: ip address del 198.18.0.10/32 dev eth1"},
		{goodRouted, func(f *Facts) { f.Modules[1].There = false },
			`module: the kernel's module ip_vs_mh is not loaded: service "web" needs scheduler mh, and cannot be created. Fix: modprobe ip_vs_mh`},
		{goodRouted, func(f *Facts) { f.Settings["net.ipv4.vs.sloppy_tcp"] = "0" },
			"setting: net.ipv4.vs.sloppy_tcp is 0 and should be 1: with a scheduler that hashes the client address (sh, mh), an unknown TCP connection reaches the same real server as before and continues. Fix: sysctl -w net.ipv4.vs.sloppy_tcp=1"},
		{goodRouted, func(f *Facts) {
			f.Firewall = parseIPTables("*filter\n:INPUT DROP [0:0]\n-A INPUT -p tcp -j ACCEPT\n-A INPUT -p icmp -j ACCEPT\n"+
				"-A INPUT -p udp -m udp --dport 7946 -j ACCEPT\n-A INPUT -p udp -m udp --dport 8848 -j ACCEPT\n", false)
		},
			"firewall-port: the firewall drops packets to UDP port 3784 of 10.0.0.5: BFD does not work, " +
				"so routers are slow to notice when this host fails. " +
				"Fix: iptables -t filter -I INPUT -p udp -s 10.0.0.1 -d 10.0.0.5 --dport 3784 -j ACCEPT"},
		{goodDirector, func(f *Facts) {
			f.Firewall = parseIPTables("*filter\n:INPUT DROP [0:0]\n-A INPUT -p tcp -m tcp --dport 80 -j ACCEPT\n-A INPUT -p udp -j ACCEPT\n-A INPUT -s 10.0.0.11/32 -j ACCEPT\n", false)
		},
			"firewall-port: the firewall drops packets to TCP port 7946 of 10.0.0.5: this host cannot communicate with the other nodes of the cluster. Fix: iptables -t filter -I INPUT -p tcp -s 10.0.0.6 -d 10.0.0.5 --dport 7946 -j ACCEPT"},
		{goodDistributor, func(f *Facts) {
			f.Firewall = parseIPTables("*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -i eth0 -p tcp -m multiport --dports 8000:8100 -j REJECT\n", false)
		},
			`firewall-port: the firewall drops packets to TCP port 8080 of 10.0.0.21: clients cannot reach listener "site". Fix: iptables -t filter -I INPUT -p tcp -d 10.0.0.21 --dport 8080 -j ACCEPT`},
		{goodDirector, func(f *Facts) {
			f.Firewall = parseIPTables("*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -m conntrack --ctstate INVALID -j DROP\n", false)
		},
			"firewall-invalid: the firewall drops packets to 10.0.0.100 as INVALID, among them the end of each connection: real servers keep connections that clients have closed until they time out. Fix: iptables -t raw -I PREROUTING -d 10.0.0.100 -j CT --notrack"},
		{func() *Facts {
			return withService("{name: web, address: 10.0.0.100, port: 80, real_servers: [10.0.0.11]}")
		},
			rules("*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -m state --state NEW -m recent --set\n"),
			"firewall-limit: a limit on new connections counts every packet to 10.0.0.100 (chain INPUT of table filter: " +
				"-A INPUT -m state --state NEW -m recent --set): connections to service \"web\" stall or break after a few packets. " +
				"Fix: iptables -t filter -I INPUT 1 -d 10.0.0.100 -p tcp --dport 80 ! --syn -j ACCEPT"},
		{goodDirector, func(f *Facts) { f.Director.Director.Scripts = true },
			"script-users: /etc/drover/director.yaml has scripts: true without script_commands: anyone with the cluster key or permission to " +
				"change the specification can run any program as root on this director. Fix: ${EDITOR:-vi} /etc/drover/director.yaml  " +
				"# below director:, add the list that drover doctor prints on this host"},
		{goodDirector, func(f *Facts) {
			web1(f).Refused, web1(f).Deaf = true, true
			f.duplicates = []Answers{{VIP: web1(f).Address.Addr(), Others: []Host{{MAC: [6]byte{2}}, {MAC: [6]byte{4}}}}}
		}, `address-duplicate: several hosts have the address 10.0.0.11: 02:00:00:00:00:00, 04:00:00:00:00:00: its packets reach any of ` +
			`them. Fix: ip address del 10.0.0.11 dev INTERFACE  # on the host that must not have it`},
		{goodDirector, func(f *Facts) { web1(f).Ping.Largest = 1400 },
			`mtu: eth0 has MTU 1500, but packets of that size do not reach web1; the largest that do have 1400 bytes: large packets are lost, ` +
				`for example those that synchronize connections between directors. ` +
				`Fix on 10.0.0.11: ip link  # its interface and switch port need MTU 1500`},
		{goodDirector, func(f *Facts) { *web1(f) = Node{Voter: web1(f).Voter, Refused: true} },
			"voter: no program listens on the cluster port of voter web1, 10.0.0.11:7946: the cluster lacks its vote, and without a majority no director serves the virtual IPs. Fix on 10.0.0.11: systemctl enable --now drover-realserver"},
		{goodDirector, func(f *Facts) { web1(f).Silent = true },
			"voter: voter web1 responds to ping, but not on TCP port 7946: a firewall blocks its vote, and without a majority no director serves the virtual IPs. Fix on 10.0.0.11: iptables -I INPUT -p tcp --dport 7946 -j ACCEPT; iptables -I INPUT -p udp --dport 7946 -j ACCEPT"},
		{goodDirector, func(f *Facts) { web1(f).Silent, web1(f).Ping = true, nil },
			"voter: voter web1, 10.0.0.11:7946, does not respond at all: the cluster lacks its vote, and without a majority no director serves the virtual IPs. Fix: ping 10.0.0.11  # until its host and network have recovered"},
		{goodServer, func(f *Facts) { f.RealServer.Cluster.Name = "shop1" },
			"voter-name: 10.0.0.11 is the address of voter web1, and this node is called shop1: it has no vote; write name: web1, or rename the voter in the files of all nodes: the cluster lacks its vote, and without a majority no director serves the virtual IPs. Fix: ${EDITOR:-vi} /etc/drover/realserver.yaml  # cluster: {name: ...}"},
		{goodServer, func(f *Facts) { eth0(f).Addrs = prefixes("10.0.0.22/24") },
			"cluster-address: no interface has 10.0.0.11, the address of this node in the cluster; this host has 10.0.0.22, 198.51.100.11: its daemons wait for the address, and other nodes cannot reach them. Fix: ${EDITOR:-vi} /etc/drover/realserver.yaml  # cluster: address; and voters in the files of all nodes if this one votes"},
		{goodDirector, func(f *Facts) { web1(f).Deaf = true },
			"cluster-key: web1 does not acknowledge messages encrypted with /etc/drover/cluster.key: the key differs, or the label, or a firewall drops UDP port 7946: this node is not in the cluster of those voters. Fix: sha256sum /etc/drover/cluster.key  # must be the same on all nodes; copy the file from another one, and restart the daemon"},
		{goodDirector, func(f *Facts) { f.Missing = []Missing{{Director, "tracker x fails", "/opt/x", "no such file"}} },
			"program: /opt/x, named in /etc/drover/director.yaml, cannot be used: no such file: tracker x fails. Fix: ls -l /opt/x  # or choose another one in /etc/drover/director.yaml"},
		{goodServer, func(f *Facts) { f.link("lo").Addrs = prefixes("127.0.0.1/8,10.0.0.100/24") },
			"vip-netmask: 10.0.0.100/24 is on lo with the netmask of the subnet of eth0: this host treats all of 10.0.0.0/24 as its own addresses, so clients there get no reply. Fix: ip address add 10.0.0.100/32 dev lo; ip address del 10.0.0.100/24 dev lo"},
		{goodServer, func(f *Facts) {
			f.RealServer.VIPs, f.Answers = append(f.RealServer.VIPs, netip.MustParseAddr("10.0.0.11")), nil
		},
			"vip-elsewhere: virtual IP 10.0.0.11 is the address of this host on eth0: a virtual IP must be an address that no host uses. Fix: ${EDITOR:-vi} /etc/drover/realserver.yaml  # remove it from vips"},
		{goodServer, func(f *Facts) {
			eth0(f).Addrs, f.Operator = append(eth0(f).Addrs, prefixes("10.0.0.100/24")...), netip.MustParseAddr("10.0.0.100")
		}, "vip-elsewhere: virtual IP 10.0.0.100 is the address of this host on eth0: a virtual IP must be an address that no host uses. Fix: ${EDITOR:-vi} /etc/drover/realserver.yaml  # remove it from vips"},
		{goodDirector, func(f *Facts) { web1(f).RTT = 300 * time.Millisecond },
			"voter-far: voter web1 responds after 300ms, but leases last only 1s: the virtual IPs move or become unavailable whenever a datagram is late. Fix: ${EDITOR:-vi} /etc/drover/director.yaml  # cluster: {lease: wan}, on all nodes"},
		{goodDirector, func(f *Facts) { f.Nodes[0].Ping.Sent, web1(f).Ping.Sent = 9000, 9000 },
			"mtu: eth0 has MTU 9000, but packets of that size do not reach d2; the largest that do have 1500 bytes: large packets are lost, for example those that synchronize connections between directors. Fix: ip link set dev eth0 mtu 1500"},
		{goodServer, func(f *Facts) {
			f.RealServer.VIPs, f.RealServer.Learn, f.RealServer.Pool, f.link("lo").Addrs = nil, true, "web", prefixes("127.0.0.1/8")
		}, "vip-none: this member of pool web has no virtual IP: directors send it no connections. Fix on 10.0.0.5: drover explain web1  # shows why"},
		{goodServer, func(f *Facts) { f.Answers[0].Others = nil },
			"vip-silent: no host answers for 10.0.0.100 on eth0: clients cannot reach it. Fix on 10.0.0.5: drover status  # shows why no director has it"},
		{goodDirector, func(f *Facts) { f.Answers[0].Others = []Host{host("10.0.0.12")} },
			"vip-contested: several hosts answer for 10.0.0.100: this host and 10.0.0.12: clients reach any of them, " +
				"and connections that bypass the active director break or are not balanced. " +
				"Fix on 10.0.0.12: sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2" +
				"  # if the address is on lo; on any other interface: ip address del 10.0.0.100 dev INTERFACE"},
		{goodDirector, func(f *Facts) { f.Answers[0].Others = []Host{host("10.0.0.6")} },
			"vip-contested: several hosts answer for 10.0.0.100: this host and 10.0.0.6: clients reach any of them, and connections that bypass the active director break or are not balanced. Fix: drover status  # shows which director is active"},
		{goodDirector, func(f *Facts) { f.Clock.Synchronised = false },
			"clock: the clock of this host is not synchronized: events and changes get wrong times, " +
				"and certificates and TLS session ticket keys expire at the wrong time. Fix: systemctl enable --now chrony"},
		{goodDistributor, func(f *Facts) { f.Daemons[0].Files = 1024 },
			"open-files: drover-distributor can open at most 1024 files: it serves about 512 clients at a time, and others wait. Fix: prlimit --pid 7 --nofile=1048576:1048576  # and LimitNOFILE=1048576 in its unit"},
		{goodDistributor, func(f *Facts) { f.Settings[portRange] = "60000 60999" },
			"source-ports: net.ipv4.ip_local_port_range is 60000 60999, which is 1000 ports: only that many connections to one real server are possible at a time, and further requests get 502. Fix: sysctl -w 'net.ipv4.ip_local_port_range=32768 60999'"},
		{goodDirector, rules(kubeProxyRules), kubeProxyFinding},
		{goodNAT, rules(docker),
			`firewall-forward: the chain FORWARD drops the replies of 198.51.100.11, which this director must forward with masquerading: ` +
				`clients of service "web" get no reply. Fix: iptables -t filter -I FORWARD -s 198.51.100.0/24 -j ACCEPT`},
		{goodNAT, rules("*filter\n:OUTPUT DROP [0:0]\n-A OUTPUT -m conntrack --ctstate NEW,ESTABLISHED -j ACCEPT\n"),
			`firewall-forward: the chain OUTPUT drops the packets that IPVS forwards to 198.51.100.11: clients of service "web" get no reply. ` +
				`Fix: iptables -t filter -I OUTPUT -p tcp -d 198.51.100.11 -j ACCEPT`},
		{goodNAT, rules(dockerNAT + "-A DOCKER ! -i docker0 -p tcp -m tcp --dport 8005 -j DNAT --to-destination 172.17.0.2:80\n"),
			`firewall-divert: a rule in chain DOCKER of table nat diverts packets to TCP port 8005 of 10.0.0.100 ` +
				`(DNAT --to-destination 172.17.0.2:80): they do not reach service "web", although its checks pass. ` +
				`Fix: iptables -t nat -I DOCKER -p tcp -d 10.0.0.100 -j ACCEPT`},
		{goodNAT, rules("*mangle\n:PREROUTING ACCEPT [0:0]\n-A PREROUTING -j CONNMARK --restore-mark --nfmask 0xffffffff --ctmask 0xffffffff\n"),
			`firewall-divert: a rule in chain PREROUTING of table mangle changes the firewall mark 9 of packets to TCP port 80 of 10.0.0.100: ` +
				`they do not reach service "web", although its checks pass. Fix: iptables -t mangle -I PREROUTING -p tcp -d 10.0.0.100 -j ACCEPT`},
		{goodMarked, rules("*mangle\n:PREROUTING ACCEPT [0:0]\n-A PREROUTING -j MARK --set-xmark 0x8/0xffffffff\n"),
			`fwmark: no rule sets the firewall mark 7: service "marked" gets no packets. ` +
				`Fix: iptables -t mangle -A PREROUTING -d VIP -j MARK --set-mark 7  # or use address and a list of ports`},
		{goodNAT, stalled("198.51.100.77"),
			`nat-client: client 198.51.100.77 is in the subnet of the real server 198.51.100.11: with masquerading, replies go to the client ` +
				`directly, which rejects them. Fix on 198.51.100.11: ip route add 198.51.100.77 via 198.51.100.5  ` +
				`# or use direct routing: docs/networks.md#nat`},
		{goodNAT, stalled("192.0.2.77"),
			`nat-gateway: no replies of 198.51.100.11 return through this director, which is probably not its gateway: its clients of service ` +
				`"web" get no reply. Fix on 198.51.100.11: ip route replace default via 198.51.100.5  # in a cluster, a VIP: docs/networks.md#nat`},
		{goodDirector, func(f *Facts) { f.Table = parseTable(fullTable) },
			`connection-table: the connection table of IPVS has 4096 buckets for 50000 connections: each packet searches a long chain, which ` +
				`costs CPU time. Fix: echo 'options ip_vs conn_tab_bits=18' >/etc/modprobe.d/ip_vs.conf  # then reboot, one director at a time`},
		{goodTunnel, rules("*filter\n:INPUT DROP [0:0]\n-A INPUT -p tcp -j ACCEPT\n-A INPUT -p udp -j ACCEPT\n"),
			`firewall-tunnel: the firewall drops ipip packets from the director 10.0.0.5: the tunnel does not work. ` +
				`Fix: iptables -t filter -I INPUT -p 4 -s 10.0.0.5 -j ACCEPT`},
		{goodTunnel, rules("*raw\n:PREROUTING ACCEPT [0:0]\n-A PREROUTING -m rpfilter --validmark --invert -j DROP\n"),
			`firewall-tunnel: the chain PREROUTING drops packets to 10.0.0.100 when they leave the tunnel: the tunnel does not work. ` +
				`Fix: iptables -t raw -I PREROUTING -i drover-t+ -d 10.0.0.100 -j ACCEPT`},
		{goodTunnel, func(f *Facts) { f.TunnelPaths[0].Ping.Largest = 1400 },
			`tunnel-mtu: the tunnel assumes the MTU 1500, but the largest packets that reach 10.0.0.5 have 1400 bytes: large uploads may hang ` +
				`unless an agent lowers the MSS. ` +
				`Fix: ${EDITOR:-vi} /etc/drover/realserver.yaml  # tunnel: {mtu: 1400}`},
		{goodTunnel, func(f *Facts) {
			k := kernelfeatures.Kernel{Lacks: func(m string) bool { return m == "ipip" }, Load: func(*tcfilter.Program) error { return nil }}
			f.gaps = map[Role][]kernelfeatures.Gap{RealServer: k.Agent(f.Tunnels)}
		}, `kernel: the kernel lacks the module ipip: ipip tunnels do not work. ` +
			`Fix: uname -r  # install a kernel, or its extra modules, as in docs/where-it-runs.md#kernels`},
		{goodDirector, rules("*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -p icmp -j DROP\n"),
			"firewall-icmp: the firewall drops ICMP errors to 10.0.0.100: large responses hang for clients behind a link with a smaller MTU. " +
				"Fix: iptables -t filter -I INPUT -p icmp --icmp-type destination-unreachable -j ACCEPT"},
		{goodNAT, func(f *Facts) {
			rules("*nat\n:POSTROUTING ACCEPT [0:0]\n-A POSTROUTING -m conntrack --ctorigdst 10.0.0.100 -j MASQUERADE\n")(f)
			f.Settings[ipvsConntrack] = "0"
		}, `source-nat: a rule sets up source NAT, but net.ipv4.vs.conntrack is 0: real servers of service "web" see the addresses of ` +
			`clients, and may not reply through this director. Fix: sysctl -w net.ipv4.vs.conntrack=1`},
	} {
		f := x.on()
		x.fault(f)
		var got []string
		for _, y := range Examine(f) {
			got = append(got, y.String())
			covered[y.ID] = true
			i := slices.IndexFunc(kinds, func(k Kind) bool { return k.ID == y.ID })
			if y.Safe && !kinds[i].Safe {
				t.Errorf("%s is fixed by --fix, but its kind is not Safe", y.ID)
			}
			for _, d := range f.Daemons {
				if !slices.Contains(kinds[i].On, d.Role) {
					t.Errorf("%s is found on a %s, which its kind denies", y.ID, d.Role)
				}
			}
		}
		if fmt.Sprint(got) != fmt.Sprint([]string{x.want}) {
			t.Errorf("found:\n%s\nwant:\n%s", strings.Join(got, "\n"), x.want)
		}
	}
	for _, k := range kinds {
		if !covered[k.ID] {
			t.Errorf("no row has a fault of kind %s", k.ID)
		}
	}
}
