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
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

// memoryCluster replaces the API server.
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
	s := plan.Service{Object: plan.Object{Namespace: "default", Name: fmt.Sprint("s", len(c.services))}, Managed: true,
		Families: []plan.Family{plan.IPv4}, Ports: []plan.Port{{Protocol: "TCP", Number: 80}}}
	c.change(func() { c.services = append(c.services, s) })
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.ensured[s.Object]
	}
}

func (c *memoryCluster) addNode() {
	a := netip.AddrFrom4([4]byte{10, 0, 1, byte(len(c.nodes) + 1)})
	c.change(func() {
		c.nodes = append(c.nodes, plan.Node{Object: plan.Object{Name: fmt.Sprint("n", len(c.nodes))}, Selected: true, Internal: []netip.Addr{a}})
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

func await(t *testing.T, done func() bool) {
	t.Helper()
	for end := time.Now().Add(10 * time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out")
		}
	}
}

// runCluster serves some Services on some nodes, and then exceeds the limit on probes.
func runCluster(t *testing.T, services, nodes int) {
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
	go (&Loop{Director: conn, Cluster: c, Source: "k8s", Settings: plan.Settings{HealthPort: 10256}, Log: slog.New(slog.DiscardHandler),
		Connect: func(context.Context, netip.AddrPort) error { return nil }}).Run(ctx)
	await(t, served)
	exceedProbeLimit(t, c, fmt.Sprintf("%s/drover --director %s status", programs, socket))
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

// TestProbeLimit needs a kernel with IPVS and a network namespace of its own; "make bench-kubernetes" runs it in the lab's.
func TestProbeLimit(t *testing.T) {
	if os.Getenv("NODES") != "" { // the process that has the addresses of the nodes
		l, err := net.Listen("tcp", ":10256")
		if err == nil {
			err = http.Serve(l, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		}
		t.Fatal(err)
	}
	shell(t, `ip netns add nodes; ip link add eth0 type veth peer eth0 netns nodes
		ip link set lo up; ip address add 10.0.0.5/16 dev eth0; ip link set eth0 up; ip -n nodes link set eth0 up
		for n in $(seq 10); do echo "address add 10.0.1.$n/16 dev eth0"; done | ip -n nodes -b -`)
	nodes := exec.CommandContext(t.Context(), "ip", "netns", "exec", "nodes", "env", "NODES=1", os.Args[0], "-test.run=TestProbeLimit")
	if err := nodes.Start(); err != nil {
		t.Fatal(err)
	}
	runCluster(t, 50, 10)
}
