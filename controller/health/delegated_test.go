package health

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// An active director follows the holder of another group, whatever its own probes find, and continues from that state after a takeover.
func TestDelegatedServiceFollowsItsHolder(t *testing.T) {
	f, err := spec.Parse("test.yaml", []byte(`
director: {interface: eth0}
vips: [192.0.2.10, {address: 192.0.2.20, group: other}]
services:
  - {address: 192.0.2.10, port: 80, checks: [{type: tcp, path: rip, fast_interval: 1s, fall: 2}],
     real_servers: [10.0.0.1, 10.0.0.2, 10.0.0.3]}
  - {address: 192.0.2.20, port: 81, checks: [{type: tcp, path: rip, fast_interval: 1s, fall: 3}],
     real_servers: [10.0.0.1, 10.0.0.2, 10.0.0.3]}
`))
	if err != nil {
		t.Fatal(err)
	}
	s := &f.Spec
	remote := &Service{Servers: make(map[ipvs.DestKey]Verdict)}
	for _, d := range s.Services[1].RealServers {
		remote.Servers[d.DestKey] = Verdict{State: Up, Memory: Memory{Checks: Up}}
	}
	run(t, Options{}, func(e *Engine, w *world) {
		expect := func(when, own, other string) {
			t.Helper()
			synctest.Wait()
			if a, b := states(e.View(), s, 0), states(e.View(), s, 1); a != own || b != other {
				t.Errorf("%s: own group %q, other group %q; want %q and %q", when, a, b, own, other)
			}
		}
		w.set("10.0.0.2", errors.New("bad"))
		e.SetLead(true)
		e.SetSpec(s)
		e.SetDelegated(View{s.Services[1].Key: remote})
		time.Sleep(time.Minute)
		expect("delegated", "up down up", "up up up")
		e.SetDelegated(nil)
		expect("at the takeover", "up down up", "up up up")
		time.Sleep(time.Minute)
		expect("after the takeover", "up down up", "up down up")

		// Failures before a takeover do not count: the next one would be the third.
		w.set("10.0.0.2", nil)
		e.SetDelegated(View{s.Services[1].Key: remote})
		time.Sleep(time.Hour)
		w.set("10.0.0.3", errors.New("bad"))
		for states(e.View(), s, 0) == "up up up" { // this service needs two failures
			time.Sleep(10 * time.Millisecond)
		}
		e.SetDelegated(nil)
		time.Sleep(1500 * time.Millisecond)
		expect("after failures before the takeover", "up up down", "up up up")
	})
}

func TestDelegatedServiceIsNotProbedThroughItsVIP(t *testing.T) {
	run(t, Options{Marks: 1000}, func(e *Engine, _ *world) {
		s := sites(t, 1, 3, "{type: tcp, interval: 1s}")
		expect := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			if got := len(e.Private().Services); got != want {
				t.Errorf("%s: %d servers are probed through the VIP, want %d", when, got, want)
			}
		}
		e.SetLead(true)
		e.SetPath(true)
		e.SetSpec(s)
		expect("at first", 3)
		e.SetDelegated(View{s.Services[0].Key: &Service{}})
		expect("delegated", 0)
		e.SetDelegated(nil)
		expect("after the takeover", 3)
	})
}
