package health

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

var rules = spec.Health{OnFail: spec.Remove, Quorum: 1, Panic: 100}

// play steps a pool: times are in seconds, and states are u, d and ? for each server. The result has the weight of each server, or - if it gets no traffic.
func play(p *pool, h spec.Health, at float64, states string, weights ...uint32) (got string, next time.Duration, news []string) {
	inputs := make([]Input, len(states))
	for i, s := range states {
		inputs[i] = Input{Key: ipvs.DestKey{Addr: netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + i)}), Port: 80}, Weight: 10, State: map[rune]State{'?': Unknown, 'u': Up, 'd': Down}[s]}
		if i < len(weights) {
			inputs[i].Weight = weights[i]
		}
	}
	now := time.Unix(1000, 0).Add(time.Duration(at * float64(time.Second)))
	out, when, news := p.step(&h, inputs, now, 10*time.Second)
	var words []string
	for i := range inputs {
		switch v := out.Servers[inputs[i].Key]; {
		case v.State == Up, v.Kept:
			words = append(words, fmt.Sprint(v.Weight))
		case v.State == Unknown:
			words = append(words, "?")
		default:
			words = append(words, "-")
		}
	}
	if out.Panics {
		words = append(words, "panic")
	}
	if out.Sorry {
		words = append(words, "sorry")
	}
	if !when.IsZero() {
		next = when.Sub(now)
	}
	return strings.Join(words, " "), next, news
}

// Each line has a time in seconds, the results of the checks, and the expected weights.
func TestPool(t *testing.T) {
	with := func(change func(*spec.Health)) spec.Health {
		h := rules
		change(&h)
		return h
	}
	sorry := ipvs.Destination{DestKey: ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.99"), Port: 80}, Weight: 1}
	for _, tc := range []struct {
		name  string
		rules spec.Health
		lines string
	}{
		{"follows the checks", rules, `
			0 ??? ? ? ?
			1 u?d 10 ? -
			2 uud 10 10 -
			3 ddd - - -`},
		{"99 percent means all, also of many", with(func(h *spec.Health) { h.Panic, h.PanicWritten = 99, true }),
			"0 u" + strings.Repeat("d", 150) + " 10" + strings.Repeat(" -", 150)},
		{"a new server only ends panic mode by passing", with(func(h *spec.Health) { h.Panic, h.PanicWritten = 99, true }), `
			0 dd 10 10 panic
			60 dd? 10 10 ? panic
			61 ddd 10 10 10 panic
			62 ddu - - 10`},
		{"slow start", with(func(h *spec.Health) { h.SlowStart = 10 * time.Second }), `
			0 uu 10 10
			1 ud 10 -
			2 uu 100 10
			3.5 uu 100 20
			11.5 uu 100 100
			12 uu 10 10
			13 uuu 100 100 10`},
		{"no slow start for servers that a new service has from the beginning", with(func(h *spec.Health) { h.SlowStart = 10 * time.Second }), `
			0 ? ?
			1 u 10`},
		{"flaps", with(func(h *spec.Health) { h.FlapHold = 10 * time.Second }), `
			0 uu 10 10
			1 du - 10
			2 uu 10 10
			3 du - 10
			4 uu - 10
			13.9 uu - 10
			14 uu 10 10
			15 du - 10
			16 uu - 10
			35.9 uu - 10
			36 uu 10 10
			1000 du - 10
			1001 uu 10 10`},
		{"down again while it is held", with(func(h *spec.Health) { h.FlapHold = 10 * time.Second }), `
			0 uu 10 10
			1 du - 10
			2 uu 10 10
			3 du - 10
			4 uu - 10
			5 du - 10
			6 uu - 10
			25 uu - 10
			26 uu 10 10`},
		{"flaps, and no other server is up", with(func(h *spec.Health) { h.FlapHold = 10 * time.Second }), `
			0 uu 10 10
			1 du - 10
			2 uu 10 10
			3 du - 10
			4 uu - 10
			5 ud 10 -
			6 dd - -
			7 ud 10 -
			8 uu 10 10`},
		{"flaps, and the only other one dies", with(func(h *spec.Health) { h.FlapHold, h.Panic = 10*time.Second, 99 }), `
			0 uu 10 10
			1 du - 10
			2 uu 10 10
			3 du - 10
			4 uu - 10
			5 ud 10 -`},
		{"flaps, and the sorry server is there", with(func(h *spec.Health) { h.FlapHold, h.Sorry = 10*time.Second, sorry }), `
			0 u 10
			1 d - sorry
			2 u 10
			3 d - sorry
			4 u 10
			14 u 10`},
		{"quorum", with(func(h *spec.Health) { h.Quorum, h.Sorry = 20, sorry }), `
			0 ??? ? ? ?
			1 uuu 10 10 10
			2 uud 10 10 -
			3 udd 10 - - sorry
			4 uud 10 10 -`},
		{"quorum with hysteresis", with(func(h *spec.Health) { h.Quorum, h.Hysteresis, h.Sorry = 20, 5, sorry }), `
			0 uuu 10 10 10
			1 uud 10 10 -
			2 udd 10 - - sorry
			3 uud 10 10 - sorry
			4 uuu 10 10 10
			5 uud 10 10 -`},
		{"panic: all at once", with(func(h *spec.Health) { h.Panic = 99 }), `
			0 uuu 10 10 10
			1 udd 10 - -
			2 ddd 10 10 10 panic
			9000 ddd 10 10 10 panic
			9001 udd 10 - -`},
		{"panic: not for those that have been down for long", with(func(h *spec.Health) { h.Panic = 50 }), `
			0 uuuu 10 10 10 10
			1 duuu - 10 10 10
			60 dduu - - 10 10
			120 dddu - - - 10
			180 dddd - - - 10 panic`},
		{"panic: more than the threshold", with(func(h *spec.Health) { h.Panic = 50 }), `
			0 uuuu 10 10 10 10
			1 dduu - - 10 10
			2 dddu 10 10 10 10 panic
			3 uduu 10 - 10 10`},
		{"panic before the sorry server", with(func(h *spec.Health) { h.Panic, h.Sorry = 50, sorry }), `
			0 uu 10 10
			1 dd 10 10 panic`},
		{"the sorry server without panic", with(func(h *spec.Health) { h.Sorry = sorry }), `
			0 uu 10 10
			1 dd - - sorry`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var p pool
			for line := range strings.SplitSeq(strings.TrimSpace(tc.lines), "\n") {
				var at float64
				var states string
				if _, err := fmt.Sscan(line, &at, &states); err != nil {
					t.Fatal(err)
				}
				want := strings.Join(strings.Fields(line)[2:], " ")
				if got, _, _ := play(&p, tc.rules, at, states); got != want {
					t.Errorf("%s: got %s", strings.TrimSpace(line), got)
				}
			}
		})
	}
}

