//go:build soak

package kubetest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The chart serves through IPVS, kube-proxy and a VXLAN overlay, and reports when it cannot. testdata/overlay.sh describes the nodes.
func TestChartOnAnOverlay(t *testing.T) {
	const local, cluster = "10.0.0.130", "10.0.0.131"
	withNetwork(t, func(r *rig) {
		c := startOverlay(r)
		allPods := func(line string) {
			for _, node := range c.names() {
				c.awaitMetric(node, line)
			}
		}
		newPodsBecomeReady := func() {
			for _, node := range c.names() {
				c.killDaemon(node + "-controller") // it stays ready once it has been
			}
			for _, node := range c.names() {
				c.await("the readiness of "+node, "^ok", func() string { return podGet(c.nodeAddress(node), "/pod/readyz") })
			}
		}
		c.step("without Services, a kernel without IPVS raises no alert", func() {
			c.awaitVoters("k1 k2 k3")
			allPods("redundant 1")
		})
		c.step("a pod on a bridge reports that it lacks nftables", func() {
			c.awaitEvent("drover", "on a bridge .*load the modules nf_tables and nft_ct")
			c.guest("modprobe -a nf_tables nft_ct")
			allPods("problems 0")
		})
		c.step("with Services, a kernel without IPVS raises an alert", func() {
			c.exposePods("local", local, "Local", 1, 2, 3)
			c.exposePods("cluster", cluster, "Cluster", 3)
			allPods("serving 0")
			c.awaitEvent("drover", "lacks the kernel module ip_vs:")
			newPodsBecomeReady()
		})
		c.step("and so does a missing scheduler", func() {
			c.guest("modprobe ip_vs")
			c.awaitEvent("local", "cannot program 10.0.0.130.*ip_vs_wrr")
			allPods("serving 0")
			newPodsBecomeReady()
			if events := c.request("GET", "/api/v1/events", ""); strings.Contains(events, "EnsuredLoadBalancer") {
				c.Fatalf("a Service is reported as served: %s", events)
			}
		})
		c.step("the directors recover once it is loaded", func() {
			c.guest("modprobe ip_vs_wrr")
			c.awaitEvent("local", "EnsuredLoadBalancer")
			allPods("redundant 1")
		})
		c.step("a director on a bridge gets its packets", func() {
			c.await("promote", "k1 is (already )?active", func() string { return c.guest("chroot /run/k1 /usr/sbin/drover promote k1") })
			c.await("the policy Local", `^p1<198.51.100.2=\d p2<198.51.100.2=\d p3<198.51.100.2=\d$`,
				func() string { return count("client", "tcp", local, 9) })
			// The pod sees the node that the director has chosen; k1 and k2 have their overlay addresses.
			c.await("the policy Cluster", `^p3<10.244.1.0=\d p3<10.244.2.0=\d p3<10.244.3.1=\d$`,
				func() string { return count("client", "tcp", cluster, 9) })
		})
		c.step("a cordon breaks no connection", func() {
			locals, clusters := c.startStreams(local, 6), c.startStreams(cluster, 3)
			c.shell("kubectl cordon k1")
			c.awaitHolder("k[23]")
			c.expect("the policy Local", `^(p\d:alive=\d ?){3}$`, locals.stop())
			c.expect("the policy Cluster", `^p3:alive=3$`, clusters.stop())
			c.shell("kubectl uncordon k1")
		})
		c.step("excluding all nodes raises an alert", func() {
			status := func() string { return c.guest("chroot /run/k2 /usr/sbin/drover status") }
			c.await("the status before", "^.*; healthy\n", status)
			c.shell("kubectl label nodes --all node.kubernetes.io/exclude-from-external-load-balancers=")
			allPods("serving 0")
			c.awaitEvent("drover", "must not be excluded")
			c.await("the advice", "to fix it: use the program that writes source k8s\n", status)
			newPodsBecomeReady()
		})
	})
}

// startOverlay installs the chart, and boots the kernel that runs its containers. That must have iptables.
func startOverlay(r *rig) *chartRig {
	r.Setenv("KUBECONFIG", r.path("kubeconfig"))
	r.Setenv("PATH", os.Getenv("KUBE")+":"+os.Getenv("PATH"))
	r.Setenv("DROVER_UML", os.Getenv("DROVER_UML_FIREWALL"))
	r.shell("ip link delete vn1; ip link delete vn2") // the nodes take their addresses
	r.startEtcd()
	r.startAPIServer()
	r.awaitAPIServer()
	c := &chartRig{rig: r, nodes: map[string]int{"k1": 11, "k2": 12, "k3": 13}}
	for node := range c.nodes {
		c.addNode(node, c.nodeAddress(node))
		c.request("PATCH", nodesPath+"/"+node+"/status", `{"status": {"conditions": [{"type": "Ready", "status": "True"}]}}`)
		c.machines.Store(node, machine{})
	}
	c.shell(`helm install drover %s -n drover --create-namespace --set addresses=10.0.0.128/28,lease=5s
cd %s
kubectl -n drover create token drover >token
for f in values.json kubernetes.yaml; do kubectl -n drover get configmap drover -o json | jq -r ".data[\"$f\"]" >$f; done`, chartDir, r.dir)
	c.write("overlay.env", fmt.Sprintf("KUBE=%q IMAGE=%q\n", os.Getenv("KUBE"), currentImage()))
	script, err := filepath.Abs("testdata/overlay.sh")
	c.must(err)
	c.start("kernel", droverProgram("drover"), "lab", "exec", "--tap=tap0", "--memory=1536", "--timeout=30m", "--share="+r.dir,
		"bash", script, r.dir)
	return c
}

// exposePods creates a Service for the pods of some nodes of the overlay.
func (c *chartRig) exposePods(name, address, policy string, nodes ...int) {
	c.request("APPLY", servicesPath+"/"+name, fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {name: %s},
  spec: {type: LoadBalancer, loadBalancerIP: %s, externalTrafficPolicy: %s, ports: [{port: 80}]}}`, name, address, policy))
	var list []string
	for _, n := range nodes {
		list = append(list, fmt.Sprintf("{addresses: [10.244.%d.2], nodeName: k%[1]d}", n))
	}
	c.request("APPLY", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/"+name, fmt.Sprintf(`{apiVersion: discovery.k8s.io/v1,
  kind: EndpointSlice, metadata: {name: %s, labels: {kubernetes.io/service-name: %[1]s}}, addressType: IPv4,
  ports: [{name: "", port: 80}], endpoints: [%s]}`, name, strings.Join(list, ", ")))
}
