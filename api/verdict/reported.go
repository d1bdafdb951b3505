package verdict

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// DirectorTopic is the topic under which a director reports the result of [OfDirector] to the others.
const DirectorTopic = "director"

// OfDirector returns the problems that only a director itself can see: in its file, its kernel and its role hooks.
func OfDirector(node string, l *directorstatus.Status, hooks []admin.Hook) []problem.Problem {
	var r report
	checkLocal(&r, node, l, problem.TableUnreachable)
	checkHooks(&r, node, hooks)
	for i := range r.problems {
		if p := &r.problems[i]; p.Severity == problem.Critical {
			p.Severity = problem.CriticalIfActive
		}
	}
	for _, p := range l.Problems { // on the director itself, these are reasons of services and real servers
		if p.Outage || p.Server != "" {
			r.add(problem.ClientsDropped, problem.Details{Service: p.Service, Server: p.Server,
				Text: "clients of service " + p.Service + " cannot be served", Cause: p.Text, Fix: p.Fix})
		}
	}
	if l.Sync != nil && l.Sync.Error != "" { // on the director itself, its kernel is not in the desired state
		r.add(problem.Host, problem.Details{Text: "connections cannot be synchronised", Cause: l.Sync.Error})
	}
	if l.StateError != "" {
		r.add(problem.Remark, problem.Details{Text: "the state of the director cannot be saved", Cause: l.StateError})
	}
	return problem.OnNode(node, r.problems)
}

// ReportOfDistributor returns the problems of a distributor that directors cannot derive from its pools.
func ReportOfDistributor(node string, d *api.Distributor) []problem.Problem {
	var r report
	checkDistributor(&r, d)
	return problem.OnNode(node, r.problems)
}

// checkDetected adds the problems that the reporting director has found in its cluster.
func (s *Site) checkDetected(r *report) {
	for _, p := range s.Cluster.Problems {
		if p.InGrace(s.Now) {
			p.Severity = problem.Notice
		}
		r.add(r.kindOf(&p), problem.Details(p))
	}
}

// checkReported adds the problems that nodes have reported, except those that the verdict already has from another source. Identical
// reports of several nodes count once.
func (s *Site) checkReported(r *report) {
	known := make(map[problem.Key]problem.Severity)
	for i := range r.problems {
		if p := &r.problems[i]; !p.Is(problem.Remark) {
			known[p.Key()] = p.Severity
		}
	}
	seen := make(map[problem.Problem]bool)
	for i := range s.Cluster.Reported {
		x := &s.Cluster.Reported[i]
		if x.Topic == DirectorTopic && x.Node == s.Cluster.Node {
			continue // Local is more recent
		}
		p := x.Problem
		p.Node, p.Severity = x.Node, s.severityOf(x)
		p.AllClients = p.AllClients && !s.servesRequests(p.Pool, x.Node)
		content := p
		content.Node, content.Since = "", time.Time{}
		if known[p.Key()] != p.Severity && !seen[content] {
			r.add(r.kindOf(&p), problem.Details(p))
		}
		seen[content] = true
	}
}

// servesRequests reports whether a live distributor other than except completes the requests to a pool.
func (s *Site) servesRequests(pool, except string) bool {
	return slices.ContainsFunc(s.Cluster.Members, func(m api.Member) bool {
		if m.Name == except || m.State != alive || m.Distributor == nil {
			return false
		}
		fails := slices.ContainsFunc(m.Distributor.PoolStates, func(p gossip.PoolState) bool { return p.Name == pool && p.Failing })
		return m.Distributor.Requests[pool] > 0 && !fails
	})
}

// kindOf returns the kind for a problem from elsewhere. It reuses one that the report has, so that the summary lists it once.
func (r *report) kindOf(p *problem.Problem) *problem.Kind {
	if i := slices.IndexFunc(r.kinds, func(k *problem.Kind) bool { return p.Is(k) && k.Severity == p.Severity }); i >= 0 {
		return r.kinds[i]
	}
	return &problem.Kind{Code: p.Code, Severity: p.Severity, Phrase: cmp.Or(p.Summary, p.Kind().Phrase, strings.ReplaceAll(p.Code, "_", " "))}
}

// severityOf returns the effect of a reported problem with the current roles.
func (s *Site) severityOf(x *gossip.Reported) problem.Severity {
	switch {
	case x.Severity == problem.Critical, x.Severity == problem.CriticalIfActive && s.serves(x.Node, x.VIP):
		return problem.Critical
	case x.Severity == problem.Notice:
		return problem.Notice
	}
	return problem.Degraded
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
			if x := &s.Cluster.Reported[j]; x.Total && x.VIP == v.Address && s.severityOf(x) == admin.Critical {
				v.Outage = cmp.Or(x.Summary, x.Text, x.Code)
			}
		}
	}
}
