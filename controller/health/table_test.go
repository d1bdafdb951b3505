package health

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
)

// If a Prober reaches real servers itself, they get no marks, except for those that only IPVS can reach. A probe that was not sent does not
// affect the state of a server.
func TestEngineWithoutTable(t *testing.T) {
	run(t, Options{Marks: 1000, Direct: func() bool { return true }}, func(e *Engine, w *world) {
		s := sites(t, 1, 3, "{type: tcp, interval: 1s, fall: 1}")
		w.set("10.0.0.2", &healthcheck.TableError{Why: errors.New("it is this host")})
		w.set("10.0.0.3", healthcheck.ErrNotAsked)
		e.SetPath(true)
		e.SetSpec(s)
		time.Sleep(100 * time.Millisecond)
		if got := states(e.View(), s, 0); got != "up unknown unknown" {
			t.Errorf("at first: %s", got)
		}
		private := e.Private()
		if len(private.Services) != 1 || private.Services[0].Servers[0].Addr != s.Services[0].RealServers[1].Addr {
			t.Fatalf("private services: %v", private)
		}
		w.set("10.0.0.2", nil)
		w.set("10.0.0.3", nil)
		e.Programmed(private)
		time.Sleep(100 * time.Millisecond)
		if got := states(e.View(), s, 0); got != "up up up" {
			t.Errorf("with the private service: %s", got)
		}
		if count := w.counts(); count["192.0.2.10:80 mark 1000"] != 1 {
			t.Errorf("probes: %v", count)
		}
		// After a while, a new specification makes the engine try the Prober's own way again.
		time.Sleep(tableAgain)
		again := s.Clone()
		e.SetSpec(&again)
		synctest.Wait()
		if got := states(e.View(), s, 0); got != "up up up" || len(e.Private().Services) != 0 {
			t.Errorf("a minute later: %s; %v", got, e.Private())
		}
	})
}
