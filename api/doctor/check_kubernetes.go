package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/host/firewall"
)

// ofKubeProxy reports whether a chain belongs to Kubernetes: kube-proxy has its own table in nftables mode, and prefixes its chains in the
// other modes.
func ofKubeProxy(c firewall.Chain) bool {
	return c.Table == "kube-proxy" || strings.HasPrefix(c.Name, "KUBE-")
}

// kubeProxyChain returns the chain in which kube-proxy matches the addresses of Services. It returns nil if there is none, or if this host
// does not balance: a floating address without services also works on a node.
func (f *Facts) kubeProxyChain() *firewall.Chain {
	if f.Director == nil || len(f.Director.Spec.VIPs) > 0 && len(f.Director.Spec.Services) == 0 {
		return nil
	}
	i := slices.IndexFunc(f.Firewall, func(c firewall.Chain) bool {
		return c.Name == "KUBE-SERVICES" || c.Table == "kube-proxy" && c.Name == "services"
	})
	if i < 0 {
		return nil
	}
	return &f.Firewall[i]
}

// lostToKubeProxy reports whether only the rules of kube-proxy drop a packet, and directorOnNode reports that cause.
func (f *Facts) lostToKubeProxy(p firewall.Packet) bool {
	return f.kubeProxyChain() != nil && firewall.DroppingChain(slices.DeleteFunc(slices.Clone(f.Firewall), ofKubeProxy), p) == nil
}

// directorOnNode finds a director that is a Kubernetes node.
func directorOnNode(f *Facts) []Finding {
	c := f.kubeProxyChain()
	if c == nil {
		return nil
	}
	return []Finding{{
		What:    fmt.Sprintf("this director is a Kubernetes node (chain %s of table %s)", c.Name, c.Table),
		Breaks:  "kube-proxy forwards or drops the packets to the address of a Service before IPVS sees them",
		Command: "drover maintenance on  # then move the director to a host that is not a node: " + f.page("kubernetes.md"),
	}}
}
