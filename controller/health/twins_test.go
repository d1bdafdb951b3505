package health

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

const twinCheck = "checks: [{type: tcp, path: rip, port: 9}]"

// twinsAndControls returns a service for each of the options, on two ports in turn, and then a control for each. A control has the same
// probes, but is not a twin, because its first server has a name of its own.
func twinsAndControls(t *testing.T, options []string, servers int) *spec.Spec {
	t.Helper()
	var b strings.Builder
	for kind := range 2 {
		for i, o := range options {
			fmt.Fprintf(&b, "- {name: s%d-%d, address: 10.9.%d.%d, port: %d, %s, real_servers: [{name: n%d, address: 10.0.0.1}",
				kind, i, kind, i+1, 80+i%2, o, kind*(i+1))
			for j := 2; j <= servers; j++ {
				fmt.Fprintf(&b, ", 10.0.0.%d", j)
			}
			b.WriteString("]}\n")
		}
	}
	f, err := spec.ParseSpec("test", []byte("vips: []\nservices:\n"+b.String()))
	if err != nil {
		t.Fatal(err)
	}
	return &f.Spec
}

func TestTwinsShareTheirVerdicts(t *testing.T) {
	run(t, Options{}, func(e *Engine, w *world) {
		var s *spec.Spec
		for n := 1; n <= 6; n++ { // as in a cluster, services begin at different times
			s = twinsAndControls(t, slices.Repeat([]string{twinCheck}, n), 3)
			e.SetSpec(s)
			time.Sleep(time.Minute)
		}
		for _, failure := range []error{errors.New("no route to host"), nil} {
			w.set("10.0.0.2", failure)
			time.Sleep(time.Minute)
			results := make(map[*Service]bool)
			for i := range 6 {
				results[e.View()[s.Services[i].Key]] = true
			}
			if len(results) != 2 {
				t.Errorf("with the failure %v, the services have %d results, want one for each of two ports", failure, len(results))
			}
		}
	})
}

// twinSite applies the same random changes to twins and their controls.
type twinSite struct {
	engine  *Engine
	world   *world
	rng     *rand.Rand
	options []string
	servers int
	spec    *spec.Spec
}

func (s *twinSite) changeSpec(t *testing.T) {
	variants := []string{twinCheck, twinCheck, twinCheck,
		twinCheck + ", health: {slow_start: 20s}",
		twinCheck + ", health: {slow_start: 20s}",
		twinCheck + ", health: {quorum: 2, hysteresis: 1, sorry_server: 10.0.0.99}",
		twinCheck + ", health: {panic_threshold: 50}",
		"checks: [{type: tcp, path: rip, port: 10}]"}
	switch variant := variants[s.rng.IntN(len(variants))]; s.rng.IntN(3) {
	case 0:
		s.servers = 2 + s.rng.IntN(3)
	case 1:
		s.options = append(s.options[:min(len(s.options), 6+s.rng.IntN(6))], variant)
	default:
		s.options[s.rng.IntN(len(s.options))] = variant
	}
	s.spec = twinsAndControls(t, s.options, s.servers)
	s.engine.SetSpec(s.spec)
}

func (s *twinSite) change(t *testing.T) {
	i := s.rng.IntN(len(s.options))
	twin, control := &s.spec.Services[i], &s.spec.Services[len(s.options)+i]
	server := twin.RealServers[s.rng.IntN(s.servers)].DestKey
	switch s.rng.IntN(12) {
	case 0:
		s.engine.SetEjected(ejected{twin.Key: {server: "clients fail"}, control.Key: {server: "clients fail"}})
	case 1:
		down := map[string]string{twin.ListenerKey(): "it is closed", control.ListenerKey(): "it is closed"}
		s.engine.SetAgents(map[netip.Addr]Agent{server.Addr: {Down: down}})
	case 2:
		remote := &Service{Servers: map[ipvs.DestKey]Verdict{server: {State: Down, Memory: Memory{Checks: Down, Flaps: 3}}}}
		s.engine.SetShared(View{twin.Key: remote, control.Key: remote})
	case 3, 4:
		s.engine.SetEjected(nil)
		s.engine.SetAgents(nil)
		s.engine.SetShared(nil)
	case 5, 6, 7:
		s.changeSpec(t)
	default:
		failures := []error{nil, nil, errors.New("no route to host"), &healthcheck.ReplyError{Err: errors.New("refused")}}
		s.world.set(server.Addr.String(), failures[s.rng.IntN(len(failures))])
	}
}

// The runs are short, because twins with different histories no longer share anything.
//
//test:heavy
func TestTwinsBehaveLikeOtherServices(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { compareTwins(t, seed) })
	}
}

func compareTwins(t *testing.T, seed uint64) {
	var mu sync.Mutex
	events := make(map[string][]string)
	record := func(e Event) {
		mu.Lock()
		defer mu.Unlock()
		events[e.Service] = append(events[e.Service], e.Text)
	}
	run(t, Options{Event: record}, func(e *Engine, w *world) {
		s := twinSite{engine: e, world: w, rng: rand.New(rand.NewPCG(seed, 2)), options: slices.Repeat([]string{twinCheck}, 6), servers: 3}
		s.changeSpec(t)
		for step := 0; step < 15 && !t.Failed(); step++ {
			s.change(t)
			time.Sleep(10 * time.Millisecond << s.rng.IntN(11))
			synctest.Wait()
			mu.Lock()
			for i := range s.options {
				twin, control := &s.spec.Services[i], &s.spec.Services[len(s.options)+i]
				if got, want := e.View()[twin.Key], e.View()[control.Key]; !reflect.DeepEqual(got, want) {
					t.Errorf("step %d, %s: got\n%+v, want\n%+v", step, twin.Name, got, want)
				}
				if got, want := events[twin.Name], events[control.Name]; !slices.Equal(got, want) {
					t.Errorf("step %d, %s: got the events %q, want %q", step, twin.Name, got, want)
				}
			}
			clear(events)
			mu.Unlock()
		}
	})
}

// Twins with the same verdicts must not share an evaluation while their timers differ, or one would reset its connections too early.
func TestTwinsWithDifferentTimers(t *testing.T) {
	k, now := ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.1"), Port: 80}, time.Now()
	newTwin := func() *service {
		return &service{pool: &pool{last: new(Service)}, faultsSince: map[ipvs.DestKey]faultStart{k: {seen: now}}}
	}
	for _, tc := range []struct {
		name   string
		change func(*service)
		want   bool
	}{
		{"the same timers", func(*service) {}, true},
		{"a later fault", func(svc *service) { svc.faultsSince[k] = faultStart{seen: now.Add(time.Second)} }, false},
		{"a suspicion", func(svc *service) { svc.suspicions = map[ipvs.DestKey]suspicion{k: {}} }, false},
	} {
		svc := newTwin()
		tc.change(svc)
		if got := svc.sameState(newTwin()); got != tc.want {
			t.Errorf("%s: got %t, want %t", tc.name, got, tc.want)
		}
	}
}
