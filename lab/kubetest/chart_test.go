//go:build soak

package kubetest

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	operationSeed = flag.Uint64("operation-seed", 0, "seed of TestChartOperations; by default, the time")
	operations    = flag.Int("operations", 36, "number of operations in TestChartOperations")
)

// outage is the limit for operations that must interrupt the service.
const outage = time.Hour

func TestChartOperations(t *testing.T) {
	withChartRig(t, 3, func(c *chartRig) {
		seed := cmp.Or(*operationSeed, uint64(time.Now().Unix()))
		c.Logf("-operation-seed %d", seed)
		random, revisions := rand.New(rand.NewPCG(seed, 0)), 1
		kinds := []struct {
			name string
			run  func(voter string)
		}{
			{"replace", func(voter string) { c.join(); c.remove(voter) }},
			{"remove, then add", func(voter string) { c.remove(voter); c.join() }},
			{"add", func(string) { c.join() }},
			{"lose", func(voter string) {
				c.powerOff(voter)
				if len(c.nodes) == 3 {
					c.join()
				}
				c.awaitRedundancy()
				c.remove(voter)
			}},
			{"reboot", func(voter string) { c.powerOff(voter); c.powerOn(voter) }},
			{"upgrade", func(string) {
				revisions++
				c.upgrade(fmt.Sprintf("--set podAnnotations.revision=r%d --server-side=false --force-replace=%t", revisions, random.IntN(2) == 0))
			}},
			{"drain one", func(voter string) { c.maintain(voter) }},
			{"drain two", func(voter string) { c.maintain(c.pairWith(voter)...) }},
			{"partition one", func(voter string) { c.partition(voter) }},
			{"partition two", func(voter string) { c.partition(c.pairWith(voter)...) }},
			{"restore", func(string) { c.restoreAfterMoves(c.awaitRedundancy()[:1+random.IntN(3)]...) }},
			{"roll back", func(string) {
				c.shell("helm rollback drover %d -n drover", 1+random.IntN(revisions))
				revisions++
			}},
		}
		t.Setenv("HELM_MAX_HISTORY", "0")
		c.install(chartDir, currentImage(), "")
		for i := range *operations {
			if i%len(kinds) == 0 {
				random.Shuffle(len(kinds), func(a, b int) { kinds[a], kinds[b] = kinds[b], kinds[a] })
			}
			kind := kinds[i%len(kinds)]
			limit := maxPause
			if kind.name == "partition two" || kind.name == "restore" {
				limit = outage
			}
			c.operation(fmt.Sprint(i+1, " ", kind.name), limit, func() {
				kind.run(c.awaitRedundancy()[random.IntN(3)])
				c.awaitRedundancy()
				c.awaitRollout()
			})
		}
	})
}

func TestChartGrowsAndShrinks(t *testing.T) {
	withChartRig(t, 1, func(c *chartRig) {
		c.install(chartDir, currentImage(), "--set directorAddresses=10.0.0.100-10.0.0.102")
		c.awaitEvent("drover", "NoRedundancy")
		change := func(name string, limit time.Duration, voters string, f func()) {
			c.operation(name, limit, func() {
				f()
				c.awaitVoters(voters)
				c.awaitRollout()
			})
		}
		change("a second node", maxPause, "k1 k2 priority", func() { c.join() })
		change("one of two is replaced", maxPause, "k2 k3 priority", func() { c.remove("k1"); c.join() })
		change("a third node", maxPause, "k2 k3 k4", func() { c.join() })
		change("one of three is deleted", maxPause, "k2- k3 k4", func() { c.remove("k2"); c.awaitMetric("k3", "redundant 0") })
		change("its successor gets its address", maxPause, "k3 k4 k5", func() {
			bare := c.register()
			c.machines.Store(bare, machine{lacksImage: true})
			c.awaitEvent("drover", "no response from k2")
			c.powerOn(bare)
		})
		change("nodes names two", maxPause, "k3 k4 priority", func() { c.upgrade("--set 'nodes={k3,k4}'") })
		change("nodes replaces one of them", maxPause, "k4 k5 priority", func() { c.upgrade("--set 'nodes={k4,k5}'") })
		change("nodes replaces the other", maxPause, "k3 k5 priority", func() { c.upgrade("--set 'nodes={k3,k5}'") })
		change("nodes names another one", maxPause, "k4", func() { c.upgrade("--set 'nodes={k4}'") })
		change("nodes names a deleted one", maxPause, "k4", func() { c.upgrade("--set 'nodes={k1}'"); c.awaitEvent("drover", "nodes lists k1") })
		change("a rollback", maxPause, "k3 k4 k5", func() { c.shell("helm rollback drover 1 -n drover") })
		change("a selector leaves one", outage, "k3", func() {
			c.shell("kubectl label node k3 edge=true")
			c.upgrade("--set nodeSelector.edge=true")
		})
		change("the label moves", maxPause, "k4 k5", func() { c.shell("kubectl label node k4 k5 edge=true; kubectl label node k3 edge-") })
	})
}

