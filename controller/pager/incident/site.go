package incident

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/controller/pager/plannedwork"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/problem"
)

// Site is one evaluation of a site.
type Site struct {
	Time        time.Time
	Starting    bool // nodes may still be joining
	Cluster     *api.Cluster
	Spec        *spec.Spec // with the members of pools
	Problems    []problem.Problem
	Services    Services
	Servers     plannedwork.Servers
	Work        Work
	Clients     func() clientwatch.Recovery
	ForgetAfter time.Duration
}

// Work is the planned work at a site, as in [plannedwork.Work].
type Work interface {
	Explains(*problem.Problem) bool
	Overdue(*problem.Problem) (problem.Problem, bool)
}

// Capacity describes a service or a pool.
type Capacity struct {
	Serves    bool
	Size      int  // real servers, without the members that have left
	Working   int  // those that have not failed
	HasFaulty bool // the verdict reports a failed real server, instead of a lack of redundancy
}

// Services has the capacities of the services, by name.
type Services map[string]Capacity

// Add records that of a service.
func (s Services) Add(svc *api.Service) {
	c := Capacity{Serves: verdict.Serves(svc)}
	for i := range svc.Servers {
		d := &svc.Servers[i]
		if d.HasLeft() {
			continue
		}
		c.Size++
		condition := api.ConditionOf(d)
		c.HasFaulty = c.HasFaulty || condition.Faulty()
		if !d.Failing() && !condition.Faulty() && condition != api.Waiting {
			c.Working++
		}
	}
	s[svc.Name] = c
}

// End is called after the last service.
func (Services) End([]string) {}

// inventory finds the services, pools and real servers of a site.
type inventory struct {
	*Site
	hosts        *hosts
	services     map[string]*spec.Service // nil until it is needed
	distributors []*api.Member            // in any state
}

func inventoryOf(s *Site) *inventory {
	v := &inventory{Site: s, hosts: hostsOf(s.Cluster)}
	for i := range s.Cluster.Members {
		if m := &s.Cluster.Members[i]; m.Distributor != nil {
			v.distributors = append(v.distributors, m)
		}
	}
	return v
}

func (v *inventory) service(name string) *spec.Service {
	if v.services == nil {
		v.services = make(map[string]*spec.Service, len(v.Spec.Services))
		for i := range v.Spec.Services {
			v.services[v.Spec.Services[i].Name] = &v.Spec.Services[i]
		}
	}
	return v.services[name]
}

// pool returns a pool of the specification; nil for one that is only in the files of distributors.
func (v *inventory) pool(name string) *distconf.Pool {
	pools := v.Spec.Distribution.PoolConfigs()
	if i := slices.IndexFunc(pools, func(p distconf.Pool) bool { return p.Name == name }); i >= 0 {
		return &pools[i]
	}
	return nil
}

// capacity returns that of the service or the pool of a problem; exists is false if it has been removed. A pool has its worst state on any
// live distributor.
func (v *inventory) capacity(w *watch) (c Capacity, exists bool) {
	if w.Service != "" {
		c, exists = v.Services[w.Service]
		return c, exists
	}
	exists, first := v.pool(w.Pool) != nil, true
	for _, m := range v.distributors {
		states, alive := m.Distributor.PoolStates, m.State == cluster.Alive.String()
		i := slices.IndexFunc(states, func(p gossip.PoolState) bool { return p.Name == w.Pool })
		exists = exists || i >= 0
		switch {
		case !alive:
		case i >= 0 && (first || states[i].Servers-states[i].Down < c.Working):
			p := &states[i]
			c = Capacity{Serves: p.Serving > 0 || p.Unused, Size: p.Servers, Working: p.Servers - p.Down, HasFaulty: p.Down > 0}
			first = false
		case first && len(states) == gossip.MaxRates: // pools without a serving server come first
			c.Serves, exists = true, true
		}
	}
	return c, exists
}

// isMember reports whether the real server of a problem has joined its pool through its agent.
func (v *inventory) isMember(w *watch) bool {
	if w.Service != "" {
		return v.Servers.Get(w.Server).Member
	}
	m := v.hosts.members[w.Server]
	return m != nil && m.Agent != nil && m.Agent.InPool(w.Pool)
}

// presence is the state of a real server in one service or pool.
type presence int

const (
	removed presence = iota
	notServing
	serving
)

// presenceOf returns the state of the real server of a problem, whose service or pool exists.
func (v *inventory) presenceOf(w *watch) presence {
	if w.Service == "" {
		return v.presenceInPool(w)
	}
	svc := v.service(w.Service)
	switch {
	case slices.Contains(v.Servers.Get(w.Server).Services, w.Service):
		return notServing
	case svc != nil && slices.ContainsFunc(svc.RealServers, func(d spec.RealServer) bool { return d.Name == w.Server }):
		return serving
	}
	return removed
}

func (v *inventory) presenceInPool(w *watch) presence {
	observed := false
	for _, m := range v.distributors {
		if m.State != cluster.Alive.String() || len(m.Distributor.PoolStates) == 0 {
			continue
		}
		if state := m.Distributor.Out[w.Pool+"/"+w.Server]; state != "" && state != verdict.OtherRoleInPool {
			return notServing
		}
		observed = true
	}
	switch {
	case !observed:
		return notServing
	case v.isMember(w) && v.hosts.alive(w.Server):
		return serving
	case w.PoolSize == 0 && mayList(v.pool(w.Pool), w.Server):
		return serving
	}
	return removed
}

// mayList reports whether a pool can have a real server that is not a member. Directors do not know the addresses of host names, or the
// files of distributors.
func mayList(p *distconf.Pool, server string) bool {
	return p == nil || len(p.Names) > 0 || slices.ContainsFunc(p.Servers, func(s distconf.Server) bool { return s.Name == server })
}
