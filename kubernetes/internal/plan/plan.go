// Package plan maps Services and Nodes to a source and to statuses. It is pure, and imports only the standard library.
package plan

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Annotation requests addresses for a Service: at most one for each family, separated by a comma.
const Annotation = "drover-lb.github.io/addresses"

// Family is an IP family.
type Family string

// The families, as Kubernetes spells them.
const (
	IPv4 Family = "IPv4"
	IPv6 Family = "IPv6"
)

func familyOf(a netip.Addr) Family {
	if a.Is4() {
		return IPv4
	}
	return IPv6
}

// Object identifies a Service or a Node.
type Object struct{ Kind, Namespace, Name, UID string }

func (o Object) String() string { return strings.TrimPrefix(o.Namespace+"/"+o.Name, "/") }

// Service is a Service that has or needs external addresses.
type Service struct {
	Object
	ResourceVersion string
	Created         time.Time
	Managed         bool // it has the type LoadBalancer and our class; other Services only occupy addresses

	Families       []Family
	RequireAll     bool // of its families
	Ports          []Port
	HealthPort     int32 // with externalTrafficPolicy Local; otherwise 0
	Affinity       int32 // seconds; 0 for none
	LoadBalancerIP string
	Requested      string // the value of Annotation
	ExternalIPs    []netip.Addr

	Status    []netip.Addr
	Irregular bool // the status has an entry other than an address with ipMode VIP
}

// Port is a port of a Service.
type Port struct {
	Protocol string // TCP, UDP or SCTP
	Number   int32
}

// Node is a node of the cluster.
type Node struct {
	Object
	Created  time.Time
	Internal []netip.Addr
	External []netip.Addr
	Selected bool // it matches node_selector
	Leaving  bool // it is excluded from load balancers, or is about to be deleted
}

// Input is the state of the cluster and of the director.
type Input struct {
	Services []Service
	Nodes    []Node

	Content   string            // of the source in force
	Ranges    []netip.Prefix    // that the source may use
	Reserved  []netip.Addr      // used by the specification
	InUse     []netip.Addr      // other hosts answer for them
	Skipped   map[string]string // why the director skips services of the source, by their names
	Directors []netip.Addr
	Networks  []netip.Prefix // that the director reaches on layer 2

	HealthPort int // of kube-proxy; 0 pings the nodes instead
}

// Reasons of events. Those of Services are the ones that Kubernetes' own controller uses.
const (
	Ensured     = "EnsuredLoadBalancer"
	SyncFailed  = "SyncLoadBalancerFailed"
	Unavailable = "UnAvailableLoadBalancer"
	NodeSkipped = "LoadBalancerNodeSkipped"
)

// Event describes the state of an object. All reasons except Ensured are warnings.
type Event struct {
	Object          Object
	Reason, Message string
}

// Status is a change of the status of a Service.
type Status struct {
	Object          Object
	ResourceVersion string
	Addresses       []netip.Addr
}

// Plan is the desired state. The content must be in force before the statuses are written.
type Plan struct {
	Content  string
	Statuses []Status
	Events   []Event
}

// Make returns the desired state. The result does not depend on the order of Services and Nodes.
func Make(in *Input) Plan {
	current := parseContent(in.Content)
	claims := newClaims(in.Services, current)
	if why := directorOnNode(in); why != "" {
		p := Plan{Content: in.Content}
		for _, c := range claims {
			p.Events = append(p.Events, Event{c.Object, SyncFailed, why})
		}
		return p
	}
	allocate(in, claims)
	var p Plan
	var servers map[Family][]realServer
	servers, p.Events = selectNodes(in, current)
	limitSize(claims, servers)
	var next content
	for _, c := range claims {
		for _, a := range c.served {
			for _, name := range next.add(c.Service, a, servers[familyOf(a)], in.HealthPort) {
				if why := in.Skipped[name]; why != "" {
					c.warn("the director skips %s: %s", name, why)
				}
			}
		}
		if addresses := c.addresses(); c.Irregular || !slices.Equal(addresses, c.Status) {
			p.Statuses = append(p.Statuses, Status{c.Object, c.ResourceVersion, addresses})
		}
		p.Events = append(p.Events, c.events(servers)...)
	}
	p.Content = next.String()
	return p
}

// directorOnNode returns why nothing may be changed if a director is a node; otherwise "".
func directorOnNode(in *Input) string {
	var found []string
	for _, n := range in.Nodes {
		for _, a := range slices.Concat(n.Internal, n.External) {
			if slices.Contains(in.Directors, a) {
				found = append(found, fmt.Sprintf("nothing is changed while node %s has the address of a director, %s, because kube-proxy takes "+
					"the packets before IPVS: move the director to a host that is not a node", n.Name, a))
			}
		}
	}
	if len(found) == 0 {
		return ""
	}
	return slices.Min(found)
}

// events returns the warnings about a Service, or else the confirmation that it is served.
func (c *claim) events(servers map[Family][]realServer) (out []Event) {
	if len(c.warnings) > 0 {
		out = append(out, Event{c.Object, SyncFailed, strings.Join(c.warnings, "; ")})
	}
	var served []string
	for _, a := range c.served {
		served = append(served, a.String())
		if !slices.ContainsFunc(servers[familyOf(a)], func(s realServer) bool { return !s.Drain }) {
			out = append(out, Event{c.Object, Unavailable, fmt.Sprintf("no node can serve %s: a node needs an %s InternalIP in a subnet of the "+
				"directors, must match node_selector, and must not be excluded from load balancers", a, familyOf(a))})
		}
	}
	if len(out) == 0 && len(served) > 0 {
		out = append(out, Event{c.Object, Ensured, "the directors forward " + strings.Join(served, " and ")})
	}
	return out
}

func compareObjects(a, b Object) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

func within(list []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(a) })
}
