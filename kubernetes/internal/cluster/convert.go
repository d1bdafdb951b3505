package cluster

import (
	"net/netip"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

// autoscalerTaint marks a node that the cluster autoscaler is about to delete.
const autoscalerTaint = "ToBeDeletedByClusterAutoscaler"

// convertService returns nil for a Service that neither needs nor has an external address.
func (c *Client) convertService(s *corev1.Service) *plan.Service {
	out := &plan.Service{Object: plan.Object{Kind: "Service", Namespace: s.Namespace, Name: s.Name, UID: string(s.UID)},
		Managed: c.manages(&s.Spec), ExternalIPs: appendAddresses(nil, s.Spec.ExternalIPs...)}
	for _, entry := range s.Status.LoadBalancer.Ingress {
		out.Status = appendAddresses(out.Status, entry.IP)
		// API servers before 1.30 drop ipMode, and VIP is its default.
		out.Irregular = out.Irregular || entry.IP == "" || valueOf(entry.IPMode) == corev1.LoadBalancerIPModeProxy
	}
	if !out.Managed {
		if len(out.Status)+len(out.ExternalIPs) == 0 {
			return nil
		}
		return out
	}
	out.ResourceVersion, out.Created = s.ResourceVersion, s.CreationTimestamp.Time
	out.LoadBalancerIP, out.Requested = s.Spec.LoadBalancerIP, s.Annotations[plan.Annotation]
	out.RequireAll = valueOf(s.Spec.IPFamilyPolicy) == corev1.IPFamilyPolicyRequireDualStack
	for _, f := range s.Spec.IPFamilies {
		out.Families = append(out.Families, plan.Family(f))
	}
	for _, p := range s.Spec.Ports {
		out.Ports = append(out.Ports, plan.Port{Protocol: string(p.Protocol), Number: p.Port})
	}
	if s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal {
		out.HealthPort = s.Spec.HealthCheckNodePort
	}
	if s.Spec.SessionAffinity == corev1.ServiceAffinityClientIP { // the API server sets the default timeout
		out.Affinity = valueOf(valueOf(valueOf(s.Spec.SessionAffinityConfig).ClientIP).TimeoutSeconds)
	}
	return out
}

func (c *Client) manages(s *corev1.ServiceSpec) bool {
	class := valueOf(s.LoadBalancerClass)
	return s.Type == corev1.ServiceTypeLoadBalancer && (class == c.config.Class || class == "" && c.config.Default)
}

// convertNode ignores cordons and readiness, like Kubernetes' own controller: the health checks decide.
func (c *Client) convertNode(n *corev1.Node) *plan.Node {
	out := &plan.Node{Object: plan.Object{Kind: "Node", Name: n.Name, UID: string(n.UID)}, Created: n.CreationTimestamp.Time,
		Selected: c.selector.Matches(labels.Set(n.Labels))}
	value, excluded := n.Labels[corev1.LabelNodeExcludeBalancers]
	if set, err := strconv.ParseBool(value); err == nil {
		excluded = set
	}
	out.Leaving = excluded || n.DeletionTimestamp != nil ||
		slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == autoscalerTaint })
	for _, a := range n.Status.Addresses {
		switch a.Type {
		case corev1.NodeInternalIP:
			out.Internal = appendAddresses(out.Internal, a.Address)
		case corev1.NodeExternalIP:
			out.External = appendAddresses(out.External, a.Address)
		default:
		}
	}
	return out
}

// appendAddresses appends the texts that are valid addresses.
func appendAddresses(list []netip.Addr, texts ...string) []netip.Addr {
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil {
			list = append(list, a.Unmap().WithZone(""))
		}
	}
	return list
}

func valueOf[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
