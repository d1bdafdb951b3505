package check

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/host/exhausted"
	"github.com/drover-lb/drover/internal/problem"
)

// Problems returns a problem for each pool with checks that this host has been unable to run for some time.
func (c *Checker) Problems(now time.Time) (out []problem.Problem) {
	c.mu.Lock()
	defer c.mu.Unlock()
	oldest := make(map[int]problem.Details) // by pool
	for t, s := range c.targets {
		if s.blocked == nil {
			continue
		}
		for _, x := range c.use.servers[t] {
			// A host without IPv6 cannot check the fallback addresses of names, and does not need them.
			if p, known := oldest[x.pool]; c.preferred(x) && (!known || s.blockedSince.Before(p.Since)) {
				p.Pool, p.Since = c.use.pools[x.pool].Name, s.blockedSince
				p.Cause, p.Fix = exhausted.Explain(s.blocked, t.check.Bind)
				oldest[x.pool] = p
			}
		}
	}
	for _, p := range oldest {
		p.Text = "the checks of pool " + p.Pool + " cannot run"
		out = append(out, problem.ChecksCannotRun.New(p))
	}
	slices.SortFunc(out, problem.ByText)
	return problem.Lasting(out, now)
}
