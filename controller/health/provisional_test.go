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
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

// network is a Prober with a letter for each server: u is up, l is up but takes 500 ms, r replies with a failure, and s is silent until the
// timeout. Servers that are up reject the path /typo, and do not reply to /filtered. c refuses connections, and n is like c with a report
// of its agent; both still reply to pings. With g, only the agent of a service without checks reports that. h accepts
// connections and then hangs, and f is silent like s, except to the probe of its host. o has another role.
type network struct {
	mu     sync.Mutex
	states string
}

func (n *network) Probe(ctx context.Context, t healthcheck.Target, _ uint32) (int, error) {
	time.Sleep(time.Millisecond)
	n.mu.Lock()
	state := n.states[t.Place.To.Addr().As4()[3]-1]
	n.mu.Unlock()
	if t.Check.Kind == spec.CheckHost && state != 's' {
		return healthcheck.AsConfigured, nil
	}
	takes := time.Duration(0)
	switch {
	case state == 's' && t.Check.Kind == checks.ScriptKind:
		state = 'r'
	case state == 's', state == 'f', state == 'h', t.Check.HTTP.URI == "/filtered":
		takes = time.Hour
	case state == 'l':
		takes = 500 * time.Millisecond
	}
	select {
	case <-ctx.Done():
		if state == 'h' {
			return healthcheck.AsConfigured, &healthcheck.StalledError{Text: "connected, but no answer",
				Err: &healthcheck.TimeoutError{After: t.Check.Timeout}}
		}
		return healthcheck.AsConfigured, &healthcheck.TimeoutError{After: t.Check.Timeout}
	case <-time.After(takes):
	}
	if (state == 'c' || state == 'n') && t.Check.Kind != checks.ICMP {
		return healthcheck.AsConfigured, &healthcheck.ReplyError{Err: &healthcheck.RejectedError{Err: errors.New("connection refused")}}
	}
	if state == 'o' && t.Check.SelectsRole {
		return healthcheck.AsConfigured, &healthcheck.ReplyError{Err: &healthcheck.DeclinedError{Err: errors.New("status 503")}}
	}
	if state == 'r' || t.Check.HTTP.URI == "/typo" {
		return healthcheck.AsConfigured, &healthcheck.ReplyError{Err: errors.New("status 503")}
	}
	return healthcheck.AsConfigured, nil
}

// site has two directors with simulated kernels. The second follows the first until it takes over.
type site struct {
	t         *testing.T
	network   network
	servers   string
	spec      *spec.Spec
	engines   [2]*Engine
	tables    [2]plan.State
	revision  uint64 // of the last shared view
	tookOver  bool
	removed   [2]map[ipvs.DestKey]bool
	stopFirst func()
	agentless bool
}

func (s *site) apply(options string) {
	const text = "{vips: [192.0.2.10], services: [{address: 192.0.2.10, port: 80, %s, real_servers: [%s]}]}"
	f, err := spec.ParseSpec("test", fmt.Appendf(nil, text, options, s.servers))
	if err != nil {
		s.t.Fatal(err)
	}
	s.spec = &f.Spec
	for _, e := range s.engines {
		e.SetSpec(s.spec)
	}
}

// set changes the states of the servers. A capital letter means that the agent is silent.
func (s *site) set(states string) {
	s.network.mu.Lock()
	s.network.states = strings.ToLower(states)
	s.network.mu.Unlock()
	agents := make(map[netip.Addr]Agent)
	before := s.spec
	s.spec = new(before.Clone())
	for i, c := range states {
		a, server := Agent{Silent: c < 'a'}, &s.spec.Services[0].RealServers[i]
		if c == 'n' || c == 'N' {
			a.Down = map[string]string{s.spec.Services[0].ListenerKey(): "nothing listens"}
		}
		agents[server.Addr], server.Closed = a, c == 'g' || c == 'G'
	}
	for _, e := range s.engines {
		if !s.spec.Equal(before) {
			e.SetSpec(s.spec)
		}
		if !s.agentless {
			e.SetAgents(agents)
		}
	}
}

