package verdict

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// alive is the state of a node that takes part in the gossip.
const alive = "alive"

// member returns a node of the cluster; nil if there is none with that name.
func (s *Site) member(name string) *api.Member {
	if i := slices.IndexFunc(s.Cluster.Members, func(m api.Member) bool { return m.Name == name }); i >= 0 {
		return &s.Cluster.Members[i]
	}
	return nil
}

// checkElection evaluates whether each group has exactly one active director, and whether the others could replace it.
func (s *Site) checkElection(r *report) {
	for i := range s.Cluster.Groups {
		g := &s.Cluster.Groups[i]
		if g.Active == "" && !slices.Contains(r.kinds, problem.VIPDown) {
			r.add(problem.NoActive, problem.Details{Text: "no director is active for group " + g.Name, Cause: g.WhyStandby(s.Cluster.Node),
				Since: g.VacantSince, Fix: s.vacancyAdvice()})
		}
		s.checkAlone(r, g)
		for _, rival := range g.Rivals {
			p := problem.Details{Node: rival.Name, Text: fmt.Sprintf("both %s and %s report that they are active for group %s", g.Active, rival.Name,
				g.Name)}
			// Gossip needs several seconds to declare a frozen director failed, whose VIPs the kernel has fenced long before.
			if rival.Seconds < problem.TwoActive.Grace.Seconds() {
				r.add(problem.Handover, p)
				continue
			}
			p.Fix = "check that their files agree in voters, groups and mode, or stop one of them"
			r.add(problem.TwoActive, p)
		}
	}
	for i := range s.Cluster.Members {
		if m := &s.Cluster.Members[i]; m.Role == "director" && (m.Voter || !m.Leaving) && !s.checkBlocked(r, m) {
			s.checkStandby(r, m)
		}
	}
	s.checkVoters(r)
}

// vacancyAdvice returns the fix for a group without an active director.
func (s *Site) vacancyAdvice() string {
	const general = "restore a director that is eligible, and a majority of the voters"
	for i := range s.Cluster.Members {
		m := &s.Cluster.Members[i]
		inMaintenance := func(g api.Group) bool { return m.Ineligibility(g.Name).Code == gossip.InMaintenance }
		if (m.Name == s.Cluster.Node && s.Cluster.Maintenance) || slices.ContainsFunc(s.Cluster.Groups, inMaintenance) {
			return "run drover maintenance off on " + m.Name + ", or " + general
		}
	}
	return general
}

// checkStandby evaluates whether a director could take over the groups of the others.
func (s *Site) checkStandby(r *report, m *api.Member) {
	p := problem.Details{Node: m.Name, Text: m.Name + " could not take over"}
	if m.State != alive {
		if m.Voter || slices.Contains(s.Cluster.Directors, m.Name) { // otherwise it was removed from the cluster
			p.Cause, p.Since, p.Fix = m.Absence(), m.Since, "start drover-director on "+m.Name+", or restore its network"
			if s.Cluster.Mode == "priority" {
				p.Fix += "; if it runs, " + portAdvice(m)
			}
			r.add(problem.StandbyUnavailable, p)
		}
		return
	}
	for i := range s.Cluster.Groups {
		g := &s.Cluster.Groups[i]
		why := m.Ineligibility(g.Name)
		if m.Name == s.Cluster.Node && !g.Eligible && g.Reason != "" {
			why = g.Ineligibility()
		}
		if why.Text != "" && why.Code != gossip.OtherRole && g.Active != m.Name {
			p.Cause = why.Text
			if why.Code == gossip.InMaintenance {
				p.Cause, p.Fix = "it is in maintenance", "run drover maintenance off on "+m.Name
			}
			r.add(problem.StandbyUnavailable, p)
			return
		}
	}
	if i := m.Incomplete; i != nil {
		p := problem.Details{Node: m.Name, Text: m.Name + " is fetching the connections of the active director", Cause: i.Text()}
		if i.AtRisk > 0 {
			p.Text, p.Fix = "some connections would break if "+m.Name+" took over now", "if this lasts, run drover doctor on "+m.Name
		}
		if i.Total > 0 {
			r.add(problem.Remark, p)
		}
	} else if m.Behind {
		r.add(problem.Remark, problem.Details{Node: m.Name, Text: "some connections would break if " + m.Name + " took over now",
			Cause: "it knows fewer of them than the active director", Fix: "if this lasts, run drover doctor on " + m.Name})
	}
}

