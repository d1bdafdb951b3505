//go:build kernel && bench

package faulttest

import (
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// At a reboot of the active director, the application on its host stops first, and the agent keeps the VIP. New clients that still
// reach that host during the handover may be delayed, but must not be refused.
//
//test:soak-events
func TestRebootRefusesNoClient(t *testing.T) {
	if row := (event{name: "reboot", site: quickStart}); !row.selected(t) || *shard > 0 {
		t.Skip("it is not selected")
	}
	s := newSite(t, quickStart, nil)
	s.await("a healthy site", s.checkHealthy)
	s.addCrowdAddresses()
	time.Sleep(maxRecovery) // a director that has just become active suppresses resets, too
	s.active.insist("server", "drain", s.active.server().name)
	s.stopApps(s.active.server())

	var refused atomic.Int32
	var clients sync.WaitGroup
	for n := range 1000 {
		if n == 100 {
			s.stopDaemons(s.active)
		}
		clients.Go(func() {
			conn, err := target{vip: vip, port: crowdPort}.dial(s.cluster, netip.AddrFrom4([4]byte{10, 77, 0, byte(1 + n%250)}))
			if err == nil {
				defer conn.Close()
				err = errors.Join(conn.SetDeadline(time.Now().Add(lastRequestPatience)), exchange(conn))
			}
			if errors.Is(err, syscall.ECONNREFUSED) {
				refused.Add(1)
			}
		})
		time.Sleep(time.Millisecond)
	}
	clients.Wait()
	s.awaitHolder(s.standby)
	if n := refused.Load(); n > 0 {
		t.Errorf("%d of 1000 clients were refused", n)
	}
}
