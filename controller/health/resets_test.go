package health

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

func TestResetDelay(t *testing.T) {
	const never, later = time.Duration(-1), 10 * time.Second
	for rule, byFault := range map[spec.ResetRule][4]time.Duration{ // held down, rejects, fails, lost
		spec.ResetAlways:   {0, 0, 0, 0},
		spec.ResetIfFailed: {never, never, later, later},
		spec.ResetIfLost:   {never, never, never, later},
		spec.ResetNever:    {never, never, never, never},
	} {
		for fault, want := range byFault {
			got, resets := resetDelay(rule, Fault(fault))
			if !resets {
				got = never
			}
			if got != want {
				t.Errorf("rule %d, fault %d: got %v, want %v", rule, fault, got, want)
			}
		}
	}
}

const threeAddresses = "10.0.0.1, 10.0.0.2, 10.0.0.3"

// The steps are those of [TestProvisionalFailures].
func TestResets(t *testing.T) {
	const (
		http    = "checks: http"
		rare    = "checks: {type: http, interval: 30s}"
		ifLost  = ", health: {on_fail: remove_if_lost}"
		patient = http + ifLost
		slow    = "checks: {type: http, timeout: 3s}"
	)
	for _, tc := range []struct{ name, options, steps string }{
		{"a short 503", http, "ruu 2s 011; - 6s 011; uuu 3s 111"},
		{"a short 503 on all servers", http, "rrr 2s 000; uuu 3s 111"},
		{"a lasting 503", http, "ruu 10s 011; - 3s x11"},
		{"a pause", http, "Suu 8s 011; uuu 3s 111"},
		{"a dead host", http, "Suu 10s 011; - 1.5s x11"},
		{"a dead host without an agent", http, "agentless 0s 111; suu 9.9s 011; - 2.4s x11"},
		{"a dead host and a long timeout", slow, "Suu 9.9s 011; - 1.6s x11"},
		{"a dead host, a long timeout and no agent", slow, "agentless 0s 111; suu 8.9s 111; - 3.5s x11"},
		{"a pause without an agent", http, "agentless 0s 111; suu 8s 011; uuu 3s 111"},
		{"a pause, and then errors", http, "agentless 0s 111; suu 8s 011; ruu 4.9s 011; - 2s x11"},
		{"a pause, and then a slow program", slow, "agentless 0s 111; suu 8.5s 111; huu 9s 011"},
		{"a hung program without an agent", slow, "agentless 0s 111; huu 18.9s 011; - 5s x11"},
		{"a lost network, and then a dead host", http, "agentless 0s 111; sss 1m 111; suu 9.9s 011; - 4s x11"},
		{"a dead host and a takeover", slow, "agentless 0s 111; suu 8s 111; takeover 9.9s 011"},
		{"a hung program", http, "huu 12.98s 011; - 3s x11"},
		{"a long interval does not delay the reset", rare, "Suu 10s 011; - 1.5s x11"},
		{"a long interval does not hide the recovery", rare, "Suu 5s 011; uuu 1m 111"},
		{"a 503, and then a closed port", http, "ruu 5s 011; cuu 1m 011; reboot 3s 011; takeover 1m 011; Suu 12s x11"},
		{"confirmed silences count as flaps", http, "Suu 5s 011; uuu 3s 111; Suu 5s 011; uuu 9s 011; - 4s 111"},
		{"held down for longer than the delay", "checks: http, health: {flap_hold: 1m}",
			"ruu 3s 011; uuu 3s 111; ruu 3s 011; uuu 50s 011; - 15s 111"},
		{"each failure has its own time", http, "ruu 8s 011; uuu 2s 111; ruu 8s 011"},
		{"a failover starts the time once more", http, "ruu 8s 011; takeover 9s 011; - 3s x11"},
		{"panic mode starts the time again", http, "ruu 3s 011; SSS 1m 011; ruu 9s 011; - 3s x11"},

		{"a deployment by health page", patient, "ruu 5m 011; reboot 3s 011; takeover 1m 011; uuu 5s 111"},
		{"a deployment and a restart", patient, "ruu 1m 011; restart 1m 011"},
		{"a deployment without an agent", patient, "agentless 0s 111; ruu 1m 011; huu 1m 011; cuu 1m 011"},
		{"a deployment with a dead agent", patient, "Ruu 1m 011; Huu 1m 011; Cuu 1m 011"},
		{"a deployment, and then a dead host", patient, "ruu 1m 011; Suu 10s 011; - 3s x11"},
		{"a deployment, and a lost network", patient, "ruu 1m 011; SSS 5m 011; ruu 1m 011"},
		{"a deployment, and a lost network between rare checks", rare + ifLost, "agentless 0s 111; ruu 1m 011; sss 5m 011"},
		{"a program recovers after its restart", rare + ifLost, "nuu 1s 011; ruu 100ms 011; - 1m 011"},
		{"a lost host", patient, "Suu 10s 011; - 2.5s x11"},
		{"a lost host and a long timeout", "checks: {type: http, interval: 30s, timeout: 25s}" + ifLost, "Suu 10s 011; - 2.5s x11"},
		{"a lost host without an agent", patient, "agentless 0s 111; suu 9.9s 011; - 2.4s x11"},
		{"the same with a long timeout", slow + ifLost, "agentless 0s 111; suu 8.9s 111; - 3.5s x11"},
		{"a blocked check and a pause", patient, "agentless 0s 111; fuu 1m 011; suu 8s 011; fuu 1m 011"},
		{"a blocked check and a pause with an agent", patient, "fuu 1m 011; Suu 8s 011; fuu 1m 011"},
		{"a lost host and a takeover", patient, "Suu 8s 011; takeover 9s 011; - 4s x11"},
		{"a host returns in time", patient, "Suu 8s 011; ruu 1s 011; Suu 8s 011"},
		{"only the agent shows the host", patient, "suu 1m 011"},
		{"a firewall blocks the port of the check", "checks: {type: http, port: 81}" + ifLost, "agentless 0s 111; fuu 1m 011; suu 14s x11"},
		{"another port is closed", "checks: {type: tcp, port: 81}" + ifLost, "Cuu 1m 011; Suu 14s x11"},
		{"a script", "checks: {type: script, command: [/bin/true]}" + ifLost, "agentless 0s 111; ruu 1m 011; suu 14s x11"},
		{"a role", "checks: {type: http, selects_role: true}" + ifLost, "ruu 1m 011; Suu 14s x11"},
		{"UDP", "protocol: udp, checks: icmp" + ifLost, "ruu 2s x11"},
		{"all hosts seem lost", patient, "SSS 1m 111; uuS 9s 110; - 4s 11x"},
		{"from weight_0", http + ", health: {on_fail: weight_0}", "ruu 1m 011; if_lost 1m 011; remove 1s x11"},
		{"weight_0", http + ", health: {on_fail: weight_0}", "Suu 5m 011; takeover 1m 011"},
	} {
		t.Run(tc.name, func(t *testing.T) { playSteps(t, tc.options, threeAddresses, tc.steps) })
	}
}

