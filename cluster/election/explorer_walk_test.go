package election

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// walk performs random steps with any number of faults, and any list in any file at each restart. Then all faults end, and all
// files name the same voters: this list must come into force, and a director must be active. lost limits how many disks are lost.
func walk(seed uint64, lost int, trace func(string, ...any)) (w *world, steps int) {
	r := rand.New(rand.NewPCG(seed, 1))
	x := &exploration{replace: true, faults: 9, noLists: r.IntN(8) == 0, broken: broken{anyWanted: r.IntN(2) == 0}}
	lists := []string{oldVoters, newVoters, newVoters, ""}
	if lost > 0 { // a node that lost its disk, and whose file names no voter with a list, forms a cluster of its own
		lists = lists[:3]
	}
	w = x.world(trace)
	w.draw(r, lists, lost, &steps)
	if w.failure == "" {
		x.broken.anyWanted = false
		w.repair([]string{oldVoters, newVoters, "d0,d1,w,x"}[r.IntN(3)], &steps)
	}
	return w, steps
}

// draw performs random steps for 40 leases.
func (w *world) draw(r *rand.Rand, lists []string, lost int, steps *int) {
	calm := w.now
	for end := w.now + 40*exploredLease; w.now < end && w.failure == ""; *steps++ {
		w.left, w.edits = 9, true
		for i := range w.nodes {
			w.nodes[i].edits = 1
		}
		next := w.steps(nil)
		s := next[0]
		if w.now >= calm {
			s = next[r.IntN(len(next))]
			if r.IntN(2) == 0 { // faults end, and files change
				if good := slices.DeleteFunc(next, func(s step) bool { return s.fault || s.action == advance || s.action == receive }); len(good) > 0 {
					s = good[r.IntN(len(good))]
				}
			}
			switch r.IntN(3) {
			case 1:
				calm = w.now + time.Duration(r.Int64N(int64(exploredLease)))
			case 2:
				calm = w.now + time.Duration(r.Int64N(int64(4*exploredLease)))
			}
		}
		switch s.action {
		case wipe:
			if lost == 0 {
				continue
			}
			lost--
			fallthrough
		case edit, restart, startNew:
			file := lists[r.IntN(len(lists))]
			for file == "" {
				file = strings.Join(slices.DeleteFunc(slices.Clone(nodeNames), func(string) bool { return r.IntN(2) == 0 }), ",")
			}
			if w.nodes[s.on].file = file; s.action == edit { // to the file that was drawn
				w.crash(int(s.on))
				s.action = restart
			}
		default:
		}
		w.do(s)
	}
}

// repair ends all faults, gives all nodes the same file, and fails unless that list comes into force.
func (w *world) repair(file string, steps *int) {
	w.split, w.delayed = 0, w.delayed[:0]
	for i := range w.nodes {
		n := &w.nodes[i]
		n.deaf, n.mute = false, false
		if n.paused {
			w.doTo(i, resume)
		}
		if !n.down {
			w.crash(i)
		}
		n.file = file
		w.doTo(i, restart)
		w.settle(4, steps)
	}
	w.settle(20, steps)
	if l := w.nodes[0].list; l.Old != file || l.New != file {
		w.fail("%s is not in force: %+v", file, l)
	}
	if !w.serves(0) && !w.serves(1) {
		w.fail("no director is active: %s", w.nodes[0].core.Status(w.local(0), "g").Waiting)
	}
}

// settle runs the cluster for a number of leases without a fault.
func (w *world) settle(leases time.Duration, steps *int) {
	for end := w.now + leases*exploredLease; w.now < end || len(w.queue) > 0; *steps++ {
		for i := range w.nodes {
			if n := &w.nodes[i]; !n.down && i < 2 && !n.core.candidacies[0].eligible {
				w.doTo(i, qualify)
			}
			if w.nodes[i].slow {
				w.save(i)
			}
		}
		w.do(w.steps(nil)[0])
	}
}

// walks runs random walks until a number of steps is reached.
func walks(t *testing.T, first uint64, budget, lost int) {
	steps, activations, seed := 0, uint64(0), first
	for ; steps < budget; seed++ {
		w, n := walk(seed, lost, nil)
		steps, activations = steps+n, activations+w.epoch-1000
		if w.failure != "" {
			walk(seed, lost, func(format string, args ...any) {
				if !strings.Contains(format, "receives") {
					t.Logf(format, args...)
				}
			})
			t.Fatalf("seed %d: %s", seed, w.failure)
		}
	}
	t.Logf("%d walks, %d steps, %d activations", seed-first, steps, activations)
}

var (
	walkSteps = flag.Int("walk.steps", 300_000, "steps of each kind of random course")
	walkSeed  = flag.Uint64("walk.seed", 1, "of the first course")
)

// Whatever happens while the list of voters changes, there is at most one active director, and afterwards the list can be changed.
func TestWalks(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	walks(t, *walkSeed, *walkSteps, 0)
}

// The same holds if one node loses its disk.
func TestWalksWithLostDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	walks(t, *walkSeed, *walkSteps, 1)
}
