//go:build bench

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/server/configcheck"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/ipvs"
)

// TestScale measures the cost of an idle cluster and the duration of a change. Each of three directors is a process with all parts of
// a real one, except that its kernel is the one of package kerneltest. The agents are gossip nodes like drover-realserver. All communicate
// over the loopback interface, encrypted. Ten agents run in one process, which is measured, and all others in a second one. In a large
// cluster, those others know only the directors and some of the agents, and gossip less often than real ones. Otherwise they would need a
// CPU of their own, as they have in a real cluster. This increases the load of the directors, which everyone knows and therefore contacts
// more often.
//
//	go test -tags bench -run TestScale -v ./cmd/drover-director
//
// DROVER_SCALE sets the numbers of agents, DROVER_SCALE_OUT a file for the figures as JSON, and DROVER_SCALE_PROFILE a directory for
// CPU profiles of the processes in the idle cluster, for go tool pprof.

const (
	scaleRole    = "DROVER_SCALE_ROLE"
	scaleChanges = 20
	scaleIdle    = 10 * time.Second
	scalePort    = 17946
	scaleBatch   = 20 // agents that start together

	scaleMeasured    = 10  // agents that are measured
	scaleFullyMeshed = 200 // up to this number, all agents know each other; beyond it, each knows about scaleKnown and the directors
	scaleKnown       = 100 // well above 32: in smaller clusters, the gossip sends everything to all nodes

	scalePatience = 4 * time.Minute // limits each wait
)

func init() {
	role := os.Getenv(scaleRole)
	if role == "" {
		return
	}
	var err error
	if n, agents := strings.CutPrefix(role, "agents "); agents {
		err = scaleAgents(n)
	} else {
		err = scaleDirector(role)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, role, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// report is a message from a child process, one per line. Times are readings of CLOCK_MONOTONIC in nanoseconds, which all processes share.
type report struct {
	Ready   bool     `json:"ready,omitempty"`
	Change  int      `json:"change,omitempty"` // acknowledged, in the kernel, or at an agent
	At      int64    `json:"at,omitempty"`
	Agent   int      `json:"agent,omitempty"`
	Acked   bool     `json:"acked,omitempty"`
	Members int      `json:"members,omitempty"` // the smallest number that any node of the process sees
	Usage   *usage   `json:"usage,omitempty"`
	Error   string   `json:"error,omitempty"`
	_       struct{} // named fields only
}

type usage struct {
	CPU float64 `json:"cpu_seconds"`
	RSS float64 `json:"rss_bytes"`
	In  float64 `json:"in_bytes"`
	Out float64 `json:"out_bytes"`
}

func monotonic() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		panic(err)
	}
	return ts.Nano()
}

var tellMu sync.Mutex

func send(s report) {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err)
	}
	tellMu.Lock()
	defer tellMu.Unlock()
	_, _ = os.Stdout.Write(append(b, '\n'))
}

// profile starts a CPU profile of this process at the first call, and stops it at the second.
var profile = func() func() {
	var f *os.File
	return func() {
		dir := os.Getenv("DROVER_SCALE_PROFILE")
		switch {
		case dir == "":
		case f == nil:
			var err error
			if f, err = os.Create(filepath.Join(dir, strings.ReplaceAll(os.Getenv(scaleRole), " ", "-")+".pprof")); err != nil {
				panic(err)
			}
			if err := pprof.StartCPUProfile(f); err != nil {
				panic(err)
			}
		default:
			pprof.StopCPUProfile()
			f.Close()
		}
	}
}()

// measure returns the resource usage of this process since its start.
func measure(regs ...*prometheus.Registry) *usage {
	profile()
	var ru syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &ru); err != nil {
		panic(err)
	}
	u := &usage{CPU: time.Duration(ru.Utime.Nano() + ru.Stime.Nano()).Seconds()}
	b, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		panic(err)
	}
	pages, _ := strconv.ParseFloat(strings.Fields(string(b))[1], 64)
	u.RSS = pages * float64(os.Getpagesize())
	for _, reg := range regs {
		families, err := reg.Gather()
		if err != nil {
			panic(err)
		}
		for _, f := range families {
			if f.GetName() != "drover_cluster_bytes_total" {
				continue
			}
			for _, x := range f.Metric {
				for _, l := range x.Label {
					switch l.GetName() + l.GetValue() {
					case "directionin":
						u.In += x.Counter.GetValue()
					case "directionout":
						u.Out += x.Counter.GetValue()
					}
				}
			}
		}
	}
	return u
}

