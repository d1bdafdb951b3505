//go:build soak

package kubetest

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/arp"
)

const (
	chartDir = "../../kubernetes/chart"
	// floatingAddress needs no IPVS. Only the stored specification has it, so it also shows that this survives.
	floatingAddress = "10.0.0.200"
	maxPause        = 10 * time.Second
)

// chartRig is a cluster that runs the chart.
type chartRig struct {
	*rig
	kubelets
	nodes map[string]int // the last number of the address of each Node
	added int

	mu       sync.Mutex // guards what follows
	answered time.Time
	pause    time.Duration // the longest since the operation began
	holders  []string      // overlaps since the operation began
}

func withChartRig(t *testing.T, nodes int, scenario func(*chartRig)) {
	withNetwork(t, func(r *rig) {
		r.startEtcd()
		r.startAPIServer()
		r.awaitAPIServer()
		t.Setenv("KUBECONFIG", r.path("kubeconfig"))
		t.Setenv("PATH", os.Getenv("KUBE")+":"+os.Getenv("PATH"))
		r.start("manager", "kube-controller-manager", "--kubeconfig="+r.path("kubeconfig"), "--leader-elect=false", "--secure-port=0",
			"--controllers=daemonset,garbagecollector")
		c := &chartRig{rig: r, kubelets: kubelets{api: &r.api, dir: r.dir}, nodes: make(map[string]int)}
		go c.run()
		for range nodes {
			c.join()
		}
		scenario(c)
	})
}

func currentImage() string { return filepath.Dir(os.Getenv("DROVER")) }

// install installs a chart, adds the floating address, and starts to observe that.
func (c *chartRig) install(chart, image, flags string) {
	c.shell("helm install drover %s -n drover --create-namespace --set addresses=10.0.0.128/28,image=%s %s", chart, image, flags)
	c.awaitRollout()
	c.shell(`export DROVER_DIRECTOR=$(ls %s | head -1)
echo '{sources: [{name: k8s, addresses: [10.0.0.128/28]}], vips: [%s], services: []}' | $DROVER apply --force -f -`,
		c.path("run-*/director.sock"), floatingAddress)
	c.answered = time.Now()
	go c.observe()
}

func (c *chartRig) upgrade(flags string) {
	c.shell("helm upgrade drover %s -n drover --reuse-values %s", chartDir, flags)
}

// observe asks for the floating address until the test ends. During a handover, one probe can get the replies of two directors.
func (c *chartRig) observe() {
	for overlapped := false; c.top.Context().Err() == nil; {
		result, err := new(arp.Prober).Probe(c.top.Context(), "br0", netip.MustParseAddr(floatingAddress), 50*time.Millisecond)
		c.mu.Lock()
		c.pause = max(c.pause, time.Since(c.answered))
		if err == nil && len(result.Answers) > 0 {
			c.answered = time.Now()
		}
		overlaps := err == nil && len(result.Answers) > 1
		if overlapped && overlaps {
			c.holders = append(c.holders, fmt.Sprint(time.Now().Format(time.TimeOnly), result.Answers))
		}
		overlapped = overlaps
		c.mu.Unlock()
	}
}

// operation is a step that must give the floating address neither two holders, nor a pause above a limit.
func (c *chartRig) operation(name string, limit time.Duration, f func()) {
	c.step(name, func() {
		f()
		end := time.Now()
		c.await("the floating address answers", "true", func() string {
			c.mu.Lock()
			defer c.mu.Unlock()
			return fmt.Sprint(c.answered.After(end))
		})
		c.mu.Lock()
		defer c.mu.Unlock()
		c.Logf("%s: the longest pause was %.1f s", end.Format(time.TimeOnly), c.pause.Seconds())
		if c.pause > limit || len(c.holders) > 0 {
			c.Errorf("the limit is %s; two holders: %v", limit, c.holders)
		}
		c.pause, c.holders = 0, nil
	})
}

func (c *chartRig) names() []string { return slices.Sorted(maps.Keys(c.nodes)) }

func (c *chartRig) nodeAddress(node string) string { return fmt.Sprint("10.0.0.", c.nodes[node]) }

