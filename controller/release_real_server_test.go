package controller

import (
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
)

// backup_only has no effect without a backup daemon. A host that is also a real server must therefore not accept packets from the next
// director before that daemon runs: its table would send them back, until their TTL expires. If the daemon fails, the server stays
// reachable.
func TestReleasedGroupIsBlockedUntilIPVSStopsForwarding(t *testing.T) {
	for _, failure := range []error{nil, unix.ENOMEM} {
		fake(t, func(w *world, k *kerneltest.Kernel) {
			k.HandSetAddress("lo", vip4, kernel.Forever)
			w.start(one, synced, fenced(k))
			w.mustRole("default", Role{Active: true, Epoch: 1})
			time.Sleep(time.Minute + time.Millisecond) // avoid the exact time of a pass
			k.Journal()
			k.FailDaemons(failure)
			w.mustRole("default", Role{Relay: true})
			time.Sleep(time.Millisecond)
			journal := k.Journal()
			lifted, started := slices.Index(journal, "fence lift default"), slices.Index(journal, startBackup)
			if lifted < slices.Index(journal, "sysctl backup_only=true") || lifted < started || failure == nil && started < 0 {
				t.Errorf("with the error %v: %q", failure, journal)
			}
			k.FailDaemons(nil)
		})
	}
}
