package server

import (
	"os"
	"syscall"
	"time"

	"github.com/drover-lb/drover/distributor/server/upgrade"
)

// exitMargin is the time that a replaced process gets after its drain to write its log and exit.
const exitMargin = time.Second

// stopReplaced makes the replaced processes drain, and waits for them, because systemd kills them as soon as this process has ended. They
// get a notice instead of a signal: their supervisor may have signalled them too, and a second signal ends a drain.
func (s *site) stopReplaced(drain time.Duration) {
	notice := upgrade.Notice{PID: os.Getpid(), Revision: s.revision(), Decisions: s.proxy.Decisions(), Stopping: true}
	tick, limit := time.NewTicker(reportInterval), time.After(drain+exitMargin)
	defer tick.Stop()
	for {
		running := false
		for _, x := range s.reports.Receive() {
			if x.PID > 0 && x.PID != notice.PID && syscall.Kill(x.PID, 0) == nil { // only tests whether it runs
				running = true
			}
		}
		if !running {
			return
		}
		s.reports.Publish(notice)
		select {
		case <-tick.C:
		case <-limit:
			return
		}
	}
}
