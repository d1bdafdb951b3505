//go:build bench

package reconcile

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

// The limits for 500 Services on 100 nodes.
const (
	maxSlowdown = 3 // compared with 50 Services on 10 nodes
	maxMiB      = 120
)

// memoryCluster replaces the API server, whose share of the time does not depend on Drover.
type memoryCluster struct {
	mu       sync.Mutex // guards everything below
	services []plan.Service
	nodes    []plan.Node
	ensured  map[plan.Object]bool
	changed  func()
}

func (c *memoryCluster) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
	if c.changed != nil {
		c.changed()
	}
}

func (c *memoryCluster) Identify(context.Context) (string, error) { return "memory", nil }

func (c *memoryCluster) Watch(_ context.Context, _ plan.Settings, changed func()) Snapshot {
	c.change(func() { c.changed = changed })
	return func() ([]plan.Service, []plan.Node, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.Clone(c.services), slices.Clone(c.nodes), nil
	}
}

func (c *memoryCluster) SetStatus(_ context.Context, s plan.Status) error {
	c.change(func() {
		c.services[slices.IndexFunc(c.services, func(x plan.Service) bool { return x.Object == s.Object })].Status = s.Addresses
	})
	return nil
}

func (c *memoryCluster) Record(_ context.Context, e plan.Event) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ensured[e.Object] = c.ensured[e.Object] || e.Reason == plan.Ensured
	return nil
}

// addService adds a Service, and returns a function that reports whether it is served.
func (c *memoryCluster) addService() (served func() bool) {
	ports := []int32{443, 80, 5432}
	s := plan.Service{Object: plan.Object{Namespace: "default", Name: fmt.Sprint("s", len(c.services))}, Managed: true,
		Families: []plan.Family{plan.IPv4}, Ports: []plan.Port{{Protocol: "TCP", Number: ports[len(c.services)%len(ports)]}}}
	c.change(func() { c.services = append(c.services, s) })
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.ensured[s.Object]
	}
}

// addNode adds a Node, and returns its address.
func (c *memoryCluster) addNode() netip.Addr {
	a := netip.AddrFrom4([4]byte{10, 0, 1, byte(len(c.nodes) + 1)})
	c.change(func() {
		c.nodes = append(c.nodes, plan.Node{Object: plan.Object{Name: fmt.Sprint("n", len(c.nodes))}, Selected: true, Internal: []netip.Addr{a}})
	})
	return a
}

// timeNodes returns the median time until the last service in the kernel's table sends connections to a new Node.
func timeNodes(t *testing.T, c *memoryCluster) time.Duration {
	kernel, err := ipvs.Dial(t.Context(), ipvs.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer kernel.Close()
	all, err := kernel.ListServices(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	last := []ipvs.ServiceEntry{slices.MaxFunc(all, func(a, b ipvs.ServiceEntry) int { return a.Key.Compare(b.Key) })}
	return median(t, func() func() bool {
		node := c.addNode()
		return func() (used bool) {
			err := kernel.EachDestination(t.Context(), last, func(_ int, d *ipvs.DestinationEntry) {
				used = used || d.Addr == node && d.Weight > 0
			})
			if err != nil {
				t.Fatal(err)
			}
			return used
		}
	})
}

func shell(t *testing.T, script string) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %.500s", script, err, out)
	}
	return string(out)
}

// median returns the median time that a change takes.
func median(t *testing.T, change func() (done func() bool)) time.Duration {
	var times []time.Duration
	for range 11 {
		time.Sleep(2 * time.Second) // the previous change must not delay this one
		start := time.Now()
		await(t, change())
		times = append(times, time.Since(start).Round(time.Millisecond))
	}
	slices.Sort(times)
	return times[len(times)/2]
}

func await(t *testing.T, done func() bool) {
	t.Helper()
	for end := time.Now().Add(10 * time.Minute); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out")
		}
	}
}