// wait reconciles the tables for some time.
func (s *site) wait(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
		if n := s.engines[0].Revision(); n != s.revision && !s.tookOver {
			s.revision = n
			text, err := json.Marshal(Share(s.spec, s.engines[0].View(), time.Now()))
			var shared healthcheck.Shared
			if err := errors.Join(err, json.Unmarshal(text, &shared)); err != nil {
				s.t.Fatal(err)
			}
			s.engines[1].SetShared(ViewOf(&shared, s.spec, time.Now()))
		}
		synctest.Wait()
		for i, e := range s.engines {
			next := Want(s.spec, e.View(), s.tables[i])
			for _, o := range plan.Diff(next, s.tables[i], nil).Ops {
				if o.Kind == plan.DeleteServer {
					s.removed[i][o.Server.DestKey] = true
				}
			}
			s.tables[i] = next
		}
	}
}

// table describes each server on a director: its weight, or x if it has ever been removed, which resets its connections.
func (s *site) table(director int) (out string) {
	for _, r := range s.spec.Services[0].RealServers {
		if d := s.tables[director].Services[0].Find(r.DestKey); d == nil || s.removed[director][r.DestKey] {
			out += "x"
		} else {
			out += fmt.Sprint(d.Weight)
		}
	}
	return out
}

// step runs an action, waits, and compares the tables of the directors that run.
func (s *site) step(line string) {
	words := strings.Fields(line)
	switch action := words[0]; {
	case action == "takeover":
		s.tookOver = true
		s.engines[1].SetLead(true)
	case action == "restart":
		s.stopFirst()
		s.start(0)
		s.engines[0].SetSpec(s.spec)
	case action == "reboot": // of the standby
		s.tables[1] = plan.State{}
		s.start(1)
		s.engines[1].SetSpec(s.spec)
	case action == "remove":
		s.apply("checks: http, health: {on_fail: remove}")
	case action == "role":
		s.apply("checks: {type: http, selects_role: true}")
	case action == "agentless":
		s.agentless = true
	case action == "if_lost":
		s.apply("checks: http, health: {on_fail: remove_if_lost}")
	case action[0] == '/':
		s.apply("checks: {type: http, uri: " + action + "}")
	case action != "-":
		s.set(action)
	}
	d, err := time.ParseDuration(words[1])
	if err != nil {
		s.t.Fatal(err)
	}
	s.wait(d)
	for i := range s.engines {
		if got := s.table(i); got != words[2] && (i == 1 || !s.tookOver) {
			s.t.Fatalf("%s: director %d has %s", line, i, got)
		}
	}
}

func (s *site) start(director int) {
	e := New(Options{Prober: &s.network})
	e.own = ownAddresses{addresses: map[netip.Addr]bool{netip.MustParseAddr("10.0.1.1"): true}, listed: time.Now().Add(time.Hour)}
	e.SetLead(director == 0)
	s.engines[director], s.revision = e, 0
	stop := runtest.Start(s.t, e.Run)
	s.t.Cleanup(stop)
	if director == 0 {
		s.stopFirst = stop
	}
}

