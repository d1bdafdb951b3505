package balance

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// selectsOtherRoles reports whether a pool has a check for a role that its previous version did not make. Timing does not matter.
func selectsOtherRoles(c, old *distconf.Pool) bool {
	question := func(x distconf.Check) distconf.Check {
		x.Interval, x.Fast, x.Timeout, x.Rise, x.Fall, x.SelectsRole = 0, 0, 0, 0, 0, false
		return x
	}
	return slices.ContainsFunc(c.Checks, func(x distconf.Check) bool {
		return x.SelectsRole && !slices.ContainsFunc(old.Checks, func(y distconf.Check) bool { return question(x) == question(y) })
	})
}

// forgetRoles makes the servers of a pool that fails closed wait for the results of its current checks.
func (p *Pool) forgetRoles() {
	for _, s := range p.servers {
		s.verified.Store(false)
	}
	p.changes.Add(1)
}
