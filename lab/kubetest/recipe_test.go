//go:build soak

package kubetest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// example returns the first block of code in a section of the manual.
func example(t *testing.T, heading string) string {
	text := filetest.Read(t, "../../docs/kubernetes.md") + filetest.Read(t, "../../examples/kubernetes/README.md")
	_, section, _ := strings.Cut(text, "# "+heading+"\n")
	m := regexp.MustCompile("(?s)```[a-z]+\n(.*?)```").FindStringSubmatch(section)
	if m == nil {
		t.Fatalf("the manual has no example in %q", heading)
	}
	return m[1]
}

// The data path works with the specification in the manual, without a controller.
//
//test:soak-kube-proxy -proxy-mode iptables
func TestRecipe(t *testing.T) {
	const local, local6, cluster = "10.0.0.100", "fd00::100", "10.0.0.101"
	const spread = `^a<198.51.100.2=\d+ b<198.51.100.2=\d+ c<198.51.100.2=8$`
	const allAlive = `^([ab]:alive=\d+ )+c:alive=\d+$`
	recipe := example(t, "A hand-written specification")
	withRig(t, func(r *rig) {
		r.startPod("a", "n1")
		r.startPod("b", "n1")
		r.startPod("c", "n2")
		r.createService("local", "externalTrafficPolicy: Local, healthCheckNodePort: 32000")
		r.setEndpoints("local", "a", "b", "c")
		r.publish("local", local, local6)
		r.createService("cluster", "externalTrafficPolicy: Cluster")
		r.setEndpoints("cluster", "a")
		r.publish("cluster", cluster)
		r.apply(recipe)
		r.awaitWeights(local, "2 1")

		r.step("pods see the client with the policy Local", func() {
			r.await("TCP", spread, func() string { return count("client", "tcp", local, 24) })
			r.await("UDP", spread, func() string { return count("client", "udp", local, 24) })
			r.await("IPv6", strings.ReplaceAll(spread, "198.51.100.2", "2001:db8::2"), func() string { return count("client", "tcp", local6, 24) })
		})
		r.step("pods see nodes with the policy Cluster", func() {
			r.await("TCP", "^a<10.0.0.12=12 a<10.244.1.1=12$", func() string { return count("client", "tcp", cluster, 24) })
		})
		r.step("replies bypass the director", func() {
			r.await("packets in and out", "^[1-9A-F][0-9A-F]* 0$", func() string {
				return r.guest("ip netns exec d1 awk 'NR == 3 { print $2, $3 }' /proc/net/ip_vs_stats")
			})
		})
		r.step("pods that call the address bypass the director", func() {
			r.await("TCP", `^a<\S+ b<\S+ c<\S+$`, func() string { return count("c", "tcp", local, 24) })
			r.expect("connections", "^$", r.connections("d1", "10.244.3.2"))
		})
		r.step("the only pod of a node terminates", func() {
			streams, load := r.startStreams(local, 12), r.startLoad(local)
			r.setEndpoints("local", "a", "b", "c-")
			r.awaitWeights(local, "2 0")
			r.setEndpoints("local", "a", "b")
			r.setEndpoints("local", "a", "b", "c")
			r.awaitWeights(local, "2 1")
			r.expect("requests", noFailures, load.stop())
			r.expect("connections", allAlive, streams.stop())
		})
		r.step("a pod vanishes at once", func() {
			load := r.startLoad(local)
			r.setEndpoints("local", "a", "b")
			r.awaitWeights(local, "2 0")
			r.expect("requests", noFailures, load.stop())
			r.setEndpoints("local", "a", "b", "c")
			r.awaitWeights(local, "2 1")
		})
		r.step("the autoscaler is about to delete a node", func() {
			streams := r.startStreams(cluster, 12)
			r.request("PATCH", nodesPath+"/n2", `{"spec": {"taints": [{"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"}]}}`)
			r.awaitWeights(cluster, "1 0")
			r.expect("health port of the Service", "^200 weight=1$", health("n2", "32000"))
			r.expect("connections", "^a:alive=12$", streams.stop())
			r.request("PATCH", nodesPath+"/n2", `{"spec": {"taints": null}}`)
			r.awaitWeights(cluster, "1 1")
		})
		r.step("doctor names kube-proxy on a node only", func() {
			file := r.write("node.yaml", "director: {interface: eth0, socket: "+r.path("none")+"}\n"+recipe)
			for host, want := range map[string]bool{"n1": true, "witness": false} {
				out, _ := output("", on(host, droverProgram("drover"), "doctor", "--role=director", "--config="+file)...)
				if strings.Contains(out, "kube-proxy: this director is a Kubernetes node") != want || strings.Contains(out, "firewall-") {
					r.Errorf("on %s:\n%s", host, out)
				}
			}
		})
		r.step("status reports the health port of kube-proxy on a director", func() {
			status := func() string { return r.drover("d1", "status", "--check") }
			r.await("before", "healthy", status)
			r.guest(r.daemonScript("port", "d1", "socat TCP-LISTEN:10256 -"))
			r.await("with the port", "degraded.*kube-proxy", status)
			r.killDaemon("port")
		})
		r.step("the active director and the API server are killed", func() {
			r.promote("d1")
			streams := r.startStreams(local, 12)
			r.awaitSynchronised("d2", local, streams)
			r.kill("api")
			r.killDaemon("d1")
			r.await("addresses of d2", local, func() string { return r.guest("ip -n d2 address") })
			r.await("TCP", spread, func() string { return count("client", "tcp", local, 24) })
			r.expect("connections", allAlive, streams.stop())
		})
	})
}
