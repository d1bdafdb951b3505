package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/lab/topology"
)

// workload is a table with its checks, which both drover-director and keepalived can run. All services have the same real servers, and one
// port each of checkedVIP.
type workload struct {
	shape
	check    string // tcp, http, or "" for none
	path     string // of Drover's checks: rip or vip. keepalived only has the former.
	interval time.Duration
}

func (w workload) port(service int) int { return 80 + service }

// yaml returns the file of drover-director.
func (w workload) yaml(dir string) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "director: {interface: eth0, socket: %s/director.sock}\nvips: [%s]\nservices:\n", dir, checkedVIP)
	for i := range w.services {
		fmt.Fprintf(&b, "  - name: service%d\n    address: %s\n    port: %d\n", i, checkedVIP, w.port(i))
		if w.check != "" {
			fmt.Fprintf(&b, "    checks: [{type: %s, path: %s, interval: %s, timeout: 5s}]\n", w.check, w.path, w.interval)
		}
		b.WriteString("    real_servers:\n")
		for j := range w.servers {
			fmt.Fprintf(&b, "      - %s\n", checkedServer(j))
		}
	}
	return b.Bytes()
}

// keepalivedConf returns the file of keepalived. The first server of the first service has the given weight, and all others have 1.
func (w workload) keepalivedConf(weight int) []byte {
	check := map[string]string{
		"tcp":  "    TCP_CHECK {\n      connect_timeout 5\n    }\n",
		"http": "    HTTP_GET {\n      url {\n        path /\n        status_code 200\n      }\n      connect_timeout 5\n    }\n",
	}[w.check]
	var b bytes.Buffer
	for i := range w.services {
		fmt.Fprintf(&b, "virtual_server %s %d {\n  lb_algo wlc\n  lb_kind DR\n  protocol TCP\n", checkedVIP, w.port(i))
		if w.check != "" {
			fmt.Fprintf(&b, "  delay_loop %g\n", w.interval.Seconds())
		}
		for j := range w.servers {
			fmt.Fprintf(&b, "  real_server %s %d {\n    weight %d\n%s  }\n", checkedServer(j), w.port(i), weight, check)
			weight = 1
		}
		b.WriteString("}\n")
	}
	return b.Bytes()
}

// contender is drover-director or keepalived with a workload, on a network of its own with a host that has all real servers.
type contender struct {
	*daemon
	workload
	isPeer     bool
	isBaseline bool
	addedVIPs  int // by edits
	weight     int // of the first real server after the last edit
	world      *topology.World
	listeners  []net.Listener
	probes     atomic.Int64 // connections that the real servers have accepted
}

// contend starts both programs, drover-director first, calls measure when their tables are complete, and stops them.
func (g *guest) contend(ctx context.Context, w workload, measure func(drover, keepalived *contender) error) (err error) {
	pair := []*contender{{workload: w}, {workload: w, isPeer: true}}
	for _, c := range pair {
		defer func() { err = errors.Join(err, c.stop()) }()
		if err := c.start(ctx, g); err != nil {
			return err
		}
	}
	return measure(pair[0], pair[1])
}

// contendAll is like contend, and adds the baseline as a third contender if there is one.
func (g *guest) contendAll(ctx context.Context, w workload, measure func([]*contender) error) error {
	return g.contend(ctx, w, func(drover, keepalived *contender) error {
		if g.baseline == "" {
			return measure([]*contender{drover, keepalived})
		}
		c := &contender{workload: w, isBaseline: true}
		err := c.start(ctx, g.withBaseline())
		if err == nil {
			err = measure([]*contender{drover, keepalived, c})
		}
		return errors.Join(err, c.stop())
	})
}

