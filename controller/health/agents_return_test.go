package health

import (
	"net/netip"
	"testing"
	"time"
)

// A restarted application does not wait for the next regular probe.
func TestListenerReturns(t *testing.T) {
	for outage := 3 * time.Second; outage < 4*time.Second; outage += 250 * time.Millisecond {
		run(t, Options{}, func(e *Engine, w *world) {
			s := poolOf(t, "checks: "+fast, "m")
			e.SetSpec(s)
			time.Sleep(2 * time.Second)
			w.set("10.0.0.1", errClosed)
			down := map[string]string{s.Services[0].ListenerKey(): "no process listens"}
			e.SetAgents(map[netip.Addr]Agent{s.Services[0].RealServers[0].Addr: {Down: down}})
			time.Sleep(outage)
			w.set("10.0.0.1", nil)
			time.Sleep(2 * w.takes) // a probe that is already running still fails
			e.SetAgents(nil)
			time.Sleep(300 * time.Millisecond)
			if got := states(e.View(), s, 0); got != "up" {
				t.Errorf("after an outage of %s, the server is %s", outage, got)
			}
		})
	}
}
