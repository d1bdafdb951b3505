package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/lab/topology"
)

// vipHosts are two directors, an agent with a vote, and a client that also has the addresses of the real servers.
var vipHosts = []string{"h1", "h2", "h3", "client"}

const serversPerVIP = 10

// vipSite is a cluster of Drover, or a pair of keepalived, with many VIPs.
type vipSite struct {
	g        *guest
	vips     int
	floating bool // the VIPs have no services, and the agent has a VIP of its own
	dir      string
	world    *topology.World
	daemons  []*daemon // in the order of vipHosts
}

func nthVIP(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 0, byte(100 + i/250), byte(1 + i%250)})
}

// withVIPSite calls f with hosts on which nothing runs yet.
func (g *guest) withVIPSite(vips int, f func(*vipSite) error) (err error) {
	s := &vipSite{g: g, vips: vips}
	s.dir, err = g.folder()
	if err != nil {
		return err
	}
	var hosts []topology.Host
	for i, name := range vipHosts {
		own := topology.Interface{Network: "lan", Addresses: []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("10.0.0.%d/8", i+1))}}
		for j := 1; name == "client" && j <= serversPerVIP; j++ {
			own.Addresses = append(own.Addresses, netip.PrefixFrom(server(j), 8))
		}
		hosts = append(hosts, topology.Host{Name: name, Interfaces: []topology.Interface{own}})
	}
	s.world, err = topology.New([]topology.Network{{Name: "lan"}}, hosts, s.dir)
	if err != nil {
		return err
	}
	defer s.world.Close()
	err = f(s)
	for _, d := range s.daemons {
		if pid, missing := readPID(filepath.Join(d.dir, "vrrp.pid")); missing == nil {
			_ = d.cmd.Process.Kill()               // first, or keepalived starts another child, which keeps its log open
			_ = syscall.Kill(pid, syscall.SIGKILL) // both may have ended
		}
		err = errors.Join(err, d.kill())
	}
	return err
}

// launch starts a daemon on the next host. setup returns the content of dir/file, and the command line.
func (s *vipSite) launch(setup func(host, dir string) (file string, argv []string)) error {
	dir, err := s.g.folder()
	if err != nil {
		return err
	}
	host := vipHosts[len(s.daemons)]
	file, argv := setup(host, dir)
	if err := os.WriteFile(dir+"/file", []byte(file), 0o644); err != nil {
		return err
	}
	d, err := s.g.start(dir, s.world.Machine(host).Start, argv...)
	if err == nil {
		s.daemons = append(s.daemons, d)
	}
	return err
}

// startDrover starts the cluster. settings has further keys for the section cluster of the directors.
func (s *vipSite) startDrover(ctx context.Context, settings string) error {
	if _, err := command(ctx, nil, nil, s.g.program("drover"), "keys", "generate", s.dir+"/key"); err != nil {
		return err
	}
	setup := func(host, dir string) (string, []string) {
		const voters = "[{name: h1, address: 10.0.0.1}, {name: h2, address: 10.0.0.2}, {name: h3, address: 10.0.0.3, director: false}]"
		file := fmt.Sprintf("cluster: {name: %s, key_file: %s/key, voters: %s", host, s.dir, voters)
		argv := []string{s.g.program("drover-realserver"), "--state", dir + "/state"}
		if host != "h3" {
			file = fmt.Sprintf("director: {interface: eth0, socket: %s/director.sock}\n%s, %s", dir, file, settings)
			argv = []string{s.g.program("drover-director"), "--state-dir", dir + "/state"}
		} else if s.floating {
			file = fmt.Sprintf("vips: [%s]\n%s, %s", nthVIP(s.vips), file, settings)
		}
		return file + "}\n", append(argv, "--config", dir+"/file", "--data-dir", dir+"/data")
	}
	if err := errors.Join(s.launch(setup), s.launch(setup), s.launch(setup)); err != nil {
		return err
	}
	if err := errors.Join(s.daemons[0].await(), s.daemons[1].await()); err != nil {
		return err
	}
	return retry(ctx, func() error { return s.apply(ctx, 0, 1) }) // until a director is elected
}