func TestFaultOf(t *testing.T) {
	for name, c := range map[string]struct {
		keys    string
		failure error
		change  func(s *scene)
		want    Fault
	}{
		"held down":                        {byDefault, errWrong, func(s *scene) { s.inputs[0].State = Up }, FaultNone},
		"ejected":                          {byDefault, errWrong, func(s *scene) { s.inputs[0].Cause = healthcheck.CauseEjected }, FaultNone},
		"a closed port":                    {byDefault, errRefused, unchanged, FaultRejects},
		"the same with remove_if_lost":     {removesIfLost, errRefused, unchanged, FaultFails},
		"its check passes without a reply": {byDefault, errWrong, func(s *scene) { s.first.Check.ReplyOptional = true }, FaultLost},
	} {
		s := newScene(t, c.keys, c.failure)
		c.change(s)
		if got := s.confirmation().faultOf(0); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

// In each row, the fault has lasted for a minute.
func TestResetIsDue(t *testing.T) {
	fenced := func(s *scene) { s.first.fenced = true }
	for name, c := range map[string]struct {
		keys       string
		failure    error
		change     func(s *scene)
		kept, want bool
	}{
		"it fails":                   {byDefault, errWrong, unchanged, false, true},
		"panic mode keeps it":        {byDefault, errWrong, unchanged, true, false},
		"it fails despite a fence":   {byDefault, errWrong, fenced, false, true},
		"a fence drops the probes":   {byDefault, errSilent, fenced, false, false},
		"this check is still up":     {byDefault, errWrong, func(s *scene) { s.first.track.State = Up }, false, false},
		"the last probe was refused": {byDefault, errWrong, func(s *scene) { s.probe(s.first, errRefused) }, false, false},
		"the last probe has passed":  {byDefault, errWrong, func(s *scene) { s.probe(s.first, nil) }, false, false},
		"its host is lost":           {removesIfLost, errSilent, func(s *scene) { s.probe(s.hosts[0], errSilent) }, false, true},
		"the others are falling silent": {removesIfLost, errSilent, func(s *scene) {
			for _, x := range []*target{s.hosts[0], s.targets[1][0], s.targets[2][0]} {
				s.probe(x, errSilent)
			}
		}, false, false},
	} {
		s := newScene(t, c.keys, c.failure)
		c.change(s)
		v := &Verdict{Fault: FaultLost, Kept: c.kept}
		if got := s.confirmation().resetIsDue(0, v, faultStart{seen: s.now.Add(-time.Minute)}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// In each row, the host has not answered for a minute, and the server is down now.
func TestTimeOfALostHostStartsAgain(t *testing.T) {
	for name, c := range map[string]struct {
		was              Verdict
		panics, counting bool
		retained         bool
	}{
		"nothing has protected it":            {},
		"after panic mode":                    {panics: true, retained: true},
		"after it was spared":                 {was: Verdict{Kept: true}, retained: true},
		"after a takeover":                    {was: Verdict{Fault: FaultLost}, retained: true},
		"its host has answered in this fault": {counting: true, retained: true},
	} {
		s := newScene(t, byDefault, errSilent)
		s.first.history.unansweredSince = s.now.Add(-time.Minute)
		before, out := s.with(c.was), s.with(Verdict{State: Down})
		before.Panics = c.panics
		if c.counting {
			s.faultsSince = map[ipvs.DestKey]faultStart{s.key: {seen: s.now}}
		}
		s.engine.markRetained(s.service, before, out, s.now)
		if got := out.Servers[s.key].Retained; got != c.retained {
			t.Errorf("%s: retained is %t", name, got)
		}
	}
}

func TestFirstVerdictOfASilentServer(t *testing.T) {
	for keys, want := range map[string]Verdict{
		byDefault:     {State: Down, Provisional: true, Fault: FaultLost},
		removesIfLost: {State: Down, Provisional: true, Fault: FaultLost},
		removes:       {State: Down, Provisional: true},
		"checks: http, health: {on_fail: weight_0}": {State: Down, Provisional: true},
	} {
		s := newScene(t, keys, errSilent)
		out := s.with(Verdict{State: Down, Provisional: true})
		s.engine.markRetained(s.service, nil, out, s.now)
		if got := out.Servers[s.key]; got != want {
			t.Errorf("%s: got %+v", keys, got)
		}
	}
}

// In each row, the probe has a timeout of 8 s, and begins 3 s before the reset is due.
func TestTimeoutBeforeReset(t *testing.T) {
	const whole = 8 * time.Second
	for name, c := range map[string]struct {
		change func(x *target)
		want   time.Duration
	}{
		"the host is lost":          {func(*target) {}, 3 * time.Second},
		"the reset is due":          {func(x *target) { x.began = x.began.Add(3 * time.Second) }, hostProbeInterval},
		"it is long overdue":        {func(x *target) { x.began = x.began.Add(time.Minute) }, whole},
		"the server is still up":    {func(x *target) { x.track.State = Up }, whole},
		"the host answers":          {func(x *target) { x.history.unansweredSince = time.Time{} }, whole},
		"the server is late":        {func(x *target) { x.late = true }, whole},
		"another rule resets it":    {func(x *target) { x.delaysReset = false }, whole},
		"a short probe got through": {func(x *target) { x.patient = true }, whole},
		"it has no handshake":       {func(x *target) { x.Check.Kind = checks.UDP }, whole},
	} {
		s := newScene(t, "checks: {type: http, timeout: 8s}", errSilent)
		s.first.delaysReset, s.first.began = true, s.now.Add(resetGrace-3*time.Second)
		c.change(s.first)
		if got := s.first.timeoutBeforeReset(); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
