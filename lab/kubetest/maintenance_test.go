//go:build soak

package kubetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// decisionTime is longer than a pod takes to start a takeover or a new generation.
const decisionTime = 20 * time.Second

// pairWith returns a voter together with another one.
func (c *chartRig) pairWith(voter string) []string {
	return []string{voter, slices.DeleteFunc(c.awaitRedundancy(), func(other string) bool { return other == voter })[0]}
}

// cordon cordons some voters, and waits until their directors have moved to spares, which it adds if necessary.
func (c *chartRig) cordon(voters ...string) {
	for len(c.nodes) < 3+len(voters) {
		c.join()
	}
	c.shell("kubectl cordon %s", strings.Join(voters, " "))
	others := slices.DeleteFunc(c.names(), func(node string) bool { return slices.Contains(voters, node) })
	c.awaitVoters(fmt.Sprintf("((%s) ?){3}", strings.Join(others, "|")))
	c.awaitRedundancy()
}

// maintain drains some voters, and reboots them at the same time.
func (c *chartRig) maintain(voters ...string) {
	c.cordon(voters...)
	for _, node := range voters {
		c.powerOff(node)
	}
	c.awaitRedundancy()
	for _, node := range voters {
		c.powerOn(node)
	}
	c.shell("kubectl uncordon %s", strings.Join(voters, " "))
}

// partition disconnects some voters until another one has noticed that.
func (c *chartRig) partition(voters ...string) {
	rest := slices.DeleteFunc(c.awaitRedundancy(), func(node string) bool { return slices.Contains(voters, node) })
	for _, node := range voters {
		c.plug(node, false)
	}
	c.awaitMetric(rest[0], "redundant 0")
	for _, node := range voters {
		c.plug(node, true)
	}
}

// restoreAfterMoves restores a backup from before some directors have moved.
func (c *chartRig) restoreAfterMoves(voters ...string) {
	c.backUp()
	c.cordon(voters...)
	c.shell("kubectl uncordon %s", strings.Join(voters, " "))
	c.restore(func() {})
}

// filterAPIServer sets whether the replies of the API server reach a node.
func (c *chartRig) filterAPIServer(node string, drops bool) {
	rules := "delete table ip cut"
	if drops {
		rules = "add table ip cut; add chain ip cut in { type filter hook input priority 0; }; add rule ip cut in tcp sport 6443 drop"
	}
	c.shell("ip netns exec %s nft '%s'", node, rules)
}

// awaitHolder waits until the only connected node with an active director matches a pattern.
func (c *chartRig) awaitHolder(pattern string) string {
	return c.await("the active directors", "^("+pattern+")$", func() string {
		return strings.Join(slices.DeleteFunc(c.names(), func(node string) bool {
			return !strings.Contains(podGet(c.nodeAddress(node), "/pod/summary"), `"active":true`)
		}), " ")
	})
}

func TestChartFollowsTheAPIServer(t *testing.T) {
	withChartRig(t, 3, func(c *chartRig) {
		c.install(chartDir, currentImage(), "")
		others := func(node string) string { return "k[^" + node[1:] + "]" }
		c.operation("the active director's node is cordoned without a spare", maxPause, func() {
			holder := c.awaitHolder(`k\d`)
			c.shell("kubectl cordon %s", holder)
			c.awaitHolder(others(holder))
			c.awaitVoters("k1 k2 k3")
			c.shell("kubectl uncordon %s", holder)
		})
		c.operation("its pod loses the API server, but its node stays ready", maxPause, func() {
			holder := c.awaitHolder(`k\d`)
			c.filterAPIServer(holder, true)
			c.awaitMetric(holder, "api_server 0")
			c.shell("kubectl create service loadbalancer web --tcp 80")
			c.await("the address of a new Service", `10\.0\.0`, c.kubectl("get service web -n default"))
			c.awaitHolder(others(holder))
			c.filterAPIServer(holder, false)
		})
		c.operation("nothing moves if no pod has it, or if a firewall isolates the pod of the active director", maxPause, func() {
			holder := c.awaitHolder(`k\d`)
			for _, node := range c.names() {
				c.filterAPIServer(node, true)
			}
			for _, node := range c.names() {
				c.awaitMetric(node, "api_server 0")
			}
			time.Sleep(decisionTime)
			c.awaitHolder(holder)
			c.shell(`ip netns exec %s nft 'add table ip host; add chain ip host in { type filter hook input priority 0; }
add rule ip host in ip saddr != 10.0.0.1 drop'`, holder)
			for _, node := range c.names() {
				c.filterAPIServer(node, false)
			}
			time.Sleep(decisionTime)
			c.awaitHolder(holder)
		})
	})
}

func TestChartContinuesWithoutAMajority(t *testing.T) {
	withChartRig(t, 3, func(c *chartRig) {
		c.install(chartDir, currentImage(), "--set without_majority=keep")
		majority := c.pairWith(c.awaitHolder(`k\d`))
		rest := slices.DeleteFunc(c.names(), func(node string) bool { return slices.Contains(majority, node) })[0]
		c.operation("a partition leaves one voter with the API server", outage, func() {
			c.shell("ip link add name br1 up type bridge")
			c.shell("ip -n %[1]s route replace default via 10.0.0.9; ip -6 -n %[1]s route delete default", rest)
			for _, node := range majority {
				c.filterAPIServer(node, true)
				c.shell("ip link set v%s master br1", node)
				c.request("PATCH", nodesPath+"/"+node+"/status", `{"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}`)
			}
			time.Sleep(decisionTime)
			c.awaitVoters("k1 k2 k3") // without its gateway, the node takes its own link for the fault
			c.shell("ip -n %s route replace default via 10.0.0.1", rest)
			c.awaitVoters(rest)
		})
		c.step("the others return without the API server", func() {
			for _, node := range majority {
				c.shell("ip link set v%s master br0", node)
			}
			c.awaitStopped(majority)
			c.awaitHolder(rest)
		})
		readmit := func() {
			for _, node := range majority {
				c.filterAPIServer(node, false)
				c.plug(node, true)
			}
			c.awaitRedundancy()
		}
		c.operation("and then with it", maxPause, readmit)
		c.step("a backup is restored while they cannot see that", func() {
			for _, node := range majority {
				c.filterAPIServer(node, true)
				c.awaitMetric(node, "api_server 0")
			}
			c.powerOff(rest)
			c.editRecord(`.revision = 1 | .generation = 1`)
			c.powerOn(rest)
			c.awaitStopped(majority)
			c.awaitHolder(rest)
		})
		c.operation("and they return to the API server", outage, readmit)
	})
}

// editRecord applies a filter of jq to the record.
func (c *chartRig) editRecord(filter string) {
	c.shell(`kubectl -n drover get secret drover-directors -o json |
  jq '.data.record |= (@base64d | fromjson | %s | tojson | @base64)' | kubectl replace -f -`, filter)
}

// awaitStopped waits until the directors of an earlier generation have stopped. Until then, the address may have two holders briefly.
func (c *chartRig) awaitStopped(nodes []string) {
	const maxOverlaps = 100 // probes of 50 ms
	for _, node := range nodes {
		c.awaitMetric(node, "director 0")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Logf("probes with two replies: %d", len(c.holders))
	if len(c.holders) > maxOverlaps {
		c.Errorf("two holders from %s to %s", c.holders[0], c.holders[len(c.holders)-1])
	}
	c.holders = nil
}
