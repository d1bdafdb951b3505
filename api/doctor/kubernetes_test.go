package doctor

import (
	"slices"
	"testing"
)

// kubeProxyRules drop a Service with the policy Local and no pod on this node, and translate one with the policy Cluster.
const kubeProxyRules = `*filter
:INPUT ACCEPT [0:0]
:KUBE-EXTERNAL-SERVICES - [0:0]
-A INPUT -m conntrack --ctstate NEW -j KUBE-EXTERNAL-SERVICES
-A KUBE-EXTERNAL-SERVICES -d 10.0.0.100/32 -p tcp -m tcp --dport 80 -j DROP
*nat
:PREROUTING ACCEPT [0:0]
:KUBE-SERVICES - [0:0]
-A PREROUTING -j KUBE-SERVICES
-A KUBE-SERVICES -d 10.0.0.100/32 -p tcp -m tcp --dport 80 -j DNAT --to-destination 10.244.1.2:80
`

const kubeProxyFinding = "kube-proxy: this director is a Kubernetes node (chain KUBE-SERVICES of table nat): " +
	"kube-proxy forwards or drops the packets to the address of a Service before IPVS sees them. " +
	"Fix: drover maintenance on  # then move the director to a host that is not a node: docs/kubernetes.md"

func TestKubeProxyAndOtherFindings(t *testing.T) {
	floating := goodDirector()
	floating.Director.Spec.Services = nil
	for name, x := range map[string]struct {
		facts *Facts
		rules string
		want  []string
	}{
		"a floating address on a node": {floating.settled(), kubeProxyRules, nil},
		"a node with a closed firewall": {goodDirector(),
			kubeProxyRules + "*raw\n:PREROUTING ACCEPT [0:0]\n-A PREROUTING -d 10.0.0.100 -j DROP\n",
			[]string{"kube-proxy", "firewall-port", "firewall-icmp"}},
	} {
		rules(x.rules)(x.facts)
		var got []string
		for _, found := range Examine(x.facts) {
			got = append(got, found.ID)
		}
		if !slices.Equal(got, x.want) {
			t.Errorf("%s: found %v, want %v", name, got, x.want)
		}
	}
}
