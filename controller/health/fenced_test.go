package health

import (
	"net/netip"
	"testing"
	"time"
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
		w.set("10.0.0.1", &TimeoutError{})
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
	for servers, during := range map[string]State{"mmm": Down, "mm": Down, "m": Up} {
		run(t, Options{}, func(e *Engine, w *world) {
			s := poolOf(t, "checks: "+fast, servers)
			first := s.Services[0].RealServers[0].DestKey
			verdictAfter := func(d time.Duration) Verdict {
				time.Sleep(d)
				return e.View().of(s.Services[0].Key, first)
			}
			e.SetSpec(s)
			time.Sleep(3 * time.Second)
			w.set("10.0.0.1", &TimeoutError{})
			e.SetAgents(map[netip.Addr]Agent{first.Addr: {Fenced: true}})
			time.Sleep(5 * time.Second)
			w.set("10.0.0.1", nil)
			if v := verdictAfter(10 * time.Second); v.State != during || during == Down && (!v.Provisional || v.Cause != CauseDirectorHung) {
				t.Errorf("%d servers, during the hang: %+v", len(servers), v)
			}
			e.SetAgents(map[netip.Addr]Agent{first.Addr: {}})
			if v := verdictAfter(100 * time.Millisecond); v.State != Up {
				t.Errorf("%d servers, after the hang: %+v", len(servers), v)
			}
		})
	}
}