func TestChartRecovers(t *testing.T) {
	withChartRig(t, 3, func(c *chartRig) {
		c.install(chartDir, currentImage(), "")
		pods := c.kubectl("get pods -o name")
		c.operation("unusable values", maxPause, func() {
			before := pods()
			c.upgrade("--set 'addresses={10.0.0.128/2,10.9.0.0/28,10.0.0.64/30},lease=2,settings.ranges[0].name=empty,replicas=2'")
			for _, text := range []string{"10.9.0.0/28 is ignored", "invalid values are ignored.*lease", "unknown values: replicas"} {
				c.awaitEvent("drover", text)
			}
			source, _ := output("", "curl", "-s", "--unix-socket", c.path("run-k1/director.sock"), "http://director/v1/sources/k8s")
			c.expect("the source", `"10.0.0.128/28",\s*"10.0.0.64/30"\s*]`, source)
			c.expect("the pods", "^"+before+"$", pods())
			c.shell("kubectl -n drover delete %s", strings.Fields(before)[0])
			c.awaitRollout()
		})
		c.operation("helm template, and a deleted record", maxPause, func() {
			c.shell(`helm template drover %s -n drover --set addresses=10.0.0.128/28,image=%s | kubectl replace -f -
kubectl -n drover delete secret drover-directors`, chartDir, currentImage())
			c.awaitRedundancy()
		})
		c.operation("an unreachable majority is not replaced", outage, func() {
			c.plug("k1", false)
			c.plug("k2", false)
			c.join()
			c.join()
			c.createService("web", "")
			c.awaitEvent("web", "no director serves")
			c.awaitEvent("drover", "NoActiveDirector")
			c.awaitMetric("k4", "serving 0")
			c.awaitVoters("k1 k2 k3")
			c.request("DELETE", servicesPath+"/web", "")
			c.plug("k1", true)
			c.plug("k2", true)
			c.awaitMetric("k4", "redundant 1")
		})
		c.operation("a deleted majority is", outage, func() {
			c.powerOff("k2")
			c.remove("k1")
			c.remove("k2")
			c.awaitVoters("k3 k4 k5")
		})
		c.operation("a backup is restored", outage, func() { c.restoreBackup(func() {}) })
		c.step("and restored with empty disks", func() { c.restoreBackup(func() { c.shell("rm -r %s", c.path("disk-*")) }) })
		c.step("and restored on other nodes", func() {
			c.restoreBackup(func() {
				for _, node := range c.names() {
					c.remove(node)
					c.join()
				}
			})
		})
	})
}

// restoreBackup deletes the objects of the namespace, and creates them again with the metadata that Velero keeps.
func (c *chartRig) restoreBackup(meanwhile func()) {
	c.backUp()
	c.restore(meanwhile)
}

func (c *chartRig) backUp() {
	c.shell(`kubectl -n drover get secrets,configmaps,daemonsets -o json |
  jq '.items[].metadata |= {name, namespace, labels, annotations}' >%s`, c.path("backup"))
}

func (c *chartRig) restore(meanwhile func()) {
	c.shell("kubectl -n drover delete daemonsets,configmaps --all")
	c.await("the pods", "^$", c.kubectl("get pods -o name"))
	c.await("the record", "NotFound", c.kubectl("get secret drover-directors"))
	meanwhile()
	c.shell("kubectl -n drover delete secrets --all; kubectl create -f %s", c.path("backup"))
	c.awaitRollout() // each pod has read the record
	c.awaitRedundancy()
	c.awaitRollout()
}

func TestChartOfFormerRelease(t *testing.T) { testFormerRelease(t, 3, maxPause) }

// The upgrade gives the director standbys, whose pods the rollback ends at once.
func TestChartOfFormerReleaseWithOneDirector(t *testing.T) { testFormerRelease(t, 1, outage) }

func TestChartOfFormerReleaseWithTwoDirectors(t *testing.T) { testFormerRelease(t, 2, outage) }

func testFormerRelease(t *testing.T, directors int, limit time.Duration) {
	withChartRig(t, directors, func(c *chartRig) {
		former := os.Getenv("DROVER_FORMER")
		c.install(former+"/chart", former, "")
		identity := func() string {
			found := regexp.MustCompile(`10\.0\.0\.\d+|/var/lib/drover/[\w-]+`).FindAllString(c.read("run-k1/start.json"), 2)
			return strings.Join(slices.Insert(found, 0, c.read("run-k1/cluster.key")), " ")
		}
		before := identity()
		if directors == 1 {
			c.operation("the new chart with the previous image", limit, func() { c.upgrade(""); c.awaitRollout() })
		}
		for len(c.nodes) <= max(directors, 2) {
			c.join()
		}
		for _, flags := range []string{"--no-hooks", "--server-side=false --force-replace"} { // helm template renders no hook either
			c.operation("upgrade "+flags, limit, func() {
				c.upgrade(flags + " --set image=" + currentImage())
				c.awaitRollout()
				c.awaitRedundancy()
				c.expect("the key, the address and the data directory are kept", "true", fmt.Sprint(identity() == before))
			})
			c.operation("rollback "+flags, limit, func() {
				c.shell("helm rollback drover 1 -n drover %s", flags)
				c.awaitRollout()
				c.await("the pods", fmt.Sprintf(`^(pod/\S+\s*){%d}$`, len(c.nodes)), c.kubectl("get pods -o name"))
				c.expect("the key, the address and the data directory are kept", "true", fmt.Sprint(identity() == before))
			})
		}
	})
}
