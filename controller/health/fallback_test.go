package health

import (
	"testing"

	"github.com/drover-lb/drover/ipvs"
)

// sh and mh have the fallback flag while Drover has given a server weight 0, and otherwise the configured flags.
func TestFallback(t *testing.T) {
	up := Verdict{State: Up, Weight: 1}
	for _, tc := range []struct {
		name, options string
		verdict       Verdict // of the first server
		drained       bool
		weight        uint32
		sorry         bool
		want          string
	}{
		{name: "all are up", options: "scheduler: mh,", verdict: up, weight: 1},
		{name: "drained", options: "scheduler: mh,", verdict: up, weight: 1, drained: true, want: "mh-fallback"},
		{name: "drained with sh", options: "scheduler: sh, scheduler_flags: [sh-port],", verdict: up, weight: 1, drained: true,
			want: "sh-fallback,sh-port"},
		{name: "another scheduler", options: "scheduler: rr,", verdict: up, weight: 1, drained: true},
		{name: "configured weight 0", options: "scheduler: sh,", verdict: Verdict{State: Up}, want: "sh-fallback"},
		{name: "weight 0 in a pool", options: "scheduler: sh, pool: web,", verdict: Verdict{State: Up}, want: "sh-fallback"},
		{name: "idle", options: "scheduler: mh,", verdict: Verdict{State: Up, Portion: Portion{Given: true}}, weight: 1, want: "mh-fallback"},
		{name: "provisional", options: "scheduler: sh,", verdict: Verdict{State: Down, Provisional: true}, weight: 1, want: "sh-fallback"},
		{name: "removed", options: "scheduler: sh,", verdict: Verdict{State: Down}, weight: 1},
		{name: "on_fail", options: "scheduler: mh, health: {on_fail: weight_0},", verdict: Verdict{State: Down}, weight: 1, want: "mh-fallback"},
		{name: "sorry server", options: "scheduler: sh, health: {sorry_server: 10.0.0.99},", verdict: up, weight: 1, sorry: true,
			want: "sh-fallback"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := threeServers(t, "checks: tcp, "+tc.options)
			svc := &s.Services[0]
			have, servers := Intent(s, nil), svc.RealServers
			servers[0].Drain.On, servers[0].Weight = tc.drained, tc.weight
			view := View{svc.Key: {Sorry: tc.sorry,
				Servers: map[ipvs.DestKey]Verdict{servers[0].DestKey: tc.verdict, servers[1].DestKey: up, servers[2].DestKey: up}}}
			if got := Want(s, view, have).Services[0].Flags.SchedulerFlags(svc.Scheduler); got != tc.want {
				t.Errorf("flags %q, want %q", got, tc.want)
			}
		})
	}
}

// Servers with weight 0 keep their slots in mh, so the sorry server needs as many as each of them.
func TestSorryServerGetsSlots(t *testing.T) {
	s := threeServers(t, "checks: tcp, scheduler: mh, health: {sorry_server: 10.0.0.99},")
	svc := &s.Services[0]
	svc.RealServers[1].Weight = 100
	table := Intent(s, View{svc.Key: {Sorry: true}})
	if d := table.Services[0].Find(svc.Health.Sorry.DestKey); d == nil || d.Weight != 100 {
		t.Errorf("the sorry server is %+v, want weight 100", d)
	}
}
