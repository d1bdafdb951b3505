//go:build soak && bench

package kubetest

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// The limits for 500 Services on 100 nodes.
const (
	maxSlowdown = 3 // compared with 50 Services on 10 nodes
	maxMiB      = 120
)

var localEvery = flag.Int("local-every", 10, "TestScale ends with the policy Local for every Nth Service")

// envObserver is set in the process that reads the table of d1.
const envObserver = "DROVER_KUBETEST_OBSERVER"

// observeTable responds to /VIP/NODE/USED once the service at VIP sends connections to that node, or no longer does. A command for each
// query would take longer than the changes that are measured.
func observeTable(t *testing.T) {
	kernel, err := ipvs.Dial(t.Context(), ipvs.Config{})
	if err != nil {
		t.Fatal(err)
	}
	http.HandleFunc("/{vip}/{node}/{used}", func(_ http.ResponseWriter, q *http.Request) {
		vip, node := netip.MustParseAddrPort(q.PathValue("vip")), netip.MustParseAddr(q.PathValue("node"))
		var s ipvs.ServiceEntry
		s.Key = ipvs.Key{Family: ipvs.IPv4, Protocol: ipvs.TCP, Addr: vip.Addr(), Port: vip.Port()}
		for ; q.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
			used := false
			err := kernel.EachDestination(q.Context(), []ipvs.ServiceEntry{s}, func(_ int, d *ipvs.DestinationEntry) {
				used = used || d.Addr == node && d.Weight > 0
			})
			if err == nil && strconv.FormatBool(used) == q.PathValue("used") {
				return
			}
		}
	})
	t.Fatal(http.ListenAndServe(":1100", nil))
}

// largeCluster is a rig whose additional Nodes are further addresses of n1.
type largeCluster struct {
	*rig
	services, nodes int            // that were added
	last            netip.AddrPort // of the newest Service, which is the last one in the kernel's table
	local           bool           // new Services have the policy Local
}

func nodeAddress(n int) string { return fmt.Sprint("10.0.1.", n) }

func (c *largeCluster) growServices() {
	n, ports := c.services, []uint16{443, 80, 5432}
	c.services++
	c.last = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(4 + n/250), byte(1 + n%250)}), ports[n%len(ports)])
	policy := "Cluster"
	if c.local {
		policy = "Local"
		c.addEndpoint(n)
	}
	c.request("POST", servicesPath, fmt.Sprintf(`{"metadata": {"name": "s%d"}, "spec": {"type": "LoadBalancer", "loadBalancerIP": %q,
		"allocateLoadBalancerNodePorts": false, "externalTrafficPolicy": %q, "ports": [{"port": %d}]}}`, n, c.last.Addr(), policy, c.last.Port()))
}

// addEndpoint gives a Service a pod on n2. With the policy Local, all other Nodes are idle.
func (c *largeCluster) addEndpoint(service int) {
	c.request("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", fmt.Sprintf(`{"addressType": "IPv4",
		"metadata": {"name": "s%[1]d", "labels": {"kubernetes.io/service-name": "s%[1]d"}},
		"ports": [{"name": "", "port": 80}], "endpoints": [{"addresses": ["10.244.1.2"], "nodeName": "n2"}]}`, service))
}

func (c *largeCluster) growNodes() {
	c.nodes++
	c.addNode(fmt.Sprint("x", c.nodes), nodeAddress(c.nodes))
}

// awaitUse waits until the newest Service uses the newest Node, or no longer does. With the policy Local, that is the Node of its pod.
func (c *largeCluster) awaitUse(used bool) {
	node := nodeAddress(c.nodes)
	if c.local {
		node = fmt.Sprint("10.0.0.", nodes["n2"])
	}
	client := http.Client{Timeout: patience}
	response, err := client.Get(fmt.Sprintf("http://10.0.0.%d:1100/%s/%s/%t", directors["d1"], c.last, node, used))
	c.must(err)
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		c.Fatalf("the observer responds with %s: %s", response.Status, text)
	}
}

// series is a number of changes, with a pause before each.
type series struct {
	changes int
	pause   time.Duration
}

var (
	// In separate changes, both directors have listed their tables at the tick after the previous one.
	separate = series{11, spec.DefaultReconcileInterval + time.Second}
	burst    = series{11, 500 * time.Millisecond}
	few      = series{5, 2 * time.Second}
)

