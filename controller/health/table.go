package health

import (
	"errors"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// tabled is a real server that is probed with IPVS although the Prober reaches others itself.
type tabled struct {
	why   string
	since time.Time
}

// tableAgain is the time after which a new spec makes the engine try the Prober's own method again.
const tableAgain = time.Minute

// byTable reports whether a probe needs a private service in the kernel's table.
func (e *Engine) byTable(p *spec.Place) bool {
	_, known := e.tabled[p.Via.Addr]
	return p.Via.Addr.IsValid() && (known || p.Via.Forward != ipvs.DirectRoute || e.opts.Direct == nil || !e.opts.Direct())
}

// needsTable reports whether err does not affect the state of a real server, which must then be probed again. If its probes must use IPVS,
// this is recorded.
func (e *Engine) needsTable(err error, server netip.Addr) bool {
	var t *healthcheck.TableError
	if !errors.As(err, &t) {
		return errors.Is(err, healthcheck.ErrNotAsked)
	}
	if _, known := e.tabled[server]; !known {
		e.tabled[server] = tabled{why: t.Error(), since: time.Now()}
		e.rewired = true
		e.log.Info("checks of a real server at the VIP use IPVS", "server", server, "reason", t.Error())
	}
	return true
}

// tryAgain discards old records of servers that the Prober could not reach itself.
func (e *Engine) tryAgain(now time.Time) {
	for a, t := range e.tabled {
		if now.Sub(t.since) > tableAgain {
			delete(e.tabled, a)
		}
	}
}