func (c *contender) start(ctx context.Context, g *guest) error {
	dir, err := g.folder()
	if err != nil {
		return err
	}
	servers := topology.Interface{Network: "lan"}
	for j := range c.servers {
		servers.Addresses = append(servers.Addresses, netip.PrefixFrom(checkedServer(j), 8))
	}
	own := topology.Interface{Network: "lan", Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.5/8")}}
	c.world, err = topology.New([]topology.Network{{Name: "lan"}}, []topology.Host{
		{Name: "director", Interfaces: []topology.Interface{own}},
		{Name: "servers", Interfaces: []topology.Interface{servers}, Sysctls: []topology.Sysctl{
			{Key: "net.ipv4.conf.all.arp_ignore", Value: "1"}, {Key: "net.ipv4.conf.all.arp_announce", Value: "2"}}},
	}, dir)
	if err != nil {
		return err
	}
	if err := c.world.Machine("servers").Do(c.listen); err != nil {
		return err
	}
	if c.isPeer {
		c.daemon, err = g.keepalived(c.host().Start, c.keepalivedConf(1))
	} else {
		c.daemon, err = g.director(c.host().Start, c.workload.yaml)
	}
	if err != nil {
		return err
	}
	for began := time.Now(); ; {
		err := c.complete(ctx)
		if err == nil || time.Since(began) > 2*checksTimeout {
			return err
		}
		if err := sleep(ctx, time.Second); err != nil { // the kernel does not notify of table changes
			return err
		}
	}
}

func (c *contender) host() *topology.Machine { return c.world.Machine("director") }

// complete returns an error unless all real servers are in the table, so they pass their checks.
func (c *contender) complete(ctx context.Context) error {
	if err := c.host().Do(func() error { return checkPublic(ctx, c.shape) }); err != nil {
		return c.failed(err)
	}
	return nil
}

// keepalived starts keepalived without VRRP.
func (g *guest) keepalived(enter func(*exec.Cmd) error, conf []byte) (*daemon, error) {
	program, err := exec.LookPath("/usr/sbin/keepalived")
	if err != nil {
		return nil, errors.New("keepalived not found: install the Debian package keepalived")
	}
	file, err := g.write(conf)
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(file)
	return g.start(dir, enter, program, "--dont-fork", "--check", "--no-syslog", "--use-file", file,
		"--pid", filepath.Join(dir, "pid"), "--checkers_pid", filepath.Join(dir, "checkers.pid"))
}

// listen serves the ports of the checks in the current namespace, at all addresses and at the VIP.
func (c *contender) listen() error {
	if c.check == "" {
		return nil
	}
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	if err := netlink.AddrAdd(lo, &netlink.Addr{IPNet: &net.IPNet{IP: checkedVIP.AsSlice(), Mask: net.CIDRMask(32, 32)}}); err != nil {
		return fmt.Errorf("failed to add %s to lo: %w", checkedVIP, err)
	}
	config := net.ListenConfig{KeepAlive: -1}
	for i := range c.services {
		l, err := config.Listen(context.Background(), "tcp4", fmt.Sprintf(":%d", c.port(i)))
		if err != nil {
			return err
		}
		c.listeners = append(c.listeners, l)
		go c.serve(l)
	}
	return nil
}

func (c *contender) serve(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		c.probes.Add(1)
		go func() { // an error shows as a real server that is missing from the table
			if n, _ := conn.Read(make([]byte, 512)); n > 0 {
				_, _ = conn.Write([]byte("HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 3\r\nConnection: close\r\n\r\nok\n"))
			}
			_ = conn.Close()
		}()
	}
}

func (c *contender) stop() (err error) {
	if c.daemon != nil {
		pids, _ := c.pids() // none if it has ended
		// kill also waits for the checker of keepalived, which would take minutes to remove a large table on a busy machine.
		for _, pid := range pids {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended with its parent
		}
		err = c.kill()
	}
	for _, l := range c.listeners {
		_ = l.Close()
	}
	if c.world != nil {
		c.world.Close()
	}
	return err
}

// pids returns the processes of the program. keepalived has a second one for the table and the checks.
func (c *contender) pids() ([]int, error) {
	if !c.isPeer {
		return []int{c.cmd.Process.Pid}, nil
	}
	checker, err := readPID(filepath.Join(c.dir, "checkers.pid"))
	if err != nil {
		return nil, err
	}
	return []int{c.cmd.Process.Pid, checker}, nil
}

func readPID(path string) (int, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(b)))
}

// figure returns the column of the program in a row.
func (c *contender) figure(r *Row) *Figure {
	if c.isPeer {
		return &r.Peer
	}
	if c.isBaseline {
		return &r.baseline
	}
	return &r.Drover
}

// counters is what the processes of a program have used, since their start or in a period.
type counters struct {
	cpu      time.Duration
	sleeps   float64 // voluntary context switches of all threads
	probes   int64
	resident float64 // bytes, at the end
	period   time.Duration
}

func (c *contender) counters() (out counters, err error) {
	pids, err := c.pids()
	if err != nil {
		return out, c.failed(err)
	}
	out.probes = c.probes.Load()
	for _, pid := range pids {
		cpu, err := cpuTime(pid)
		resident, memoryErr := memory(pid, "status", "VmRSS:")
		sleeps, sleepErr := voluntarySwitches(pid)
		if err := errors.Join(err, memoryErr, sleepErr); err != nil {
			return out, c.failed(err)
		}
		out.cpu, out.resident, out.sleeps = out.cpu+cpu, out.resident+resident, out.sleeps+sleeps
	}
	return out, nil
}

// voluntarySwitches returns how often the threads of a process have gone to sleep.
func voluntarySwitches(pid int) (sum float64, err error) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	if err != nil {
		return 0, err
	}
	for _, path := range files {
		b, err := os.ReadFile(path)
		if err != nil {
			return 0, err
		}
		_, rest, _ := strings.Cut(string(b), "\nvoluntary_ctxt_switches:")
		var n float64
		if _, err := fmt.Sscan(rest, &n); err != nil {
			return 0, fmt.Errorf("%s has no voluntary_ctxt_switches: %w", path, err)
		}
		sum += n
	}
	return sum, nil
}

// observe calls record with the usage of each program in the same period.
func observe(ctx context.Context, period time.Duration, all []*contender, record func(*contender, counters) error) error {
	before, began := make([]counters, len(all)), make([]time.Time, len(all))
	for i, c := range all {
		var err error
		if before[i], err = c.counters(); err != nil {
			return err
		}
		began[i] = time.Now()
	}
	if err := sleep(ctx, period); err != nil {
		return err
	}
	used := make([]counters, len(all))
	for i, c := range all {
		now, err := c.counters()
		if err != nil {
			return err
		}
		b := &before[i]
		used[i] = counters{now.cpu - b.cpu, now.sleeps - b.sleeps, now.probes - b.probes, now.resident, time.Since(began[i])}
	}
	for i, c := range all {
		if err := errors.Join(c.complete(ctx), record(c, used[i])); err != nil {
			return err
		}
	}
	return nil
}
