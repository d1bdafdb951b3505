//go:build soak

package kubetest

import (
	"fmt"
	"runtime"

	"github.com/vishvananda/netns"
)

const enableForwarding = "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1"

// hostScript returns the commands that create a host on the bridge, with the addresses 10.0.0.NUMBER and fd00::NUMBER.
func hostScript(name string, number int) string {
	return fmt.Sprintf(`ip netns add %[1]s
ip link add v%[1]s type veth peer eth0 netns %[1]s
ip link set v%[1]s master br0 up
ip -n %[1]s -batch - <<END
link set lo up
link set eth0 up
address add 10.0.0.%[2]d/21 dev eth0
address add fd00::%[2]d/64 dev eth0 nodad
route add default via 10.0.0.1
route add default via fd00::1
END
`, name, number)
}

// addRoutedHost creates a host with the address 2 in two subnets. Its router has the address 1; "" is the rig itself.
func (r *rig) addRoutedHost(router, name, prefix4, prefix6 string) {
	if router != "" {
		router = "-n " + router
	}
	r.shell(`ip netns add %[2]s
ip %[1]s -batch - <<END
link add to-%[2]s type veth peer eth0 netns %[2]s
address add %[3]s1/24 dev to-%[2]s
address add %[4]s1/64 dev to-%[2]s nodad
link set to-%[2]s up
END
ip -n %[2]s -batch - <<END
link set lo up
link set eth0 up
address add %[3]s2/24 dev eth0
address add %[4]s2/64 dev eth0 nodad
route add default via %[3]s1
route add default via %[4]s1
END
`, router, name, prefix4, prefix6)
}

func (r *rig) startNetwork() {
	r.shell(`mkdir -p /run/netns
mount -t tmpfs rig /run/netns
ip -batch - <<END
link set lo up
link add br0 address 02:00:00:00:00:01 type bridge mcast_snooping 0
address add 10.0.0.1/21 dev br0
address add fd00::1/64 dev br0 nodad
link set br0 up
tuntap add tap0 mode tap
link set tap0 master br0 up
END
sysctl -qew net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0
%s`, enableForwarding)
	r.addRoutedHost("", "client", "198.51.100.", "2001:db8::")
	r.shell("%s", hostScript("witness", 7))
	for name, number := range nodes {
		r.shell("%s ip netns exec %s %s", hostScript(name, number), name, enableForwarding)
	}
}

// inHost calls open in the network namespace of a host. The sockets that it creates stay there.
func inHost[T any](host string, open func() (T, error)) (out T, err error) {
	target, err := netns.GetFromName(host)
	if err != nil {
		return out, err
	}
	defer target.Close()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := netns.Get()
	if err != nil {
		return out, err
	}
	defer home.Close()
	if err := netns.Set(target); err != nil {
		return out, err
	}
	defer func() {
		if err := netns.Set(home); err != nil {
			panic(err) // other goroutines would inherit the namespace
		}
	}()
	return open()
}