// Each step has an action, a time to wait, and the expected table.
func TestProvisionalFailures(t *testing.T) {
	const (
		http   = "checks: http"
		rare   = "checks: {type: http, interval: 30s}"
		sorry  = http + ", health: {sorry_server: 10.0.0.99}"
		remove = http + ", health: {on_fail: remove}"
		half   = http + ", health: {panic_threshold: 50}"
		three  = "10.0.0.1, 10.0.0.2, 10.0.0.3"
		single = "10.0.0.1"
	)
	for _, tc := range []struct{ name, options, servers, steps string }{
		{"a dead server", remove, three, "suu 4.2s 011; - 3s x11"},
		{"a dead host with an agent", remove, three, "Suu 200ms 011; - 3s x11"},
		{"a long interval does not delay the removal", rare + ", health: {on_fail: remove}", three, "Suu 200ms 011; - 3s x11"},
		{"a reply is final", remove, three, "ruu 1.7s x11"},
		{"a closed port", http, three, "cuu 1m 011; uuu 5s 111"},
		{"all ports are closed", http, three, "ccc 1m 000"},
		{"a closed port and a sorry server", sorry, single, "c 1m 0"},
		{"a closed port and a threshold", half, three, "cuu 1m 011; ccu 1m 001"},
		{"a closed port and a silent agent", http, three, "nuu 100ms 011; Nuu 1m 011"},
		{"held down after a closed port", http, three, "nuu 3s 011; uuu 3s 111; cuu 3s 011; uuu 5s 011; takeover 2s 011; - 9s 111"},
		{"a closed port and a takeover", "checks: [http, icmp]", three, "cuu 3s 011; reboot 3s 011; takeover 1m 011"},
		{"a closed port and a restart", http, three, "cuu 3s 011; restart 1m 011"},
		{"a closed port and a lost probe", http, three, "cuu 30s 011; suu 1.1s 011; cuu 30s 011"},
		{"a closed port, and then silence", http, three, "cuu 3s 011; suu 10s 011; - 3s x11"},
		{"a closed port, and then a dead host", rare, three, "nuu 1m 011; Suu 9s 011; - 3s x11"},
		{"a closed port, and then a wrong answer", http, three, "cuu 3s 011; ruu 9s 011; - 3s x11"},
		{"a closed port, and then remove", http, three, "cuu 3s 011; remove 1s x11"},
		{"an agent and pings", "checks: icmp", three, "nuu 1m 011; takeover 1m 011; Suu 9s 011; - 3s x11"},
		{"the own port is written", "checks: {type: tcp, port: 80}", three, "cuu 1m 011"},
		{"another port is closed too", "checks: [tcp, {type: tcp, port: 81}]", three, "nuu 9s 011; - 3s x11"},
		{"a closed port and a role", "checks: {type: http, selects_role: true}", three, "nuu 100ms x11"},
		{"a closed port and fo", "scheduler: fo, " + http, three, "cuu 3s x11"},
		{"a closed UDP port", "protocol: udp, checks: icmp", three, "nuu 100ms x11"},
		{"no checks", "pool: p", three, "uug 1s 110; ggg 1s 110; GGG 1m 110; takeover 1m 110; guu 1s 011; UUU 1m 111"},
		{"no checks and UDP", "pool: p, protocol: udp", three, "guu 1s x11; ggg 1m x11"},
		{"no checks and min_servers", "pool: p, min_servers: 3", three, "guu 1m 111"},
		{"no checks and one server", "pool: p", single, "g 1m 1"},
		{"a stalled host", http, three, "Suu 1s 011; uuu 5s 111"},
		{"a late agent and one bad reply", http, three, "Ruu 100ms 011; uuu 5s 111"},
		{"a late agent and a slow server", http, three, "luu 3s 111; Luu 30s 111"},
		{"unconfirmed stalls are no flaps", http, three, "Suu 1s 011; uuu 5s 111; Suu 1s 011; uuu 5s 111"},
		{"servers fall silent one by one", http, three, "Sss 200ms 011; - 1m 111; uuu 5s 111"},
		{"servers fall silent between rare checks", rare, three, "Sss 200ms 011; - 2m 111; uuu 40s 111"},
		{"siblings take long to fall", "checks: {type: http, fall: 20}", three, "Sss 15s 011; - 1m 111"},
		{"servers return one by one", http, three, "sss 1m 111; uss 4s 100; uus 4s 110; uuu 4s 111"},
		{"a server does not return", http, three, "sss 1m 111; uus 4s 110; - 10s 11x"},
		{"a takeover during a failure", http, three, "Suu 200ms 011; takeover 1s 011; - 12s x11"},
		{"a takeover after a long panic", http, three, "sss 1m 111; takeover 1m 111; uuu 5s 111"},
		{"a restart without a network", http, three, "sss 1s 111; restart 6s 000; uuu 5s 111"},
		{"a restart does not add a dead server", http, three, "suu 16s x11; restart 4s x11"},
		{"the only server", http, single, "s 1m 1; u 5s 1"},
		{"a sorry server and a lost network", sorry, three, "sss 8s 000; uuu 5s 111"},
		{"a sorry server and a hash", "scheduler: sh, " + sorry, three, "sss 8s 000; uuu 5s 111"},
		{"a sorry server and a dead server", sorry, single, "s 5s 0; - 12s x"},
		{"a threshold that counts replies", half, three, "ruu 3s 011; rru 3s 111; uuu 5s 111"},
		{"a threshold that is not reached", half, three, "ruu 3s 011; - 9s x11"},
		{"a server on this host proves nothing", http, "10.0.1.1, 10.0.0.2", "us 8s 10; uu 5s 11"},
		{"UDP", "protocol: udp, checks: {type: udp, send: ping, expect: pong}, health: {on_fail: weight_0}", three, "Suu 200ms 011; - 3s x11"},
		{"a rejected check and late agents", http, three, "/typo 5s 111; UUU 30s 111"},
		{"a rejected check and a dead host", http, three, "/typo 5s 111; Suu 200ms 011; - 13s x11"},
		{"a rejected check and a lost network", http, three, "/typo 30s 111; SSS 1m 111; uuu 5s 111"},
		{"a filtered check and late agents", http, three, "/filtered 30s 111; UUU 30s 111; uuu 1s 111"},
		{"a filtered check and one late agent", http, three, "/filtered 30s 111; Uuu 30s 011; uuu 1s 111"},
	} {
		t.Run(tc.name, func(t *testing.T) { playSteps(t, tc.options, tc.servers, tc.steps) })
	}
}

