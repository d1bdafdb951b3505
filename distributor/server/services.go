package server

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/drains/drain"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/distributor/check"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/health/risefall"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/quoting"
)

// Services implements [routes.Balancer].
func (s *site) Services(context.Context) (*api.Services, error) {
	return new(s.reporter.services()), nil
}

// Checks implements [routes.Balancer].
func (s *site) Checks(context.Context) ([]healthcheck.Report, error) {
	return s.reporter.checkReports(), nil
}

// services returns the pools in the form of a director's services.
func (x *reporter) services() api.Services {
	v, results := x.view.Load(), x.checks.Results()
	out := api.Services{When: time.Now(), Services: []api.Service{}}
	for _, p := range x.pools() {
		i := slices.IndexFunc(v.file.Pools, func(c distconf.Pool) bool { return c.Name == p.Name })
		if i < 0 {
			continue // a reload has just added it
		}
		s := api.Service{Name: p.Name, Service: "pool " + p.Name, Pool: p.Name, Scheduler: string(v.file.Pools[i].Balance), State: api.Out}
		s.Servers = make([]api.Server, 0, len(p.Servers))
		reserved := hasReserves(v.file.Pools[i])
		for j := range p.Servers {
			d := serverOf(&p.Servers[j], v.drains.of(p.Name, p.Servers[j].Name), results[[2]string{p.Name, p.Servers[j].Name}])
			if reserved {
				explainReserve(&v.file.Pools[i], &d)
			}
			if d.State == admin.In {
				s.State = admin.In
			}
			s.Counts.Add(d.Counts)
			s.Traffic.Add(d.Traffic)
			s.Servers = append(s.Servers, d)
		}
		for _, name := range slices.Sorted(maps.Keys(p.Unresolved)) {
			d := api.Server{Name: name, Server: "-", Listed: true, Forward: "proxy", State: api.Out}
			d.Reasons = []api.Reason{{Source: "dns", Text: "its name has no address: " + p.Unresolved[name]}}
			if drain := v.drains.of(p.Name, name); drain != nil {
				d.Drain = progressOf(drain, new(admin.BalanceServerStatus))
			}
			s.Servers = append(s.Servers, d)
		}
		s.Reasons = poolReasons(&p, s.State, v.file.Pools[i].FailClosed)
		out.Services = append(out.Services, s)
	}
	for _, p := range x.lastObserved().failing {
		verdict.Annotate(out.Services, &p)
	}
	for i := range out.Services {
		out.Services[i].SetConditions()
	}
	return out
}

func poolReasons(p *admin.BalanceStatus, state string, failClosed bool) (out []api.Reason) {
	if state == api.Out {
		text := "no real server is in service"
		if !failClosed && slices.ContainsFunc(p.Servers, func(s admin.BalanceServerStatus) bool { return s.Weight > 0 }) {
			text += "; those that failed last are still tried"
		}
		out = append(out, api.Reason{Source: "distributor", Text: text})
	}
	if p.Waiting > 0 {
		out = append(out, api.Reason{Source: "distributor", Text: phrase.Plural(p.Waiting, "request") + " in the queue"})
	}
	return out
}

// serverOf converts the state of a real server. drain may be nil.
func serverOf(x *admin.BalanceServerStatus, drain *api.PoolDrain, results []check.Result) api.Server {
	d := api.Server{
		Name: x.Name, Server: x.Address, Listed: true, Forward: "proxy", Weight: uint32(x.Weight), State: admin.In, Since: &x.Since,
		Counts:  api.Counts{Active: uint64(x.Active)},
		Traffic: api.Traffic{Connections: x.Requests, InBytes: x.Sent, OutBytes: x.Received},
	}
	switch {
	case drain != nil:
		d.Drain, d.Since = progressOf(drain, x), &drain.Since
		d.Reasons = []api.Reason{{Source: "drain", Text: drain.Who + " has requested its drain", Since: d.Since,
			Change: "drover server undrain " + quoting.Shell(x.Name)}}
	case x.State == "off":
		d.Reasons = []api.Reason{{Source: "specification", Text: "its weight is 0"}}
	case x.State == "failed":
		d.Reasons = []api.Reason{{Source: "distributor", Text: "it is ejected after failed requests, and will be tried again", Since: d.Since}}
	}
	if x.Reason != "" {
		d.Reasons = append(d.Reasons, api.Reason{Source: "check", Text: x.Reason, Since: &x.Since})
		if x.OtherRole {
			d.Reasons[len(d.Reasons)-1].Code = api.ReasonOtherRole
		}
	}
	switch {
	case x.State == "off" && (x.Active > 0 || !x.SessionsUntil.IsZero()):
		d.State = admin.Draining
	case x.State == "off":
		d.State = admin.Drained
	case x.State != "up":
		d.State = api.Out
	}
	if r := decisive(results); r != nil && !r.Began.IsZero() {
		d.LastCheck = &healthcheck.LastCheck{Type: string(r.Check.Kind), When: r.Began, Took: r.Took.Seconds(), Error: r.Track.Reason}
	}
	return d
}

// progressOf returns the state of a drain by the rules of a director.
func progressOf(d *api.PoolDrain, x *admin.BalanceServerStatus) *api.Drain {
	active := x.Active
	if !x.SessionsUntil.IsZero() {
		active++
	}
	in := drain.Input{Wish: spec.Drain{On: true, Since: d.Since}, Counts: drain.Counts{Known: true, Active: uint64(active)}, Now: time.Now()}
	out := &api.Drain{Since: d.Since, Then: admin.ThenKeep}
	if !d.Until.IsZero() {
		in.Wish.Deadline, out.Until = d.Until.Sub(d.Since), &d.Until
	}
	_, v := drain.Step(drain.Record{Asked: d.Since, Since: d.Since}, in)
	out.State, out.Text = v.State.String(), v.Progress(in.Now)
	if !x.SessionsUntil.IsZero() {
		out.Text = drains.SessionsText(x.SessionsUntil)
	}
	return out
}

// decisive returns the check that determines the state of a server: the first one that is down, otherwise unknown, otherwise up. It returns
// nil without checks.
func decisive(results []check.Result) *check.Result {
	for _, state := range []risefall.State{risefall.Down, risefall.Unknown, risefall.Up} {
		if i := slices.IndexFunc(results, func(r check.Result) bool { return r.Track.State == state }); i >= 0 {
			return &results[i]
		}
	}
	return nil
}

// checkReports returns the results of the health checks in the form of a director.
func (x *reporter) checkReports() []healthcheck.Report {
	out, results := []healthcheck.Report{}, x.checks.Results()
	for _, p := range x.pools() {
		report := healthcheck.Report{Service: "pool " + p.Name, Name: p.Name}
		for i := range p.Servers {
			s := &p.Servers[i]
			if r := decisive(results[[2]string{p.Name, s.Name}]); r != nil {
				report.Servers = append(report.Servers, healthcheck.ServerReport{
					Server: s.Address, Name: s.Name, State: r.Track.State.String(), Weight: uint32(s.Weight), Since: r.Track.Since, Reason: s.Reason,
				})
			}
		}
		if len(report.Servers) > 0 {
			out = append(out, report)
		}
	}
	return out
}
