package election

import (
	"slices"
	"testing"
	"time"
)

// The status has the reason for each wait, and preemption follows when the wait ends.
func TestPreemptionWaits(t *testing.T) {
	for _, test := range []struct {
		name, code string
		cfgs       []Config
		delay      time.Duration
		cause      func(n *net, d1 *Core)
		lasts      time.Duration // 0: without an end
	}{
		{"the configured delay", "delay", three(), time.Minute, func(*net, *Core) {}, time.Minute},
		{"the delay in priority mode", "delay", priorities(), time.Minute, func(*net, *Core) {}, time.Minute},
		{"connections", "connections", three(), 0, func(n *net, c *Core) { c.HoldPreemptUntil(n.now, n.now+time.Minute) }, time.Minute},
		{"connections in priority mode", "connections", priorities(), time.Second,
			func(n *net, c *Core) { c.HoldPreemptUntil(n.now, n.now+time.Minute) }, time.Minute},
		{"a stall", "overloaded", three(), 0, func(n *net, c *Core) { c.recordDelay(&c.delays, 3*time.Second) }, calmTime},
		{"trackers", "tracker", three(), 0, func(n *net, c *Core) { c.Defer(n.now, "g", true) }, 0},
		{"its removal", "leaving", priorities(), 0, func(n *net, c *Core) { c.SetLeaving(n.now, true) }, 0},
		{"a missing change", "old_version", three(), 0, func(n *net, c *Core) { c.SetAcknowledged(n.now, Version{5, 1}) }, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.cfgs[0].PreemptDelay = max(test.delay, ms)
			n := newNet(t, test.cfgs...)
			d1 := n.core("d1")
			n.do(d1, d1.SetEligible(n.now, "g", false, "test"))
			n.run(3 * time.Second)
			test.cause(n, d1)
			start := n.now
			n.do(d1, d1.SetEligible(n.now, "g", true, ""))
			n.run(start + 20*time.Second)
			n.want("g", "d2")
			w := d1.Status(n.now, "g").Preemption
			if w.Code != test.code || w.Why == "" || (w.Until == Forever) != (test.lasts == 0) {
				t.Fatalf("%+v", w)
			}
			if test.lasts == 0 {
				return
			}
			if (w.Until - start - test.lasts).Abs() > time.Second {
				t.Errorf("it waits for %v, want %v", w.Until-start, test.lasts)
			}
			n.run(w.Until - ms)
			n.want("g", "d2")
			n.run(w.Until + time.Second)
			n.want("g", "d1")
			if w := d1.Status(n.now, "g").Preemption; w != (PreemptionWait{}) {
				t.Errorf("after preemption: %+v", w)
			}
		})
	}
}

// A delay that cannot cost a lease does not suspend preemption.
func TestShortDelayDoesNotSuspendPreemption(t *testing.T) {
	cfgs := three()
	cfgs[0].PreemptDelay = ms
	n := newNet(t, cfgs...)
	d1 := n.core("d1")
	n.do(d1, d1.SetEligible(n.now, "g", false, "test"))
	n.run(3 * time.Second)
	d1.recordDelay(&d1.delays, 150*ms)
	n.do(d1, d1.SetEligible(n.now, "g", true, ""))
	n.run(n.now + time.Second)
	n.want("g", "d1")
}

// A node that only its own voter informs of the holder does not preempt.
func TestPreemptionWaitsForMajority(t *testing.T) {
	cfgs := three()
	cfgs[0].PreemptDelay = time.Minute
	n := newNet(t, cfgs...)
	d1 := n.core("d1")
	n.do(d1, d1.SetEligible(n.now, "g", false, "test"))
	n.run(3 * time.Second)
	n.do(d1, d1.SetEligible(n.now, "g", true, ""))
	for end := n.now + 2*time.Second; n.now < end; n.run(n.now + ms/2) {
		n.mail = slices.DeleteFunc(n.mail, func(l letter) bool { return l.from == "d1" })
	}
	if w := d1.Status(n.now, "g").Preemption; w.Code != "no_majority" {
		t.Errorf("%+v", w)
	}
}
