package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/lab/topology"
)

const (
	// cable is the bandwidth of a director's link in bit/s. It is low enough for a single CPU to simulate the whole site.
	cable = 8_000_000
	// directors is the maximum number of directors.
	directors = 3
	// uploads is the number of client connections per director: enough to use all directors, but not so many that they slow each other
	// down.
	uploads = 24
)

const vip = "198.51.100.10"

// routers measures the throughput of several active directors. They share one CPU in the same kernel, so the links of the directors are
// made the bottleneck, as in a real site.
func routers(ctx context.Context, g *guest) (Section, error) {
	s := Section{
		Title: fmt.Sprintf("Several active directors: uploads over %d connections per director, through links of %d Mbit/s", uploads, cable/1_000_000),
		Notes: []string{
			"a router distributes the connections over the directors (ECMP, by address and port); the real servers respond directly",
		},
	}
	rows := make([]Row, directors)
	for i := range rows {
		rows[i].What = fmt.Sprintf("%d directors", i+1)
	}
	rows[0].What = "1 director"
	site, err := newSite(ctx, g)
	if err != nil {
		return s, err
	}
	defer site.close()
	measure := make([]func() error, directors)
	for i := range measure {
		measure[i] = func() error {
			n, err := site.throughput(ctx, i+1)
			rows[i].Drover.counted(Rate, n)
			return err
		}
	}
	if err := g.repeat(measure...); err != nil {
		return s, errors.Join(err, site.loggedErrors())
	}
	s.Rows = rows
	return s, nil
}

// site is a client, a router, directors and real servers.
type site struct {
	world *topology.World
	self  string
	procs []*daemon
	sinks []*exec.Cmd
}

func newSite(ctx context.Context, g *guest) (_ *site, err error) {
	s := &site{}
	if s.self, err = os.Executable(); err != nil {
		return nil, err
	}
	dir, err := g.folder()
	if err != nil {
		return nil, err
	}
	lan := func(last int) topology.Interface {
		return topology.Interface{Network: "lan", Addresses: []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("10.0.0.%d/24", last))}}
	}
	outside := func(last int) topology.Interface {
		return topology.Interface{Network: "outside", Addresses: []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("192.0.2.%d/24", last))}}
	}
	gateway := []netip.Addr{netip.MustParseAddr("10.0.0.1")}
	hosts := []topology.Host{
		{Name: "client", Interfaces: []topology.Interface{outside(2)}, Gateways: []netip.Addr{netip.MustParseAddr("192.0.2.1")}},
		{Name: "router", Interfaces: []topology.Interface{outside(1), lan(1)}, Sysctls: []topology.Sysctl{
			{Key: "net.ipv4.ip_forward", Value: "1"}, {Key: "net.ipv4.fib_multipath_hash_policy", Value: "1"}}},
	}
	for i := range directors {
		hosts = append(hosts, topology.Host{Name: fmt.Sprintf("d%d", i+1), Interfaces: []topology.Interface{lan(5 + i)}, Gateways: gateway})
	}
	for i := range 3 {
		hosts = append(hosts, topology.Host{Name: fmt.Sprintf("web%d", i+1), Interfaces: []topology.Interface{lan(11 + i)}, Gateways: gateway})
	}
	if s.world, err = topology.New([]topology.Network{{Name: "outside"}, {Name: "lan"}}, hosts, dir); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	key := filepath.Join(dir, "cluster.key")
	if _, err := command(ctx, nil, nil, g.program("drover"), "keys", "generate", key); err != nil {
		return nil, err
	}
	for _, m := range s.world.Machines() {
		var p *daemon
		switch {
		case strings.HasPrefix(m.Name, "web"):
			p, err = g.start(m.Dir, m.Start, g.program("drover-realserver"), "--config", write(m, "realserver.yaml", "vips: ["+vip+"]\n"), "--state", filepath.Join(m.Dir, "realserver.json"))
			if err != nil {
				return nil, err
			}
			sink := exec.Command(s.self, "-sink", "0.0.0.0:80")
			if err := m.Start(sink); err != nil {
				return nil, err
			}
			s.sinks = append(s.sinks, sink)
		case strings.HasPrefix(m.Name, "d"):
			file := write(m, "director.yaml", fmt.Sprintf(`
director: {interface: eth0, socket: ""}
http: {listen: ""}
cluster:
  name: %s
  key_file: %s
  voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: d3, address: 10.0.0.7}]
vips: [{address: %s, announce: none}]
services: [{address: %s, port: 80, real_servers: [10.0.0.11, 10.0.0.12, 10.0.0.13]}]
`, m.Name, key, vip, vip))
			p, err = g.start(m.Dir, m.Start, g.program("drover-director"), "--config", file, "--state-dir", filepath.Join(m.Dir, "state"), "--data-dir", m.Dir)
			if err != nil {
				return nil, err
			}
		default:
			continue
		}
		s.procs = append(s.procs, p)
	}
	for _, p := range s.procs {
		if err := p.await(); err != nil {
			return nil, err
		}
	}
	return s, s.serve(ctx)
}

