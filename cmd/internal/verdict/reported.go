package verdict

import (
	"cmp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/internal/gossip"
)

// DirectorTopic is the topic under which a director reports the result of [OfDirector] to the others.
const DirectorTopic = "director"

// OfDirector returns the problems that only a director itself can see: in its file, its kernel and its role hooks.
func OfDirector(node string, l *Local, hooks []api.Hook) (out []gossip.Problem) {
	add := func(k *kind, p gossip.Problem) { out = append(out, k.reportedBy(node, p)) }
	var r report
	checkLocal(&r, node, l, tableUnreachable)
	checkHooks(&r, node, hooks)
	for i, p := range r.problems {
		x := gossip.Problem{Text: p.Text, Cause: p.Cause, Fix: p.Fix, Service: p.Service}
		if p.Severity == api.Critical {
			x.Severity = gossip.CriticalIfActive
		}
		add(r.kinds[i], x)
	}
	for _, p := range l.Problems { // on the director itself, these are reasons of services and real servers
		if p.Outage || p.Server != "" {
			add(clientsDropped, gossip.Problem{Severity: gossip.CriticalIfActive, Service: p.Service, Server: p.Server,
				Text: "clients of service " + p.Service + " cannot be served", Cause: p.Text, Fix: p.Fix})
		}
	}
	if l.StateError != "" {
		add(notice, gossip.Problem{Text: "the state of the director cannot be saved", Cause: l.StateError})
	}
	return out
}

// ReportOfDistributor returns the problems of a distributor that directors cannot derive from its pools.
func ReportOfDistributor(node string, d *api.Distributor) (out []gossip.Problem) {
	var r report
	checkDistributor(&r, d)
	for i, p := range r.problems {
		out = append(out, r.kinds[i].reportedBy(node, gossip.Problem{Text: p.Text, Cause: p.Cause, Fix: p.Fix, Pool: p.Pool, Server: p.Server}))
	}
	return out
}

// reportedBy completes a problem of this kind for other nodes.
func (k *kind) reportedBy(node string, p gossip.Problem) gossip.Problem {
	p.Code, p.Text, p.Summary = k.code, node+": "+p.Text, strings.TrimSpace(k.noun+" "+k.phrase)
	p.Severity = cmp.Or(p.Severity, gossip.Severity(k.severity))
	return p
}

// checkReported adds the problems that nodes have reported, except those that the verdict already has from another source.
func (s *Site) checkReported(r *report) {
	for i := range s.Cluster.Reported {
		x := &s.Cluster.Reported[i]
		if x.Topic == DirectorTopic && x.Node == s.Cluster.Node {
			continue // Local is more recent
		}
		k := r.kindOf(x.Code, s.severityOf(x), cmp.Or(x.Summary, strings.ReplaceAll(x.Code, "_", " ")))
		if slices.ContainsFunc(r.problems, func(p api.Problem) bool {
			return p.Code == x.Code && p.Severity == k.severity && p.Cause == x.Cause && p.Text == strings.TrimPrefix(x.Text, x.Node+": ")
		}) {
			continue
		}
		r.add(k, api.Problem{Node: x.Node, Text: x.Text, Cause: x.Cause, Fix: x.Fix, Since: timeOf(x.Since),
			VIP: x.VIP, Service: x.Service, Pool: x.Pool, Server: x.Server})
	}
}

// kindOf returns the kind for a reported problem. It reuses one that the report has, so that the summary lists it once.
func (r *report) kindOf(code, severity, summary string) *kind {
	if i := slices.IndexFunc(r.kinds, func(k *kind) bool { return k.code == code && k.severity == severity }); i >= 0 {
		return r.kinds[i]
	}
	return &kind{code: code, severity: severity, phrase: summary}
}

// severityOf returns the effect of a reported problem with the current roles.
func (s *Site) severityOf(x *gossip.Reported) string {
	switch {
	case x.Severity == gossip.Critical, x.Severity == gossip.CriticalIfActive && s.serves(x.Node, x.VIP):
		return api.Critical
	case x.Severity == gossip.Notice:
		return api.Notice
	}
	return api.Degraded
}

// serves reports whether clients of a VIP arrive at a director. If vip is "", any VIP counts.
func (s *Site) serves(director, vip string) bool {
	if m := s.member(director); m != nil && m.Routing != nil {
		for _, a := range m.Routing.VIPs {
			if vip == "" || a.String() == vip {
				return true
			}
		}
	}
	return slices.ContainsFunc(s.Cluster.Groups, func(g api.Group) bool {
		return g.Active == director && (vip == "" || slices.Contains(g.VIPs, vip))
	})
}

// markOutages marks the VIPs that a director holds, but at which no client is served. It must not affect [Readiness].
func (s *Site) markOutages(vips []VIP) {
	for i := range vips {
		v := &vips[i]
		for j := range s.Cluster.Reported {
			if x := &s.Cluster.Reported[j]; x.Total && x.VIP == v.Address && s.severityOf(x) == api.Critical {
				v.Outage = cmp.Or(x.Summary, x.Text, x.Code)
			}
		}
	}
}
