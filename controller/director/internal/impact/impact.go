// Package impact predicts which services and pools a change of the specification leaves without enough real servers.
package impact

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/loss"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/ipvs"
)

// Outage is the harm that a change does to a service or to a pool of distributors.
type Outage struct {
	Text    string
	Limited bool // it violates min_servers
}

// impact is the effect of a change on a service or pool.
type impact struct {
	subject       string // such as `service "web"`
	loss          string // what is removed, such as "its VIP"; "" if only servers change
	before, after int    // serving real servers
	untested      int    // new real servers that have not passed a check yet
	// min is min_servers of the changed specification. If that has none, it is the previous value, so that a wrong file cannot remove the
	// servers together with their protection.
	min int
	// restores is set for a rollback that may bring back the clients of a service, which min does not prevent.
	restores bool
	// pool is set if the counts only cover the pool with the largest share.
	pool string
}

// outage returns the harm of the change, if there is any.
func (i *impact) outage() (o Outage, ok bool) {
	switch {
	case i.loss != "" && (i.min > 0 || i.before > 0):
		o.Text = fmt.Sprintf("%s %s", i.subject, i.loss)
	case i.loss == "" && i.after < i.before && i.after < max(i.min, 1):
		o.Text = fmt.Sprintf("%s is left with %d of %d serving real servers", i.subject, i.after, i.before)
		if i.pool != "" {
			o.Text += fmt.Sprintf(" in pool %s, which has the largest share,", i.pool)
		}
		if i.untested > 0 {
			o.Text += " until the new ones pass their checks"
		}
	default:
		return o, false
	}
	shiftsToNobody := i.pool != "" && i.after == 0
	o.Text, o.Limited = strings.TrimSuffix(o.Text, ","), (i.min > 0 || shiftsToNobody) && !i.restores
	if o.Limited && i.min > 0 {
		o.Text += fmt.Sprintf(", and has min_servers: %d", i.min)
	}
	return o, true
}

// Site is the present state of the real servers.
type Site struct {
	Members []spec.Member
	Health  health.View
	// Failed reports whether the node of a pool member has failed.
	Failed func(name string) bool
	// Unavailable returns the real servers to which a live distributor sends no requests, as "POOL/SERVER".
	Unavailable func() map[string]bool
	// KeepsListedVIPs reports whether the agent of a member keeps the VIPs of the services that list its host.
	//
	// Remnant of 0.10: its agents only have the VIPs of their pools.
	KeepsListedVIPs func(name string) bool
	// Rollback is set if the change restores an earlier version.
	Rollback bool
}

// Outages returns the services and pools that replacing old by next removes, or leaves with too few serving real servers.
func (x *Site) Outages(old, next *spec.Spec) (out []Outage) {
	members, hopes := x.Members, prospects{}
	if x.Rollback {
		members, hopes = x.restoredMembers(next)
	}
	before, after := old.Expand(x.Members), next.Expand(members)
	x.dropUnmonitored(&before)
	x.dropUnmonitored(&after)
	losses := loss.Of(&before, &after)
	withoutVIP := x.dropWithoutVIP(&after, old, next)
	impacts := append(serviceImpacts(&before, &after, losses, x.Health, hopes), addressImpacts(old, losses)...)
	if !old.Distribution.Empty() {
		impacts = append(impacts, poolImpacts(&old.Distribution, &next.Distribution, x.Members, x.Unavailable())...)
	}
	for i := range impacts {
		if o, ok := impacts[i].outage(); ok {
			out = append(out, o)
		}
	}
	return append(out, withoutVIP...)
}

// dropUnmonitored removes the pool members whose nodes have failed from services without checks: nothing shows that they serve.
func (x *Site) dropUnmonitored(s *spec.Spec) {
	for i := range s.Services {
		if svc := &s.Services[i]; svc.Pool != "" && len(svc.Checks) == 0 {
			svc.RealServers = slices.DeleteFunc(svc.RealServers, func(d spec.RealServer) bool { return x.Failed(d.Name) })
		}
	}
}

// serviceImpacts returns the impact on each service of old that is affected. Both specifications include the members of their pools.
func serviceImpacts(old, next *spec.Spec, losses []loss.Loss, view health.View, hopes prospects) (out []impact) {
	lost := make(map[ipvs.Key]string)
	for _, l := range losses {
		if l.Kind == loss.Service || l.Kind == loss.Ports {
			lost[l.Service.Key] = l.Text
		}
	}
	for _, p := range loss.Pairs(old, next) {
		if was := p.Was; was != nil && (lost[was.Key] != "" || p.Changed()) {
			x := serviceImpact(was, cmp.Or(p.Now, &spec.Service{}), view[was.Key], hopes)
			x.loss = lost[was.Key]
			moves := p.Now == nil && hasService(next, was.Name)
			x.restores = x.restores || (hopes.rollback && moves)
			out = append(out, x)
		}
	}
	return out
}

