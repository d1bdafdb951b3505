package server

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/distributor/check"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/distributor/server/upgrade"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/internal/health/risefall"
	"github.com/drover-lb/drover/internal/problem"
)

// reporter reports the state of a distributor. It is safe for concurrent use.
type reporter struct {
	proxy    *proxy.Proxy
	checks   *check.Checker
	monitor  *access.Monitor // may be nil
	member   *member         // nil without a cluster
	started  time.Time
	recent   outcome.History // empty without a cluster
	view     atomic.Pointer[view]
	warnings atomic.Pointer[[]string]        // see [site.problems]
	observed atomic.Pointer[observed]        // nil before the first evaluation
	reports  atomic.Pointer[upgrade.Reports] // nil unless this is the current process
}

// view is the configuration in effect.
type view struct {
	file   *distconf.File
	drains drainList
}

// previous returns the reports of the replaced processes that still run.
func (x *reporter) previous() []upgrade.Report {
	if r := x.reports.Load(); r != nil {
		return r.Receive()
	}
	return nil
}

// pools returns the state of the pools with their checks and drains. Connections of replaced processes count as active.
func (x *reporter) pools() []admin.BalanceStatus {
	out, results, drains, previous := x.proxy.Pools(), x.checks.Results(), x.view.Load().drains, x.previous()
	for _, pool := range out {
		for i := range pool.Servers {
			s := &pool.Servers[i]
			for _, r := range previous {
				s.Active += r.Active[pool.Name+" "+s.Address]
			}
			if d := drains.of(pool.Name, s.Name); d != nil {
				s.Drained, s.Since = true, d.Since
			}
			all := results[[2]string{pool.Name, s.Name}]
			faults := slices.DeleteFunc(slices.Clone(all), func(r check.Result) bool { return r.OtherRole || r.Track.State != risefall.Down })
			r := cmp.Or(decisive(faults), decisive(all))
			if r == nil {
				continue
			}
			s.Checked, s.CheckSeconds, s.OtherRole = r.Began, r.Took.Seconds(), r.OtherRole
			switch {
			case r.OtherRole:
				s.Reason = "the " + string(r.Check.Kind) + " check reports another role (" + r.Reason + ")"
			case r.Track.State == risefall.Down, s.State == "down" && r.Reason != "":
				s.Reason = "the " + string(r.Check.Kind) + " check failed (" + r.Reason + ")"
			case s.State == "down":
				s.Reason = "the " + string(r.Check.Kind) + " check has no result yet"
			}
		}
	}
	return out
}

// accessProblems returns the problems in the files of the API.
func (x *reporter) accessProblems() (failures, notices []string) {
	if x.monitor == nil {
		return nil, nil
	}
	for _, p := range cmp.Or(x.monitor.Report(), &access.Report{}).Problems {
		switch {
		case p.Certificate != "": // see certificateProblems
		case p.Notice:
			notices = append(notices, p.Text)
		default:
			failures = append(failures, p.Text)
		}
	}
	return failures, notices
}

func (x *reporter) status() api.Distributor {
	p, f := x.proxy, x.view.Load().file
	r := p.Stats().Read()
	out := api.Distributor{
		Version: process.Version(), PID: os.Getpid(), Started: x.started, Engine: string(p.Engine()), Routes: []api.RouteTraffic{},
		Pools: x.pools(), Refused: map[string]uint64{}, DirectReturn: x.directReturns(), UnusedPools: f.UnusedPools(),
	}
	if x.member != nil {
		x.member.explainOff(out.Pools, f.Drained)
	}
	out.Warnings, out.Notices = x.accessProblems()
	if w := x.warnings.Load(); w != nil {
		out.Warnings = slices.Concat(*w, out.Warnings)
	}
	seen := x.lastObserved()
	out.Failing, out.Notices = seen.failing, append(out.Notices, seen.notices...)
	addProblems(&out, slices.Concat(seen.certificates, seen.faults))
	for _, old := range x.previous() {
		out.Replaced = append(out.Replaced, old.PID)
	}
	for i := range r.Routes {
		t := &r.Routes[i]
		x := api.RouteTraffic{Name: t.Name, Requests: t.Times.Count, Codes: map[string]uint64{}, P50: t.Times.Quantile(0.5).Seconds(), P99: t.Times.Quantile(0.99).Seconds()}
		if i < len(f.Routes) && f.Routes[i].Name == t.Name && f.Routes[i].Pool >= 0 {
			x.Pool = f.Pools[f.Routes[i].Pool].Name
		}
		for class, n := range t.Classes {
			if n > 0 {
				x.Codes[stats.Class(class)] = n
			}
		}
		out.Routes = append(out.Routes, x)
	}
	for _, l := range r.Listeners {
		x := api.Listener{Name: l.Name, Connections: l.Accepted}
		if i := slices.IndexFunc(f.Listeners, func(c distconf.Listener) bool { return c.Name == l.Name }); i >= 0 {
			x.Protocol, x.Addresses = string(f.Listeners[i].Protocol), f.Listeners[i].Addresses()
		}
		out.Listeners = append(out.Listeners, x)
	}
	for _, c := range p.Certificates() {
		out.Certificates = append(out.Certificates, api.Certificate{Listener: c.Listener, Names: c.Names, Source: c.Source, Expires: c.Expires})
	}
	for why, n := range r.Refused {
		if n > 0 {
			out.Refused[why] = n
		}
	}
	return out
}

// addProblems adds problems to a status, also as the texts of its warnings and notices.
func addProblems(d *api.Distributor, list []problem.Problem) {
	for _, p := range list {
		if p.Severity == admin.Notice {
			d.Notices = append(d.Notices, verdict.Sentence(&p))
		} else {
			d.Problems, d.Warnings = append(d.Problems, p), append(d.Warnings, verdict.Sentence(&p))
		}
	}
}

// flushLog flushes the access log once per second, until ctx ends.
func flushLog(ctx context.Context, p *proxy.Proxy) {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			p.FlushLog(false)
		case <-ctx.Done():
			return
		}
	}
}