func scaleVoters() string {
	var out []string
	for i := range 3 {
		out = append(out, fmt.Sprintf("{name: d%d, address: \"127.0.1.%d:%d\"}", i+1, i+1, scalePort))
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// scaleSite returns the specification after the n-th change, which adds the n-th VIP.
func scaleSite(n int) string {
	return fmt.Sprintf("vips: [10.9.0.1, 10.9.1.%[1]d]\nservices:\n"+
		"  - {name: web, address: 10.9.0.1, port: 80, scheduler: rr, pool: web}\n"+
		"  - {name: more, address: 10.9.1.%[1]d, port: 80, scheduler: rr, pool: web}\n", n)
}

// changeAt returns the number of the change that has added a VIP.
func changeAt(a netip.Addr) int {
	if b := a.As4(); b[0] == 10 && b[1] == 9 && b[2] == 1 {
		return int(b[3])
	}
	return 0
}

// scaleKernel reports when a change has reached the table.
type scaleKernel struct{ *kerneltest.Kernel }

func (k scaleKernel) Apply(ctx context.Context, commands []ipvs.Command) []error {
	errs := k.Kernel.Apply(ctx, commands)
	at := monotonic()
	for _, c := range commands {
		if n := changeAt(c.Service.Addr); n > 0 && c.Op == ipvs.OpNewService {
			send(report{Change: n, At: at})
		}
	}
	return errs
}

// scaleDirector runs a director until its standard input ends.
func scaleDirector(name string) error {
	dir := os.Getenv("DROVER_SCALE_DIR")
	path := filepath.Join(dir, name+".yaml")
	text := fmt.Sprintf("director: {interface: lo, sysctls: false}\ncluster: {name: %s, key_file: %s, lease: 1s, voters: %s}\n", name, filepath.Join(dir, "key"), scaleVoters())
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return err
	}
	file, err := configcheck.Load(path, "")
	if err != nil {
		return err
	}
	log := slog.New(slog.DiscardHandler)
	ann, err := arp.NewAnnouncer(arp.Options{Log: log})
	if err != nil {
		return err
	}
	reg := prometheus.NewRegistry()
	ev := events.NewLog(log)
	engine := health.New(health.Options{Prober: &probe.Prober{}, Log: log,
		Event: func(e health.Event) { ev.Health(e, func(string, string) (expected, known bool) { return false, true }) }})
	k := scaleKernel{kerneltest.New("lo")}
	c, err := director.OpenCluster(director.ClusterOptions{File: file, Path: path, DataDir: filepath.Join(dir, name), Kernel: k,
		Event: ev.Send, Log: log, Registry: reg})
	if err != nil {
		return err
	}
	d, err := director.New(c, director.Options{Health: engine, Announce: ann.AnnounceNow, Table: k.Services,
		Controller: controller.Options{Kernel: k, Log: log, Registry: reg}})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	failed := make(chan error, 1)
	go func() { failed <- d.Run(ctx) }()
	select {
	case <-d.Ready():
		send(report{Ready: true})
	case err := <-failed:
		return err
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		word, arg, _ := strings.Cut(lines.Text(), " ")
		n, _ := strconv.Atoi(arg)
		switch word {
		case "change":
			_, err := d.Specification.Submit(ctx, "", admin.Change{Content: scaleSite(n), Who: "bench"}, "")
			s := report{Change: n, Acked: true, At: monotonic()}
			if err != nil {
				s.Error = err.Error()
			}
			send(s)
		case "members":
			send(report{Members: d.Node.Size()})
		case "usage":
			send(report{Usage: measure(reg)})
		}
	}
	return nil
}

// agentOf returns the number of the agent with this name; false if it is not an agent.
func agentOf(name string) (int, bool) {
	s, ok := strings.CutPrefix(name, "web")
	i, err := strconv.Atoi(s)
	return i, ok && err == nil
}

// acquainted reports whether two agents of a large cluster know each other. Each knows about scaleKnown others.
func acquainted(a, b, total int) bool {
	r := rand.New(rand.NewPCG(uint64(min(a, b)), uint64(max(a, b))))
	return r.IntN(total) < scaleKnown
}

// scaleAgents runs a range of the agents until its standard input ends.
func scaleAgents(numbers string) error {
	var from, to, total int
	if _, err := fmt.Sscan(numbers, &from, &to, &total); err != nil {
		return err
	}
	var voters []clusterconf.Voter
	for i := range 3 {
		voters = append(voters, clusterconf.Voter{Name: fmt.Sprintf("d%d", i+1), Director: true,
			Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 1, byte(i + 1)}), scalePort)})
	}
	var nodes []*cluster.Node
	var regs []*prometheus.Registry
	for i := from; i < to; i++ {
		addr := netip.AddrFrom4([4]byte{127, 0, byte(2 + i/250), byte(1 + i%250)})
		o := &clusterconf.Options{Name: fmt.Sprintf("web%d", i), Address: netip.AddrPortFrom(addr, scalePort), Label: clusterconf.DefaultLabel,
			KeyFile: filepath.Join(os.Getenv("DROVER_SCALE_DIR"), "key"), Voters: voters}
		reg := prometheus.NewRegistry()
		opts := gossip.Options(o, cluster.RealServer, slog.New(slog.DiscardHandler), reg)
		if from >= scaleMeasured && total > scaleFullyMeshed {
			// For the same reason, they gossip less often.
			opts.Timing.GossipInterval, opts.Timing.ProbeInterval, opts.Timing.ProbeTimeout = 500*time.Millisecond, 10*time.Second, 5*time.Second
			opts.Timing.PushPullInterval, opts.Timing.ReconnectInterval = time.Minute, 20*time.Second
			opts.Ignore = func(name string) bool {
				other, agent := agentOf(name)
				return agent && other != i && !acquainted(i, other, total)
			}
		}
		n, err := cluster.New(opts)
		if err != nil {
			return err
		}
		nodes, regs = append(nodes, n), append(regs, reg)
		failed := make(chan error, 1)
		go func() { failed <- n.Run(context.Background()) }()
		select {
		case <-n.Ready():
		case err := <-failed:
			return err
		}
		go scaleAgent(n, i, addr)
		// Too many starts at once would overload the nodes, which then look failed.
		known := 1 + len(voters)
		if total <= scaleFullyMeshed {
			known = len(nodes) + len(voters)
		}
		for end := time.Now().Add(scalePatience); len(nodes)%scaleBatch == 0 && leastKnown(nodes) < known; time.Sleep(20 * time.Millisecond) {
			if time.Now().After(end) {
				return fmt.Errorf("%d agents do not all know %d members after %s", len(nodes), known, scalePatience)
			}
		}
	}
	send(report{Ready: true})
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		switch lines.Text() {
		case "members":
			send(report{Members: leastKnown(nodes)})
		case "usage":
			debug.FreeOSMemory()
			send(report{Usage: measure(regs...)})
		}
	}
	return nil
}

