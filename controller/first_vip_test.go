package controller

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/drover-lb/drover/controller/kernel/kerneltest"
)

// The fence blocks a standby group that gets its first VIP again. A real server on this host needs the packets.
func TestStandbyGroupIsLiftedWithItsFirstVIP(t *testing.T) {
	fake(t, func(w *world, k *kerneltest.Kernel) {
		w.start(two, member, fenced(k))
		w.reload(one)
		synctest.Wait()
		k.Journal()
		w.reload(two)
		synctest.Wait()
		if journal := k.Journal(); !slices.Contains(journal, "fence lift mail") {
			t.Errorf("the group stays blocked: %q", journal)
		}
	})
}
