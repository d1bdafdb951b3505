package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/lab/topology"
)

const (
	checkedServices = 40
	checkedServers  = 50
	// checkPort is the port at which the health of all real servers is checked, regardless of the service.
	checkPort = 80
	// checksTime is how long probes are counted. There is one per second and server.
	checksTime = 10 * time.Second
	// checksRuns is the maximum number of repetitions, which take 15 seconds each.
	checksRuns = 3
	// checksTimeout limits the wait until each real server has been probed and is in the table.
	checksTimeout = time.Minute
	// checksSettle is the time for work from the startup, such as garbage collection, to end before the measurement.
	checksSettle = 3 * time.Second
)

var checkedVIP = netip.AddrFrom4([4]byte{10, 0, 100, 1})

// checks measures the cost of health checks for real servers that many services share. One host has the addresses of all real servers, and
// counts the probes that it receives.
func checks(ctx context.Context, g *guest) (Section, error) {
	s := Section{
		Title: fmt.Sprintf("Checks: %d services with the same %d real servers at one VIP, a TCP check on port %d every second", checkedServices, checkedServers, checkPort),
		Notes: []string{
			fmt.Sprintf("%d combinations of services and servers; services with the same check share its probes, so there are %d endpoints", checkedServices*checkedServers, checkedServers),
			fmt.Sprintf("probes are counted by the real servers over %s; endpoints are the distinct destination addresses, so there is a single one for checks of the VIP", checksTime),
			fmt.Sprintf("medians of up to %d runs", checksRuns),
			"CPU of drover-director is user and system time, in percent of one core, an upper bound as above; without checks, it is the cost of the table and the VIP",
		},
	}
	for _, path := range []string{"", "rip", "vip"} {
		rows, err := checked(ctx, g, path)
		s.Rows = append(s.Rows, rows...)
		if err != nil {
			return s, err
		}
	}
	return s, nil
}

// checksYAML returns the configuration of a director whose checks use the given path; "": no checks.
func checksYAML(path, dir string) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "director: {interface: eth0, socket: %s/director.sock}\nvips: [%s]\nservices:\n", dir, checkedVIP)
	for i := range checkedServices {
		fmt.Fprintf(&b, "  - name: service%d\n    address: %s\n    port: %d\n    scheduler: rr\n", i, checkedVIP, 1000+i)
		if path != "" {
			fmt.Fprintf(&b, "    checks: [{type: tcp, path: %s, port: %d, interval: 1s, timeout: 1s}]\n", path, checkPort)
		}
		b.WriteString("    real_servers:\n")
		for j := range checkedServers {
			fmt.Fprintf(&b, "      - %s\n", checkedServer(j))
		}
	}
	return b.Bytes()
}

func checkedServer(j int) netip.Addr { return netip.AddrFrom4([4]byte{10, 1, 0, byte(1 + j)}) }