func TestHeld(t *testing.T) {
	const first = 10 * time.Second
	for flaps, want := range []time.Duration{0, 0, first, 2 * first, 4 * first, 8 * first, 16 * first, 32 * first, 32 * first} {
		if got := held(first, flaps); got != want {
			t.Errorf("after %d falls: %s, want %s", flaps, got, want)
		}
	}
	if got := held(first, 1<<40); got != 32*first {
		t.Errorf("after very many falls: %s", got)
	}
}

// A server that is restarted repeatedly while it is drained does not flap.
func TestRestartsOfADrainedServer(t *testing.T) {
	h := rules
	h.FlapHold = 10 * time.Second
	var p pool
	for i := range 4 {
		at := float64(10 * i)
		play(&p, h, at, "uu", 0)
		play(&p, h, at+1, "du", 0)
		play(&p, h, at+2, "uu", 0)
		if got, _, _ := play(&p, h, at+3, "uu"); got != "10 10" {
			t.Fatalf("after restart %d: %s", i+1, got)
		}
	}
}

// Properties of a pool for any input.
//
//test:heavy
func TestPoolProperties(t *testing.T) {
	n := uint64(3000)
	if testing.Short() {
		n = 300
	}
	for seed := range n {
		r := rand.New(rand.NewPCG(seed, 2))
		h := rules
		h.SlowStart = time.Duration(r.IntN(3)) * 10 * time.Second
		h.FlapHold = time.Duration(r.IntN(3)) * time.Second
		h.Quorum, h.Panic = 1+r.Uint32N(40), 1+r.IntN(100)
		h.Hysteresis = r.Uint32N(h.Quorum)
		if r.IntN(2) == 0 {
			h.Sorry.Addr = netip.MustParseAddr("10.0.0.99")
		}
		inputs := make([]Input, 1+r.IntN(5))
		for i := range inputs {
			inputs[i] = Input{Key: ipvs.DestKey{Addr: netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + i)})}, Weight: r.Uint32N(30)}
		}
		var p pool
		now := time.Unix(1000, 0)
		changed := now
		within := time.Duration(1+r.IntN(10)) * time.Second
		for range 100 {
			// Either time passes until the next required step, or a state changes.
			x := &inputs[r.IntN(len(inputs))]
			if before := x.State; r.IntN(3) > 0 {
				x.State = []State{Up, Down, Down, Up, Unknown}[r.IntN(5)]
				if before != Unknown && x.State == Unknown {
					x.State = before
				}
				changed = now
			}
			out, next, _ := p.step(&h, inputs, now, within)
			if again, then, news := p.step(&h, inputs, now, within); !reflect.DeepEqual(out, again) || then != next || len(news) > 0 {
				t.Fatalf("seed %d: the same once more gives %+v, %v, %q; was %+v, %v", seed, again, then, news, out, next)
			}
			if !next.IsZero() && !next.After(now) {
				t.Fatalf("seed %d: wants to be called at %v, and it is %v", seed, next, now)
			}
			sum, unknown, all, dead := uint64(0), false, 0, 0
			for i := range inputs {
				in, v := &inputs[i], out.Servers[inputs[i].Key]
				switch {
				case in.State == Down && v.State != Down, in.State == Unknown && v.State == Up, in.State == Up && v.State == Unknown:
					t.Fatalf("seed %d: the checks report %s, the verdict is %+v", seed, in.State, v)
				case v.Kept && (!out.Panics || in.State != Down):
					t.Fatalf("seed %d: kept without reason: %+v", seed, v)
				case in.State == Up && v.State == Down && h.FlapHold == 0:
					t.Fatalf("seed %d: held without a hold: %+v", seed, v)
				case v.State == Up && v.Weight != in.Weight && v.Weight < in.Weight/10 || v.Weight > in.Weight*10:
					t.Fatalf("seed %d: weight %d of %d", seed, v.Weight, in.Weight)
				}
				if v.State == Up || v.Kept {
					sum += uint64(in.Weight)
				}
				unknown = unknown || v.State == Unknown
				if in.Weight > 0 {
					all++
					if v.State == Down {
						dead++
					}
				}
			}
			if out.Panics && (dead == 0 || h.Panic == 100) {
				t.Fatalf("seed %d: panic with %d of %d down, threshold %d", seed, dead, all, h.Panic)
			}
			if !unknown && h.Sorry.Addr.IsValid() && (sum+uint64(h.Hysteresis) < uint64(h.Quorum) && !out.Sorry || sum >= uint64(h.Quorum+h.Hysteresis) && out.Sorry) {
				t.Fatalf("seed %d: weight %d, quorum %d, hysteresis %d, sorry %v", seed, sum, h.Quorum, h.Hysteresis, out.Sorry)
			}
			// After a sufficiently long time without changes, every server that is up has its full weight.
			if quiet := now.Sub(changed); quiet > h.SlowStart+maxHold*h.FlapHold {
				for i := range inputs {
					if v := out.Servers[inputs[i].Key]; inputs[i].State == Up && (v.State != Up || v.Weight != inputs[i].Weight) {
						t.Fatalf("seed %d: %s after everything: %+v of %d", seed, quiet, v, inputs[i].Weight)
					}
				}
			}
			if next.IsZero() || r.IntN(2) == 0 {
				next = now.Add(time.Duration(r.IntN(20000)) * time.Millisecond)
			}
			now = next
		}
	}
}

func TestSlowStartInCoarseSteps(t *testing.T) {
	start := time.Unix(1000, 0)
	p := &pool{coarse: true}
	h := rules
	h.SlowStart = 10 * time.Second
	server := ipvs.DestKey{Port: 1}
	weight := func(at time.Duration, x State) (uint32, time.Time) {
		out, next, _ := p.step(&h, []Input{{Key: server, Weight: 1, State: x}, {Key: ipvs.DestKey{Port: 2}, Weight: 1, State: Up}}, start.Add(at), 0)
		return out.Servers[server].Weight, next
	}
	weight(0, Up)
	weight(20*time.Second, Down)
	w, next := weight(30*time.Second, Up)
	if w != rampSteps/2 || !next.Equal(start.Add(40*time.Second)) {
		t.Errorf("at the beginning: %d until %s", w, next)
	}
	if w, _ := weight(39*time.Second, Up); w != rampSteps/2 {
		t.Errorf("later: %d", w)
	}
	if w, _ := weight(40*time.Second, Up); w != 1 {
		t.Errorf("at the end: %d", w)
	}
}
