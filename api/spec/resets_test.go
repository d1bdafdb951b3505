package spec

import (
	"testing"
	"time"
)

func TestResets(t *testing.T) {
	const role = "checks: {type: tcp, expect: master, selects_role: true}"
	for keys, want := range map[string]ResetRule{
		"port: 80, checks: tcp":                                                       ResetIfFailed,
		"port: [80, 443], checks: tcp":                                                ResetIfFailed,
		"port: 80, checks: tcp, health: {on_fail: remove}":                            ResetAlways,
		"port: 80, checks: tcp, health: {on_fail: remove_if_lost}":                    ResetIfLost,
		"port: 80, checks: tcp, health: {on_fail: weight_0}":                          ResetNever,
		"port: 80, checks: tcp, scheduler: fo":                                        ResetAlways,
		"port: 80, checks: tcp, scheduler: dh":                                        ResetAlways,
		"port: 80, checks: icmp, protocol: sctp":                                      ResetAlways,
		"port: 80, " + role:                                                           ResetAlways,
		"port: 80, health: {on_fail: remove_if_lost}, " + role:                        ResetIfLost,
		"port: 500, protocol: udp, checks: icmp, health: {on_fail: remove_if_lost}":   ResetAlways,
		"port: [500, 4500], protocol: udp, checks: icmp, health: {on_fail: weight_0}": ResetAlways,
	} {
		f, err := ParseSpec("", []byte("{vips: [192.0.2.1], services: [{address: 192.0.2.1, pool: p, "+keys+"}]}"))
		if err != nil {
			t.Fatal(err)
		}
		saved, err := ParseSpec("", f.Spec.Format())
		if err != nil {
			t.Fatal(err)
		}
		if got := saved.Spec.Services[0].Resets(); got != want {
			t.Errorf("%s: got rule %d, want %d", keys, got, want)
		}
	}
}

// Programs and sources change services without the parser.
func TestEditedService(t *testing.T) {
	for name, c := range map[string]struct {
		edit      func(s *Service)
		rule      ResetRule
		tolerates bool
	}{
		"nothing":       {func(*Service) {}, ResetIfFailed, true},
		"no on_fail":    {func(s *Service) { s.Health.OnFail = "" }, ResetAlways, false},
		"anycast":       {func(s *Service) { s.Everywhere = true }, ResetAlways, false},
		"interval":      {func(s *Service) { s.Checks[0].Interval = time.Minute }, ResetIfFailed, false},
		"fast_interval": {func(s *Service) { s.Checks[0].Fast = time.Second }, ResetIfFailed, false},
		"fall":          {func(s *Service) { s.Checks[0].Fall = 1 }, ResetIfFailed, false},
	} {
		f, err := ParseSpec("", []byte("{vips: [192.0.2.1], services: [{address: 192.0.2.1, port: 80, pool: p, checks: tcp, persistence: 5m}]}"))
		if err != nil {
			t.Fatal(err)
		}
		s := &f.Spec.Services[0]
		c.edit(s)
		if s.Resets() != c.rule || s.ToleratesShortFaults() != c.tolerates {
			t.Errorf("%s: got rule %d, and %t", name, s.Resets(), s.ToleratesShortFaults())
		}
	}
}