// leastKnown returns the smallest number of live members that any of the nodes knows.
func leastKnown(nodes []*cluster.Node) int {
	least := nodes[0].Size()
	for _, n := range nodes {
		least = min(least, n.Size())
	}
	return least
}

// scaleAgent processes records like drover-realserver, but without a kernel: it reports each VIP as ready immediately.
func scaleAgent(n *cluster.Node, i int, addr netip.Addr) {
	records, stop := n.WatchRecords(gossip.DirectorRecord.Key())
	defer stop()
	var known []netip.Addr
	for range records {
		var vips []netip.Addr
		for _, r := range gossip.DirectorRecord.Raw(n) {
			var d gossip.Director
			if json.Unmarshal(r.Value, &d) != nil {
				continue
			}
			for _, a := range d.Pools["web"] {
				if !slices.Contains(vips, a) {
					vips = append(vips, a)
				}
			}
		}
		at := monotonic()
		a := gossip.Agent{Pool: "web", Address: addr, Weight: 1}
		for _, v := range vips {
			if n := changeAt(v); n > 0 && !slices.Contains(known, v) {
				send(report{Change: n, Agent: i + 1, At: at})
			}
			a.VIPs = append(a.VIPs, gossip.AgentVIP{Address: v, Phase: "silent", Ready: true})
		}
		known = vips
		if err := gossip.AgentRecord.Publish(n, a); err != nil {
			panic(err)
		}
	}
}

