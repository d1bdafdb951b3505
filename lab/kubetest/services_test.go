//go:build soak

package kubetest

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"
)

const dualStack = `^10\.0\.0\.\d+ fd00::\w+$`

// awaitServed waits until n requests of the client have the results in a regular expression.
func (r *rig) awaitServed(protocol, address string, n int, pattern string) {
	r.Helper()
	r.Log(r.await(protocol+" "+address, pattern, func() string { return count("client", protocol, address, n) }))
}

// site has the addresses of the Services that the steps of TestServices share.
type site struct {
	*rig
	specification  string
	local, cluster []string
}

// drover-kubernetes serves Services, with the account and the specification from the manual.
func TestServices(t *testing.T) {
	withRig(t, func(r *rig) {
		s := &site{rig: r, specification: example(t, "Addresses")}
		r.startPod("a", "n1")
		r.startPod("b", "n1")
		r.startPod("c", "n2")
		r.installControllers(s.specification, "api_servers: [10.0.0.1:6444, 10.0.0.1:6443]\n") // nothing listens on the first
		r.kubectl(example(t, "A Service"), "apply", "-f", "-")
		r.awaitAddresses("web", ".")
		r.request("DELETE", servicesPath+"/web", "")
		s.local, s.cluster = s.create("local", "Local", "a", "b", "c"), s.create("cluster", "Cluster", "a")
		r.awaitWeights(s.local[0], "2 1")
		r.awaitServed("tcp", s.cluster[0], 4, `^a<\S+=2 a<\S+=2$`) // both kube-proxies know the address

		r.step("both policies, protocols and families", s.servesClients)
		r.step("requested, taken and freed addresses", s.allocatesAddresses)
		r.step("takeover from a speaker", s.takesOverFromSpeaker)
		r.step("other classes and types", s.ignoresOthers)
		r.step("session affinity", s.keepsAffinity)
		r.step("a node without pods", s.explainsIdleNode)
		r.step("nodes that leave or are out of reach", s.drainsNodes)
		r.step("cordoned and unready nodes", s.followsNodeStates)
		r.step("rolling replacement", s.replacesPods)
		r.step("restart of kube-proxy", s.restartsKubeProxy)
		r.step("changes of the specification", s.changesSpecification)
		r.step("a director that is a node", s.refusesDirectorOnNode)
		r.step("failover without the API server", s.failsOverWithoutAPIServer)
	})
}

func (s *site) create(name, policy string, pods ...string) []string {
	s.setEndpoints(name, pods...)
	start := time.Now()
	s.createService(name, "externalTrafficPolicy: "+policy)
	addresses := s.awaitAddresses(name, dualStack)
	took := time.Since(start).Round(time.Millisecond)
	s.Logf("%s has %v after %s", name, addresses, took)
	if took > 15*time.Second { // the target is 2 s on a machine that is not busy
		s.Errorf("the controller did not react to %s before its periodic pass", name)
	}
	return addresses
}

func (s *site) servesClients() {
	for i, client := range []string{"198.51.100.2", "2001:db8::2"} {
		for _, protocol := range []string{"tcp", "udp"} {
			s.awaitServed(protocol, s.local[i], 90, fmt.Sprintf(`^a<%[1]s=\d+ b<%[1]s=\d+ c<%[1]s=30$`, client))
			s.awaitServed(protocol, s.cluster[i], 24, `^a<\S+=12 a<\S+=12$`)
		}
	}
	s.awaitDescription("service", "local", "Normal +EnsuredLoadBalancer")
	s.await("verdict", "healthy", func() string { return s.drover("d1", "status", "--check") })
}

func (s *site) allocatesAddresses() {
	s.shell("ip -n witness address add 10.0.0.140/24 dev eth0")
	s.createService("squatted", "loadBalancerIP: 10.0.0.140")
	s.awaitDescription("service", "squatted", "Warning +SyncLoadBalancerFailed.*10.0.0.140 is used by another host")
	first := s.create("first", "Cluster", "a")
	s.setEndpoints("second", "c")
	s.createService("second", "loadBalancerIP: "+first[0])
	s.awaitDescription("service", "second", "Warning +SyncLoadBalancerFailed.*is used by Service default/first")
	s.expect("pending Services", "^$", s.statuses()["second"]+s.statuses()["squatted"])
	s.request("DELETE", servicesPath+"/squatted", "")
	s.request("DELETE", servicesPath+"/first", "")
	s.awaitAddresses("second", "^"+first[0]+" ")
	s.awaitServed("tcp", first[0], 4, `^(c<\S+ ?)+$`)
	s.request("PATCH", servicesPath+"/second", `{"spec": {"loadBalancerIP": null},
		"metadata": {"annotations": {"drover-lb.github.io/addresses": "10.0.0.141, fd00::141"}}}`)
	s.awaitAddresses("second", "^10.0.0.141 fd00::141$")
	s.awaitServed("tcp", "fd00::141", 4, `^(c<\S+ ?)+$`)
	s.request("DELETE", servicesPath+"/second", "")
	s.awaitReleased("10.0.0.141")
}

