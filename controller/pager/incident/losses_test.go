package incident

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

const firstPort = 80

// ladder has the losses at one port of a VIP, the smallest first. The last one is the loss of the VIP.
type ladder struct {
	vip   string
	steps []problem.Problem
}

// randomLadder returns the losses of a floating address, or of a service with one or several ports.
func randomLadder(r *rand.Rand, vip string, port uint16) ladder {
	at := problem.Details{VIP: vip, Port: port}
	kind := r.IntN(3)
	if kind > 0 {
		at.Service = fmt.Sprint("s", vip, "-", port)
	}
	whole, all := at, at
	whole.WholePort, all.WholePort, all.AllClients = true, true, true
	middle := [][]problem.Problem{
		{problem.PortDown.New(whole)},
		{problem.ClientsRefused.New(at), problem.ClientsFailing.New(all)},
		{problem.ClientsFailing.New(whole), serviceDown(at.Service)},
	}[kind]
	if kind > 0 || port == firstPort { // some clients of a floating address are one loss, whatever their ports
		middle = slices.Insert(middle, 0, problem.ClientsFailing.New(at))
	}
	return ladder{vip, append(middle, vipDown(vip))}
}

// losses is a site whose ports fail step by step, and its recipients, one on each director.
type losses struct {
	*site
	ladders []ladder
	reached []int // the number of steps of each
	open    map[[2]string]bool
	log     []string
}

func (l *losses) problems() (out []problem.Problem) {
	for i, x := range l.ladders {
		if l.reached[i] > 0 {
			out = append(out, x.steps[l.reached[i]-1])
		}
	}
	return out
}

// pass runs for some seconds, and reports whether a key of an outage was opened that no recipient had.
func (l *losses) pass(seconds int) (paged bool) {
	l.run(seconds, l.problems()...)
	for _, e := range l.sent {
		l.log = append(l.log, fmt.Sprint(e.Director, " ", e.State, " ", e.Key))
		known := l.open[[2]string{"d1", e.Key}] || l.open[[2]string{"d2", e.Key}]
		paged = paged || (e.Level == slog.LevelError && !known)
		l.open[[2]string{e.Director, e.Key}] = e.State != notify.Resolved
	}
	l.sent = nil
	return paged
}

// worsen takes a port to a larger loss. It reports false if its VIP is lost already.
func (l *losses) worsen(r *rand.Rand, i int) bool {
	x := l.ladders[i]
	for j, other := range l.ladders {
		if other.vip == x.vip && l.reached[j] == len(other.steps) {
			return false
		}
	}
	l.reached[i] += 1 + r.IntN(min(2, len(x.steps)-l.reached[i]))
	l.unserved = append(l.unserved, x.vip)
	l.log = append(l.log, fmt.Sprintf("fault: %+v", x.steps[l.reached[i]-1]))
	return true
}

func TestEachLargerLossPagesAndEnds(t *testing.T) {
	for seed := range seedCount(10, 100) {
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		l := &losses{site: newSite(t), open: make(map[[2]string]bool)}
		for _, vip := range l.vips[:1+r.IntN(2)] {
			for port := range 1 + r.IntN(3) {
				l.ladders, l.reached = append(l.ladders, randomLadder(r, vip, uint16(firstPort+port))), append(l.reached, 0)
			}
		}
		for range 8 {
			if l.worsen(r, r.IntN(len(l.ladders))) && !l.pass(60) {
				t.Fatalf("seed %d: the last fault has not paged:\n%s", seed, strings.Join(l.log, "\n"))
			}
			l.active = []string{"d1", "d2"}[r.IntN(2)]
			if r.IntN(4) == 0 {
				l.restart([]*director{l.d1, l.d2}[r.IntN(2)])
			}
			l.pass(10 + 2*r.IntN(20))
		}
		clear(l.reached)
		l.unserved = nil
		l.pass(120)
		for at, open := range l.open {
			if open {
				t.Fatalf("seed %d: %v stays open:\n%s", seed, at, strings.Join(l.log, "\n"))
			}
		}
	}
}
