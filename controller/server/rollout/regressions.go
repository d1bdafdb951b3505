package rollout

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/problem"
)

// confirmTime is how long a problem must be present in total, so that the transition to the new version does not count.
const confirmTime = 2 * time.Second

// regressions finds the problems that make clients worse off than before a change.
type regressions struct {
	before     map[problem.Key]bool // harmful problems
	old, next  *spec.Spec
	oldRoutes  map[string][]string // by pool: the routes that use it
	nextRoutes map[string][]string
	present    map[problem.Key]time.Duration // for how long each regression has been present
	previous   map[problem.Key]bool          // the regressions at the previous evaluation
	evaluated  time.Time

	allowRejection bool
}

func newRegressions(before *admin.Verdict, old, next *spec.Spec, changed *difference, allowRejection bool) *regressions {
	g := &regressions{before: make(map[problem.Key]bool), old: old, next: next, present: make(map[problem.Key]time.Duration),
		oldRoutes: routesByPool(&old.Distribution), nextRoutes: routesByPool(&next.Distribution), allowRejection: allowRejection}
	renamed := make(map[string]string)
	for _, s := range changed.services {
		if s.Was != nil && s.Now != nil {
			renamed[s.Was.Name] = s.Now.Name
		}
	}
	for _, p := range before.Problems {
		if harmful(&p) {
			g.before[p.Key()] = true
			p.Service = cmp.Or(renamed[p.Service], p.Service)
			g.before[p.Key()] = true
		}
	}
	return g
}

// harmful reports whether a problem affects clients, or keeps the change from taking effect.
func harmful(p *problem.Problem) bool {
	return p.Severity == admin.Critical || p.Kind().Undoes
}

// lingers reports whether a problem describes the recent requests of a pool, and thus outlasts its repair.
func lingers(p *problem.Problem) bool { return p.Is(problem.ClientsFailing) && p.Pool != "" }

// routesByPool returns the text of the routes and listeners whose clients depend on each pool; nil if that is unknown.
func routesByPool(d *spec.Distribution) map[string][]string {
	out := make(map[string][]string)
	if d.Empty() {
		return out
	}
	f, err := distconf.ParseShared("", d.Format())
	if err != nil || len(f.Routes) != len(d.Routes) {
		return nil
	}
	add := func(pool int, text string) {
		if pool >= 0 {
			out[f.Pools[pool].Name] = append(out[f.Pools[pool].Name], text)
		}
	}
	for i := range f.Routes {
		add(f.Routes[i].Pool, d.Routes[i])
		if p := f.Routes[i].Policy; p != nil && p.ForwardAuth != nil {
			add(p.ForwardAuth.Pool, d.Routes[i])
		}
	}
	for i := range f.Listeners {
		if p := f.Listeners[i].Policy; p != nil && p.ForwardAuth != nil {
			add(p.ForwardAuth.Pool, "listener "+f.Listeners[i].Name)
		}
	}
	return out
}

// isRegression reports whether the change can have caused a problem, or has exposed more clients to it.
func (g *regressions) isRegression(p *problem.Problem) bool {
	if !harmful(p) || p.Is(problem.Rejected) && g.allowRejection {
		return false
	}
	isPool := func(c distconf.Pool) bool { return c.Name == p.Pool }
	if p.Service == "" && !lingers(p) && g.nextRoutes != nil && slices.ContainsFunc(g.next.Distribution.PoolConfigs(), isPool) {
		routes := g.nextRoutes[p.Pool]
		if len(routes) == 0 {
			return g.changesChecks(isPool) && !g.before[p.Key()]
		}
		if slices.ContainsFunc(routes, func(route string) bool { return !slices.Contains(g.oldRoutes[p.Pool], route) }) {
			return true
		}
		all := g.next.Distribution.Routes
		if len(all) < len(g.old.Distribution.Routes) && slices.Contains(routes, all[len(all)-1]) { // it gets the clients of a removed route
			return true
		}
	}
	return !g.before[p.Key()]
}

// changesChecks reports whether a pool existed before with other checks.
func (g *regressions) changesChecks(isPool func(distconf.Pool) bool) bool {
	old, next := g.old.Distribution.PoolConfigs(), g.next.Distribution.PoolConfigs()
	i := slices.IndexFunc(old, isPool)
	return i >= 0 && !reflect.DeepEqual(old[i].Checks, next[slices.IndexFunc(next, isPool)].Checks)
}

// current returns the regressions in a verdict, even if they are not confirmed.
func (g *regressions) current(v *admin.Verdict) []problem.Problem {
	return slices.DeleteFunc(slices.Clone(v.Problems), func(p problem.Problem) bool { return !g.isRegression(&p) })
}

// isNew reports whether a problem concerns a service or a VIP that the change has added. It has no clients yet, so it may take the whole
// verification to start.
func (g *regressions) isNew(p *problem.Problem) bool {
	if p.Service != "" {
		named := func(s spec.Service) bool { return s.Name == p.Service }
		i := slices.IndexFunc(g.next.Services, named)
		return i >= 0 && !slices.ContainsFunc(g.old.Services, func(s spec.Service) bool { return named(s) || s.Key == g.next.Services[i].Key })
	}
	return p.VIP != "" && !slices.ContainsFunc(g.old.VIPs, func(v spec.VIP) bool { return v.Prefix.Addr().String() == p.VIP })
}

// persist reports whether a verdict has one of the problems, apart from those that existed before the change.
func (g *regressions) persist(v *admin.Verdict, problems []problem.Problem) bool {
	return slices.ContainsFunc(v.Problems, func(p problem.Problem) bool {
		s := p.Key()
		regression := harmful(&p) && !lingers(&p) && !g.before[s]
		return regression && slices.ContainsFunc(problems, func(o problem.Problem) bool { return o.Key() == s })
	})
}

// evaluate returns the regressions in a verdict that are confirmed, and whether there are others. last means that the time is up.
func (g *regressions) evaluate(v *admin.Verdict, now time.Time, last bool) (confirmed []problem.Problem, open bool) {
	current := make(map[problem.Key]bool)
	for i := range v.Problems {
		p := &v.Problems[i]
		s := p.Key()
		if current[s] || !g.isRegression(p) {
			continue
		}
		current[s] = true
		if g.previous[s] {
			g.present[s] += now.Sub(g.evaluated)
		}
		if g.present[s] >= confirmTime && (last || !g.isNew(p)) {
			confirmed = append(confirmed, *p)
		} else {
			open = true
		}
	}
	g.previous, g.evaluated = current, now
	return confirmed, open
}