func hasService(s *spec.Spec, name string) bool {
	return slices.ContainsFunc(s.Services, func(x spec.Service) bool { return x.Name == name })
}

// serviceImpact counts the serving real servers of a service before and after a change. In doubt, it assumes the worse: a server without
// check results serves if the change takes it out, and otherwise does not.
func serviceImpact(was, now *spec.Service, results *health.Service, hopes prospects) impact {
	x := impact{subject: fmt.Sprintf("service %q", was.Name), min: cmp.Or(now.MinServers, was.MinServers)}
	states := make(map[ipvs.DestKey]health.State, len(was.RealServers))
	for i := range was.RealServers {
		states[was.RealServers[i].DestKey] = stateOf(was, was.RealServers[i].DestKey, results)
	}
	var before, after, untested tally
	stays, former := make(map[ipvs.DestKey]bool, len(now.RealServers)), loss.FormerPaths(was, now)
	for i := range now.RealServers {
		r := &now.RealServers[i]
		key := cmp.Or(former[r.DestKey], r).DestKey // it serves on its old port until the new one works
		stays[key] = r.InForce() > 0
		switch state, known := states[key]; {
		case r.InForce() == 0:
		case state == health.Up, len(now.Checks) == 0 && state != health.Down, hopes.returns(now, r, known):
			after.add(r)
		case !known:
			untested.add(r)
		}
	}
	failing := false
	for i := range was.RealServers {
		r := &was.RealServers[i]
		state := states[r.DestKey]
		leavesUnchecked := state == health.Unknown && !stays[r.DestKey]
		if r.InForce() > 0 && (state == health.Up || leavesUnchecked) {
			before.add(r)
		}
		failing = failing || (r.InForce() > 0 && state == health.Down)
	}
	x.count(was, now, &before, &after, &untested)
	impaired := failing || x.before < max(x.min, 1)
	relieves := impaired && x.after+x.untested >= x.before
	x.restores = hopes.rollback && (before.all == 0 || relieves)
	return x
}

// stateOf returns whether a real server could serve clients.
func stateOf(svc *spec.Service, server ipvs.DestKey, results *health.Service) health.State {
	var v health.Verdict
	if results != nil {
		v = results.Servers[server]
	}
	if v.OnTrial() || len(svc.Checks) == 0 && v.State != health.Down {
		return health.Up
	}
	return v.State
}

// addressImpacts returns the removed listeners, and the removed VIPs that no service uses. In a site without services, clients reach the
// pools of the distributors at these VIPs.
func addressImpacts(old *spec.Spec, losses []loss.Loss) (out []impact) {
	least := 0
	if len(old.Services) == 0 {
		for _, p := range old.Distribution.PoolConfigs() {
			least = max(least, p.MinServers)
		}
	}
	used := make(map[netip.Addr]bool)
	for i := range old.Services {
		used[old.Services[i].VIP()] = true
	}
	for _, l := range losses {
		switch {
		case l.Kind == loss.VIP && least > 0:
			out = append(out, impact{subject: "a pool of the distributors", loss: "loses the " + l.Subject, min: least})
		case l.Kind == loss.VIP && !used[l.Addr], l.Kind == loss.Listener:
			out = append(out, impact{subject: l.Subject, loss: l.Text, before: 1})
		}
	}
	return out
}

// poolImpacts returns the impact on each pool of the distributors in old.
func poolImpacts(old, next *spec.Distribution, members []spec.Member, unavailable map[string]bool) (out []impact) {
	after := next.Capacities(members)
	for _, was := range old.Capacities(members) {
		x := impact{subject: fmt.Sprintf("pool %q", was.Name), min: was.MinServers}
		x.before, _ = servingIn(&was, &was, unavailable)
		if i := slices.IndexFunc(after, func(p spec.PoolCapacity) bool { return p.Name == was.Name }); i >= 0 {
			x.after, x.untested = servingIn(&after[i], &was, unavailable)
			x.min = cmp.Or(after[i].MinServers, was.MinServers)
		} else {
			x.loss = "is removed"
		}
		out = append(out, x)
	}
	return out
}

// servingIn counts the serving real servers of p, which replaces was. Endpoints that are new in a pool with checks are untested instead.
func servingIn(p, was *spec.PoolCapacity, unavailable map[string]bool) (serving, untested int) {
	for endpoint, name := range p.Servers {
		former, known := was.Servers[endpoint]
		switch {
		case p.Checked && !known && !slices.Contains(was.Idle, endpoint):
			untested++
		case !unavailable[p.Name+"/"+cmp.Or(former, name)]:
			serving++
		}
	}
	return serving, untested
}
