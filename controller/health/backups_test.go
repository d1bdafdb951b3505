package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
)

// timeline evaluates a service at several times, and programs the resulting table.
type timeline struct {
	spec  *spec.Spec
	pool  pool
	table plan.State
}

// step takes a state for each server: u is up, ? unknown, d silent, r failing with a reply, and D up but drained. It returns the weights
// in the table, with - for an absent server.
func (l *timeline) step(seconds int, states string) string {
	svc := &l.spec.Services[0]
	inputs := make([]Input, len(states))
	for j, c := range states {
		r := &svc.RealServers[j]
		r.Drain.On = c == 'D'
		inputs[j] = Input{Key: r.DestKey, Weight: r.InForce(), Backup: r.Backup, Drained: isDrained(r), Replied: c == 'r',
			State: map[rune]State{'u': Up, 'D': Up, 'd': Down, 'r': Down}[c]}
	}
	out, _, _ := l.pool.step(&svc.Health, inputs, time.Unix(int64(1000+seconds), 0), 5*time.Second)
	l.table = (&Table{Spec: l.spec, View: View{svc.Key: out}, Have: new(l.table)}).Wanted()
	var words []string
	for j := range states {
		word := "-"
		if d := l.table.Services[0].Find(svc.RealServers[j].DestKey); d != nil {
			word = fmt.Sprint(d.Weight)
		}
		words = append(words, word)
	}
	if out.Panics {
		words = append(words, "panic")
	}
	if out.Sorry {
		words = append(words, "sorry")
	}
	return strings.Join(words, " ")
}

// play runs lines with a time, the states and the expected result.
func (l *timeline) play(t *testing.T, lines string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		var seconds int
		var states string
		if _, err := fmt.Sscan(line, &seconds, &states); err != nil {
			t.Fatal(err)
		}
		if got, want := l.step(seconds, states), strings.Join(strings.Fields(line)[2:], " "); got != want {
			t.Errorf("at %d s with %s: %q, want %q", seconds, states, got, want)
		}
	}
}

func TestBackups(t *testing.T) {
	const backups = "pool: blue, members: [{name: blue0003, backup: true}, {name: blue0004, backup: true}]"
	for _, tc := range []struct{ name, keys, lines string }{
		{"only without others", "health: {flap_hold: 0s}", `
			0 uuuu 1 1 0 0
			20 ruuu - 1 0 0
			40 rruu - - 1 1
			60 uruu 1 - 0 0`},
		{"not because their checks end first", "health: {flap_hold: 0s}", `
			0 ??uu - - 0 0
			1 r?uu - - 0 0
			2 rruu - - 1 1
			3 r?uu - - 1 1
			4 ruuu - 1 0 0`},
		{"one at a time", "backups: one", `
			0 rruu - - 1 0
			20 rrru - - - 1
			40 rrDu - - 0 1
			60 rruu - - 1 0`},
		{"after drains", "min_servers: 0", `
			0 uuuu 1 1 0 0
			1 DDuu 0 0 1 1`},
		{"before panic mode", "health: {flap_hold: 0s}", `
			0 uuuu 1 1 0 0
			20 dduu - - 1 1
			21 dddd 1 1 - - panic
			22 dddu - - - 1
			60 dddu - - - 1
			61 dddd - - - 1 panic`},
		{"not in the place of a healthy server in panic mode", "health: {panic_threshold: 40}", `
			0 uuuu 1 1 0 0
			20 duuu 1 1 0 0 panic`},
		{"before the sorry server", "health: {sorry_server: 10.0.9.9, flap_hold: 0s}", `
			0 rruu - - 1 1
			20 rrrr - - - - sorry
			40 rrur - - 1 -`},
		{"not for the quorum", "health: {sorry_server: 10.0.9.9, quorum: 2}", `
			0 uuuu 1 1 0 0
			20 ruuu - 0 0 0 sorry
			40 rrur - - 1 -`},
		{"after servers that are only held down", "min_servers: 1", `
			0 uruu 1 - 0 0
			1 rruu - - 1 1
			2 uruu 1 - 0 0
			3 rruu - - 1 1
			4 uruu 1 - 0 0`},
		{"UDP flows leave them", "protocol: udp", `
			0 rruu - - 1 1
			20 uruu 1 - - -`},
	} {
		t.Run(tc.name, func(t *testing.T) { (&timeline{spec: withPools(t, backups+", "+tc.keys, 4, 0)}).play(t, tc.lines) })
	}
}

func TestSlowStartFollowsADrainButNotAShare(t *testing.T) {
	const keys = "health: {slow_start: 10s}, pool: "
	l := timeline{spec: withPools(t, keys+"{blue: 100, green: 0}", 2, 2)}
	l.play(t, `
		0 uuuu 1 1 0 0
		20 Duuu 0 1 0 0
		30 uuuu 1 10 0 0
		35 uuuu 6 10 0 0
		36 Duuu 0 1 0 0
		37 uuuu 1 10 0 0
		47 uuuu 1 1 0 0`)
	l.spec = withPools(t, keys+"{blue: 0, green: 100}", 2, 2)
	l.play(t, "50 uuuu 0 0 1 1")
}