// child is one of the child processes.
type child struct {
	t    *testing.T
	name string
	in   io.WriteCloser
	out  chan report
	kill func() // and waits
}

func startChild(t *testing.T, role, dir string) *child {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), scaleRole+"="+role, "DROVER_SCALE_DIR="+dir, "GOMAXPROCS=2")
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	c := &child{t: t, name: role, in: in, out: make(chan report, 100_000)}
	go func() {
		lines := bufio.NewScanner(out)
		for lines.Scan() {
			var s report
			if err := json.Unmarshal(lines.Bytes(), &s); err != nil {
				s = report{Error: fmt.Sprintf("%s: %v", lines.Text(), err)}
			}
			c.out <- s
		}
		close(c.out)
	}()
	c.kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		in.Close()
	})
	t.Cleanup(c.kill)
	return c
}

// ask sends a line, and returns the first matching report.
func (c *child) ask(line string, want func(report) bool) report {
	c.t.Helper()
	if _, err := io.WriteString(c.in, line+"\n"); err != nil {
		c.t.Fatalf("%s: %v", c.name, err)
	}
	return c.await(want)
}

func (c *child) await(want func(report) bool) report {
	c.t.Helper()
	timeout := time.After(scalePatience)
	for {
		select {
		case s, ok := <-c.out:
			if !ok {
				c.t.Fatalf("%s has ended", c.name)
			}
			if s.Error != "" {
				c.t.Fatalf("%s: %s", c.name, s.Error)
			}
			if want(s) {
				return s
			}
		case <-timeout:
			c.t.Fatalf("%s does not respond", c.name)
		}
	}
}

// scaleFigures are the results for one cluster size.
type scaleFigures struct {
	Agents                  int
	Settled                 time.Duration // from the start of the first agent until each node knows all members
	DirectorCPU, AgentCPU   float64       // of a core, idle
	DirectorRSS, AgentRSS   float64       // bytes
	DirectorRate, AgentRate float64       // bytes per second, in and out, idle
	Acked                   []time.Duration
	Kernels, Reached        []time.Duration // from the acknowledgement
}

//test:bench-agents
func TestScale(t *testing.T) {
	sizes := []int{10, 100, 1000}
	if s := os.Getenv("DROVER_SCALE"); s != "" {
		sizes = nil
		for _, f := range strings.Fields(s) {
			n, err := strconv.Atoi(f)
			if err != nil || n < 1 || n > 10_000 {
				t.Fatalf("DROVER_SCALE: %q must be a number from 1 to 10000", f)
			}
			sizes = append(sizes, n)
		}
	}
	var all []scaleFigures
	for _, n := range sizes {
		t.Run(fmt.Sprint(n), func(t *testing.T) { all = append(all, scale(t, n)) })
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "AGENTS\tSETTLED\tIDLE DIRECTOR\tIDLE AGENT\tACKNOWLEDGED p50, p99\tALL KERNELS p50, p99\tALL AGENTS p50, p99")
	for _, f := range all {
		fmt.Fprintf(w, "%d\t%s\t%.2f %%, %.1f MiB, %.1f kB/s\t%.3f %%, %.1f MiB, %.2f kB/s\t%s\t%s\t%s\n", f.Agents, f.Settled.Round(100*time.Millisecond),
			100*f.DirectorCPU, f.DirectorRSS/(1<<20), f.DirectorRate/1000, 100*f.AgentCPU, f.AgentRSS/(1<<20), f.AgentRate/1000,
			quantiles(f.Acked), quantiles(f.Kernels), quantiles(f.Reached))
	}
	w.Flush()
	fmt.Println("After the acknowledgement: below 0 is before it. Of the agents' process, memory and time are shared out evenly.")
	if path := os.Getenv("DROVER_SCALE_OUT"); path != "" {
		b, err := json.MarshalIndent(all, "", "  ")
		if err == nil {
			err = os.WriteFile(path, b, 0o644)
		}
		if err != nil {
			t.Error(err)
		}
	}
}