func checked(ctx context.Context, g *guest, path string) ([]Row, error) {
	name := map[string]string{"": "without checks", "rip": "checks of the real IPs", "vip": "checks of the VIP through each server"}[path]
	probes, endpoints, cpu := Row{What: name + ", probes a second"}, Row{What: name + ", endpoints"}, Row{What: name + ", CPU"}
	probes.Target = atMost(checkedServers * 1.1) // the random variation shortens an interval by up to 10 %
	for range min(g.runs, checksRuns) {
		if err := checkedOnce(ctx, g, path, &probes.Drover, &endpoints.Drover, &cpu.Drover); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if path == "" {
		return []Row{cpu}, nil
	}
	return []Row{probes, endpoints, cpu}, nil
}

func checkedOnce(ctx context.Context, g *guest, path string, probes, endpoints, cpu *Figure) (err error) {
	dir, err := g.folder()
	if err != nil {
		return err
	}
	prefix := func(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, 8) }
	servers := topology.Interface{Network: "lan"}
	for j := range checkedServers {
		servers.Addresses = append(servers.Addresses, prefix(checkedServer(j)))
	}
	w, err := topology.New([]topology.Network{{Name: "lan"}}, []topology.Host{
		{Name: "director", Interfaces: []topology.Interface{{Network: "lan", Addresses: []netip.Prefix{prefix(netip.AddrFrom4([4]byte{10, 0, 0, 5}))}}}},
		{Name: "servers", Interfaces: []topology.Interface{servers}, Sysctls: []topology.Sysctl{
			{Key: "net.ipv4.conf.all.arp_ignore", Value: "1"}, {Key: "net.ipv4.conf.all.arp_announce", Value: "2"}}},
	}, dir)
	if err != nil {
		return err
	}
	defer w.Close()
	seen, stop, err := countConnections(w.Machine("servers"))
	if err != nil {
		return err
	}
	defer stop()
	host := w.Machine("director")
	d, err := g.director(host.Start, func(dir string) []byte { return checksYAML(path, dir) })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.kill()) }()
	if err := d.await(); err != nil {
		return err
	}
	asked := func(since map[netip.Addr]int) (probes, endpoints int) {
		for a, n := range seen.counts() {
			if n -= since[a]; n > 0 {
				probes, endpoints = probes+n, endpoints+1
			}
		}
		return probes, endpoints
	}
	// All real servers are in the table when each one has passed its check.
	want := shape{checkedServices, checkedServers}
	for began := time.Now(); ; {
		err := host.Do(func() error { return checkPublic(ctx, want) })
		if err == nil {
			break
		}
		if time.Since(began) > checksTimeout {
			return d.failed(fmt.Errorf("after %s: %w", checksTimeout, err))
		}
		if err := sleep(ctx, 200*time.Millisecond); err != nil { // the kernel does not notify of table changes
			return err
		}
	}
	if err := sleep(ctx, checksSettle); err != nil {
		return err
	}
	since, pid := seen.counts(), d.cmd.Process.Pid
	began := time.Now()
	used, err := cpuTime(pid)
	if err != nil {
		return d.failed(err)
	}
	if err := sleep(ctx, checksTime); err != nil {
		return err
	}
	now, err := cpuTime(pid)
	if err != nil {
		return d.failed(err)
	}
	took := time.Since(began).Seconds()
	n, at := asked(since)
	cpu.counted(Percent, 100*(now-used).Seconds()/took)
	probes.counted(Count, math.Round(10*float64(n)/took)/10)
	endpoints.counted(Count, float64(at))
	return nil
}

// checkPublic returns an error unless the table of this namespace has the given shape, without the services for the director's own checks.
func checkPublic(ctx context.Context, s shape) error {
	table, err := tableHere(ctx)
	if err != nil {
		return err
	}
	return s.of(slices.DeleteFunc(table, func(e ipvs.ServiceEntry) bool { return plan.Private(e.Key, plan.DefaultMark) }))
}

// connectionCounts counts connections by their destination address.
type connectionCounts struct {
	mu sync.Mutex
	by map[netip.Addr]int
}

func (a *connectionCounts) counts() map[netip.Addr]int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.by)
}

// run accepts connections until l is closed.
func (a *connectionCounts) run(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		at := c.LocalAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
		c.Close()
		a.mu.Lock()
		a.by[at]++
		a.mu.Unlock()
	}
}

// countConnections makes a host accept connections at all of its addresses and at the VIP, which it adds to its loopback interface.
func countConnections(m *topology.Machine) (*connectionCounts, func(), error) {
	var l net.Listener
	err := m.Do(func() error {
		lo, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		vip := &netlink.Addr{IPNet: &net.IPNet{IP: checkedVIP.AsSlice(), Mask: net.CIDRMask(32, 32)}}
		if err := netlink.AddrAdd(lo, vip); err != nil {
			return fmt.Errorf("failed to add %s to lo: %w", checkedVIP, err)
		}
		l, err = net.Listen("tcp4", fmt.Sprintf(":%d", checkPort))
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	a := &connectionCounts{by: make(map[netip.Addr]int)}
	go a.run(l)
	return a, func() { l.Close() }, nil
}