// write writes a file to the directory of a host. If it fails, the daemon that reads the file reports it.
func write(m *topology.Machine, name, content string) string {
	path := filepath.Join(m.Dir, name)
	_ = os.WriteFile(path, []byte(content), 0o644)
	return path
}

// serve waits until all directors serve the VIP, and limits the bandwidth of their links.
func (s *site) serve(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, daemonTimeout, errors.New("the directors do not serve the VIP"))
	defer cancel()
	for i := range directors {
		name := fmt.Sprintf("d%d", i+1)
		for {
			addrs, err := s.world.Machine(name).Addresses(ctx)
			if err != nil {
				return err
			}
			if strings.Contains(fmt.Sprint(addrs["lo"]), vip) {
				break
			}
			if err := sleep(ctx, 50*time.Millisecond); err != nil {
				return err
			}
		}
		if err := s.world.Impair(name, "", topology.Impairment{Rate: cable}); err != nil {
			return err
		}
	}
	return nil
}

// throughput sends data through the first n directors, and returns the throughput in Mbit/s.
func (s *site) throughput(ctx context.Context, n int) (float64, error) {
	route := []string{"ip", "route", "replace", vip}
	for i := range n {
		route = append(route, "nexthop", "via", fmt.Sprintf("10.0.0.%d", 5+i))
	}
	if err := s.on(ctx, "router", nil, route...); err != nil {
		return 0, err
	}
	var out bytes.Buffer
	if err := s.on(ctx, "client", &out, s.self, "-send", vip+":80", "-connections", strconv.Itoa(uploads*n)); err != nil {
		return 0, err
	}
	b, err := strconv.ParseFloat(strings.TrimSpace(out.String()), 64)
	return b * 8 / 1e6, err
}

// on runs a program on a host.
func (s *site) on(ctx context.Context, host string, out *bytes.Buffer, argv ...string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, daemonTimeout, fmt.Errorf("%s: not done within %s", argv[0], daemonTimeout))
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	var stderr bytes.Buffer
	if cmd.Stderr = &stderr; out != nil {
		cmd.Stdout = out
	}
	if err := s.world.Machine(host).Start(cmd); err != nil {
		return err
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(argv, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return nil
}

// loggedErrors returns the errors that the directors have logged.
func (s *site) loggedErrors() error {
	var errs []error
	for _, p := range s.procs {
		p.mu.Lock()
		for line := range strings.Lines(p.log.String()) {
			if strings.Contains(line, "level=ERROR") {
				errs = append(errs, errors.New(strings.TrimSpace(line)))
			}
		}
		p.mu.Unlock()
	}
	return errors.Join(errs...)
}

func (s *site) close() {
	for _, p := range s.procs {
		_ = p.kill() // the rest ends with the kernel
	}
	for _, c := range s.sinks {
		_ = c.Process.Kill()
		_ = c.Wait()
	}
	s.world.Close()
}
