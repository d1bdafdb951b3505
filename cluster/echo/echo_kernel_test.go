//go:build kernel

package echo

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/lab/topology"
)

// network is a router, a sender, and a holder of the VIP, in one family.
type network struct {
	t      *testing.T
	world  *topology.World
	prefix string
	prober Prober
}

func (n *network) addr(host int) netip.Addr { return netip.MustParseAddr(fmt.Sprint(n.prefix, host)) }

func newNetwork(t *testing.T, prefix string, bits int) *network {
	n := &network{t: t, prefix: prefix}
	var hosts []topology.Host
	for i, name := range []string{"router", "sender", "holder"} {
		hosts = append(hosts, topology.Host{Name: name,
			Interfaces: []topology.Interface{{Network: "lan", Addresses: []netip.Prefix{netip.PrefixFrom(n.addr(i+1), bits)}}}})
	}
	hosts[0].Sysctls = []topology.Sysctl{{Key: "net.ipv4.ip_forward", Value: "1"}, {Key: "net.ipv6.conf.all.forwarding", Value: "1"}}
	hosts[1].Gateways = []netip.Addr{n.addr(1)}
	var err error
	n.world, err = topology.New([]topology.Network{{Name: "lan", Subnets: []netip.Prefix{netip.PrefixFrom(n.addr(0), bits)}}},
		hosts, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.world.Close)
	t.Cleanup(n.prober.Close)
	return n
}

// on runs a script in which @ represents the prefix of all addresses.
func (n *network) on(host, script string) string {
	n.t.Helper()
	var out strings.Builder
	cmd := exec.Command("sh", "-ec", strings.ReplaceAll(script, "@", n.prefix))
	cmd.Stdout, cmd.Stderr = &out, &out
	err := n.world.Machine(host).Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		n.t.Fatalf("%s: %v: %s", script, err, &out)
	}
	return out.String()
}

// await runs rounds until the echoes have some states.
func (n *network) await(probes []Probe, want string) (results []Result) {
	n.t.Helper()
	polltest.Until(n.t, "the states "+want, func() bool {
		if err := n.world.Machine("sender").Do(func() (err error) { results, err = n.prober.Round(probes); return err }); err != nil {
			n.t.Fatal(err)
		}
		var got []string
		for _, r := range results {
			got = append(got, string(r.State))
		}
		return strings.Join(got, " ") == want
	})
	return results
}

// awaitRouter waits until the router responds to the sender. A link that has just come up can lose the first ARP request. The next one
// follows after a second, which is as long as a whole trial without pauses between its rounds.
func (n *network) awaitRouter() {
	n.t.Helper()
	polltest.Until(n.t, "the router refuses a connection", func() bool {
		return errors.Is(n.world.Machine("sender").Do(func() error {
			_, err := net.DialTimeout("tcp", netip.AddrPortFrom(n.addr(1), 9).String(), Interval)
			return err
		}), syscall.ECONNREFUSED)
	})
}

func TestEchoes(t *testing.T) {
	for _, family := range []struct {
		name, prefix string
		bits         int
		nodad        string
	}{{"IPv4", "10.0.0.", 24, ""}, {"IPv6", "fd00::", 64, " nodad"}} {
		t.Run(family.name, func(t *testing.T) {
			n := newNetwork(t, family.prefix, family.bits)
			vip := netip.AddrPortFrom(n.addr(100), 80)
			n.on("holder", fmt.Sprintf("ip address add @100 dev eth0%s; ipvsadm -A -t %s -s rr; ipvsadm -a -t %[2]s -r %s -g",
				family.nodad, vip, netip.AddrPortFrom(n.addr(11), 80)))
			n.on("sender", "ip address add @200 dev lo"+family.nodad)
			// The router sends the echo for the absent director back to the sender.
			n.on("router", "ip neigh replace @101 dev eth0 nud permanent lladdr "+n.world.Machine("sender").MACs[0].String())
			probes := []Probe{
				{Target: GatewayOf(vip.Addr())},
				{Target: Target{Kind: FromVIP, VIP: netip.AddrPortFrom(n.addr(200), 0)}},
				{Target: Target{Kind: ToVIP, VIP: vip}, Responder: "holder"},
				{Target: Target{Kind: ToVIP, VIP: netip.AddrPortFrom(n.addr(101), 80)}, Responder: "absent"},
			}
			n.await(probes, "ok ok ok unverified")
			probes[2].Exclusive = true
			n.on("sender", "ip neigh replace @3 dev eth0 nud permanent lladdr "+n.world.Machine("holder").MACs[0].String())
			if r := n.await(probes, "ok ok lost unverified")[2]; !slices.Equal(r.AnsweredBy, []netip.Addr{n.addr(3)}) {
				t.Errorf("if another host replies: %+v", r)
			}
			probes[2].Exclusive = false
			n.await(probes, "ok ok ok unverified")
			if out := n.on("holder", "cat /proc/net/ip_vs_conn"); strings.Contains(out, "TCP") {
				t.Errorf("IPVS has scheduled an echo: %s", out)
			}
			polltest.Until(t, "the socket stops listening between rounds", func() bool {
				n.await(probes, "ok ok ok unverified")
				return !n.prober.wire.listens
			})

			n.on("router", "ip neigh replace @100 lladdr 02:00:00:00:00:99 dev eth0 nud permanent")
			n.await(probes, "ok ok lost unverified")
			n.on("router", "ip neigh del @100 dev eth0")
			n.on("sender", "ip route add default via @253 table 7; ip -"+family.name[3:]+" rule add from @200 table 7")
			if r := n.await(probes, "ok lost ok unverified")[1]; r.Gateway != n.addr(253) || r.Before != n.addr(1) {
				t.Errorf("with a policy route: %+v", r)
			}
			n.on("sender", "ip route del default via @1")
			if r := n.await(probes, "lost lost lost unverified")[0]; r.Gateway.IsValid() || !r.Rerouted() {
				t.Errorf("without a route: %+v", r)
			}
		})
	}
}

