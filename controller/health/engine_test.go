package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// world is a Prober: a probe fails if world has an error for its target.
type world struct {
	mu    sync.Mutex
	bad   map[netip.Addr]error // by real server
	count map[string]int       // probes by place and mark
	most  int                  // under way at a time
	now   int
	takes time.Duration
}

func (w *world) Probe(ctx context.Context, t healthcheck.Target, mark uint32) (int, error) {
	server := t.Place.To.Addr()
	if t.Place.Via.Addr.IsValid() {
		server = t.Place.Via.Addr
	}
	w.mu.Lock()
	w.count[fmt.Sprintf("%s mark %d", t.Place.To, mark)]++
	w.now++
	w.most = max(w.most, w.now)
	err, takes := w.bad[server], w.takes
	w.mu.Unlock()
	select {
	case <-time.After(takes):
	case <-ctx.Done():
		err = ctx.Err()
	}
	w.mu.Lock()
	w.now--
	w.mu.Unlock()
	return healthcheck.AsConfigured, err
}

func (w *world) set(addr string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.bad[netip.MustParseAddr(addr)] = err
}

func (w *world) counts() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.count)
}

func (w *world) probes() (places, all int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.count {
		all += n
	}
	return len(w.count), all
}

// sites returns a spec of services on ports from 80 on, with real servers from 10.0.0.1 on, which all have the checks.
func sites(t *testing.T, services, servers int, checks string) *spec.Spec {
	t.Helper()
	var b strings.Builder
	b.WriteString("director: {interface: eth0}\nvips: [192.0.2.10]\nservices:\n")
	for i := range services {
		fmt.Fprintf(&b, "  - {name: s%d, address: 192.0.2.10, port: %d, checks: [%s], real_servers: [", i, 80+i, checks)
		for j := range servers {
			fmt.Fprintf(&b, "10.0.%d.%d, ", j/250, 1+j%250)
		}
		b.WriteString("]}\n")
	}
	f, err := spec.Parse("test", []byte(b.String()))
	if err != nil {
		t.Fatal(err)
	}
	return &f.Spec
}