func (s *vipSite) startKeepalived() error {
	setup := func(_, dir string) (string, []string) {
		file := "vrrp_instance vips {\n version 3\n interface eth0\n virtual_router_id 1\n advert_int 0.1\n nopreempt\n" +
			" virtual_ipaddress {\n" + nthVIP(0).String() + "\n }\n virtual_ipaddress_excluded {\n"
		for i := 1; i < s.vips; i++ {
			file += nthVIP(i).String() + "\n"
		}
		return file + " }\n}\n", []string{"/usr/sbin/keepalived", "--dont-fork", "--vrrp", "--no-syslog", "--use-file", dir + "/file",
			"--pid", dir + "/pid", "--vrrp_pid", dir + "/vrrp.pid"}
	}
	return errors.Join(s.launch(setup), s.launch(setup))
}

// drover runs a command against a director.
func (s *vipSite) drover(ctx context.Context, director int, verb string, args ...string) error {
	argv := []string{s.g.program("drover"), verb, "--director", s.daemons[director].dir + "/director.sock"}
	_, err := command(ctx, nil, nil, append(argv, args...)...)
	return err
}

// apply applies the specification in which the first real server has a weight.
func (s *vipSite) apply(ctx context.Context, director, weight int) error {
	vips, services := []byte("vips:\n"), []byte("services:\n")
	for i := range s.vips {
		vips = fmt.Appendf(vips, "- %s\n", nthVIP(i))
		services = fmt.Appendf(services, "- name: s%d\n  address: %s\n  port: 80\n  real_servers:\n  - {address: %s, weight: %d}\n",
			i, nthVIP(i), server(1), weight)
		weight = 1
		for j := 2; j <= serversPerVIP; j++ {
			services = fmt.Appendf(services, "  - %s\n", server(j))
		}
	}
	if s.floating {
		services = []byte("services: []\n")
	}
	file, err := s.g.write(append(vips, services...))
	if err != nil {
		return err
	}
	return s.drover(ctx, director, "apply", file)
}

// retry calls f every second until it succeeds, for up to daemonTimeout.
func retry(ctx context.Context, f func() error) error {
	for began := time.Now(); ; {
		if err := f(); err == nil || time.Since(began) > daemonTimeout || sleep(ctx, time.Second) != nil {
			return err
		}
	}
}

// holder waits until exactly one director has the last VIP, and returns its index.
func (s *vipSite) holder(ctx context.Context) (index int, err error) {
	err = retry(ctx, func() error {
		holders := 0
		for i, host := range vipHosts[:2] {
			all, err := s.world.Machine(host).Addresses(ctx)
			if err != nil {
				return err
			}
			if hostaddr.Has(all["eth0"], nthVIP(s.vips-1)) {
				index, holders = i, holders+1
			}
		}
		if holders != 1 {
			return s.daemons[0].failed(fmt.Errorf("%d directors have the last VIP", holders))
		}
		return nil
	})
	return index, err
}

// ping sends echo requests to the last VIP from before an event until some seconds after it. It returns how many had no reply, and the
// longest time without one.
func (s *vipSite) ping(event func() error) (lost int, gap time.Duration, err error) {
	const interval, before, after = 10 * time.Millisecond, 20, 600
	var conn net.PacketConn
	err = s.world.Machine("client").Do(func() (err error) { conn, err = net.ListenPacket("ip4:icmp", "10.0.0.4"); return err })
	if err != nil {
		return 0, 0, err
	}
	defer conn.Close()
	done, last, to := make(chan error, 1), time.Now(), &net.IPAddr{IP: nthVIP(s.vips - 1).AsSlice()}
	pending, b := make(map[uint16]bool), make([]byte, 128)
	var seq uint16
	for left := after; left > 0; left -= len(done) {
		seq++
		if seq == before {
			go func() { done <- event() }()
		}
		sum := 0xf7ff - seq
		pending[seq] = true
		_, _ = conn.WriteTo([]byte{8, 0, byte(sum >> 8), byte(sum), 0, 0, byte(seq >> 8), byte(seq)}, to) // otherwise it counts as lost
		for err := conn.SetReadDeadline(time.Now().Add(interval)); err == nil; {
			_, _, err = conn.ReadFrom(b)
			if err == nil && b[0] == 0 {
				delete(pending, binary.BigEndian.Uint16(b[6:]))
				gap, last = max(gap, time.Since(last)), time.Now()
			}
		}
	}
	delete(pending, seq) // its reply may be on its way
	if pending[seq-1] {
		err = errors.New("the last VIP is not served after the event")
	}
	return len(pending), gap, errors.Join(<-done, err)
}
