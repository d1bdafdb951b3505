package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// scripted is a Prober for 10.0.0.1 to 10.0.0.3. Each has a letter: u is up, r replies with a failure, s is silent. Those that are up reply
// with a failure to the path /typo.
type scripted struct {
	mu     sync.Mutex
	states string
}

func (s *scripted) Probe(_ context.Context, t healthcheck.Target, _ uint32) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch state := s.states[t.Place.To.Addr().As4()[3]-1]; {
	case state == 's':
		return healthcheck.AsConfigured, errors.New("no route to host")
	case state == 'r', t.Check.HTTP.URI == "/typo":
		return healthcheck.AsConfigured, &healthcheck.ReplyError{Err: errors.New("status 503")}
	}
	return healthcheck.AsConfigured, nil
}

// become changes the states, and waits until the checks have settled.
func (s *scripted) become(states string) {
	s.mu.Lock()
	s.states = states
	s.mu.Unlock()
	time.Sleep(20 * time.Second)
}

func threeServers(t *testing.T, options string) *spec.Spec {
	t.Helper()
	const text = "{vips: [192.0.2.10], services: [{address: 192.0.2.10, port: 80, %s real_servers: [10.0.0.1, 10.0.0.2, 10.0.0.3]}]}"
	f, err := spec.ParseSpec("test", fmt.Appendf(nil, text, options))
	if err != nil {
		t.Fatal(err)
	}
	return &f.Spec
}

// used returns the last digits of the real servers that get connections.
func used(e *Engine, s *spec.Spec) (out string) {
	for _, d := range Intent(s, e.View()).Services[0].Servers {
		out += strings.TrimPrefix(d.Addr.String(), "10.0.0.")
	}
	return out
}

func startEngine(t *testing.T, p healthcheck.Prober, s *spec.Spec) (e *Engine, stop func()) {
	e = New(Options{Prober: p})
	e.SetSpec(s)
	return e, runtest.Start(t, e.Run)
}

func TestPanicModeKeepsOnlySilentServers(t *testing.T) {
	const written = "health: {panic_threshold: 99},"
	for _, tc := range []struct{ name, health, from, to, want string }{
		{"the director loses its network", "", "uuu", "sss", "123"},
		{"all reply with 503", "", "uuu", "rrr", ""},
		{"one reply proves the network", "", "uuu", "ssr", ""},
		{"the primary is demoted", "", "urr", "rrr", ""},
		{"the primary crashes", "", "urr", "srr", ""},
		{"no network, with a primary", "", "urr", "sss", "1"},
		{"never up", "", "sss", "sss", ""},
		{"no primary at the start", "", "rrr", "rrr", ""},
		{"a written threshold counts replies", written, "uuu", "rrr", "123"},
		{"a written threshold keeps servers that were never up", written, "sss", "sss", "123"},
		{"disabled", "health: {panic_threshold: 100},", "uuu", "sss", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, s := &scripted{states: tc.from}, threeServers(t, "checks: http, "+tc.health)
			e, stop := startEngine(t, p, s)
			defer stop()
			p.become(tc.from)
			p.become(tc.to)
			if got := used(e, s); got != tc.want {
				t.Errorf("%s: servers %q are in use, want %q", tc.name, got, tc.want)
			}
		})
	}
}

func TestAgentsEndPanicMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, s := &scripted{states: "uuu"}, threeServers(t, "checks: http,")
		e, stop := startEngine(t, p, s)
		defer stop()
		p.become("uuu")
		e.SetAgents(map[netip.Addr]Agent{netip.MustParseAddr("10.0.0.1"): {Down: map[string]string{"TCP 192.0.2.10:80": "nothing listens"}}})
		if p.become("sss"); used(e, s) != "" {
			t.Errorf("servers %q are in use", used(e, s))
		}
	})
}

const goodCheck, typoCheck = "checks: {type: http, uri: /health},", "checks: {type: http, uri: /typo},"

func TestChangedCheckIsOnTrial(t *testing.T) {
	type step struct{ options, states, want string }
	for name, steps := range map[string][]step{
		"altered and corrected":   {{goodCheck, "uur", "12"}, {typoCheck, "uur", "12"}, {goodCheck, "urr", "1"}, {goodCheck, "rrr", ""}},
		"the first check":         {{"", "uuu", "123"}, {typoCheck, "uuu", "123"}},
		"an unrelated change":     {{goodCheck, "uuu", "123"}, {typoCheck, "uuu", "123"}, {typoCheck + " scheduler: rr,", "uuu", "123"}},
		"it passes on one server": {{"checks: tcp,", "uuu", "123"}, {goodCheck, "urr", "1"}},
		"other checks still work": {{"checks: tcp,", "uuu", "123"}, {"checks: [tcp, {type: http, uri: /typo}],", "uur", "12"}},
		"a new service":           {{typoCheck, "uuu", ""}},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &scripted{states: steps[0].states}
			e, stop := startEngine(t, p, threeServers(t, steps[0].options))
			defer stop()
			for i, x := range steps {
				s := threeServers(t, x.options)
				p.mu.Lock()
				p.states = x.states
				p.mu.Unlock()
				e.SetSpec(s)
				p.become(x.states)
				if got := used(e, s); got != x.want {
					t.Errorf("%s, step %d: servers %q are in use, want %q", name, i, got, x.want)
				}
			}
		})
	}
}

// A director that has started after the change continues the trial when it becomes active.
func TestTrialSurvivesFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, s := &scripted{states: "uur"}, threeServers(t, typoCheck)
		active, stop := startEngine(t, p, threeServers(t, goodCheck))
		defer stop()
		p.become("uur")
		active.SetSpec(s)
		p.become("uur")
		text, err := json.Marshal(Share(s, active.View(), time.Now()))
		var shared healthcheck.Shared
		if err := errors.Join(err, json.Unmarshal(text, &shared)); err != nil {
			t.Fatal(err)
		}
		standby, stopStandby := startEngine(t, p, s)
		defer stopStandby()
		standby.SetShared(ViewOf(&shared, s, time.Now()))
		for _, lead := range []bool{false, true} {
			standby.SetLead(lead)
			p.become("uur")
			if got := used(standby, s); got != "12" || !standby.View()[s.Services[0].Key].Unproven {
				t.Errorf("active %t: servers %q are in use", lead, got)
			}
		}
	})
}
