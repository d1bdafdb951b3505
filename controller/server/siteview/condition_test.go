package siteview

import (
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/drains/drain"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/ipvs"
)

// situation is a real server with the result of its checks.
type situation struct {
	name            string
	service, server string // further keys
	verdict         health.Verdict
	sorry           bool
	want            api.Condition
}

var situations = []situation{
	{name: "up", verdict: health.Verdict{State: health.Up, Weight: 1}, want: api.Serving},
	{name: "slow start", verdict: health.Verdict{State: health.Up, Weight: 1, Reason: "slow start"}, want: api.Serving},
	{name: "on trial", verdict: health.Verdict{State: health.Down, Weight: 1, Kept: true, Memory: health.Memory{Spared: true}},
		want: api.Serving},
	{name: "removed", verdict: health.Verdict{State: health.Down}, want: api.Failed},
	{name: "weight_0", service: "health: {on_fail: weight_0},", verdict: health.Verdict{State: health.Down}, want: api.Failed},
	{name: "provisional", verdict: health.Verdict{State: health.Down, Provisional: true}, want: api.Failed},
	{name: "rejecting", verdict: health.Verdict{State: health.Down, Provisional: true, Rejecting: true}, want: api.Failed},
	{name: "ejected", verdict: health.Verdict{State: health.Down, Provisional: true, Cause: healthcheck.CauseEjected}, want: api.Failed},
	{name: "hung director", verdict: health.Verdict{State: health.Down, Provisional: true, Cause: healthcheck.CauseDirectorHung},
		want: api.Failed},
	{name: "panic", verdict: health.Verdict{State: health.Down, Weight: 1, Kept: true, Provisional: true}, want: api.Kept},
	{name: "floor", verdict: health.Verdict{State: health.Down, Weight: 1, Kept: true, Cause: healthcheck.CauseListenerGone,
		Memory: health.Memory{Spared: true}}, want: api.Kept},
	{name: "idle", verdict: health.Verdict{State: health.Up, Portion: health.Portion{Given: true}}, want: api.Idle},
	{name: "other role", verdict: health.Verdict{State: health.Down, Cause: healthcheck.CauseOtherRole}, want: api.Idle},
	{name: "below quorum", service: "health: {sorry_server: 10.0.0.99},", verdict: health.Verdict{State: health.Up, Weight: 1}, sorry: true,
		want: api.Withdrawn},
	{name: "drained", server: "drain: {},", verdict: health.Verdict{State: health.Up}, want: api.Withdrawn},
	{name: "drained, down", server: "drain: {},", verdict: health.Verdict{State: health.Down}, want: api.Withdrawn},
}

// report returns the server as a director reports it, after its table has followed the verdict.
func (x *situation) report(t *testing.T) api.Server {
	t.Helper()
	f, err := spec.ParseSpec("", []byte("vips: [192.0.2.1]\nservices: [{address: 192.0.2.1, port: 80, checks: tcp, "+x.service+
		" real_servers: [{"+x.server+" address: 10.0.0.1}]}]"))
	if err != nil {
		t.Fatal(err)
	}
	svc := &f.Spec.Services[0]
	r := &svc.RealServers[0]
	results := health.View{svc.Key: {Sorry: x.sorry, Servers: map[ipvs.DestKey]health.Verdict{r.DestKey: x.verdict}}}
	checked := health.Table{Spec: &f.Spec, View: results, Have: new(plan.Want(&f.Spec))}
	table, counters, status := checked.Wanted(), map[string]*serverCounters{}, new(controller.Status)
	entry := table.Find(svc.Key).Find(r.DestKey)
	if entry != nil {
		counters[r.DestKey.String()] = &serverCounters{Weight: entry.Weight}
	}
	if drain.Requested(r).On {
		status.Drains = []directorstatus.DrainStatus{{Service: svc.Key.String(), Server: r.DestKey.String(), State: admin.Drained}}
	}
	v := &view{base: &f.Spec, full: &f.Spec, health: results, drains: drainsOf(status),
		tables: map[string]tableCounters{"": {svc.Key.String(): {Servers: counters}}}}
	return v.services()[0].Servers[0]
}

func TestConditions(t *testing.T) {
	for _, x := range situations {
		d := x.report(t)
		if d.Condition != x.want {
			t.Errorf("%s: got %s, want %s", x.name, d.Condition, x.want)
		}
		if x.want == api.Failed && d.State != api.Out {
			t.Errorf("%s: a failed server has the state %s", x.name, d.State)
		}
		if x.want.Faulty() && isUp(&d) {
			t.Errorf("%s: the metric reports a failed server as up", x.name)
		}
	}
}