func TestFirstHop(t *testing.T) {
	for _, tt := range []struct {
		name, prefix     string
		bits             int
		uplink, forwards string
	}{
		{"IPv4", "10.0.0.", 24, "ip -4 route add default dev up0", "net.ipv4.ip_forward"},
		{"IPv4 without a route", "10.0.0.", 24, "", "net.ipv4.ip_forward"},
		{"IPv6", "fd00::", 64, "ip -6 route add default dev up0", "net.ipv6.conf.all.forwarding"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newNetwork(t, tt.prefix, tt.bits)
			// The rounds of this test follow each other without a pause.
			n.on("router", "sysctl -qw net.ipv4.icmp_ratemask=0 net.ipv6.icmp.ratelimit=0; ip link add up0 up type dummy; "+tt.uplink)
			probes := []Probe{{Target: FirstHopOf(n.addr(1))}, {Target: GatewayOf(n.addr(1))}}
			n.await(probes, "ok unverified")
			n.prober.Trust(n.addr(1))
			n.await(probes, "ok ok")
			if tt.uplink == "" { // the rate of these errors has a limit that a namespace cannot lift
				return
			}
			n.on("router", "ip -"+tt.name[3:]+" rule add iif eth0 to @2 blackhole")
			n.await(probes, "ok lost")
			n.on("router", "sysctl -qw "+tt.forwards+"=0")
			n.await(probes, "lost lost")
		})
	}
}

func TestEchoesToServers(t *testing.T) {
	for _, tt := range []struct {
		name, prefix string
		bits         int
		via          ipvs.Destination
		setup        string
	}{
		{"direct routing", "10.0.0.", 24, ipvs.Destination{}, ""},
		{"direct routing with IPv6", "fd00::", 64, ipvs.Destination{}, ""},
		{"IPIP", "10.0.0.", 24, ipvs.Destination{}, "modprobe ipip; ip link set tunl0 up"},
		{"IPv6", "fd00::", 64, ipvs.Destination{}, "modprobe ip6_tunnel; ip link set ip6tnl0 up"},
		{"GUE", "10.0.0.", 24, ipvs.Destination{TunnelType: ipvs.TunnelGUE, TunnelPort: 6080},
			"modprobe -a ipip fou; ip link set tunl0 up; ip fou add port 6080 gue"},
		{"GRE", "10.0.0.", 24, ipvs.Destination{TunnelType: ipvs.TunnelGRE}, "modprobe ip_gre; ip link set gre0 up"},
		{"GRE with a checksum", "10.0.0.", 24, ipvs.Destination{TunnelType: ipvs.TunnelGRE, TunnelFlags: ipvs.TunnelChecksum},
			"modprobe ip_gre; ip link add name in up type gre local @3 icsum"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newNetwork(t, tt.prefix, tt.bits)
			tt.via.Addr, tt.via.Forward = n.addr(3), ipvs.Tunnel
			if tt.setup == "" {
				tt.via.Forward = ipvs.DirectRoute
			}
			probes := []Probe{{Target: Target{Kind: ToServer, VIP: netip.AddrPortFrom(n.addr(100), 80), Server: tt.via.Addr}, Via: tt.via}}
			n.await(probes, "unverified")
			n.on("holder", "sysctl -qw net.ipv4.conf.all.arp_ignore=1; ip address add @100 dev lo; "+tt.setup)
			n.await(probes, "ok")
			probes[0].Kind = ToPort
			n.openAndClose(probes)
			if tt.setup == "" {
				probes[0].VIP, probes[0].Via.Forward = netip.AddrPortFrom(n.addr(101), 80), ipvs.Masq
				n.openAndClose(probes)
				probes[0].Kind = ToServer
				n.await(probes, "ok")
			}
		})
	}
}

// openAndClose follows port 80 of the holder with an echo of kind ToPort.
func (n *network) openAndClose(probes []Probe) {
	n.t.Helper()
	n.await(probes, "never_open")
	var l net.Listener
	if err := n.world.Machine("holder").Do(func() (err error) { l, err = net.Listen("tcp", ":80"); return err }); err != nil {
		n.t.Fatal(err)
	}
	n.await(probes, "ok")
	polltest.Until(n.t, "the echoes leave no connection", func() bool { return n.on("holder", "ss -Htn state connected") == "" })
	_ = l.Close()
	n.await(probes, "closed")
}

func TestEchoesThatNeverReturnAreRare(t *testing.T) {
	n := newNetwork(t, "10.0.0.", 24)
	probes := []Probe{{Target: GatewayOf(n.addr(1))}, {Target: Target{Kind: ToVIP, VIP: netip.AddrPortFrom(n.addr(100), 80)}, Responder: "d"}}
	n.on("router", "ip route add blackhole @100")
	for range trialRounds {
		n.await(probes, "unverified unverified") // the router would return the first
	}
	n.on("holder", "ip address add @100 dev eth0")
	n.on("router", "ip route del blackhole @100")
	for range trialRounds {
		n.await(probes, "unverified unverified")
	}
	n.on("sender", "ip link set eth0 down; ip link set eth0 up; ip route add default via @1")
	n.awaitRouter()
	n.await(probes, "ok ok")
	if n.prober.round >= retryRounds {
		t.Error("the change of the link has started no trial")
	}
}
