package director

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/crosscheck"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/problem"
)

const crossCheckCall = gossip.Call[crosscheck.Query, crosscheck.Response](gossip.KindCrossCheck)

// newCrossCheck returns the part that compares failed checks with the other directors, and serves their queries. It calls changed when it
// has other findings.
func newCrossCheck(c *Cluster, checks *health.Engine, changed func()) *crosscheck.Checker {
	checker := crosscheck.New(crosscheck.Options{Checks: checks, Spec: c.spec, Others: c.peers.Live, Changed: changed,
		Ask: func(ctx context.Context, to string, q crosscheck.Query) (crosscheck.Response, error) {
			return crossCheckCall.Ask(ctx, c.Node, to, q)
		}})
	crossCheckCall.Serve(c.Node, func(ctx context.Context, from string, q crosscheck.Query) (crosscheck.Response, error) {
		if err := c.peers.Admit(from); err != nil {
			return crosscheck.Response{}, err
		}
		return checker.Serve(ctx, q)
	})
	return checker
}

// blindness returns the value of [gossip.Trackers].Blind, and the groups for which this director may yet turn out to be blind.
func (s *Standings) blindness() (blind map[string][]string, undecided map[string]bool) {
	findings := s.crossCheck.Findings()
	if len(findings) == 0 {
		return nil, nil
	}
	groups := movableGroups(&s.store.Written().Spec, s.roles.leading())
	blind, undecided = make(map[string][]string), make(map[string]bool)
	for _, f := range findings {
		switch group := groups[f.Service.VIP()]; {
		case group == "":
		case f.Blind:
			blind[group] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(blind[group], f.Witnesses))))
		case f.Undecided:
			undecided[group] = true
		}
	}
	return blind, undecided
}

// movableGroups returns, for each VIP, the group whose holder decides about its real servers. It omits the groups with a floating address,
// whose connections a move would end. The zero address represents services with the user's own mark.
func movableGroups(s *spec.Spec, leading string) map[netip.Addr]string {
	floating, out := make(map[string]bool), groupsOfVIPs(s, leading)
	for v := range s.FloatingVIPs() {
		floating[v.Group] = true
	}
	maps.DeleteFunc(out, func(_ netip.Addr, group string) bool { return floating[group] })
	return out
}

// groupsOfVIPs is like movableGroups, but omits no group.
func groupsOfVIPs(s *spec.Spec, leading string) map[netip.Addr]string {
	out := make(map[netip.Addr]string)
	for _, v := range append([]spec.VIP{{Group: leading}}, s.VIPs...) {
		if v.IsAnycast() {
			v.Group = leading
		}
		out[v.Prefix.Addr()] = v.Group
	}
	return out
}

// blindProblems describes the services for which a director is blind.
func blindProblems(director string, findings []crosscheck.Finding) (out []problem.Problem) {
	for _, f := range findings {
		if !f.Blind || len(f.Unreached) == 0 { // the servers have since failed elsewhere too
			continue
		}
		elsewhere := "pass on " + strings.Join(f.Witnesses, ", ")
		if len(f.Witnesses) == 0 {
			elsewhere = "passed on a director that no longer responds"
		}
		out = append(out, problem.DirectorBlind.New(problem.Details{Service: f.Service.Name, Cause: f.Failure,
			Text: fmt.Sprintf("the checks of service %s fail for all real servers on %s, but %s", f.Service.Name, director, elsewhere),
			Fix:  fmt.Sprintf("add %s to the allow lists and firewalls of the real servers, and compare the files that its checks use", director)}))
	}
	return out
}

// impaired reports whether a tracker of a group fails on this director, it is blind, or it lacks a kernel module.
func (s *Standings) impaired(group string) bool { return s.ownTrackers().Penalty(group) > 0 }
