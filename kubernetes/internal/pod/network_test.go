package pod

import (
	"errors"
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/vishvananda/netns"

	"github.com/drover-lb/drover/internal/host/hostaddr"
)

const addUplink = "ip link add eth0 up type veth peer name switch; ip link set switch up; ip address add 10.0.0.11/24 dev eth0"

// newNode moves the test into a new namespace that has the network of a director. sh runs commands there, with the veth as $0.
func newNode(t *testing.T) (n *network, sh func(string) string) {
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
	sh(addUplink)
	t.Setenv("NODE_IPS", "10.0.0.11")
	n, err = enterNetwork(t.Context(), []netip.Addr{own})
	if err := errors.Join(err, netns.Set(node)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.inside.Close)
	return n, sh
}

func TestNetworkIsRepaired(t *testing.T) {
	n, sh := newNode(t)
	sh("ip route add default via 10.0.0.1")
	for _, tc := range []struct{ fault, show, want string }{
		{"echo 1 >/proc/sys/net/ipv4/conf/$0/rp_filter", "cat /proc/sys/net/ipv4/conf/$0/rp_filter", "2"},
		{"ip link set $0 down", "ip route get 10.0.0.254", "dev veth"},
		{"ip address flush $0", "ip address show $0", "10.0.0.11/32"},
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
