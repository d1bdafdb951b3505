package health

import (
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/ipvs"
)

// A server behind the fence of a hung director gets no new clients after one timeout, and keeps its connections while the fence lasts.
func TestFencedServer(t *testing.T) {
	run(t, Options{}, func(e *Engine, w *world) {
		s := poolOf(t, "checks: "+fast, "mmm")
		first := s.Services[0].RealServers[0].DestKey
		expect := func(when string, state State, provisional bool) {
			t.Helper()
			if v := e.View().of(s.Services[0].Key, first); v.State != state || v.Provisional != provisional {
				t.Errorf("%s: %s, provisional: %t", when, v.State, v.Provisional)
			}
		}
		fence := func() { e.SetAgents(map[netip.Addr]Agent{first.Addr: {Fenced: true}}) }
		e.SetSpec(s)
		fence()
		time.Sleep(3 * time.Second)
		expect("while it replies", Up, false)
		e.SetAgents(nil)
		w.set("10.0.0.1", &healthcheck.TimeoutError{})
		time.Sleep(2 * w.takes)
		fence()
		time.Sleep(90 * time.Millisecond)
		expect("after one probe", Down, true)
		time.Sleep(6 * time.Second)
		expect("at the end of the fence", Down, true)
		e.SetAgents(nil)
		time.Sleep(3 * time.Second)
		expect("if it stays silent", Down, false)
	})
}

// After the fence, the table of the hung director forwards probes and clients to other servers.
func TestFencedServerPassesChecks(t *testing.T) {
	for _, tc := range []struct {
		servers, keys string
		masquerade    bool
		during        State
	}{
		{"mmm", "", false, Down},
		{"mm", "", false, Down},
		{"m", "", false, Up},
		{"mmm", ", health: {quorum: 3}", false, Up},
		{"mmm", "", true, Up},
	} {
		run(t, Options{}, func(e *Engine, w *world) {
			s := poolOf(t, "checks: "+fast+tc.keys, tc.servers)
			first := s.Services[0].RealServers[0].DestKey
			if tc.masquerade {
				s.Services[0].RealServers[0].Forward = ipvs.Masq
			}
			verdictAfter := func(d time.Duration) Verdict {
				time.Sleep(d)
				return e.View().of(s.Services[0].Key, first)
			}
			e.SetSpec(s)
			time.Sleep(3 * time.Second)
			w.set("10.0.0.1", &healthcheck.TimeoutError{})
			e.SetAgents(map[netip.Addr]Agent{first.Addr: {Fenced: true}})
			time.Sleep(5 * time.Second)
			w.set("10.0.0.1", nil)
			v := verdictAfter(10 * time.Second)
			blamesHang := v.Provisional && v.Cause == healthcheck.CauseDirectorHung
			if v.State != tc.during || (v.State == Down && !blamesHang) {
				t.Errorf("%v, during the hang: %+v", tc, v)
			}
			e.SetAgents(map[netip.Addr]Agent{first.Addr: {}})
			if v := verdictAfter(100 * time.Millisecond); v.State != Up {
				t.Errorf("%v, after the hang: %+v", tc, v)
			}
		})
	}
}

func TestStandbyHoldsFencedServer(t *testing.T) {
	run(t, Options{}, func(e *Engine, _ *world) {
		s := poolOf(t, "checks: "+fast, "mmm")
		service, first := s.Services[0].Key, s.Services[0].RealServers[0].DestKey
		e.SetSpec(s)
		e.SetLead(false)
		time.Sleep(time.Minute)
		for _, reported := range []Verdict{{State: Down, Cause: healthcheck.CauseDirectorHung}, {State: Up}} {
			reported.Memory.Checks = Up
			e.SetShared(View{service: {Servers: map[ipvs.DestKey]Verdict{first: reported}}})
			time.Sleep(time.Second)
			if v := e.View().of(service, first); v.State != reported.State || v.Cause != reported.Cause {
				t.Errorf("the active director reports %s, but the standby has %+v", reported.State, v)
			}
		}
	})
}