// playSteps runs steps on a site whose service has some options and real servers.
func playSteps(t *testing.T, options, servers, steps string) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, servers: servers, network: network{states: "uuu"}, removed: [2]map[ipvs.DestKey]bool{{}, {}}}
		s.start(0)
		s.start(1)
		s.apply(options)
		s.wait(2 * time.Second)
		for line := range strings.SplitSeq(steps, ";") {
			s.step(line)
		}
	})
}

func TestMarkProvisional(t *testing.T) {
	down, heldDown := Verdict{State: Down, Memory: Memory{Checks: Down}}, Verdict{State: Down, Memory: Memory{Checks: Up}}
	waiting, rejecting := Verdict{State: Down, Provisional: true}, Verdict{State: Down, Provisional: true, Rejecting: true}
	stillUp := func(s *scene) { s.follow(Verdict{State: Up}) }
	type result struct{ provisional, rejecting, outage bool }
	for name, c := range map[string]struct {
		keys    string
		was, is Verdict
		change  func(s *scene)
		want    result
	}{
		"the active director does not know yet": {byDefault, Verdict{}, down, stillUp, result{provisional: true}},
		"the same with remove":                  {removes, Verdict{}, down, stillUp, result{}},
		"held down after a silence":             {byDefault, waiting, heldDown, unchanged, result{provisional: true}},
		"held down after rejections":            {byDefault, rejecting, heldDown, unchanged, result{provisional: true, rejecting: true}},
		"held down with remove":                 {removes, waiting, heldDown, unchanged, result{provisional: true}},
		"remove is set while it is held down":   {removes, rejecting, heldDown, unchanged, result{}},
		"silent after rejections":               {byDefault, rejecting, down, unchanged, result{provisional: true, rejecting: true}},
		"silent after a takeover":               {byDefault, waiting, down, unchanged, result{provisional: true, outage: true}},
	} {
		s := newScene(t, c.keys, errSilent)
		c.change(s)
		out := s.with(c.is)
		s.engine.markProvisional(s.service, s.with(c.was), out, s.now)
		v := out.Servers[s.key]
		if got := (result{v.Provisional, v.Rejecting, s.suspicions[s.key].outage}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// The second server has replied last, and the third before it.
func TestWitness(t *testing.T) {
	for name, c := range map[string]struct {
		change func(s *scene, second *target)
		want   int
	}{
		"the latest reply":       {func(*scene, *target) {}, 1},
		"the third is later":     {func(s *scene, x *target) { x.history.probed = s.now.Add(-time.Minute) }, 2},
		"it has never replied":   {func(_ *scene, x *target) { x.history.reached = false }, 2},
		"its check needs none":   {func(_ *scene, x *target) { x.Check.ReplyOptional = true }, 2},
		"it is on the same host": {func(s *scene, _ *target) { s.engine.own.addresses[s.inputs[1].Key.Addr] = true }, 2},
	} {
		s := newScene(t, byDefault, errSilent)
		s.targets[2][0].history.probed = s.now.Add(-time.Second)
		c.change(s, s.targets[1][0])
		if s.confirmation().witness != s.targets[c.want][0] {
			t.Errorf("%s: the witness is not server %d", name, c.want)
		}
	}
}

func TestAnyFallingServerCounts(t *testing.T) {
	s := newScene(t, byDefault, errSilent)
	s.probe(s.targets[1][0], errSilent)
	s.probe(s.targets[2][0], errSilent)
	s.inputs[2].State = Down
	if !s.confirmation().falling {
		t.Error("the third server hides that the second is silent but still up")
	}
}

func TestOwnAddressesAreListed(t *testing.T) {
	var own ownAddresses
	if now := time.Now(); !own.contains(netip.MustParseAddr("127.0.0.1"), now) {
		t.Errorf("got %v", own.addresses)
	}
}

// In each row, the suspicion has just begun.
func TestConfirms(t *testing.T) {
	reported := func(s *scene) { s.inputs[0].Cause, s.first.track.State = healthcheck.CauseNotListening, Up }
	history := func(results ...error) func(*scene) { return func(s *scene) { s.probe(s.first, results...) } }
	for name, c := range map[string]struct {
		keys   string
		change func(s *scene)
		want   bool
	}{
		"three wrong replies":             {removes, unchanged, true},
		"panic mode may yet begin":        {"checks: http, health: {panic_threshold: 50}", unchanged, false},
		"only one since it has passed":    {removes, history(nil, errWrong), false},
		"only one since a rejection":      {byDefault, history(errRefused, errWrong), false},
		"the check is still up":           {removes, func(s *scene) { s.first.track.State = Up }, false},
		"the check is on trial":           {removes, func(s *scene) { s.trial.checks = map[spec.Check]bool{*s.first.Check: true} }, false},
		"its agent reports a closed port": {removes, reported, true},
		"that report is old":              {removes, func(s *scene) { reported(s); s.inputs[0].Replied = false }, false},
		"a closed port by default":        {byDefault, reported, false},
	} {
		s := newScene(t, c.keys, errWrong)
		c.change(s)
		if got := s.confirmation().confirms(0, &suspicion{began: s.now, since: s.now}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// The witness has replied for a minute. The times are the ages of the last probes.
func TestSilenceNeedsLateProbesOfBothServers(t *testing.T) {
	for _, c := range []struct {
		own, witness time.Duration
		want         bool
	}{{0, 0, true}, {time.Minute, 0, false}, {0, time.Minute, false}} {
		s := newScene(t, removes, errSilent)
		x, began := s.confirmation(), s.now.Add(-time.Minute)
		s.first.history.probed, x.witness.history.probed = s.now.Add(-c.own), s.now.Add(-c.witness)
		if got := x.confirms(0, &suspicion{began: began, since: began, witnessed: true}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestSuccessResetsTheFaults(t *testing.T) {
	s := newScene(t, byDefault, errWrong)
	s.probe(s.first, nil)
	if got := s.first.history.faults; got != 0 {
		t.Errorf("got %d", got)
	}
}

// In each row, the suspicion has begun a minute ago. The times are relative to now.
func TestObserve(t *testing.T) {
	const began, confirmation, none = -time.Minute, 600 * time.Millisecond, time.Hour
	for name, c := range map[string]struct {
		witnessed bool
		replied   time.Duration // the last probe of a witness
		deadline  time.Duration
		proven    bool
	}{
		"a witness keeps replying":        {true, 0, began + confirmation, true},
		"it has not replied since":        {true, began, began + confirmation, false},
		"it has only begun to reply":      {false, 0, confirmation, false},
		"it has replied before the fault": {false, 2 * began, began + confirmation, false},
		"no server replies":               {false, none, began + outageGrace, true},
	} {
		s := newScene(t, byDefault, errSilent)
		x := s.confirmation()
		x.witness.history.probed = s.now.Add(c.replied)
		if c.replied == none {
			x.witness = nil
		}
		deadline, proven := x.observe(&suspicion{began: s.now.Add(began), since: s.now.Add(began), witnessed: c.witnessed})
		if got := deadline.Sub(s.now); got != c.deadline || proven != c.proven {
			t.Errorf("%s: got %s and %t", name, got, proven)
		}
	}
}

func TestRunningProbeIsNotRepeated(t *testing.T) {
	s := newScene(t, byDefault, errSilent)
	since, due := s.now.Add(time.Second), s.now.Add(time.Minute)
	s.first.began, s.first.due = since, due
	if s.confirmation().probedSince(s.first, since) || !s.first.due.Equal(due) {
		t.Errorf("the next probe is due after %s", s.first.due.Sub(s.now))
	}
}

func TestEarliestEvaluationPrevails(t *testing.T) {
	s := newScene(t, byDefault, errSilent)
	for _, seconds := range []time.Duration{2, 1, 3} {
		s.confirmation().evaluateAt(s.now.Add(seconds * time.Second))
	}
	if got := s.next.Sub(s.now); got != time.Second {
		t.Errorf("got %s", got)
	}
}
