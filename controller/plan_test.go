package controller

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/plan"
)

// randomFile returns a file whose services use every feature that makes the table differ from the file.
func randomFile(r *rand.Rand) string {
	one := func(words ...string) string { return words[r.IntN(len(words))] }
	var b strings.Builder
	b.WriteString("director: {interface: eth0, ownership: " + one("all", "listed") + "}\nvips: [192.0.2.10, \"2001:db8::10\"]\nservices:\n")
	for i := range 1 + r.IntN(4) {
		address, net := "192.0.2.10", "10.0.0."
		if r.IntN(4) == 0 {
			address, net = "2001:db8::10", "fd00::"
		}
		scheduler := one("rr", "wlc", "wrr", "mh", "sh")
		fmt.Fprintf(&b, "  - name: s%d\n    address: %q\n    port: %d\n    scheduler: %s\n", i, address, 80+i, scheduler)
		b.WriteString(one("", "    persistence: 300s\n", "    drain: {deadline: 5s, then: remove}\n", "    drain: {deadline: 5s, then: keep}\n"))
		if r.IntN(4) > 0 {
			b.WriteString("    checks: [{type: tcp, interval: 1s, fast_interval: 100ms, rise: 2, fall: 2}]\n")
			if scheduler[0] == 'w' { // it distributes by weight
				b.WriteString(one("", "    pool: p\n    adaptive: true\n"))
			}
			fmt.Fprintf(&b, "    health: {slow_start: %s, on_fail: %s", one("0s", "10s"), one("remove", "weight_0"))
			b.WriteString(one("", fmt.Sprintf(", quorum: 3, panic_threshold: 100, sorry_server: %q", net+"99")) + "}\n")
		}
		b.WriteString("    real_servers:\n")
		for j := range 1 + r.IntN(6) {
			fmt.Fprintf(&b, "      - {address: %q, weight: %d%s}\n", net+fmt.Sprint(11+j), r.IntN(4), one("", "", ", drain: true"))
		}
	}
	return b.String()
}

// The loop and plans compute the desired table in the same function. Therefore the plan for the file in force is empty, whatever the state
// of its checks, loads and drains.
func TestPlanOfTheFileInForceIsEmpty(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		text, other := randomFile(r), randomFile(r)
		fake(t, func(w *world, _ *kerneltest.Kernel) {
			var down []string
			for i := range 6 {
				for _, net := range []string{"10.0.0.", "fd00::"} {
					if r.IntN(3) == 0 {
						down = append(down, net+fmt.Sprint(11+i))
					}
				}
			}
			_, engine, stop := w.checked(down...)
			defer stop()
			w.start(text, func(o *Options) { o.Health = engine })
			defer w.stop()
			planned := func(text string) plan.Plan {
				f := w.file(text) // parsed again, as a command does
				have, _ := plan.Split(w.table(), spec.DefaultCheckMark)
				return w.status().Plan(&f.Spec, have, f.Director.Ownership)
			}
			for range 4 {
				for i := range 6 {
					engine.SetLoad(netip.MustParseAddr("10.0.0."+fmt.Sprint(11+i)), r.Float64(), time.Now(), time.Second)
				}
				time.Sleep(time.Duration(1+r.IntN(8000)) * time.Millisecond)
				synctest.Wait()
				if p := planned(text); !p.Empty() {
					t.Fatalf("seed %d: of the file in force:\n%s\n%s", seed, p, text)
				}
				// After another file has come into force, its changes are in the table, except for real servers whose state is not known
				// yet.
				if r.IntN(4) == 0 {
					text, other = other, text
					w.reload(text)
				}
			}
		})
	}
}

// Under another file, the known state of checked real servers still applies, with the weights of that file.
func TestPlanOfAnotherFile(t *testing.T) {
	const text = `
director: {interface: eth0, ownership: all}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    scheduler: rr
    checks: [{type: tcp, interval: 1s, fast_interval: 100ms}]
    real_servers: [10.0.0.11, {address: 10.0.0.12, weight: 2}]
`
	fake(t, func(w *world, _ *kerneltest.Kernel) {
		_, engine, stop := w.checked("10.0.0.12")
		defer stop()
		w.start(text, func(o *Options) { o.Health = engine })
		defer w.stop()
		time.Sleep(3 * time.Second)
		f := w.file(strings.Replace(text, "[10.0.0.11, {address: 10.0.0.12, weight: 2}]", "[{address: 10.0.0.11, weight: 3}, {address: 10.0.0.12, weight: 4}, 10.0.0.13]", 1))
		have, _ := plan.Split(w.table(), spec.DefaultCheckMark)
		const want = "-a -t 192.0.2.10:80 -r 10.0.0.13:80 -g -w 1\n-e -t 192.0.2.10:80 -r 10.0.0.11:80 -g -w 3  # was -g -w 1\n"
		if got := w.status().Plan(&f.Spec, have, f.Director.Ownership).String(); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	})
}