func quantiles(list []time.Duration) string {
	if len(list) == 0 {
		return "none"
	}
	s := slices.Sorted(slices.Values(list))
	at := func(p int) time.Duration { return s[(len(s)-1)*p/100].Round(100 * time.Microsecond) }
	return fmt.Sprintf("%s, %s", at(50), at(99))
}

func scale(t *testing.T, n int) scaleFigures {
	dir := t.TempDir()
	clustertest.WriteKey(t, filepath.Join(dir, "key"))
	f := scaleFigures{Agents: n}
	isReady := func(s report) bool { return s.Ready }
	var directors []*child
	for i := range 3 {
		directors = append(directors, startChild(t, fmt.Sprintf("d%d", i+1), dir))
	}
	for _, d := range directors {
		d.await(isReady)
	}
	began := time.Now()
	know := func(members int, who ...*child) {
		t.Helper()
		for _, c := range who {
			for c.ask("members", func(s report) bool { return s.Members > 0 }).Members < members {
				if time.Since(began) > scalePatience {
					t.Fatalf("%s does not know all %d members after %s", c.name, members, time.Since(began))
				}
				time.Sleep(200 * time.Millisecond)
			}
		}
	}
	measured := min(n, scaleMeasured)
	sizes := make(map[*child]int) // agents of a process
	if n > measured {
		crowd := startChild(t, fmt.Sprintf("agents %d %d %d", measured, n, n), dir)
		crowd.await(isReady)
		know(n-measured+3, directors...)
		sizes[crowd] = n - measured
	}
	agents := startChild(t, fmt.Sprintf("agents 0 %d %d", measured, n), dir)
	agents.await(isReady)
	sizes[agents] = measured
	know(n+3, directors...)
	know(n+3-n/50, agents) // in a large cluster, some nodes learn of a few members late
	everyone := append(slices.Clone(directors), agents)
	f.Settled = time.Since(began)
	directors[0].ask("change 1", func(s report) bool { return s.Acked })
	calm := 12 * time.Second // records are repeated until 10 s after a change
	if n > scaleFullyMeshed {
		calm = time.Minute
	}
	time.Sleep(calm)

	usageOf := func(c *child) usage { return *c.ask("usage", func(s report) bool { return s.Usage != nil }).Usage }
	before := make([]usage, len(everyone))
	for i, c := range everyone {
		before[i] = usageOf(c)
	}
	time.Sleep(scaleIdle)
	for i, c := range everyone {
		u, b := usageOf(c), before[i]
		cpu, rate := (u.CPU-b.CPU)/scaleIdle.Seconds(), (u.In-b.In+u.Out-b.Out)/scaleIdle.Seconds()
		if c == agents {
			f.AgentCPU, f.AgentRSS, f.AgentRate = cpu/float64(measured), u.RSS/float64(measured), rate/float64(measured)
		} else { // the busiest process
			f.DirectorCPU, f.DirectorRSS, f.DirectorRate = max(f.DirectorCPU, cpu), max(f.DirectorRSS, u.RSS), max(f.DirectorRate, rate)
		}
	}

	for i := range scaleChanges {
		change := i + 2
		sent := monotonic()
		d := directors[i%len(directors)]
		if _, err := fmt.Fprintf(d.in, "change %d\n", change); err != nil {
			t.Fatal(err)
		}
		applied, acked := make(map[*child]int64), int64(0)
		for _, c := range directors {
			for applied[c] == 0 || c == d && acked == 0 {
				switch s := c.await(func(s report) bool { return s.Change == change }); {
				case s.Acked:
					acked = s.At
				case applied[c] == 0:
					applied[c] = s.At
				}
			}
		}
		f.Acked = append(f.Acked, time.Duration(acked-sent))
		last := int64(0)
		for _, at := range applied {
			last = max(last, at)
		}
		f.Kernels = append(f.Kernels, time.Duration(last-acked))
		if n > scaleFullyMeshed {
			continue // the agents are slower than real ones
		}
		last = 0
		for c, size := range sizes {
			for seen := make(map[int]bool); len(seen) < size; {
				s := c.await(func(s report) bool { return s.Change == change && s.Agent > 0 && !seen[s.Agent] })
				seen[s.Agent] = true
				last = max(last, s.At)
			}
		}
		f.Reached = append(f.Reached, time.Duration(last-acked))
	}
	return f
}
