package health

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// onePod is a Prober for which only the server with one number has a weight.
type onePod struct{ on atomic.Int32 }

func (p *onePod) Probe(_ context.Context, t healthcheck.Target, _ uint32) (int, error) {
	if int32(t.Place.To.Addr().As4()[3]) == p.on.Load() {
		return 1, nil
	}
	return 0, nil
}

// localServices returns the services of a source that each have a check of their own.
func localServices(t *testing.T, services, servers int) *spec.Spec {
	t.Helper()
	text := "vips: [192.0.2.10]\nservices:\n"
	list := "&all ["
	for j := range servers {
		list += fmt.Sprintf("10.0.0.%d, ", j+1)
	}
	list = strings.TrimSuffix(list, ", ") + "]"
	for i := range services {
		text += fmt.Sprintf("- {address: 192.0.2.10, port: %[1]d, checks: [{type: http, path: rip, port: %[1]d, weight_header: W}], "+
			"real_servers: %s }\n", i+1, list)
		list = "*all"
	}
	f, err := spec.ParseSource("", []byte(text), nil)
	if err != nil {
		t.Fatal(err)
	}
	s := &f.Spec
	s.Sources = []spec.Source{{Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}}
	return s
}

func TestNewServiceDoesNotWaitForOverdueProbes(t *testing.T) {
	const services, servers = 50, 50
	before, after := localServices(t, services, servers), localServices(t, services+1, servers)
	run(t, Options{InFlight: 2}, func(e *Engine, w *world) {
		w.takes = 10 * time.Millisecond // a round takes 12.5 s
		e.SetSpec(before)
		time.Sleep(20 * time.Second)
		e.SetSpec(after)
		time.Sleep(3 * maxLag)
		for server, v := range e.View()[after.Services[services].Key].Servers {
			if v.State != Up {
				t.Fatalf("%s is %s", server, v.State)
			}
		}
	})
}

// The probes of the operator's own services are never postponed, and can occupy a slow host on their own.
//
//test:heavy
func TestProbesAreNotPostponedForever(t *testing.T) {
	const sourced, own, servers = 50, 10, 50
	s := localServices(t, sourced+own, servers)
	for i := range own {
		s.Services[sourced+i].Addr = netip.MustParseAddr("198.51.100.10")
	}
	run(t, Options{InFlight: 2}, func(e *Engine, w *world) {
		w.takes = 10 * time.Millisecond // a round of the own services takes 2.5 s, and one of all 15 s
		e.SetSpec(s)
		time.Sleep(20 * time.Second)
		before := w.counts()
		time.Sleep(maxPostponement + 30*time.Second)
		after, starved := w.counts(), 0
		for place, n := range before {
			if after[place] == n {
				starved++
			}
		}
		if starved > 0 || len(before) != (sourced+own)*servers {
			t.Errorf("%d of %d targets are no longer probed", starved, len(before))
		}
	})
}

func TestLastPostponementEndsAtTheLimit(t *testing.T) {
	const interval = 30 * time.Second
	last := time.Now()
	limit := last.Add(interval + maxPostponement)
	now := limit.Add(-time.Second)
	for range 100 {
		if due := postponedUntil(last, now, interval); due.Before(now) || due.After(limit) {
			t.Fatalf("due %s after the limit", due.Sub(limit))
		}
	}
}

func TestUrgentProbesAreNotPostponed(t *testing.T) {
	now := time.Now()
	podMoves := func(e *Engine, idle *target) {
		serving := &target{targetKey: idle.targetKey, weight: 1}
		serving.users = []*service{{targets: [][]*target{{serving}, {idle}}}}
		e.setWeight(serving, 0, now)
	}
	agentIsLate := func(e *Engine, x *target) { e.hurry(x, now) }
	for _, c := range []struct {
		name      string
		due       time.Duration // from now
		event     func(*Engine, *target)
		postponed bool
	}{
		{"regular probe", 0, func(*Engine, *target) {}, true},
		{"a pod moves", time.Second, podMoves, false},
		{"a pod moves while the probe is due", -maxLag / 2, podMoves, false},
		{"its agent is late", time.Second, agentIsLate, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := New(Options{})
			e.budget.load = ProbeLoad{Limit: maxSourceProbes, Factor: 1, IdleFactor: 30}
			x := &target{track: Track{State: Up}, limited: true, idle: true, queued: true}
			x.Check, x.began, x.due = &spec.Check{Check: checks.Check{Interval: time.Second}}, now.Add(-29*time.Second), now.Add(c.due)
			c.event(e, x)
			if got := e.postpones(x, now.Add(2*maxLag)); got != c.postponed {
				t.Errorf("postponed: %t, want %t", got, c.postponed)
			}
		})
	}
}

func TestProbesOfSourcesAreLimited(t *testing.T) {
	const services, servers = 60, 100
	s := localServices(t, services, servers)
	synctest.Test(t, func(t *testing.T) {
		pod := new(onePod)
		pod.on.Store(1)
		e := New(Options{Prober: pod, Event: func(e Event) {
			if e.First {
				t.Errorf("an event for a new server: %s", e)
			}
		}})
		go func() { _ = e.Run(t.Context()) }()
		e.SetSpec(s)
		time.Sleep(4 * time.Second)
		before := e.Probes()
		time.Sleep(4 * time.Second)
		if rate := (e.Probes() - before) / 4; rate > maxSourceProbes {
			t.Errorf("%d probes per second", rate)
		}
		if got, want := e.ProbeLoad(), (ProbeLoad{Needed: services * servers, Limit: maxSourceProbes, Factor: 1, IdleFactor: 4}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		pod.on.Store(2)
		time.Sleep(1300 * time.Millisecond)
		for _, svc := range Want(s, e.View(), plan.State{}).Services {
			if svc.Servers[0].Weight != 0 || svc.Servers[1].Weight != 1 {
				t.Fatalf("one interval after the pod has moved, %s has %v", svc.Key, svc.Servers[:2])
			}
		}
	})
}