// run runs an engine in a synctest bubble until f returns.
func run(t *testing.T, o Options, f func(e *Engine, w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{bad: make(map[netip.Addr]error), count: make(map[string]int), takes: time.Millisecond}
		o.Prober = w
		e := New(o)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := make(chan error, 1)
		go func() { done <- e.Run(ctx) }()
		f(e, w)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// states returns the state of each server of a service, by address.
func states(v View, s *spec.Spec, i int) string {
	out := ""
	for j := range s.Services[i].RealServers {
		out += v.of(s.Services[i].Key, s.Services[i].RealServers[j].DestKey).State.String() + " "
	}
	return strings.TrimSpace(out)
}

const fast = "{type: tcp, path: rip, interval: 1s, fast_interval: 100ms, timeout: 500ms, rise: 2, fall: 3}"

func TestEngineTracksServers(t *testing.T) {
	var log []string
	run(t, Options{Event: func(e Event) { log = append(log, e.String()) }}, func(e *Engine, w *world) {
		s := sites(t, 1, 2, fast)
		w.set("10.0.0.2", errors.New("connection refused"))
		e.SetSpec(s)
		time.Sleep(50 * time.Millisecond)
		if got := states(e.View(), s, 0); got != "up unknown" {
			t.Errorf("at first: %s", got)
		}
		time.Sleep(time.Second)
		if got := states(e.View(), s, 0); got != "up down" {
			t.Errorf("after a second: %s", got)
		}
		// After the first failure, the fast interval applies.
		w.set("10.0.0.2", nil)
		time.Sleep(1500 * time.Millisecond)
		w.set("10.0.0.1", errors.New("no route to host"))
		time.Sleep(1500 * time.Millisecond)
		if got := states(e.View(), s, 0); got != "down up" {
			t.Errorf("the other way round: %s", got)
		}
		// Setting the same spec again changes nothing, and a removed server is forgotten.
		<-e.Changed()
		again := s.Clone()
		e.SetSpec(&again)
		synctest.Wait()
		if got := states(e.View(), &again, 0); got != "down up" {
			t.Errorf("after the same spec: %s", got)
		}
		again = s.Clone()
		again.Services[0].RealServers = again.Services[0].RealServers[1:]
		e.SetSpec(&again)
		synctest.Wait()
		if got := states(e.View(), s, 0); got != "unknown up" {
			t.Errorf("without the first: %s", got)
		}
		_, before := w.probes()
		time.Sleep(10 * time.Second)
		if _, after := w.probes(); after-before < 9 || after-before > 12 {
			t.Errorf("%d probes in 10 s", after-before)
		}
	})
	want := "s0: 10.0.0.1 is up\ns0: 10.0.0.2 is down: the tcp check of 10.0.0.2:80 failed (connection refused)\n" +
		"s0: 10.0.0.2 is up\ns0: 10.0.0.1 is down: the tcp check of 10.0.0.1:80 failed (no route to host)"
	if got := strings.Join(log, "\n"); got != want {
		t.Errorf("events:\n%s", got)
	}
}

// Services with identical probes share them: 40 services on 50 servers, all checked on one port, cause 50 probes per interval.
func TestEngineSharesProbes(t *testing.T) {
	run(t, Options{InFlight: 10}, func(e *Engine, w *world) {
		e.SetSpec(sites(t, 40, 50, "{type: tcp, path: rip, port: 9, interval: 1s}"))
		time.Sleep(10500 * time.Millisecond)
		places, all := w.probes()
		w.mu.Lock()
		most := w.most
		w.mu.Unlock()
		if places != 50 || all < 9*50 || all > 12*50 || most > 10 {
			t.Errorf("%d places, %d probes in 10.5 s, %d at a time", places, all, most)
		}
		if uint64(all) != e.Probes() {
			t.Errorf("%d probes are counted, %d were made", e.Probes(), all)
		}
	})
}

// A probe through a server waits until its private service is in the kernel, and carries its mark.
func TestEngineProbesThrough(t *testing.T) {
	run(t, Options{Marks: 1000}, func(e *Engine, w *world) {
		s := sites(t, 2, 3, "{type: tcp, interval: 1s}")
		e.SetPath(true)
		e.SetSpec(s)
		time.Sleep(5 * time.Second)
		if _, n := w.probes(); n != 0 {
			t.Errorf("%d probes before there is a private service", n)
		}
		private := e.Private()
		if len(private.Services) != 3 {
			t.Fatalf("private services: %v", private)
		}
		for i, p := range private.Services {
			if p.FWMark != uint32(1000+i) || len(p.Servers) != 1 || p.Servers[0].Addr != s.Services[0].RealServers[i].Addr || p.Servers[0].Port != 0 || !plan.Private(p.Key, 1000) {
				t.Errorf("private service %+v", p)
			}
		}
		e.Programmed(plan.State{Services: private.Services[:2]})
		time.Sleep(100 * time.Millisecond)
		if got := states(e.View(), s, 0); got != "up up unknown" {
			t.Errorf("with two private services: %s", got)
		}
		e.Programmed(private)
		time.Sleep(100 * time.Millisecond)
		if got := states(e.View(), s, 1); got != "up up up" {
			t.Errorf("with all private services: %s", got)
		}
		if count := w.counts(); count["192.0.2.10:81 mark 1002"] != 1 {
			t.Errorf("probes: %v", count)
		}
		// A removed server releases its mark, and the others keep theirs.
		fewer := s.Clone()
		for i := range fewer.Services {
			fewer.Services[i].RealServers = fewer.Services[i].RealServers[1:]
		}
		e.SetSpec(&fewer)
		synctest.Wait()
		if p := e.Private(); len(p.Services) != 2 || p.Services[0].FWMark != 1001 {
			t.Errorf("private services: %v", p)
		}
		// A standby probes the servers' own addresses, and keeps the known states.
		w.set("10.0.0.2", errors.New("bad"))
		e.SetPath(false)
		synctest.Wait()
		if got := states(e.View(), s, 0); got != "unknown up up" || len(e.Private().Services) != 0 {
			t.Errorf("after the change of the way: %s; %v", got, e.Private())
		}
		time.Sleep(5 * time.Second)
		if got := states(e.View(), s, 0); got != "unknown down up" {
			t.Errorf("5 s later: %s", got)
		}
	})
}

func TestWant(t *testing.T) {
	s := sites(t, 2, 4, fast)
	s.Services[1].Health.OnFail = spec.WeightZero
	up, down := Verdict{State: Up, Weight: 1}, Verdict{State: Down}
	view := make(View)
	for i := range s.Services {
		view[s.Services[i].Key] = &Service{Servers: map[ipvs.DestKey]Verdict{
			s.Services[i].RealServers[0].DestKey: up, s.Services[i].RealServers[1].DestKey: down}}
	}
	// The states of the third and the fourth are unknown.
	text := func(st plan.State) string { return plan.Diff(st, plan.State{}, nil).String() }
	want := "-A -t 192.0.2.10:80 -s wlc\n-a -t 192.0.2.10:80 -r 10.0.0.1:80 -g -w 1\n" +
		"-A -t 192.0.2.10:81 -s wlc\n-a -t 192.0.2.10:81 -r 10.0.0.1:81 -g -w 1\n-a -t 192.0.2.10:81 -r 10.0.0.2:81 -g -w 0\n"
	if got := text(Want(s, view, plan.State{})); got != want {
		t.Errorf("with an empty table:\n%s", got)
	}
	have := plan.Want(s)
	have.Find(s.Services[1].Key).Servers[3].Weight = 0
	want = "-A -t 192.0.2.10:80 -s wlc\n-a -t 192.0.2.10:80 -r 10.0.0.1:80 -g -w 1\n-a -t 192.0.2.10:80 -r 10.0.0.3:80 -g -w 1\n-a -t 192.0.2.10:80 -r 10.0.0.4:80 -g -w 1\n" +
		"-A -t 192.0.2.10:81 -s wlc\n-a -t 192.0.2.10:81 -r 10.0.0.1:81 -g -w 1\n-a -t 192.0.2.10:81 -r 10.0.0.2:81 -g -w 0\n-a -t 192.0.2.10:81 -r 10.0.0.3:81 -g -w 1\n-a -t 192.0.2.10:81 -r 10.0.0.4:81 -g -w 0\n"
	if got := text(Want(s, view, have)); got != want {
		t.Errorf("with a table:\n%s", got)
	}
	s.Services[0].Checks = nil
	if got := Want(s, View{}, plan.State{}); len(got.Services[0].Servers) != 4 {
		t.Errorf("without checks: %v", got.Services[0])
	}
}

// Reports from the agent of a server take effect immediately, in addition to the results of checks.
func TestEngineUsesAgentReports(t *testing.T) {
	var log []string
	run(t, Options{Event: func(e Event) { log = append(log, e.String()) }}, func(e *Engine, w *world) {
		s := sites(t, 2, 2, fast)
		e.SetSpec(s)
		time.Sleep(50 * time.Millisecond)
		server := s.Services[0].RealServers[0].Addr
		e.SetAgents(map[netip.Addr]Agent{server: {Down: map[string]string{"TCP 192.0.2.10:80": "connection refused"}}})
		synctest.Wait()
		if got := states(e.View(), s, 0) + ", " + states(e.View(), s, 1); got != "down up, up up" {
			t.Errorf("the agent reports down: %s", got)
		}
		got := e.View().of(s.Services[0].Key, s.Services[0].RealServers[0].DestKey).Reason
		if got != "its agent reports that connection refused" {
			t.Errorf("reason %q", got)
		}
		e.SetAgents(map[netip.Addr]Agent{server: {}})
		synctest.Wait()
		if got := states(e.View(), s, 0); got != "up up" {
			t.Errorf("the agent reports nothing: %s", got)
		}
		// A new spec keeps the reports of agents.
		e.SetAgents(map[netip.Addr]Agent{server: {Down: map[string]string{"TCP 192.0.2.10:81": "connection refused"}}})
		again := s.Clone()
		e.SetSpec(&again)
		synctest.Wait()
		if got := states(e.View(), s, 0) + ", " + states(e.View(), s, 1); got != "up up, down up" {
			t.Errorf("after a new spec: %s", got)
		}
	})
	got := strings.Join(log[len(log)-3:], "\n")
	if !strings.Contains(got, "s0: 10.0.0.1 is down: its agent reports that connection refused\ns0: 10.0.0.1 is up") {
		t.Errorf("events:\n%s", got)
	}
}

// The host of a silent agent is probed immediately with a short timeout, and a single failure marks the server down; a successful probe has no effect.
func TestEngineProbesSilentHosts(t *testing.T) {
	const slow = "{type: tcp, path: rip, interval: 10s, timeout: 5s, fall: 3}"
	for _, dead := range []bool{true, false} {
		for _, wait := range []time.Duration{0, 10 * time.Second} { // the next probe is due much later, or is running
			run(t, Options{}, func(e *Engine, w *world) {
				s := sites(t, 1, 2, slow)
				e.SetSpec(s)
				time.Sleep(wait + time.Second)
				if dead {
					w.mu.Lock()
					w.takes = time.Hour
					w.mu.Unlock()
				}
				time.Sleep(wait / 8)
				begin := time.Now()
				server := s.Services[0].RealServers[0].Addr
				e.SetAgents(map[netip.Addr]Agent{server: {Silent: true}})
				want := "up up"
				if dead {
					want = "down up"
				}
				time.Sleep(200 * time.Millisecond)
				if got := states(e.View(), s, 0); got != want {
					t.Errorf("dead %v, %s later: %s", dead, time.Since(begin), got)
				}
				reason := e.View().of(s.Services[0].Key, s.Services[0].RealServers[0].DestKey).Reason
				if dead && !strings.HasPrefix(reason, "its agent sends no heartbeats, and the tcp check of 10.0.0.1:80 failed") {
					t.Errorf("reason %q", reason)
				}
			})
		}
	}
}

// If an agent is late, its host is probed immediately, without any other effect: results count as usual. If it is silent by then, the time
// until the next result is no longer than for a probe that starts now.
func TestEngineProbesLateHosts(t *testing.T) {
	const slow = "{type: tcp, path: rip, interval: 10s, timeout: 5s, fall: 3}"
	for _, dead := range []bool{true, false} {
		run(t, Options{}, func(e *Engine, w *world) {
			s := sites(t, 1, 2, slow)
			e.SetSpec(s)
			time.Sleep(time.Second)
			if dead {
				w.mu.Lock()
				w.takes = time.Hour
				w.mu.Unlock()
			}
			server := s.Services[0].RealServers[0].Addr
			before := e.Probes()
			e.SetAgents(map[netip.Addr]Agent{server: {Late: true}})
			time.Sleep(silentTimeout + 10*time.Millisecond)
			if n := e.Probes() - before; n != 1 {
				t.Errorf("dead %v: %d probes when it was late", dead, n)
			}
			if got := states(e.View(), s, 0); got != "up up" {
				t.Errorf("dead %v, late: %s", dead, got)
			}
			e.SetAgents(map[netip.Addr]Agent{server: {Late: true, Silent: true}})
			time.Sleep(10 * time.Millisecond) // the probe has timed out
			want := "up up"
			if dead {
				want = "down up"
			}
			if got := states(e.View(), s, 0); got != want {
				t.Errorf("dead %v, silent: %s", dead, got)
			}
		})
	}
}

// A standby receives the state of the active director and continues from there when it takes over: with the state, the slow start, and the
// number of failures.
func TestTakeoverKeepsState(t *testing.T) {
	s := sites(t, 1, 4, "{type: tcp, path: rip, interval: 1s, fast_interval: 100ms, timeout: 500ms, rise: 2, fall: 3}")
	s.Services[0].Health = spec.Health{OnFail: spec.Remove, SlowStart: 20 * time.Second, FlapHold: 5 * time.Second, Quorum: 1, Panic: 100}
	key := func(i int) ipvs.DestKey { return s.Services[0].RealServers[i].DestKey }
	var shared []byte
	run(t, Options{}, func(e *Engine, w *world) {
		e.SetLead(true)
		e.SetSpec(s)
		time.Sleep(15 * time.Second)
		w.set("10.0.0.2", errors.New("bad")) // stays down
		w.set("10.0.0.3", errors.New("bad")) // comes back, slowly
		w.set("10.0.0.4", errors.New("bad")) // recovers, fails again, and is held
		time.Sleep(3 * time.Second)
		w.set("10.0.0.4", nil)
		time.Sleep(3 * time.Second)
		w.set("10.0.0.3", nil)
		w.set("10.0.0.4", errors.New("bad"))
		time.Sleep(3 * time.Second)
		w.set("10.0.0.4", nil)
		time.Sleep(3 * time.Second)
		v := e.View()
		if got := states(v, s, 0); got != "up down up down" || v.of(s.Services[0].Key, key(3)).Memory.Checks != Up || v.of(s.Services[0].Key, key(2)).Weight >= 10 {
			t.Fatalf("%s; %+v", got, v[s.Services[0].Key])
		}
		var err error
		if shared, err = json.Marshal(Share(s, v, time.Now())); err != nil {
			t.Fatal(err)
		}
	})
	run(t, Options{}, func(e *Engine, w *world) {
		w.set("10.0.0.2", errors.New("bad"))
		var x healthcheck.Shared
		if err := json.Unmarshal(shared, &x); err != nil {
			t.Fatal(err)
		}
		e.SetSpec(s)
		e.SetShared(ViewOf(&x, s, time.Now()))
		synctest.Wait()
		if got := states(e.View(), s, 0); got != "up down up down" {
			t.Errorf("a standby with the state: %s", got)
		}
		time.Sleep(time.Second)
		_, before := w.probes()
		time.Sleep(20 * time.Second)
		if _, n := w.probes(); n-before > 4*5 {
			t.Errorf("%d probes of a standby in 20 s", n-before)
		}
		e.SetShared(ViewOf(&x, s, time.Now()))
		synctest.Wait()
		e.SetLead(true)
		synctest.Wait()
		v := e.View()
		if got := states(v, s, 0); got != "up down up down" {
			t.Errorf("taking over: %s", got)
		}
		if w := v.of(s.Services[0].Key, key(2)).Weight; w >= 10 || w == 0 {
			t.Errorf("the slow start does not go on: weight %d of 10", w)
		}
		time.Sleep(6 * time.Second)
		if got := states(e.View(), s, 0); got != "up down up up" {
			t.Errorf("when the hold is over: %s", got)
		}
		time.Sleep(30 * time.Second)
		if w := e.View().of(s.Services[0].Key, key(2)).Weight; w != 1 {
			t.Errorf("at the end of the slow start: weight %d", w)
		}
	})
}
