package doctor

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/ipvs"
)

const (
	docker = `*filter
:FORWARD DROP [0:0]
-A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -d 172.17.0.2/32 ! -i docker0 -o docker0 -p tcp -j ACCEPT
-A FORWARD -i docker0 ! -o docker0 -j ACCEPT
`
	dockerNAT = `*nat
:PREROUTING ACCEPT [0:0]
:DOCKER - [0:0]
-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
-A DOCKER -i docker0 -j RETURN
`
	fullTable = `IP Virtual Server version 1.2.1 (size=4096)
Prot LocalAddress:Port Scheduler Flags
  -> RemoteAddress:Port Forward Weight ActiveConn InActConn
FWM  00000007 wlc
  -> 0A00000B:0000      Route   1      10000          40000
`
)

func rules(text string) func(*Facts) {
	return func(f *Facts) { f.Firewall = parseIPTables(text, false) }
}

// withService returns the facts of a standalone director with one service.
func withService(service string) *Facts {
	f := goodDirector()
	f.Director = must(spec.Parse("director.yaml", []byte("director: {interface: eth0}\nvips: [10.0.0.100]\nservices: ["+service+"]")))
	f.Nodes, f.Answers = nil, nil
	return f.settled()
}

func goodNAT() *Facts {
	return withService("{name: web, address: 10.0.0.100, port: [80, 8000-8010], fwmark: 9, " +
		"forwarding: masquerade, real_servers: [198.51.100.11]}")
}

func goodMarked() *Facts {
	f := withService("{name: marked, fwmark: 7, real_servers: [10.0.0.11]}")
	rules("*mangle\n:PREROUTING ACCEPT [0:0]\n-A PREROUTING -d 10.0.0.100/32 -j MARK --set-xmark 0x7/0xffffffff\n")(f)
	return f
}

func goodTunnel() *Facts {
	f := goodServer()
	f.RealServer = must(agentconf.Parse("realserver.yaml", []byte("{vips: [10.0.0.100], tunnel: {directors: 10.0.0.5}}")))
	f.Tunnels = f.RealServer.Tunnels.List
	f.TunnelPaths = []TunnelPath{{Role: RealServer, To: f.Tunnels[0].Directors[0], Ping: &Ping{Answered: true, Sent: 1500, Largest: 1500}}}
	return f
}

// stalled adds a client that gets no reply.
func stalled(client string) func(*Facts) {
	return func(f *Facts) {
		f.Problems = []directorstatus.Problem{{Code: directorstatus.NoReplies, Service: "web", Server: "198.51.100.11"}}
		f.Table.Unanswered = []ipvs.Connection{{
			Client: netip.MustParseAddrPort(client + ":1234"), Destination: netip.MustParseAddrPort("198.51.100.11:80")}}
	}
}

func TestHarmlessRules(t *testing.T) {
	for i, x := range []struct {
		on     func() *Facts
		change func(*Facts)
	}{
		{goodNAT, rules(docker + "-A FORWARD -s 198.51.100.0/24 -j ACCEPT\n")},
		{goodNAT, rules(docker + "-A FORWARD -i eth1 -o eth0 -p tcp -m tcp --sport 80 -j ACCEPT\n")},
		{goodNAT, rules(dockerNAT + "-A DOCKER -p tcp -m tcp --dport 81 -j DNAT --to-destination 172.17.0.2:80\n")},
		{goodNAT, rules(dockerNAT + "-A DOCKER -d 10.0.0.5/32 -j DNAT --to-destination 172.17.0.2\n")},
		{goodNAT, rules(strings.Replace(dockerNAT, "-m addrtype", "-s 192.0.2.1 -m addrtype", 1) + "-A DOCKER -j REDIRECT\n")},
		{goodNAT, rules("*mangle\n:PREROUTING ACCEPT [0:0]\n-A PREROUTING -j MARK --set-xmark 0x0/0xffff0000\n")},
		{goodMarked, func(*Facts) {}},
		{goodMarked, func(f *Facts) { f.Firewall, f.FirewallUnknown = nil, true }},
		{goodMarked, func(f *Facts) { f.Firewall, f.Table.Used = nil, parseTable(fullTable).Used }},
		{goodTunnel, rules("*filter\n:INPUT DROP [0:0]\n-A INPUT -p ipencap -j ACCEPT\n-A INPUT -p tcp -m tcp --dport 80 -j ACCEPT\n")},
	} {
		f := x.on()
		x.change(f)
		if got := Examine(f); len(got) > 0 {
			t.Errorf("row %d: %v", i, got)
		}
	}
}

