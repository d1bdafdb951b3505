package election

import (
	"slices"
	"testing"
	"time"
)

// aloneNet returns a cluster in which d1 has kept the group after the two others have failed.
func aloneNet(t *testing.T, seed int) (*net, *Core) {
	n := electedNet(t, seed, true)
	n.down["d2"], n.down["w"] = true, true
	n.wait(5 * time.Second)
	if st := n.core("d1").Status(n.now, "g"); !st.Alone || st.Margin <= 0 || st.Margin > 400*ms || n.logged("yielding") {
		t.Fatalf("status %+v after %q", st, n.log)
	}
	return n, n.core("d1")
}

func TestMajorityReturnsWithoutGap(t *testing.T) {
	for seed := range 90 {
		n, d1 := aloneNet(t, seed)
		for _, name := range [][]string{{"d2"}, {"w"}, {"w", "d2"}}[seed%3] {
			n.down[name] = false
			if seed%2 == 0 {
				n.restart(name)
			}
		}
		n.wait(2 * time.Second)
		if n.want("g", "d1"); d1.Status(n.now, "g").Alone || n.logged("yielding") {
			t.Fatalf("want a lease without a gap: %q", n.log)
		}
	}
}

func TestAloneYieldsToNewerVersion(t *testing.T) {
	n, _ := aloneNet(t, 0)
	n.down["d2"] = false
	d2 := n.restart("d2")
	n.do(d2, d2.SetStored(n.now, Version{1, 2}))
	n.do(d2, d2.SetAcknowledged(n.now, Version{1, 2}))
	n.wait(2 * time.Second)
	if n.want("g", "d2"); !slices.ContainsFunc(n.event, func(e Event) bool { return e.Kind == Contested && e.Peer == "d1" }) {
		t.Errorf("d2 has no reason to announce again: %+v", n.event)
	}
}

func TestAloneEnds(t *testing.T) {
	for name, test := range map[string]struct {
		end     func(*net, *Core) Output
		resumes bool
	}{
		"step-down":   {end: func(n *net, c *Core) Output { return c.StepDown(n.now, "g", "") }},
		"maintenance": {end: func(n *net, c *Core) Output { return c.SetEligible(n.now, "g", false, "maintenance") }},
		"claim":       {end: func(n *net, c *Core) Output { return c.EndAlone(n.now, "g", "claimed") }},
		"reload":      {end: func(n *net, c *Core) Output { return c.SetKeep(n.now, false) }},
		"restart":     {end: func(n *net, _ *Core) Output { return n.restart("d1").Tick(n.now) }},
		"lost link":   {func(n *net, c *Core) Output { return c.SetLinkLost(n.now, "g", "no carrier") }, true},
		"tracker":     {func(n *net, c *Core) Output { return c.SetFaulty(n.now, "g", "tracker") }, true},
		"stray claim": {func(n *net, c *Core) Output { return c.SuspendAlone(n.now, "g", "claimed") }, true},
		"hang":        {func(n *net, c *Core) Output { n.now += time.Second; return c.Tick(n.now) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			n, d1 := aloneNet(t, 0)
			n.do(d1, test.end(n, d1))
			d1 = n.core("d1")
			n.do(d1, d1.SetEligible(n.now, "g", true, ""))
			n.wait(5 * time.Second)
			out, _ := d1.ResumeAlone(n.now, "g", n.now) // with outdated probes
			n.do(d1, out)
			n.want("g", "")
			out, err := d1.ResumeAlone(n.now, "g", Forever)
			if n.do(d1, out); err != nil || (n.active("g") == "d1") != test.resumes {
				t.Errorf("error %v; want resumed = %t: %q", err, test.resumes, n.log)
			}
		})
	}
}

func TestSuspendedHolderDelaysNoElection(t *testing.T) {
	for seed := range 20 {
		n := electedNet(t, seed, true)
		d1 := n.core("d1")
		n.do(d1, d1.SetFaulty(n.now, "g", "tracker"))
		n.do(d1, d1.SetEligible(n.now, "g", true, ""))
		n.wait(10 * ms)
		n.want("g", "d2")
		if d1.Status(n.now, "g").Suspended {
			t.Fatal("d1 may still resume")
		}
	}
}

func TestLostLinkDoesNotUndoStepDown(t *testing.T) {
	n := electedNet(t, 0, true)
	d1 := n.core("d1")
	n.cut = true
	n.do(d1, d1.StepDown(n.now, "g", "d2"))
	n.want("g", "d1") // it waits for the response to its offer
	n.do(d1, d1.SetLinkLost(n.now, "g", "no carrier"))
	n.do(d1, d1.SetEligible(n.now, "g", true, ""))
	out, _ := d1.ResumeAlone(n.now, "g", Forever)
	n.do(d1, out)
	n.want("g", "")
}

func TestPermitAlone(t *testing.T) {
	n := electedNet(t, 0, false)
	permit := func(name string) error {
		out, err := n.core(name).PermitAlone(n.now, "g", n.now+10*time.Second, Forever)
		n.do(n.core(name), out)
		return err
	}
	if permit("d2") == nil || permit("d1") != nil || len(n.log) > 1 {
		t.Fatalf("want a permission for the holder only, without an effect: %q", n.log)
	}
	n.cut = true
	for range 2 {
		n.wait(9 * time.Second)
		if n.want("g", "d1"); permit("d1") != nil {
			t.Fatal("the permission was not extended")
		}
	}
	n.wait(11 * time.Second)
	if n.want("g", ""); permit("d2") != nil {
		t.Fatal("the lone standby does not start")
	}
	n.want("g", "d2")
}

func TestElectedWithoutWriting(t *testing.T) {
	for _, stored := range []Version{{1, 4}, {1, 5}} {
		n := electedNet(t, 0, false)
		n.down["d2"], n.full["d2"], n.full["w"] = true, true, true
		n.do(n.core("d1"), n.core("d1").SetRestated(n.now, Version{2, 5}, Version{1, 5}))
		n.wait(time.Second)
		n.down["d1"], n.down["d2"] = true, false
		d2 := n.restart("d2")
		n.do(d2, d2.SetStoredChange(n.now, stored, stored))
		n.wait(time.Second)
		n.want("g", map[uint64]string{5: "d2"}[stored.Index])
	}
}

// Two directors never have a lease, no standby starts by itself, and no acknowledged change is lost.
func TestExplorerAvailability(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	for _, x := range []exploration{
		{name: "graceful restarts", faults: 2, horizon: exploredLease, only: []action{shutDown, isolate}},
		{name: "lost links", faults: 2, horizon: exploredLease, only: []action{loseLink, isolate}},
		{name: "full disks", full: true, restate: true, faults: 2, horizon: exploredLease, only: []action{isolate, stepDown}},
		{name: "keep", keep: true, change: true, faults: 1, horizon: 2 * exploredLease, only: []action{isolate, deafen, pause, crash, loseLink}},
		{name: "promoted", keep: true, change: true, faults: 2, horizon: exploredLease * 5 / 4, only: []action{isolate, promoteAlone}},
	} {
		t.Run(x.name, func(t *testing.T) {
			x.quiet = true
			if failure, _ := x.explore(); failure != "" || x.keep && x.kept == 0 || x.full && x.rebuilt == 0 {
				t.Fatalf("%d times alone, %d times elected without writing; %s", x.kept, x.rebuilt, failure)
			}
		})
	}
}