func (s *site) awaitReleased(address string) {
	s.await("the address on d1", "^$", func() string { return s.guest("ip -n d1 address show to " + address) })
	s.awaitWeights(address, "")
}

func (s *site) ignoresOthers() {
	for name, class := range map[string]string{"foreign": `"example.org/other"`, "classless": "null"} {
		s.request("POST", servicesPath, fmt.Sprintf(`{"metadata": {"name": %q},
			"spec": {"type": "LoadBalancer", "loadBalancerClass": %s, "ports": [{"port": 80}]}}`, name, class))
	}
	s.publish("foreign", "10.0.0.142")
	retyped := s.create("retyped", "Cluster", "a")
	s.request("PATCH", servicesPath+"/retyped", `{"spec": {"type": "ClusterIP"}}`)
	s.awaitReleased(retyped[0])
	statuses := s.statuses()
	s.expect("statuses", "^10.0.0.142$", statuses["foreign"]+statuses["classless"]+statuses["retyped"])
}

func (s *site) keepsAffinity() {
	s.setEndpoints("sticky", "a", "c")
	s.createService("sticky", "externalTrafficPolicy: Local, sessionAffinity: ClientIP")
	address := s.awaitAddresses("sticky", dualStack)[0]
	s.awaitWeights(address, "1 1")
	pod := s.await("one pod", `^[ac]<\S+=12$`, func() string { return count("client", "tcp", address, 12) })[:1]
	other := map[string]string{"a": "c", "c": "a"}[pod]
	s.setEndpoints("sticky", other)
	s.awaitServed("tcp", address, 12, "^"+other+`<\S+=12$`)
	s.request("DELETE", servicesPath+"/sticky", "")
	s.awaitReleased(address)
}

func (s *site) explainsIdleNode() {
	s.setEndpoints("local", "a", "b")
	s.awaitWeights(s.local[0], "2 0")
	s.expect("drover explain", "(?s)default.local.tcp-80.*is idle", s.drover("d1", "explain", "n2"))
	s.await("verdict", "healthy", func() string { return s.drover("d1", "status", "--check") })
	s.setEndpoints("local", "a", "b", "c")
	s.awaitWeights(s.local[0], "2 1")
}

func (s *site) drainsNodes() {
	const label = `{"metadata": {"labels": {"node.kubernetes.io/exclude-from-external-load-balancers": %q}}}`
	for _, change := range [][2]string{
		{fmt.Sprintf(label, ""), fmt.Sprintf(label, "false")},
		{`{"spec": {"taints": [{"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"}]}}`, `{"spec": {"taints": null}}`},
	} {
		streams := s.startStreams(s.local[0], 6)
		s.request("PATCH", nodesPath+"/n2", change[0])
		s.awaitWeights(s.local[0], "2 0")
		s.expect("drover explain", "- is drain(ing|ed)", s.drover("d1", "explain", "n2"))
		s.expect("connections", `^([ab]:alive=\d+ )+c:alive=2$`, streams.stop())
		s.request("PATCH", nodesPath+"/n2", change[1])
		s.awaitWeights(s.local[0], "2 1")
	}
	s.addNode("far", "203.0.113.1")
	s.awaitDescription("node", "far", "LoadBalancerNodeSkipped.*203.0.113.1 is not in a subnet")
	s.request("DELETE", nodesPath+"/far", "")
}

// followsNodeStates changes what Kubernetes says about nodes whose kube-proxies remain healthy.
func (s *site) followsNodeStates() {
	const (
		cordon    = `{"spec": {"unschedulable": %t}}`
		condition = `{"status": {"conditions": [{"type": "Ready", "status": %q}, {"type": "NetworkUnavailable", "status": %q}]}}`
		label     = `{"metadata": {"labels": {"node.kubernetes.io/exclude-from-external-load-balancers": %q}}}`
	)
	expect := func(cluster, local string) {
		s.Helper()
		s.awaitWeights(s.cluster[0], cluster)
		s.awaitWeights(s.local[0], local)
	}
	load, streams := s.startLoad(s.cluster[0]), s.startStreams(s.cluster[0], 4)
	s.request("PATCH", nodesPath+"/n2", fmt.Sprintf(cordon, true))
	expect("1 0", "2 1")
	s.request("PATCH", nodesPath+"/n1/status", fmt.Sprintf(condition, "Unknown", "False"))
	expect("1 1", "0 1") // no other node would remain for the policy Cluster
	s.request("PATCH", nodesPath+"/n2", fmt.Sprintf(cordon, false))
	expect("0 1", "0 1")
	s.request("PATCH", nodesPath+"/n1/status", fmt.Sprintf(condition, "True", "False"))
	s.request("PATCH", nodesPath+"/n2/status", fmt.Sprintf(condition, "True", "True"))
	expect("1 0", "2 0")
	s.request("PATCH", nodesPath+"/n2/status", fmt.Sprintf(condition, "True", "False"))
	expect("1 1", "2 1")
	s.expect("requests", noFailures, load.stop())
	s.expect("connections", `^a:alive=4$`, streams.stop())
	for node := range nodes {
		s.request("PATCH", nodesPath+"/"+node, fmt.Sprintf(label, ""))
	}
	s.awaitDescription("service", "cluster", "UnAvailableLoadBalancer.*excluded from load balancers")
	for node := range nodes {
		s.request("PATCH", nodesPath+"/"+node, fmt.Sprintf(label, "false"))
	}
	expect("1 1", "2 1")
}