// median returns the median time from a request to the API server until the active director's kernel has the change.
func (c *largeCluster) median(s series, change func()) time.Duration {
	var times []time.Duration
	for range s.changes {
		time.Sleep(s.pause)
		start := time.Now()
		change()
		c.awaitUse(true)
		times = append(times, time.Since(start).Round(time.Millisecond))
	}
	slices.Sort(times)
	c.Log(times)
	return times[len(times)/2]
}

// measure grows the cluster to a size, and returns the times for one more Service and one more Node.
func (c *largeCluster) measure(services, allNodes int) (service, node time.Duration) {
	for c.nodes+len(nodes) < allNodes {
		c.growNodes()
	}
	for c.services < services {
		c.growServices()
	}
	c.await("Services with an address", fmt.Sprintf("^%d$", services), func() string { return strconv.Itoa(len(c.statuses())) })
	c.awaitUse(true)
	service, node = c.median(separate, c.growServices), c.median(separate, c.growNodes)
	c.Logf("%d Services on %d nodes: one more Service: %s; one more Node: %s", services, allNodes, service, node)
	c.Logf("one more Node in a burst: %s", c.median(burst, c.growNodes))
	return service, node
}

// measureLocal gives a share of the Services the policy Local. Their checks reach the limit on probes, which is more than the emulated CPU
// can run, so the times have no limits.
func (c *largeCluster) measureLocal() {
	for n := 10; n < c.services-1; n += *localEvery { // the newest shows when a Node is in use
		c.addEndpoint(n)
		c.request("PATCH", fmt.Sprint(servicesPath, "/s", n), `{"spec": {"externalTrafficPolicy": "Local"}}`)
	}
	c.awaitWeights("10.0.4.11", "0 1( 0)+") // of s10, which has port 80
	node := c.median(few, c.growNodes)
	c.local = true
	c.Logf("with Local for 1 in %d: one more such Service: %s; one more Node: %s", *localEvery, c.median(few, c.growServices), node)
	c.timed("d1", "the limit is", "status")
}

// timed logs how long a command takes, whose output must match a regular expression.
func (c *largeCluster) timed(director, pattern, command string, args ...string) {
	c.Helper()
	start := time.Now()
	out := c.drover(director, command, args...)
	c.Logf("drover %s on %s: %s", strings.Join(append([]string{command}, args...), " "), director,
		time.Since(start).Round(time.Millisecond))
	if !regexp.MustCompile(pattern).MatchString(out) {
		c.Errorf("want %s, got %.500s", pattern, out)
	}
}

func (c *largeCluster) checkMemory() {
	for director := range directors {
		kib, err := strconv.Atoi(c.guest("grep VmHWM /proc/$(cat /run/" + director + ".pid)/status | tr -dc 0-9"))
		c.must(err)
		c.Logf("peak memory of %s: %d MiB", director, kib>>10)
		if kib>>10 > maxMiB {
			c.Errorf("want at most %d MiB", maxMiB)
		}
	}
}

// TestScale runs in "make bench-kubernetes".
//
//test:bench-kubernetes
func TestScale(t *testing.T) {
	if os.Getenv(envObserver) != "" {
		observeTable(t)
	}
	withRig(t, func(r *rig) {
		r.guest(r.daemonScript("observer", "d1", "env "+envObserver+"=1 "+os.Args[0]+" -test.run=TestScale"))
		r.shell(`for n in $(seq 130); do echo "address add 10.0.1.$n/21 dev eth0"; done | ip -n n1 -batch -`)
		r.installControllers("sources: [{name: k8s, addresses: [10.0.4.0/22]}]\nvips: []\nservices: []", "default: true\n")
		c := &largeCluster{rig: r}
		smallService, smallNode := c.measure(50, 10)
		if service, node := c.measure(500, 100); service > maxSlowdown*smallService || node > maxSlowdown*smallNode {
			t.Errorf("want at most %d times the times of the small cluster", maxSlowdown)
		}

		r.shell("ip -n n1 address del %s/21 dev eth0", nodeAddress(c.nodes))
		c.awaitUse(false)
		failed := fmt.Sprint("x", c.nodes)
		c.timed("d1", "1 real server out", "status")
		c.timed("d2", "1 real server out", "status")
		c.timed("d1", "is in, served by d1", "explain", "default.s1.tcp-80")
		c.timed("d1", `likewise out for \d{3} more services`, "explain", failed)
		r.expect("warnings about the node", `^\d$`, strconv.Itoa(strings.Count(r.read("d1.log"), failed+" is down")))
		c.checkMemory()

		c.measureLocal()
		c.checkMemory()
	})
}
