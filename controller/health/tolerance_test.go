package health

import "testing"

// The steps are those of [TestProvisionalFailures].
func TestShortFaultsOfPersistentServices(t *testing.T) {
	const (
		http = "persistence: 10m, checks: http"
		with = "persistence: 10m, checks: {type: http, "
	)
	for _, tc := range []struct{ name, options, steps string }{
		{"a wrong response", http, "ruu 5.9s 111; - 1.6s 011; - 8.4s 011; - 3s x11"},
		{"a late response", http, "huu 6.9s 111; - 2.5s 011"},
		{"each fault has its own time", http, "ruu 5s 111; uuu 1s 111; ruu 5s 111"},
		{"a silent agent and a wrong response", http, "Ruu 5s 111"},
		{"a full queue drops a probe", http, "agentless 0s 111; huu 3s 111; suu 1s 111; huu 2s 111"},
		{"all are slow", http, "hhh 1m 111"},
		{"a closed port", http, "cuu 1.7s 011"},
		{"an agent reports a closed port", http, "nuu 100ms 011"},
		{"a lost host", http, "Suu 200ms 011"},
		{"a lost host without an agent", http, "agentless 0s 111; suu 4.2s 011"},
		{"a script and a lost host", "persistence: 10m, checks: {type: script, command: [/bin/true]}", "Suu 200ms 011"},
		{"interval", with + "interval: 1s}", "ruu 1.7s 011"},
		{"fast_interval", with + "fast_interval: 200ms}", "ruu 1.7s 011"},
		{"fall", with + "fall: 3}", "ruu 1.7s 011"},
		{"timeout", with + "timeout: 3s}", "ruu 5s 111"},
		{"remove", http + ", health: {on_fail: remove}", "ruu 1.7s x11"},
		{"remove_if_lost", http + ", health: {on_fail: remove_if_lost}", "ruu 1.7s 011"},
		{"no persistence", "checks: http", "ruu 1.7s 011"},
	} {
		t.Run(tc.name, func(t *testing.T) { playSteps(t, tc.options, threeAddresses, tc.steps) })
	}
}

func TestTolerates(t *testing.T) {
	for name, c := range map[string]struct {
		change func(s *scene)
		want   bool
	}{
		"a wrong response":           {unchanged, true},
		"its host has a fence":       {func(s *scene) { s.first.fenced = true }, true},
		"that fence drops the probe": {func(s *scene) { s.first.fenced = true; s.probe(s.first, errSilent) }, false},
		"it has never been up":       {func(s *scene) { s.first.track.State = Unknown }, false},
		"it has passed":              {func(s *scene) { s.probe(s.first, nil) }, false},
	} {
		s := newScene(t, byDefault, errWrong)
		s.first.tolerant, s.first.track.State = true, Up
		c.change(s)
		if got := s.first.tolerates(); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
