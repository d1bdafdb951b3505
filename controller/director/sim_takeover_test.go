package director

import (
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
)

func (w *world) allowSplitBrain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tolerant = true
}

// comment adds a comment to the specification through a director.
func (w *world) comment(director, text string) error {
	return w.edit(director, func(content string) string { return content + "# " + text + "\n" })
}

// In mode priority, the changes of one side survive whatever the other side does, unless that makes a change.
func TestOneSidedChangeSurvives(t *testing.T) {
	for _, test := range []struct {
		name   string
		writer string
		then   func(w *world, writer, outdated string)
	}{
		{"the standby was partitioned", "d1", func(*world, string, string) {}},
		{"the standby made the change", "d2", func(*world, string, string) {}},
		{"the standby made the change and restarts", "d2", func(w *world, writer, _ string) {
			w.powerOff(writer)
			w.heal()
			w.boot(writer)
		}},
		{"the outdated director starts first", "d1", func(w *world, writer, outdated string) {
			w.powerOff(writer)
			w.powerOff(outdated)
			w.heal()
			w.boot(outdated)
			time.Sleep(20 * time.Second)
			w.boot(writer)
		}},
		{"the outdated director applies what it has", "d1", func(w *world, _, outdated string) {
			w.must(w.edit(outdated, func(content string) string { return content }))
			w.must(w.write(outdated, sourceText("old")))
		}},
		{"the outdated director is promoted with force", "d1", func(w *world, _, outdated string) {
			w.must(w.director(outdated).Roles.Handover(w.t.Context(), gossip.Handover{To: outdated, Force: true}))
			time.Sleep(5 * time.Second)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			simulate(t, func(w *world) {
				w.allowSplitBrain()
				w.found([]string{"d1", "d2"}, "mode: priority,", "default")
				w.must(w.promote("d1", ""))
				w.must(w.write("d1", sourceText("old")))
				outdated := map[string]string{"d1": "d2", "d2": "d1"}[test.writer]
				w.partition("d1", "d2")
				time.Sleep(10 * time.Second)
				w.must(w.comment(test.writer, "apart"))
				w.must(w.write(test.writer, sourceText("new")))
				test.then(w, test.writer, outdated)
				w.heal()
				w.awaitServed("new", "d1", "d2")
				time.Sleep(15 * time.Second)
				w.must(w.comment(outdated, "together"))
				w.must(w.write(outdated, sourceText("last")))
				for _, name := range []string{"d1", "d2"} {
					w.expect(w.content(name), "# apart\n# together")
				}
			})
		})
	}
}

// After both sides of a partition have made changes, one side's remain on both directors, and more can follow.
func TestTwoSidedChangesConverge(t *testing.T) {
	simulate(t, func(w *world) {
		w.allowSplitBrain()
		w.found([]string{"d1", "d2"}, "mode: priority,", "default")
		w.partition("d1", "d2")
		w.powerOff("d1")
		w.powerOff("d2")
		w.boot("d1", "d2") // in the same second, from which both derive their epochs
		time.Sleep(10 * time.Second)
		for _, name := range []string{"d1", "d2"} {
			w.must(w.comment(name, name))
			w.must(w.write(name, sourceText(name)))
		}
		w.heal()
		w.until(recovery, "both have the same", func() bool { return w.content("d1") == w.content("d2") && w.served("d1") == w.served("d2") })
		w.until(recovery, "a change", func() bool { return w.comment("d1", "together") == nil })
	})
}

// Without leases, the next active director acknowledges a change that its predecessor has left open.
func TestOpenChangeIsAcknowledged(t *testing.T) {
	simulate(t, func(w *world) {
		w.found([]string{"d1", "d2"}, "mode: priority,", "default")
		w.must(w.promote("d1", ""))
		s := w.director("d2").Specification
		leader, _ := w.director("d1").Roles.Leading()
		_, open, err := s.Log().Propose(leader.Epoch, replica.Version{}, []byte(site("default")+"# open\n"), replica.Meta{When: time.Now()})
		w.must(err)
		w.powerOff("d1")
		w.must(s.store.Replica().Receive(open, replica.Version{}))
		w.until(recovery, "it is acknowledged as it is", func() bool { return s.Log().Acked() == open.Version })
	})
}

// A director that has missed only a takeover serves with a majority. One that has missed a change does not.
func TestMissedTakeover(t *testing.T) {
	for name, changed := range map[string]bool{"without a change": false, "with a change": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				w.found(firstVoters, "", "default")
				w.must(w.promote("d1", ""))
				w.powerOff("d1")
				time.Sleep(10 * time.Second)
				if changed {
					w.must(w.comment("d2", "missed"))
					w.kill("d2")
					w.boot("d2")
					time.Sleep(5 * time.Second)
				}
				w.powerOff("d2")
				w.powerOff("w1")
				w.boot("w1", "d1")
				time.Sleep(5 * time.Second) // w1 first waits for the lease that it may have granted
				if served := w.holder() == "d1"; served == changed {
					w.t.Fatalf("%q holds the VIP: %s", w.holder(), w.waiting("d1"))
				}
				w.boot("d2")
				w.until(recovery, "a change", func() bool { return w.comment("d1", "together") == nil })
				w.until(5*time.Second, "d2 has the change", func() bool { return strings.Contains(w.content("d2"), "# together") })
				if got := w.content("d2"); strings.Contains(got, "# missed") != changed {
					w.t.Errorf("d2 has %q", got)
				}
			})
		})
	}
}

// A director that is being removed does not hand over to one that lacks a change of a source.
func TestSuccessorHasSources(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "", "default")
		w.must(w.write("d1", sourceText("s")))
		time.Sleep(time.Second)
		d := w.director("d1")
		if got := d.Standings.candidates("default", "d1"); len(got) != 1 || got[0].outdated {
			w.t.Errorf("the candidates are %+v, want d2", got)
		}
		if d.store.CopiedTo(&gossip.Director{Spec: d.peers.Others()["d2"].Spec}) {
			w.t.Error("a director that lacks the source counts as up to date")
		}
	})
}

// The other directors learn why one waits to preempt, and it preempts at the announced time.
func TestPreemptionWaitIsAnnounced(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "", "default")
		w.shutDown("d1")
		w.configure("d1", firstVoters, "priority: 150, preempt: 20s,")
		w.boot("d1")
		waits := func() []gossip.PreemptionWait { return w.director("d2").peers.Others()["d1"].PreemptionWaits }
		w.until(10*time.Second, "d2 has the reason", func() bool { return len(waits()) == 1 && waits()[0].Code == "delay" })
		time.Sleep(time.Until(waits()[0].Until) - time.Second)
		if w.holder() != "d2" {
			w.t.Errorf("%q holds the VIP before %v", w.holder(), waits())
		}
		w.until(2*time.Second, "d1 preempts", func() bool { return w.holder() == "d1" })
		w.until(5*time.Second, "the reason disappears", func() bool { return len(waits()) == 0 })
	})
}
