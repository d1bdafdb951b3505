package director

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/director/internal/vipguard"
)

// A VIP that becomes anycast is not served that way while its holder has not learned of the change.
func TestVIPBecomesAnycast(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "groups: [blue, green],", "green")
		w.must(errors.Join(w.promote("d1", "blue"), w.promote("d2", "green")))
		time.Sleep(time.Second) // until the specification is acknowledged in the new epoch
		w.partition("d1", "d2")
		_ = w.edit("d1", func(text string) string {
			return strings.Replace(text, "group: green", "announce: none, group: blue", 1)
		})
		time.Sleep(20 * time.Second)
		if arp, anycast := w.holders(); !slices.Equal(arp, []string{"d2"}) || len(anycast) > 0 {
			w.t.Errorf("%v hold the VIP, and %v serve it as anycast", arp, anycast)
		}
		w.expect(w.warnings("d1"), "d1 does not serve 192.0.2.100")
		if got := w.director("d1").served().Withheld; !slices.Equal(got, []netip.Addr{simVIP}) {
			w.t.Errorf("the controller of d1 takes %v as withheld", got)
		}
		w.heal()
		w.until(recovery, "no director has the VIP by lease, and d1 may serve it", func() bool {
			arp, _ := w.holders()
			return len(arp) == 0 && len(w.director("d1").Withheld()) == 0
		})
	})
}

// A VIP that has moved is served by its new group even if the former holder is dead, and without a gap if one director has both groups.
func TestVIPMoves(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "groups: [blue, green, red],", "green")
		w.must(w.promote("d1", ""))
		time.Sleep(time.Second)
		w.outage()
		w.must(w.edit("d1", func(string) string { return site("red") }))
		time.Sleep(time.Second)
		if gap := w.outage(); gap > 0 {
			w.t.Errorf("the VIP was gone for %v", gap)
		}
		w.must(w.promote("d2", "red"))
		w.powerOff("d2")
		w.must(w.edit("d1", func(string) string { return site("green") }))
		time.Sleep(time.Second)
		if _, waiting := w.director("d1").custody.Current().Withheld[simVIP]; waiting || w.holder() != "d1" {
			w.t.Errorf("%q holds the VIP: %q", w.holder(), w.warnings("d1"))
		}
	})
}

// A director that has given up a moving VIP must wait for it like any other, even if the next change returns it at once.
func TestVIPMovesBack(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "groups: [blue, green],", "blue")
		w.must(w.promote("d1", "blue"))
		w.must(w.promote("d2", "green"))
		w.must(w.edit("d1", func(text string) string {
			return strings.Replace(text, "vips: [", "vips: [{address: 192.0.2.77, group: green}, ", 1)
		}))
		time.Sleep(time.Second)
		// d2 cannot remove that address, so it announces the next change late, and d1 has not seen the end of the first move.
		w.host("d2").kernel.FailAddress(nil, errors.New("busy"))
		w.must(w.edit("d1", func(string) string { return site("green") }))
		w.until(recovery, "d2 holds the VIP", func() bool { return w.holder() == "d2" })
		w.must(w.edit("d1", func(string) string { return site("blue") }))
		time.Sleep(time.Second)
		w.host("d2").kernel.FailAddress(nil, nil)
		w.until(recovery, "d1 holds the VIP", func() bool { return w.holder() == "d1" })
	})
}

// A director keeps a moving VIP if it is also the next holder, and meanwhile does not announce the change. Two must not both do so.
func TestTwoDirectorsAreTheirOwnNextHolders(t *testing.T) {
	vips := func(first, second string) func(string) string {
		return func(string) string {
			return fmt.Sprintf("vips: [{address: 192.0.2.100, %s}, {address: 192.0.2.77, %s}]\nservices: []\n", first, second)
		}
	}
	for name, tc := range map[string]struct {
		change  func(string) string
		failure error // of removals on d1, which then does not announce the first change
	}{
		"other groups":                           {vips("group: red", "group: yellow"), nil},
		"anycast":                                {vips("group: blue, announce: none", "group: green, announce: none"), nil},
		"one VIP has only settled on its holder": {vips("group: red", "group: yellow"), errors.New("busy")},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				w.found(firstVoters, "groups: [blue, green, red, yellow],", "blue")
				w.must(errors.Join(w.promote("d1", "blue"), w.promote("d1", "red"), w.promote("d2", "green"), w.promote("d2", "yellow")))
				w.must(w.edit("d1", func(string) string {
					return "vips: [{address: 192.0.2.66, group: blue}, {address: 192.0.2.77, group: green}]\nservices: []\n"
				}))
				time.Sleep(time.Second)
				w.host("d1").kernel.FailAddress(nil, tc.failure)
				w.must(w.edit("d1", vips("group: blue", "group: green")))
				time.Sleep(time.Second)
				w.must(w.edit("d1", tc.change))
				time.Sleep(time.Second)
				w.host("d1").kernel.FailAddress(nil, nil)
				time.Sleep(10 * time.Second)
				w.expectSettled()
			})
		})
	}
}

