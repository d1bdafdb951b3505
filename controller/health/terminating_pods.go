package health

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
)

// kubeProxyHeader has the number of ready pods on a node. It omits terminating pods, although kube-proxy still forwards to them.
const kubeProxyHeader = "X-Load-Balancing-Endpoint-Weight"

// lacksReadyPods reports whether kube-proxy assigns the weights of a service, and no usable node has a ready pod.
func lacksReadyPods(s *spec.Service, results *Service) bool {
	if !slices.ContainsFunc(s.Checks, func(c spec.Check) bool { return strings.EqualFold(c.HTTP.WeightHeader, kubeProxyHeader) }) {
		return false
	}
	return !slices.ContainsFunc(s.RealServers, func(r spec.RealServer) bool {
		v := results.Servers[r.DestKey]
		return r.InForce() > 0 && v.State == Up && !v.Idle()
	})
}
