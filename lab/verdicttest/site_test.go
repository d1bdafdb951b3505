//go:build soak && kernel

package verdicttest

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/lab/topology"
)

var programs = flag.String("programs", "../../build", "the directory with the programs")

var (
	directors = []string{"d1", "d2"}
	servers   = []string{"web1", "web2", "web3"}
	numbers   = map[string]int{"router": 1, "d1": 5, "d2": 6, "web1": 11, "web2": 12, "web3": 13, "vip": 100, "unused": 253, "inside": 254}
)

// kind describes a site.
type kind struct {
	name    string
	service string // further keys; "" for a floating address
	ports   string // of the service; "" for 80
	clients int
	// Each of these differs from a site with IPv4, direct routing and TCP.
	ipv6, udp, anycast, nat, tunnel, distributors, listed bool
}

// site is a router, two directors and three real servers, with clients behind the router.
type site struct {
	kind
	t     *testing.T
	world *topology.World
	dir   string
	vip   netip.AddrPort
	*traffic
}

// address returns the address of a host in the family of the VIP.
func (s *site) address(host string) netip.Addr { return addressOf(host, s.ipv6) }

func addressOf(host string, ipv6 bool) netip.Addr {
	if ipv6 {
		return netip.MustParseAddr(fmt.Sprintf("fd00::%d", numbers[host]))
	}
	return netip.MustParseAddr(fmt.Sprintf("10.0.0.%d", numbers[host]))
}

func (s *site) clientNetwork() string {
	if s.ipv6 {
		return "2001:db8::/32"
	}
	return "198.18.0.0/15"
}

// gateway returns the right gateway of a host.
func (s *site) gateway(host string) netip.Addr {
	if s.nat && strings.HasPrefix(host, "web") {
		return s.address("inside")
	}
	return s.address("router")
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func newSite(t *testing.T, k kind) *site {
	s := &site{kind: k, t: t, dir: t.TempDir()}
	s.vip = netip.AddrPortFrom(s.address("vip"), 80)
	if k.anycast {
		s.vip = netip.MustParseAddrPort("203.0.113.100:80")
	}
	s.buildNetwork()
	s.on("router", s.program("drover")+" keys generate "+filepath.Join(s.dir, "key"))
	hosts := servers
	if k.service == "" {
		hosts = directors
	}
	for _, h := range hosts {
		s.serve(h)
	}
	for _, h := range directors {
		s.start(h, "director", s.directorFile(h))
	}
	for _, h := range servers {
		pool := "pool: web\n"
		if k.listed {
			s.on(h, "sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2; ip address add $vip dev lo")
		}
		if k.nat || k.listed || k.service == "" {
			pool = ""
		}
		if pool != "" || h == "web1" { // it votes
			s.start(h, "realserver", pool+s.cluster(h))
		}
	}
	s.traffic = newTraffic(s)
	return s
}

func (s *site) buildNetwork() {
	prefixes := func(list ...string) (out []netip.Prefix) {
		for _, p := range list {
			out = append(out, netip.MustParsePrefix(p))
		}
		return out
	}
	lan := func(h string) topology.Interface {
		return topology.Interface{Network: "lan", Addresses: prefixes(addressOf(h, false).String()+"/24", addressOf(h, true).String()+"/64")}
	}
	hosts := []topology.Host{
		{Name: "client", Interfaces: []topology.Interface{{Network: "out", Addresses: prefixes("192.0.2.2/24", "fd01::2/64")}},
			Gateways: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("fd01::1")}},
		{Name: "router", Interfaces: []topology.Interface{lan("router"), {Network: "out", Addresses: prefixes("192.0.2.1/24", "fd01::1/64")}},
			Gateways: []netip.Addr{netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("fd01::2")},
			Sysctls:  []topology.Sysctl{{Key: "net.ipv4.ip_forward", Value: "1"}, {Key: "net.ipv6.conf.all.forwarding", Value: "1"}}},
	}
	for _, h := range append(directors[:2:2], servers...) {
		hosts = append(hosts, topology.Host{Name: h, Interfaces: []topology.Interface{lan(h)}, Gateways: []netip.Addr{s.gateway(h)}})
	}
	var err error
	s.world, err = topology.New([]topology.Network{{Name: "lan", Subnets: prefixes("10.0.0.0/24", "fd00::/64")},
		{Name: "out", Subnets: prefixes("192.0.2.0/24", "fd01::/64")}}, hosts, s.dir)
	s.must(err)
	s.t.Cleanup(s.world.Close)
	for _, h := range hosts { // rules with a lower number then act as a firewall, also on kernels without netfilter tables
		s.on(h.Name, "$ip rule add pref 10 table local; $ip rule del pref 0; mkdir -p /run/drover")
	}
	s.on("client", "ip route add local 198.18.0.0/16 dev lo; ip route add local 2001:db8::/48 dev lo")
	if s.anycast {
		s.on("router", "ip route add $vip nexthop via 10.0.0.5 nexthop via 10.0.0.6")
	}
}