// expectSettled checks that no VIP is pending.
func (w *world) expectSettled() {
	w.t.Helper()
	for _, name := range []string{"d1", "d2"} {
		if r := w.director(name).custody.Current(); len(r.Withheld)+len(r.Kept) > 0 {
			w.t.Errorf("%s keeps the VIPs of %v, and withholds %v", name, r.Kept, r.Withheld)
		}
	}
}

// vipsIn returns a change to one VIP in each of the groups. The first is simVIP.
func vipsIn(groups ...string) func(string) string {
	text, address := "services: []\nvips:\n", simVIP
	for _, group := range groups {
		text, address = text+fmt.Sprintf("- {address: %s, group: %s}\n", address, group), address.Next()
	}
	return func(string) string { return text }
}

var threeDirectors = []string{"d1", "d2", "d3"}

// A director that has restarted does not know from which group a pending VIP came, nor which director may keep it.
func TestOwnNextHolderHasRestarted(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(threeDirectors, "groups: [blue, green, red, white, yellow],", "blue")
		w.must(errors.Join(w.promote("d1", ""), w.promote("d3", "white")))
		w.must(w.edit("d1", vipsIn("blue", "green", "white")))
		time.Sleep(time.Second)
		w.host("d3").kernel.FailAddress(nil, errors.New("busy")) // so that it does not announce the next changes
		w.must(errors.Join(w.promote("d2", "green"), w.edit("d1", vipsIn("red", "green"))))
		time.Sleep(time.Second)
		w.kill("d2")
		w.boot("d2")
		time.Sleep(5 * time.Second)
		w.must(errors.Join(w.promote("d2", "green"), w.promote("d2", "yellow")))
		w.must(w.edit("d1", vipsIn("red", "yellow")))
		time.Sleep(time.Second)
		w.host("d3").kernel.FailAddress(nil, nil)
		time.Sleep(recovery)
		w.expectSettled()
	})
}

// A director that is its own next holder has no gap if the same change moves a VIP between two others.
func TestOnlyOneDirectorIsItsOwnNextHolder(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(threeDirectors, "groups: [blue, green, red, yellow],", "green")
		w.must(errors.Join(w.promote("d2", ""), w.promote("d1", "blue"), w.promote("d3", "red")))
		w.must(w.edit("d1", vipsIn("green", "blue")))
		time.Sleep(time.Second)
		w.host("d1").kernel.FailAddress(nil, errors.New("busy")) // so that d2 has to wait
		w.outage()
		w.must(w.edit("d1", vipsIn("yellow", "red")))
		time.Sleep(time.Second)
		w.host("d1").kernel.FailAddress(nil, nil)
		time.Sleep(recovery)
		if gap := w.outage(); gap > 0 {
			w.t.Errorf("the VIP was gone for %v", gap)
		}
		w.expectSettled()
	})
}

// After any series of moves and faults, all VIPs settle. The world checks that there are never two holders.
//
//test:soak-cluster -seeds 100
func TestRandomMovesSettle(t *testing.T) {
	groups, directors := []string{"blue", "green", "red", "yellow"}, []string{"d1", "d2"}
	for seed := *simFirst; seed < *simFirst+max(1, *simSeeds/3); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			simulate(t, func(w *world) {
				random := rand.New(rand.NewPCG(uint64(seed), 0))
				pick := func(list []string) string { return list[random.IntN(len(list))] }
				w.found(firstVoters, "groups: [blue, green, red, yellow],", "blue")
				for range 3 {
					for _, group := range groups {
						w.must(w.promote(pick(directors), group))
					}
					victim := pick(directors)
					for range 4 {
						switch random.IntN(6) {
						case 0:
							w.partition("d1", "d2")
						case 1:
							w.host(victim).kernel.FailAddress(nil, errors.New("busy"))
						case 2:
							w.kill(victim)
							w.boot(victim)
						}
						_ = w.edit(pick(directors), vipsIn(pick(groups), pick(groups))) // the faults may prevent it
						time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
					}
					w.heal()
					w.host(victim).kernel.FailAddress(nil, nil)
					time.Sleep(recovery)
					w.expectSettled()
				}
			})
		})
	}
}

// A director with an empty disk is killed after it has stored the specification, and before it has stored that the VIPs are pending.
func TestKilledBeforePlacementsAreStored(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "groups: [blue, green],", "blue")
		w.wipe("d2")
		w.partition("d2", "d1", "w1")
		w.boot("d2")
		time.Sleep(time.Second)
		path, err := filepath.Rel(w.host("d2").disk, filepath.Join(w.director("d2").store.Dir(), vipguard.PlacementsFile))
		w.must(err)
		before, err := os.ReadFile(filepath.Join(w.host("d2").disk, path))
		w.must(err)
		w.heal()
		w.until(recovery, "d2 has the VIP in its specification", func() bool { return len(w.director("d2").served().Spec.VIPs) > 0 })
		w.kill("d2")
		w.must(os.WriteFile(filepath.Join(w.host("d2").disk, path), before, 0o600))
		w.partition("d2", "d1", "w1")
		w.boot("d2")
		if got := w.director("d2").served().Withheld; !slices.Contains(got, simVIP) {
			w.t.Errorf("d2 withholds %v", got)
		}
	})
}