// replacesPods moves all pods to n1 and then replaces them, like a Deployment with maxSurge 1 whose pods have a grace period.
func (s *site) replacesPods() {
	const gracePeriod = 3 * time.Second
	writes, pods := s.sourceWrites(), []string{"c", "a", "b"}
	loads := []*traffic{s.startLoad(s.local[0]), s.startLoad(s.local[1]), s.startLoad(s.cluster[0])}
	set := func(pods ...string) {
		s.setEndpoints("local", pods...)
		s.setEndpoints("cluster", pods...)
	}
	for _, next := range [][2]string{{"d", "n1"}, {"e", "n1"}, {"f", "n2"}} {
		s.startPod(next[0], next[1])
		old := pods[0]
		pods = append(pods[1:], next[0])
		set(append([]string{old + "-"}, pods...)...)
		time.Sleep(gracePeriod)
		set(pods...)
		s.removePod(old)
	}
	s.awaitWeights(s.local[0], "2 1")
	for _, load := range loads {
		s.expect("requests", noFailures, load.stop())
	}
	s.expect("writes of the source", "^0$", fmt.Sprint(s.sourceWrites()-writes))
}

// restartsKubeProxy restarts it on the only node with pods. These pods stay: in nftables mode, kube-proxy 1.34.3 leaves the chain of an
// endpoint empty if that is removed just before a restart and then returns.
func (s *site) restartsKubeProxy() {
	s.setEndpoints("local", "d", "e")
	s.awaitWeights(s.local[0], "2 0")
	load, streams := s.startLoad(s.local[0]), s.startStreams(s.local[0], 4)
	s.kill("n1")
	s.await("drover explain", "refused", func() string { return s.drover("d1", "explain", "n1") })
	s.startKubeProxy("n1")
	s.await("verdict", "healthy", func() string { return s.drover("d1", "status", "--check") })
	s.setEndpoints("local", "d", "e", "f")
	s.awaitWeights(s.local[0], "2 1")
	s.expect("requests", noFailures, load.stop())
	s.expect("connections", `^([de]:alive=\d ?)+$`, streams.stop())
}

func (s *site) changesSpecification() {
	load, streams := s.startLoad(s.local[0]), s.startStreams(s.local[0], 6)
	s.apply(strings.Replace(s.specification, "vips: []", "vips: [10.0.0.100]", 1))
	s.expect("rollback", "2 of 2", s.drover("d1", "rollback"))
	s.expect("requests", noFailures, load.stop())
	s.expect("connections", `^(.:alive=\d+ ?)+$`, streams.stop())
}

func (s *site) refusesDirectorOnNode() {
	s.addNode("d2", "10.0.0.6")
	s.awaitDescription("service", "local", "node d2 has the address of a director.*kube-proxy")
	s.awaitServed("tcp", s.local[0], 3, `^([def]<\S+ ?)+$`)
	s.request("DELETE", nodesPath+"/d2", "")
}

func (s *site) failsOverWithoutAPIServer() {
	s.promote("d1")
	before, statuses := s.source("d2"), s.statuses()
	s.await("source", "(?s)default.cluster.udp-80.v6.*default.local", func() string { return before })
	streams := s.startStreams(s.local[0], 12)
	s.awaitSynchronised("d2", s.local[0], streams)
	s.kill("api")
	s.killDaemon("d1")
	s.await("log of the successor", "cannot read from the API server", func() string { return s.read("k2.log") })
	s.awaitServed("tcp", s.local[0], 24, `^d<\S+ e<\S+ f<\S+=8$`)
	s.awaitServed("udp", s.cluster[1], 4, `^([def]<\S+ ?)+$`)
	if after := s.source("d2"); after != before {
		s.Errorf("the source has changed from\n%s\nto\n%s", before, after)
	}
	s.startAPIServer()
	s.awaitAPIServer()
	s.createService("later", "externalTrafficPolicy: Cluster")
	statuses["later"] = strings.Join(s.awaitAddresses("later", dualStack), " ")
	if after := s.statuses(); !maps.Equal(after, statuses) {
		s.Errorf("the statuses have changed from %v to %v", statuses, after)
	}
	s.expect("connections", `^(.:alive=\d+ ?)+$`, streams.stop())
}
