package takeover

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
)

// runChecks runs the checks of a specification in the engine of a director, until each real server has a state, which for a failure
// takes all retries. All probes use the servers' own addresses, because probes of the VIP need filters in the kernel.
func runChecks(ctx context.Context, s *spec.Spec, prober healthcheck.Prober) (health.View, error) {
	engine := health.New(health.Options{Prober: prober, Log: slog.New(slog.DiscardHandler)})
	engine.SetLead(true)
	engine.SetSpec(s)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	running.Go(func() { _ = engine.Run(ctx) }) // it only returns nil
	for {
		view := engine.View()
		waiting := firstUndecided(s, view)
		if waiting == "" {
			return view, nil
		}
		select {
		case <-engine.Viewed():
		case <-ctx.Done():
			return nil, fmt.Errorf("the checks of %s have no result: %w", waiting, context.Cause(ctx))
		}
	}
}

// firstUndecided names a real server without a state; "" if there is none.
func firstUndecided(s *spec.Spec, view health.View) string {
	for i := range s.Services {
		service := &s.Services[i]
		for j := range service.RealServers {
			d := &service.RealServers[j]
			if v := view[service.Key]; len(service.Checks) > 0 && (v == nil || v.Servers[d.DestKey].State == health.Unknown) {
				return fmt.Sprintf("real server %s of service %s", d.Name, service.Name)
			}
		}
	}
	return ""
}
