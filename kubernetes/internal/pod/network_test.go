package pod

import (
	"errors"
	"net"
	"net/netip"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/vishvananda/netns"

	"github.com/drover-lb/drover/internal/host/hostaddr"
)

const addUplink = "ip link add eth0 up type veth peer name switch; ip link set switch up; ip address add 10.0.0.11/24 dev eth0"

// newNode moves the test into a new namespace that has the network of a director. sh runs commands there, with the veth as $0.
func newNode(t *testing.T) (n *network, sh func(string) string) {
	if testing.Short() {
		t.Skip("takes long")
	}
	runtime.LockOSThread() // the thread ends with the test
	node, err := netns.New()
	if err != nil {
		t.Skipf("a network namespace needs root: %v", err)
	}
	defer func() { _ = node.Close() }()
	own := netip.MustParseAddr("10.0.0.254")
	sh = func(commands string) string {
		out, err := exec.Command("sh", "-ec", commands, vethName([]netip.Prefix{single(own)})).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v: %s", commands, err, out)
		}
		return string(out)
	}
	sh(addUplink + "; ip address add fd00::11/64 dev eth0 nodad")
	t.Setenv("NODE_IPS", "10.0.0.11,fd00::11")
	n, err = newNetwork(t.Context(), []netip.Addr{own})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.close)
	return n, sh
}

func TestNetworkIsRepaired(t *testing.T) {
	n, sh := newNode(t)
	sh("ip route add default via 10.0.0.1")
	for _, tc := range []struct{ fault, show, want string }{
		{"echo 1 >/proc/sys/net/ipv4/conf/$0/rp_filter", "cat /proc/sys/net/ipv4/conf/$0/rp_filter", "2"},
		{"ip link set $0 down", "ip route get 10.0.0.254", "dev veth"},
		{"ip address flush $0", "ip address show $0", "10.0.0.11/24"},
		{"ip link set eth0 mtu 9000", "ip link show $0", "mtu 9000"},
	} {
		sh(tc.fault)
		if err := n.reconcile(); err != nil || !strings.Contains(sh(tc.show), tc.want) {
			t.Errorf("after %s: %v: %s", tc.fault, err, sh(tc.show))
		}
	}
	if hop, err := hostaddr.NextHop(n.inside, netip.MustParseAddr("192.0.2.1"), netip.Addr{}); hop.Gateway.String() != "10.0.0.1" {
		t.Errorf("the director's route: %+v, %v", hop, err)
	}
}

func TestContainerRestartsIfThatHelps(t *testing.T) {
	for name, tc := range map[string]struct {
		fault   string
		restart bool
	}{
		"no veth":    {"ip link del $0", true},
		"no uplink":  {"ip link del eth0", false},
		"new uplink": {"ip link del eth0; " + addUplink, true},
	} {
		t.Run(name, func(t *testing.T) {
			n, sh := newNode(t)
			sh(tc.fault)
			if err := n.reconcile(); err == nil || errors.Is(err, errNetworkLost) != tc.restart {
				t.Errorf("%v, want a restart: %t", err, tc.restart)
			}
		})
	}
}

func TestConnectFromTheDirectorsAddresses(t *testing.T) {
	n, _ := newNode(t)
	own := []netip.Addr{n.own[0].Addr(), netip.MustParseAddr("fd00::254")}
	c, path := &connector{network: n}, filepath.Join(t.TempDir(), "s")
	if err := errors.Join(n.extend(t.Context(), own), c.listen(t.Context(), path)); err != nil {
		t.Fatal(err)
	}
	if hop, err := hostaddr.NextHop(n.inside, n.node[1].Addr(), netip.Addr{}); err != nil {
		t.Errorf("the route of the added family: %+v, %v", hop, err)
	}
	target := netip.MustParseAddrPort("10.0.0.11:10250")
	if err := connectThrough(t.Context(), path, target); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a closed port: %v", err)
	}
	l, err := net.Listen("tcp", target.String())
	if err := errors.Join(err, connectThrough(t.Context(), path, target)); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if conn, err := l.Accept(); err != nil || !strings.HasPrefix(conn.RemoteAddr().String(), "10.0.0.254:") {
		t.Errorf("the connection is not from the director: %v", err)
	}
}

func TestNodeAddressWithoutSubnet(t *testing.T) {
	_, sh := newNode(t)
	sh("ip address add 10.0.0.9/32 dev eth0")
	t.Setenv("NODE_IPS", "10.0.0.9")
	if u, err := findUplink(); err != nil || u.addresses[0].String() != "10.0.0.9/24" {
		t.Errorf("got %v, %v", u, err)
	}
}

func TestVethKeepsTheSubnets(t *testing.T) {
	n, sh := newNode(t)
	if err := n.extend(t.Context(), []netip.Addr{netip.MustParseAddr("fd00::254")}); err != nil {
		t.Fatal(err)
	}
	for _, fault := range []string{"true", "ip link set $0 down"} {
		sh(fault)
		if err := n.reconcile(); err != nil {
			t.Fatal(err)
		}
		if got := sh("ip address show $0"); !strings.Contains(got, "10.0.0.11/24") || !strings.Contains(got, "fd00::11/64") {
			t.Errorf("after %s, the addresses are: %s", fault, got)
		}
		got := sh("ip -4 route show table all dev $0; ip -6 route show dev $0")
		if strings.Contains(got, "10.0.0.0/24") || strings.Contains(got, "broadcast") || strings.Contains(got, "fd00::/64") {
			t.Errorf("after %s, the routes are: %s", fault, got)
		}
	}
	sh("ip address del fd00::11/64 dev eth0; ip address add fd00::11/128 dev eth0 nodad; ip address add fd00::12/64 dev eth0 nodad")
	u, err := findUplink()
	if err != nil {
		t.Fatal(err)
	}
	if own, node := u.match([]netip.Addr{netip.MustParseAddr("fd00::254")}); own[0].Bits() != 64 || node[0].Bits() != 128 {
		t.Errorf("with an address from DHCPv6, the director has %v, and the veth %v", own, node)
	}
}
