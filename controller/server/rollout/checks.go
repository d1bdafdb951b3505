package rollout

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/problem"
)

// changedChecks watches the services whose checks change. A verification can end before a check has failed often enough for the verdict.
type changedChecks struct {
	endpoints  []string
	unobserved []string // at the last evaluation
}

func newChangedChecks(changed *difference, before counters) (w changedChecks) {
	passes := func(d api.Server) bool { return d.LastCheck == nil || d.LastCheck.Error == "" }
	for _, p := range changed.services {
		differ := p.Was != nil && p.Now != nil && len(p.Now.Checks) > 0 && !slices.Equal(p.Was.Checks, p.Now.Checks)
		if differ && slices.ContainsFunc(before.of(p.Was.Endpoint()).Servers, passes) {
			w.endpoints = append(w.endpoints, p.Now.Endpoint())
		}
	}
	return w
}

// evaluate returns the services whose last probes have all failed.
func (w *changedChecks) evaluate(now counters, since time.Time) (out []problem.Problem) {
	w.unobserved = nil
	for _, endpoint := range w.endpoints {
		s, failed, passed := now.of(endpoint), 0, false
		for _, d := range s.Servers {
			if c := d.LastCheck; c != nil && c.Error != "" {
				failed++
			} else if c != nil && c.When.After(since) {
				passed = true
			}
		}
		if failed > 0 && failed == len(s.Servers) {
			out = append(out, problem.CheckUnproven.New(problem.Details{Service: s.Name,
				Text: "the changed check of service " + s.Name + " fails on every real server", Cause: s.Servers[0].LastCheck.Error}))
		} else if !passed {
			w.unobserved = append(w.unobserved, "the changed check of service "+s.Name)
		}
	}
	return out
}
