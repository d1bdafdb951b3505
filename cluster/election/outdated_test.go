package election

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func contestants(t *testing.T, names ...string) *net {
	var cfgs []Config
	for _, name := range names {
		cfgs = append(cfgs, Config{Self: name, Candidate: true, Candidates: names, Mode: PriorityMode})
	}
	return newNet(t, cfgs...)
}

// heal ends a partition, and returns the node that stays active. Exactly one must yield, and the other must announce again.
func (n *net) heal() string {
	n.t.Helper()
	n.cut, n.log, n.event = false, nil, nil
	n.run(n.now + time.Second)
	winner := n.active("g")
	announces := slices.ContainsFunc(n.event, func(e Event) bool { return e.Kind == Contested && e.Peer != winner })
	if log := strings.Join(n.log, "\n"); len(strings.Fields(winner)) != 1 || strings.Count(log, " yielding ") != 1 || !announces {
		n.t.Fatalf("active: %q, announces: %t\n%s", winner, announces, log)
	}
	return winner
}

func TestDirectorBehindBlockedPortYields(t *testing.T) {
	reboot := func(n *net) { n.restart("d1") }
	replug := func(n *net) {
		for _, carrier := range []bool{false, true} {
			n.do(n.core("d1"), n.core("d1").SetEligible(n.now, "g", carrier, ""))
		}
	}
	for name, tc := range map[string]struct {
		fault   func(*net)
		blocked time.Duration
		want    string
	}{
		"reboot":      {reboot, 20 * time.Second, "d2"},
		"for hours":   {reboot, 2 * time.Hour, "d2"},
		"new carrier": {replug, 20 * time.Second, "d2"},
		"partition":   {func(*net) {}, 20 * time.Second, "d1"},
	} {
		t.Run(name, func(t *testing.T) {
			n := contestants(t, "d1", "d2")
			n.run(time.Second)
			n.do(n.core("d2"), n.core("d2").Promote(n.now, "g", false))
			n.run(2 * time.Second)
			n.want("g", "d2")
			n.cut = true
			n.run(n.now + 2*n.delay)
			tc.fault(n)
			n.run(n.now + tc.blocked)
			n.want("g", "d1 d2")
			if got := n.heal(); got != tc.want {
				t.Errorf("%s stays active, want %s", got, tc.want)
			}
		})
	}
}

func TestLaterOfTwoIsolatedDirectorsYields(t *testing.T) {
	for _, delay := range []time.Duration{ms, 30 * ms} {
		for gap := time.Duration(0); gap < 80*ms; gap += ms {
			for first, second := range map[string]string{"d1": "d2", "d2": "d1"} {
				n := contestants(t, "d1", "d2")
				n.cut, n.delay = true, delay
				n.run(gap)
				n.restart(second)
				n.run(2 * time.Second)
				if got := n.heal(); got != first && gap > delay+10*ms {
					t.Errorf("%s stays active, although it started %s later", got, gap)
				}
			}
		}
	}
}

func TestBlockedDirectorYieldsAfterHandoverOfOthers(t *testing.T) {
	n := contestants(t, "d1", "d2", "d3")
	n.run(time.Second)
	n.do(n.core("d2"), n.core("d2").Promote(n.now, "g", false))
	n.run(2 * time.Second)
	n.restart("d1")
	for ; n.now < 6*time.Second; n.run(n.now + ms/2) {
		if n.now == 5*time.Second {
			n.do(n.core("d2"), n.core("d2").StepDown(n.now, "g", "d3"))
		}
		n.mail = slices.DeleteFunc(n.mail, func(l letter) bool { return l.from == "d1" || l.to == "d1" })
	}
	n.want("g", "d1 d3")
	if got := n.heal(); got != "d3" {
		t.Errorf("%s stays active, want d3", got)
	}
}

// The clock of a paused virtual machine stands still, and it receives the grants from before the pause when it resumes.
func TestPausedDirectorYieldsAtItsNextRenewal(t *testing.T) {
	voters := []string{"d1", "d2", "w"}
	n := newNet(t, Config{Self: "d1", Candidate: true, Voters: voters, Priority: 200}, Config{Self: "d2", Candidate: true, Voters: voters},
		Config{Self: "w", Voters: voters})
	n.run(2 * time.Second)
	n.want("g", "d1")
	d1, clock := n.core("d1"), n.now
	ask := func() (answers []letter) {
		clock += ms
		for _, request := range d1.Renew(clock).Send {
			for _, a := range n.core(request.To).Receive(n.now, "d1", request.Message).Send {
				answers = append(answers, letter{from: request.To, m: a.Message})
			}
		}
		return answers
	}
	renewed := func(answers []letter) bool {
		for _, l := range answers {
			d1.Receive(clock, l.from, l.m)
		}
		return d1.RenewedSince("g", clock)
	}
	if !renewed(ask()) {
		t.Fatal("not renewed before the pause")
	}
	queued := ask()
	n.down["d1"] = true
	n.run(5 * time.Second)
	n.want("g", "d2")
	if current := ask(); renewed(queued) || renewed(current) || d1.Status(clock, "g").Role != Yielding {
		t.Errorf("after the pause: %+v", d1.Status(clock, "g"))
	}
}

// A director that can send but not receive never yields, so the other one must.
func TestOneWayLossLeavesOneHolder(t *testing.T) {
	n := contestants(t, "d1", "d2")
	n.run(time.Second)
	n.do(n.core("d2"), n.core("d2").Promote(n.now, "g", false))
	n.run(2 * time.Second)
	n.restart("d1")
	for ; n.now < 10*time.Second; n.run(n.now + ms/2) {
		n.mail = slices.DeleteFunc(n.mail, func(l letter) bool { return l.to == "d1" })
	}
	n.want("g", "d1")
}

func TestStandbyStartsDuringAPause(t *testing.T) {
	n := contestants(t, "d1", "d2")
	n.run(time.Second)
	n.cut = true
	n.run(n.now + 2*n.delay)
	n.restart("d2")
	d2 := n.core("d2")
	n.do(d2, d2.SetEligible(n.now, "g", false, ""))
	n.do(d2, d2.SetSteady(n.now, "a pair"))
	n.do(d2, d2.SetEligible(n.now, "g", true, ""))
	n.run(n.now + 2*time.Second)
	n.want("g", "d1")
	n.run(n.now + 2*time.Second)
	n.want("g", "d1 d2")
}