// join adds a node with a new name.
func (c *chartRig) join() string {
	node := c.register()
	c.powerOn(node)
	return node
}

func (c *chartRig) register() string {
	c.added++
	node := fmt.Sprint("k", c.added)
	c.nodes[node] = 20 + c.added
	c.shell("%s", hostScript(node, c.nodes[node]))
	c.addNode(node, c.nodeAddress(node))
	return node
}

// plug connects or disconnects a node.
func (c *chartRig) plug(node string, connected bool) {
	master, ready := "nomaster", "Unknown"
	if connected {
		master, ready = "master br0", "True"
	}
	c.shell("ip link set v%s %s", node, master)
	c.request("PATCH", nodesPath+"/"+node+"/status", fmt.Sprintf(`{"status": {"conditions": [{"type": "Ready", "status": %q}]}}`, ready))
}

func (c *chartRig) powerOn(node string) {
	c.plug(node, true)
	c.machines.Store(node, machine{address: c.nodeAddress(node), bootID: rand.Text()})
}

func (c *chartRig) powerOff(node string) {
	c.plug(node, false)
	c.machines.Delete(node)
	c.await("the pod on "+node+" is ready", "^(False|)$", c.kubectl(
		"get pods -o jsonpath={..conditions[0].status} --field-selector spec.nodeName="+node))
}

func (c *chartRig) remove(node string) {
	c.powerOff(node)
	c.request("DELETE", nodesPath+"/"+node, "")
	c.request("DELETE", chartNamespace+"/pods?gracePeriodSeconds=0&fieldSelector=spec.nodeName="+node, "")
	delete(c.nodes, node)
}

// kubectl returns a function that returns the output of a command.
func (c *chartRig) kubectl(args string) func() string {
	return func() string {
		out, _ := output("", strings.Fields("kubectl -n drover "+args)...) // has the error too
		return out
	}
}

func (c *chartRig) awaitRollout() {
	if out, err := exec.Command("kubectl", "-n", "drover", "rollout", "status", "ds/drover", "--timeout=4m").CombinedOutput(); err != nil {
		for _, node := range c.names() {
			c.Log(node, podGet(c.nodeAddress(node), "/pod/readyz"))
		}
		c.Fatalf("%v: %s", err, out)
	}
}

func (c *chartRig) awaitEvent(object, pattern string) {
	c.await("the events of "+object, pattern, func() string {
		return c.request("GET", "/api/v1/events?fieldSelector=involvedObject.name="+object, "")
	})
}

func (c *chartRig) awaitMetric(node, line string) {
	c.await("the metrics of "+node, "(?m)^drover_kubernetes_"+line+"$", func() string { return podGet(c.nodeAddress(node), "/metrics") })
}

// awaitVoters waits until a change is complete, and the voters match a pattern such as "k1 k2 priority". Those that are off have a "-".
func (c *chartRig) awaitVoters(pattern string) []string {
	c.Helper()
	return strings.Fields(c.await("the voters", "^("+pattern+")$", func() string {
		var secret struct{ Data map[string][]byte }
		var r struct {
			Voters   []string
			InForce  []string `json:"in_force"`
			Priority bool
		}
		err := c.rig.api.decode("GET", chartNamespace+"/secrets/drover-directors", "", &secret)
		if err != nil || json.Unmarshal(secret.Data["record"], &r) != nil || !slices.Equal(r.Voters, r.InForce) {
			return fmt.Sprintf("%v: %s", err, secret.Data["record"])
		}
		for i, node := range r.Voters {
			if _, on := c.machines.Load(node); !on {
				r.Voters[i] += "-"
			}
		}
		return strings.Join(r.Voters, " ") + map[bool]string{true: " priority"}[r.Priority]
	}))
}

// awaitRedundancy waits for three voters that run.
func (c *chartRig) awaitRedundancy() []string {
	voters := c.awaitVoters(`\w+ \w+ k\d+`)
	for _, node := range voters {
		c.awaitMetric(node, "redundant 1")
	}
	return voters
}