func (s *site) program(name string) string {
	path, err := filepath.Abs(filepath.Join(*programs, name))
	s.must(err)
	return path
}

// on runs a shell script on a host. $ip is the command ip for the family of the VIP.
func (s *site) on(host, script string) {
	s.t.Helper()
	if out, err := s.try(host, script); err != nil {
		s.t.Fatalf("%s: %s: %v\n%s", host, script, err, out)
	}
}

func (s *site) try(host, script string) (string, error) {
	ip := "ip -4"
	if s.ipv6 {
		ip = "ip -6"
	}
	cmd := exec.Command("sh", "-ec", script)
	cmd.Env = append(os.Environ(), "ip="+ip, "vip="+s.vip.Addr().String(), "clients="+s.clientNetwork(), "drover="+s.program("drover"))
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	err := s.world.Machine(host).Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	return out.String(), err
}

func (s *site) cluster(host string) string {
	return fmt.Sprintf("cluster: {name: %s, address: %s, key_file: %s/key, lease: 3s, voters: [{name: d1, address: 10.0.0.5}, "+
		"{name: d2, address: 10.0.0.6}, {name: web1, address: 10.0.0.11, director: false}]}\n", host, addressOf(host, false), s.dir)
}

func (s *site) socket(host string) string { return filepath.Join(s.dir, host+".sock") }

// directorFile returns the file of a director. The specification is applied later.
func (s *site) directorFile(host string, keys ...string) string {
	return fmt.Sprintf("director: {interface: eth0, socket: %s}\n%s", strings.Join(append([]string{s.socket(host)}, keys...), ", "),
		s.cluster(host))
}

func (s *site) specification() string {
	vips, services := fmt.Sprintf("%q", s.vip.Addr()), ""
	switch {
	case s.anycast:
		vips = fmt.Sprintf("{address: %s, announce: none}", vips)
	case s.nat:
		vips += fmt.Sprintf(", %q", s.address("inside"))
	}
	if s.service != "" {
		services = fmt.Sprintf("{name: web, address: %q, port: %s, %s}", s.vip.Addr(), cmp.Or(s.ports, "80"), s.service)
	}
	return fmt.Sprintf("{vips: [%s], services: [%s]}\n", vips, services)
}

func (s *site) write(name, content string) string {
	path := filepath.Join(s.dir, name)
	s.must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

func (s *site) start(host, program, file string) {
	args := []string{"--config", s.write(host+"-"+program+".yaml", file)}
	daemontest.Start(s.t, exec.Command(s.program("drover-"+program), args...), s.world.Machine(host).Start)
}

// serve starts the program that clients use on a host.
func (s *site) serve(host string) {
	port := ":80"
	if s.distributors {
		port = ":8080"
		s.start(host, "distributor", fmt.Sprintf("{listeners: [{address: 0.0.0.0, port: 80}], routes: [{pool: app}], "+
			"pools: [{name: app, port: 8080, real_servers: [%s]}]}", s.address(host)))
	}
	s.must(s.world.Machine(host).Do(func() error {
		if s.udp {
			return s.serveUDP(s.vip)
		}
		l, err := net.Listen("tcp", port)
		if err != nil {
			return err
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok")) })}
		s.t.Cleanup(func() { _ = server.Close() })
		go func() { _ = server.Serve(l) }()
		return nil
	}))
}

func freeBind(fd int) error { return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_FREEBIND, 1) }

func (s *site) serveUDP(at netip.AddrPort) error {
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		_ = c.Control(func(fd uintptr) { err = freeBind(int(fd)) })
		return err
	}}
	c, err := config.ListenPacket(context.Background(), "udp", at.String())
	if err != nil {
		return err
	}
	s.t.Cleanup(func() { _ = c.Close() })
	go func() {
		for b := make([]byte, 100); ; {
			_, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = c.WriteTo([]byte("HTTP/1.0 200 OK"), from)
		}
	}()
	return nil
}
