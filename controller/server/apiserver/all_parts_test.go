package apiserver

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// RunningWithAllParts starts a director with its checks, trackers, role hooks, notifications and metrics, until the test ends.
func RunningWithAllParts(t *testing.T, dir, text string, log *slog.Logger, reg *prometheus.Registry) *Server {
	s := joinedWith(t, dir, text, log, reg, true)
	reg.MustRegister(s.View.Collectors()...)
	runtest.Start(t, s.Health.Run)
	runtest.Start(t, s.Notifications.Run)
	runtest.Start(t, func(ctx context.Context) error {
		return s.whole().Run(ctx, s.Files.Run)
	})
	return s
}

// loopbackProber sends all probes to 127.0.0.1, which a service cannot have as a real server.
type loopbackProber struct{}

func (loopbackProber) Probe(ctx context.Context, t healthcheck.Target, mark uint32) (int, error) {
	t.Place.To = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), t.Place.To.Port())
	return new(probe.Prober).Probe(ctx, t, mark)
}