// measure returns the time for one more Service and one more Node, and the director's peak memory including status and explain.
func measure(t *testing.T, services, nodes int) (service, node time.Duration, mib int) {
	dir, programs := t.TempDir(), os.Getenv("DROVER_PROGRAMS")
	socket := filepath.Join(dir, "socket")
	shell(t, fmt.Sprintf("echo '{director: {interface: eth0, socket: %s}, sources: [{name: k8s, addresses: [10.0.4.0/22]}], vips: [], "+
		"services: []}' >%s/director.yaml", socket, dir))
	director := exec.Command(filepath.Join(programs, "drover-director"), "--config", dir+"/director.yaml", "--state-dir", dir,
		"--data-dir", dir)
	conn, err := client.New(client.Config{Directors: []string{socket}})
	if err != nil || director.Start() != nil {
		t.Fatalf("failed to start the director from $DROVER_PROGRAMS: %v", err)
	}
	defer func() { _, _ = director.Process.Signal(os.Interrupt), director.Wait() }()
	peak := func() int {
		status := shell(t, fmt.Sprintf("cat /proc/%d/status", director.Process.Pid))
		kib, _ := strconv.Atoi(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindStringSubmatch(status)[1])
		return kib >> 10
	}
	c := &memoryCluster{ensured: make(map[plan.Object]bool)}
	var served func() bool
	for range services {
		served = c.addService()
	}
	for range nodes {
		c.addNode()
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	start := time.Now()
	go (&Loop{Director: conn, Cluster: c, Source: "k8s", Settings: plan.Settings{HealthPort: 10256}, Log: slog.New(slog.DiscardHandler),
		Connect: func(context.Context, netip.AddrPort) error { return nil }}).Run(ctx)
	await(t, served)
	t.Logf("%d Services on %d nodes: all after %s, %d MiB", services, nodes, time.Since(start).Round(time.Millisecond), peak())
	service, node = median(t, c.addService), timeNodes(t, c)
	t.Logf("one more Service: %s; one more Node: %s; %d MiB", service, node, peak())
	for _, command := range []string{"status", "explain default.s1.tcp-80"} {
		start := time.Now()
		shell(t, fmt.Sprintf("%s/drover --director %s %s", programs, socket, command))
		t.Logf("drover %s: %s, %d MiB", command, time.Since(start).Round(time.Millisecond), peak())
	}
	mib = peak()
	if services < 100 { // the smaller table leaves the CPU to the probes
		exceedProbeLimit(t, c, fmt.Sprintf("%s/drover --director %s status", programs, socket))
	}
	return service, node, mib
}

// exceedProbeLimit adds Services with the policy Local until a status command reports the limit on probes.
func exceedProbeLimit(t *testing.T, c *memoryCluster, status string) {
	const probes = 2100 // per second
	for i := range probes / len(c.nodes) {
		c.addService()
		c.change(func() { c.services[len(c.services)-1].HealthPort = int32(30000 + i) })
	}
	report := regexp.MustCompile(`need \d+ probes per second, and the limit is \d+`)
	await(t, func() bool {
		out, _ := exec.Command("sh", "-c", status).Output() // it is repeated after a timeout
		found := report.Find(out)
		if found != nil {
			t.Logf("drover status: the checks %s", found)
		}
		return found != nil
	})
}

// TestScale needs a kernel with IPVS and a network namespace of its own; "make bench-kubernetes" runs it in the lab's.
func TestScale(t *testing.T) {
	if os.Getenv("NODES") != "" { // the process that has the addresses of the nodes
		l, err := net.Listen("tcp", ":10256")
		if err == nil {
			err = http.Serve(l, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		}
		t.Fatal(err)
	}
	shell(t, `ip netns add nodes; ip link add eth0 type veth peer eth0 netns nodes
		ip link set lo up; ip address add 10.0.0.5/16 dev eth0; ip link set eth0 up; ip -n nodes link set eth0 up
		for n in $(seq 130); do echo "address add 10.0.1.$n/16 dev eth0"; done | ip -n nodes -b -`)
	nodes := exec.CommandContext(t.Context(), "ip", "netns", "exec", "nodes", "env", "NODES=1", os.Args[0], "-test.run=TestScale")
	if err := nodes.Start(); err != nil {
		t.Fatal(err)
	}
	smallService, smallNode, _ := measure(t, 50, 10)
	service, node, mib := measure(t, 500, 100)
	if service > maxSlowdown*smallService || node > maxSlowdown*smallNode || mib > maxMiB {
		t.Errorf("want at most %d times the times of the small cluster, and %d MiB", maxSlowdown, maxMiB)
	}
}
