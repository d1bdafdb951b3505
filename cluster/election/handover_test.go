package election

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// withTwoGroups returns a network in which d1 is active for the groups a and b.
func withTwoGroups(t *testing.T, mode Mode) *net {
	cfgs := three()
	for i := range cfgs {
		cfgs[i].Groups, cfgs[i].Mode = []string{"a", "b"}, mode
	}
	n := newNet(t, cfgs...)
	n.run(time.Second)
	n.want("a", "d1")
	n.want("b", "d1")
	return n
}

// memberlist delivers the newest of its queued packets first, so the messages about several groups often arrive in reverse order.
func TestHandoversInReverseOrder(t *testing.T) {
	for _, mode := range []Mode{LeaseMode, PriorityMode} {
		for _, planned := range []bool{true, false} {
			t.Run(fmt.Sprint(mode, planned), func(t *testing.T) {
				n := withTwoGroups(t, mode)
				d1 := n.core("d1")
				for _, g := range d1.groups {
					if planned {
						n.do(d1, d1.StepDown(n.now, g, "d2"))
					} else {
						n.do(d1, d1.SetEligible(n.now, g, false, "test"))
					}
				}
				for range 6 {
					slices.Reverse(n.mail)
					n.run(n.now + ms)
				}
				n.want("a", "d2")
				n.want("b", "d2")
			})
		}
	}
}

// A takeover of one group creates a version, which the promotion for the next group may have to wait for.
func TestPromotionContinuesWhenVersionIsStored(t *testing.T) {
	n := withTwoGroups(t, LeaseMode)
	d2, v := n.core("d2"), Version{Epoch: 1, Index: 1}
	n.do(d2, d2.SetAcknowledged(n.now, v))
	n.do(d2, d2.Promote(n.now, "b", false))
	n.run(n.now + 5*ms)
	n.want("b", "d1")
	n.do(d2, d2.SetStored(n.now, v))
	n.run(n.now + 5*ms)
	n.want("b", "d2")
}

func TestPromotionEndsPauseAfterStepDown(t *testing.T) {
	n := withTwoGroups(t, LeaseMode)
	d1 := n.core("d1")
	n.down["d2"] = true
	n.do(d1, d1.StepDown(n.now, "a", ""))
	n.run(n.now + 150*ms)
	n.want("a", "")
	n.do(d1, d1.Promote(n.now, "a", false))
	n.run(n.now + 30*ms)
	n.want("a", "d1")
}

// A probe that is due while a release is unconfirmed must follow it.
func TestProbeFollowsRelease(t *testing.T) {
	n := withTwoGroups(t, LeaseMode)
	d1 := n.core("d1")
	n.down["d2"] = true
	n.do(d1, d1.SetEligible(n.now, "a", false, "test"))
	n.do(d1, d1.SetEligible(n.now, "a", true, ""))
	n.run(n.now + 30*ms)
	n.want("a", "d1")
}

// A voter that has refused the holder may grant its next request while it yields. That grant must not block the successor.
func TestReleaseReachesVoterThatHasRefused(t *testing.T) {
	n := withTwoGroups(t, LeaseMode)
	n.down["w"] = true
	n.run(n.now + time.Second)
	n.down["w"] = false
	w, d1 := n.restart("w"), n.core("d1")
	n.run(n.now + w.cfg.Lease + ms) // d1 has just learned that w votes again
	n.do(d1, d1.SetEligible(n.now, "a", false, "test"))
	n.run(n.now + 10*ms)
	if holder := w.Status(n.now, "a").Holder; holder == "d1" {
		t.Error("w still reserves the group for d1")
	}
}
