package server

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/dnat"
	"github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// nats opens the NAT for health checks.
type nats func() *dnat.NAT

// Open implements [probe.NATs].
func (f nats) Open() *dnat.NAT { return f() }

// prober probes real servers.
type prober struct {
	*probe.Prober
	close func() // removes its filters
}

// newProber returns the prober for real servers. The NAT is opened for the first check of a VIP: a
// director without such checks needs neither BPF nor the privilege for it. If the kernel does not support it, these checks pass through
// IPVS. The NAT is stored in opened.
func newProber(mark uint32, opened *atomic.Pointer[dnat.NAT], log *slog.Logger) *prober {
	open := sync.OnceValue(func() *dnat.NAT {
		nat, err := dnat.Open(mark, log)
		if err != nil {
			log.Warn("health checks of VIPs pass through IPVS: they fail behind a firewall that drops packets in state INVALID", "error", err)
			if err := dnat.Remove(); err != nil { // stale filters would modify the packets that IPVS sends
				log.Warn("failed to remove filters that a previous process may have left on the interfaces", "error", err)
			}
			return nil
		}
		opened.Store(nat)
		return nat
	})
	return &prober{Prober: &probe.Prober{NAT: nats(open)}, close: func() {
		end := dnat.Remove // a killed process may have left filters behind
		if nat := opened.Load(); nat != nil {
			end = nat.Close
		}
		if err := end(); err != nil {
			log.Warn("failed to remove the filters of health checks, which are harmless", "error", err)
		}
	}}
}

// newPoller returns the poller for the simple checks of p; nil if it cannot be created.
func newPoller(p *probe.Prober, log *slog.Logger) healthcheck.Poller {
	poller, err := probe.NewPoller(p)
	if err != nil {
		log.Warn("TCP and HTTP checks need more CPU time than usual", "error", err)
		return nil
	}
	return poller
}

// guardedProber only runs the commands that the director's own file permits, however they have reached the specification. The poller
// runs no scripts.
type guardedProber struct {
	next healthcheck.Prober
	own  func() *spec.File
}

// Probe implements [healthcheck.Prober].
func (g guardedProber) Probe(ctx context.Context, t healthcheck.Target, mark uint32) (weight int, err error) {
	if t.Check.Kind == checks.ScriptKind {
		if err := g.own().Director.Permit(&t.Check.Script); err != nil {
			return healthcheck.AsConfigured, err
		}
		// The address of a pool member comes from its agent, and an IPv6 zone would put any text into the environment.
		t.Place.To = netip.AddrPortFrom(t.Place.To.Addr().WithZone(""), t.Place.To.Port())
	}
	return g.next.Probe(ctx, t, mark)
}
