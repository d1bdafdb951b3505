package plan

import (
	"fmt"
	"slices"
	"strings"
)

// Reasons of events. Services get the same reasons as from Kubernetes' own controller.
const (
	Ensured     = "EnsuredLoadBalancer"
	Deleted     = "DeletedLoadBalancer"
	SyncFailed  = "SyncLoadBalancerFailed"
	Unavailable = "UnAvailableLoadBalancer"
	NodeSkipped = "LoadBalancerNodeSkipped"
	Redundant   = "Redundant" // of the chart's DaemonSet
)

// Event describes the state of an object.
type Event struct {
	Object          Object
	Reason, Message string
}

// Confirms reports whether the event reports a success. All others are warnings.
func (e Event) Confirms() bool {
	return e.Reason == Ensured || e.Reason == Deleted || e.Reason == Redundant
}

const nodeRequirements = "a node needs an %s InternalIP or ExternalIP in a subnet of the directors, must match node_selector, and must " +
	"not be excluded from load balancers by the label node.kubernetes.io/exclude-from-external-load-balancers"

// Outage is why no node is known to serve a service of the source.
type Outage struct {
	Checking bool   // the first checks are not complete
	Idle     bool   // nodes pass their check, but have no pods
	Rejected bool   // the kernel of the director rejects the service
	Failure  string // the error of the kernel, or a failed check
}

// events returns the warnings about a Service, and the confirmation that it is served once the director has observed that.
func (c *claim) events(in *Input, servers *serverLists, probe check) (out []Event) {
	var served, outages []string
	observed := true
	for _, s := range c.entries {
		outage, down := in.Outages[s.Name]
		why := ""
		switch f := familyOf(s.Address); {
		case in.Skipped[s.Name] != "":
			c.warn("the director skips %s: %s", s.Name, in.Skipped[s.Name])
		case outage.Rejected:
			outages = append(outages, fmt.Sprintf("the active director cannot program %s: %s", s.Address, outage.Failure))
		case !servers.usable(&s):
			why = fmt.Sprintf(nodeRequirements, f)
		case outage.Checking || in.Outages != nil && !slices.ContainsFunc(c.running, s.equal):
			observed = false
		case outage.Idle && c.HealthPort == 0: // the director has not applied the end of a drain yet
			observed = false
		case outage.Idle:
			why = "externalTrafficPolicy is Local, and no ready pod is on a node that the directors use"
		case down && c.HealthPort != 0:
			why = "none with a ready pod passes its check: " + outage.Failure
		case down:
			why = "none passes its check: " + outage.Failure
		default:
			served = append(served, s.Address.String())
		}
		if why != "" {
			outages = append(outages, fmt.Sprintf("no node can serve %s: %s", s.Address, why))
		}
	}
	if len(c.warnings) > 0 {
		out = append(out, Event{c.Object, SyncFailed, strings.Join(c.warnings, "; ")})
	}
	for _, text := range slices.Compact(outages) {
		out = append(out, Event{c.Object, Unavailable, text})
	}
	if len(outages) == 0 && observed && len(served) > 0 {
		text := "the directors forward " + strings.Join(slices.Compact(served), " and ") + c.checkRemark(in, probe)
		out = append(out, Event{c.Object, Ensured, text})
	}
	return out
}

// totalOutage returns why the director can serve none of some services, whatever their pods do; "" if it can, or if there are none.
func totalOutage(in *Input, services []service, servers *serverLists) (why string) {
	for i := range slices.Backward(services) {
		switch s := &services[i]; {
		case in.Skipped[s.Name] != "":
			why = "the active director skips them: " + in.Skipped[s.Name]
		case in.Outages[s.Name].Rejected:
			why = "the active director cannot program them: " + in.Outages[s.Name].Failure
		case !servers.usable(s):
			why = fmt.Sprintf(nodeRequirements, familyOf(s.Address))
		default:
			return ""
		}
	}
	return why
}

// checkRemark explains why the nodes have another check than the settings request; "" if they do not.
func (c *claim) checkRemark(in *Input, probe check) string {
	if substitutes[probe] == "" || c.HealthPort != 0 || in.Settings.HealthPort == 0 {
		return ""
	}
	return fmt.Sprintf("; they %s, because port %d of kube-proxy is closed on all of them", substitutes[probe], in.Settings.HealthPort)
}

// release adds what the Services need that are no longer served, because of their type, their class or their deletion.
func (p *Plan) release(in *Input, running map[string][]service) {
	for i := range in.Services {
		s := &in.Services[i]
		if s.Managed {
			continue
		}
		if len(running[namePrefix(s)]) > 0 {
			p.Events = append(p.Events, Event{s.Object, Deleted, "the directors no longer forward its addresses"})
		}
		if s.Deleting && len(s.Status) > 0 {
			p.Statuses = append(p.Statuses, Status{s.Object, s.ResourceVersion, nil})
		}
		if s.Deleting && s.Finalizer != "" {
			p.Events = append(p.Events, Event{s.Object, SyncFailed, "its deletion waits for the finalizer " + s.Finalizer +
				" of another load balancer: if that no longer runs, remove the finalizer"})
		}
	}
}