// checkVoters evaluates whether a majority of the voters would remain after one more failure.
func (s *Site) checkVoters(r *report) {
	if s.Cluster.Mode != "lease" {
		return
	}
	var voters []string
	for i := range s.Cluster.Members {
		if m := &s.Cluster.Members[i]; m.Voter {
			voters = append(voters, m.Name)
		}
	}
	// Each group has its own voters in force, and a change can be complete for one group and still wait for another.
	var lists [][]string
	groups := make(map[string][]string) // by list
	for i := range s.Cluster.Groups {
		g := &s.Cluster.Groups[i]
		for _, list := range [][]string{g.Voters, g.FormerVoters} {
			key := strings.Join(list, ", ")
			if len(list) > 0 && groups[key] == nil {
				lists = append(lists, list)
			}
			groups[key] = append(groups[key], g.Name)
		}
	}
	if len(lists) == 0 {
		lists = append(lists, voters)
	}
	for _, list := range lists {
		s.checkMajority(r, list)
		if key := strings.Join(list, ", "); len(lists) > 1 {
			r.add(problem.Remark, problem.Details{Text: fmt.Sprintf("group %s needs a majority of %s", strings.Join(groups[key], ", "), key),
				Cause: "the voters are being changed", Fix: "keep the former voters running until all groups have the new ones"})
		}
	}
}

// checkMajority is checkVoters for one list of voters.
func (s *Site) checkMajority(r *report, voters []string) {
	var missing []string
	for _, name := range voters {
		if m := s.member(name); m == nil || m.State != alive || s.ignoresVotes(name) || s.isSilent(name) {
			missing = append(missing, name)
		}
	}
	left := len(voters) - len(missing)
	p := problem.Details{Text: fmt.Sprintf("%d of %d voters are alive", left, len(voters)), Fix: "add a third voter, such as a real server"}
	if len(missing) > 0 {
		p.Fix = "restore " + strings.Join(missing, ", ")
	}
	if slices.ContainsFunc(missing, s.isSilent) {
		p.Text = fmt.Sprintf("%d of %d voters respond", left, len(voters))
	}
	if i := slices.IndexFunc(missing, s.ignoresVotes); i >= 0 {
		p.Text = fmt.Sprintf("%d of %d voters can vote", left, len(voters))
		p.Fix = fmt.Sprintf("give %s the same voters, groups, mode and lease as the others, and restart it", missing[i])
	}
	switch majority := len(voters)/2 + 1; {
	case len(voters) > 1 && left < majority:
		p.Cause, p.Fix = fmt.Sprintf("an active director needs %d", majority), s.withEmergencyAdvice(p.Fix)
		r.add(problem.QuorumAtRisk, p)
	case len(voters) > 1 && left == majority:
		p.Cause = fmt.Sprintf("an active director needs %d, so none may fail", majority)
		r.add(problem.QuorumAtRisk, p)
	case len(missing) > 0:
		p.Cause = "missing: " + strings.Join(missing, ", ")
		r.add(problem.Remark, p)
	}
}

// isSilent reports whether a voter does not respond while this director requests a group that has no active one. Gossip takes longer to
// declare it failed.
func (s *Site) isSilent(voter string) bool {
	return voter != s.Cluster.Node && slices.ContainsFunc(s.Cluster.Groups, func(g api.Group) bool {
		return (g.Active == "" || g.Alone) &&
			slices.ContainsFunc(g.Votes, func(v api.Vote) bool { return v.Voter == voter && v.Code == api.VoteSilent })
	})
}

// ignoresVotes reports whether a voter cannot vote in this cluster although it is alive, because its settings differ.
func (s *Site) ignoresVotes(voter string) bool {
	return slices.ContainsFunc(s.Cluster.Groups, func(g api.Group) bool {
		return slices.ContainsFunc(g.Votes, func(v api.Vote) bool {
			return v.Voter == voter && (v.Code == election.OtherConfig.Code() || v.Code == election.OtherCluster.Code())
		})
	})
}

func checkHooks(r *report, node string, hooks []admin.Hook) {
	for _, h := range hooks {
		if h.Error != "" {
			r.add(problem.HookFailed, problem.Details{Node: node,
				Text: fmt.Sprintf("role hook %s failed for %s in group %s", h.Name, h.Role, h.Group), Cause: h.Error})
		}
	}
}