func TestEffectsOfNFTables(t *testing.T) {
	for _, x := range []struct {
		on         func() *Facts
		expr, want string
	}{
		{goodNAT, `{"dnat": {"addr": "172.17.0.2"}}`, "firewall-divert"},
		{goodNAT, `{"mangle": {"key": {"meta": {"key": "mark"}}, "value": {"ct": {"key": "mark"}}}}`, "firewall-divert"},
		{goodMarked, `{"mangle": {"key": {"meta": {"key": "mark"}}, "value": 7}}`, ""},
		{goodMarked, `{"mangle": {"key": {"meta": {"key": "mark"}}, "value": 8}}`, "fwmark"},
		{goodTunnel, `{"match": {"op": "==", "left": {"fib": {"result": "oif", "flags": ["saddr", "iif"]}}, "right": false}}, {"drop": null}`,
			"firewall-tunnel"},
	} {
		f := x.on()
		f.Firewall = must(parseNFTables([]byte(`{"nftables": [{"chain": {"family": "inet", "table": "t", "name": "c", "hook": "prerouting"}},
			{"rule": {"family": "inet", "table": "t", "chain": "c", "expr": [` + x.expr + `]}}]}`)))
		got := ""
		for _, finding := range Examine(f) {
			got += finding.ID
		}
		if got != x.want {
			t.Errorf("%s: found %q, want %q", x.expr, got, x.want)
		}
	}
}

// The fix for IPv6 forwarding must not remove the default route.
func TestAdvertisementsAreKeptBeforeForwarding(t *testing.T) {
	f := withService(`{address: "fd00::100", port: 80, forwarding: masquerade, real_servers: ["fd00::11"]}`)
	f.Settings["net.ipv6.conf.all.forwarding"], f.Settings["net.ipv6.conf.eth0.forwarding"] = "0", "0"
	f.Settings["net.ipv6.conf.eth0.accept_ra"] = "1"
	delete(f.Settings, "net.ipv6.conf.all.force_forwarding")
	var got []string
	for _, x := range Examine(f) {
		got = append(got, x.Command)
	}
	if want := []string{"sysctl -w net.ipv6.conf.eth0.accept_ra=2", "sysctl -w net.ipv6.conf.all.forwarding=1"}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestNATOnlyNeedsTheInterfaceOfItsServers(t *testing.T) {
	keys := map[string]string{"10.1.0.11": "net.ipv4.conf.eth1.forwarding", "fd01::11": "net.ipv6.conf.eth1.force_forwarding"}
	for server, key := range keys {
		a, vip := netip.MustParseAddr(server), "10.0.0.100"
		if a.Is6() {
			vip = "fd00::100"
		}
		f := withService(`{address: "` + vip + `", port: 80, forwarding: masquerade, real_servers: ["` + server + `"]}`)
		f.NATPaths = map[netip.Addr]hostaddr.Path{a: {Exists: true, Bits: 24, Interfaces: []string{"eth1"}}}
		f.Settings[key], f.Settings["net.ipv4.ip_forward"], f.Settings["net.ipv6.conf.all.forwarding"] = "0", "0", "0"
		found := wrongSettings(f)
		if len(found) != 1 || found[0].repair.command() != "sysctl -w "+key+"=1" {
			t.Errorf("%s: got %+v", server, found)
		}
	}
}