// checkDirector evaluates the reporting director itself.
func (s *Site) checkDirector(r *report) {
	l, c := s.Local, s.Cluster
	before := len(r.problems)
	checkLocal(r, c.Node, l, s.tableKind())
	if l.Ready && !l.Healthy && len(r.problems) == before && len(l.Problems) == 0 && !slices.Contains(r.kinds, problem.VIPDown) {
		r.add(problem.Host, problem.Details{Node: c.Node, Text: "the kernel is not in the desired state", Cause: l.Summary})
	}
	for _, text := range l.File.Warnings {
		r.add(problem.Remark, problem.Details{Text: text})
	}
	s.checkDetected(r)
	s.checkNotices(r)
}

// checkLocal evaluates the file and the kernel of a director. table is the kind of problem if the IPVS table cannot be reconciled.
func checkLocal(r *report, node string, l *directorstatus.Status, table *problem.Kind) {
	for _, x := range []struct {
		kind        *problem.Kind
		text, cause string
	}{
		{problem.Rejected, "the new configuration is rejected", l.File.Rejected},
		{table, "the IPVS table cannot be reconciled", l.Reconcile.Error},
		{problem.Host, "kernel settings cannot be applied", l.SysctlError},
		{problem.Host, "the kernel does not enforce the lease", l.FenceError},
	} {
		if x.cause != "" {
			r.add(x.kind, problem.Details{Node: node, Text: x.text, Cause: x.cause})
		}
	}
	for _, text := range l.File.Unenforceable {
		r.add(problem.Unenforceable, problem.Details{Node: node, Text: problem.Unenforceable.Phrase, Cause: text})
	}
	for _, e := range l.Errors {
		r.add(problem.Host, problem.Details{Node: node, Service: e.Name, Text: fmt.Sprintf("the kernel rejects %q", e.Change), Cause: e.Error})
	}
	for _, p := range l.Problems {
		if p.Outage || p.Server != "" { // these are reasons of services and real servers
			continue
		}
		text := p.Text
		if p.Service != "" {
			text = "service " + p.Service + ": " + text
		}
		r.add(problem.Network, problem.Details{Node: node, Service: p.Service, Text: text, Fix: p.Fix})
	}
}

// tableKind returns the kind of problem for an IPVS table that cannot be reconciled, which only affects clients on an active director.
func (s *Site) tableKind() *problem.Kind {
	if len(s.Cluster.Groups) == 0 || slices.ContainsFunc(s.Cluster.Groups, func(g api.Group) bool { return g.Active == s.Cluster.Node }) {
		return problem.TableUnreachable
	}
	return problem.Host
}

// checkNotices adds the problems that affect neither clients nor a failover.
func (s *Site) checkNotices(r *report) {
	l, c := s.Local, s.Cluster
	if l.StateError != "" {
		r.add(problem.Remark, problem.Details{Text: "the state of this director cannot be saved: " + l.StateError})
	}
	if c.Unfenced {
		r.add(problem.Remark, problem.Details{Text: "the lease is enforced by " + c.Fence})
	}
	if c.Maintenance {
		r.add(problem.Remark, problem.Details{Text: c.Node + " is in maintenance: it will not be active"})
	}
	for i := range c.Notify {
		if n := &c.Notify[i]; !n.Failing.IsZero() {
			p := problem.Details{Text: fmt.Sprintf("notifications to %s have been failing for %s (%s), with %d queued and %d dropped",
				n.Name, s.age(n.Failing), n.Error, n.Queued, n.Dropped)}
			if n.Queued == 0 { // no retry would end this state
				p.Fix = "repair the sink, and run drover notify test"
			}
			r.add(problem.Remark, p)
		}
	}
	for _, name := range l.Strangers {
		r.add(problem.Remark, problem.Details{Text: name + " is an unmanaged service in the IPVS table"})
	}
}

// Readiness returns why the reporting director could not serve VIPs now; nil if it serves a group, or could take one over. It does not use
// the services of the site.
func Readiness(s *Site) error {
	var unusable []error
	for i := range s.Cluster.Groups {
		switch g := &s.Cluster.Groups[i]; {
		case g.Active == "":
			unusable = append(unusable, fmt.Errorf("no director is active for group %s: %s", g.Name, g.WhyStandby(s.Cluster.Node)))
		case !g.Eligible && g.Active != s.Cluster.Node:
			unusable = append(unusable, fmt.Errorf("group %s cannot move here: %s", g.Name, g.WhyStandby(s.Cluster.Node)))
		}
	}
	if len(unusable) > 0 && len(unusable) == len(s.Cluster.Groups) {
		return errors.Join(unusable...)
	}
	for _, v := range s.VIPs() {
		if !v.Served() && v.Interface != "" {
			return fmt.Errorf("VIP %s is not served: %s", v.Address, cmp.Or(v.Remark, v.State))
		}
	}
	return nil
}
