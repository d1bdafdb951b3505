package server

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/health/outcome"
)

// serveClients responds to the [outcome.Query] of a director that verifies a change.
func (s *site) serveClients(ctx context.Context, from string, q outcome.Query) (out outcome.Report, err error) {
	own, running, err := s.filesFor(ctx, from)
	if err != nil {
		return out, err
	}
	out.Uses, err = outcome.SocketUses(q.Scopes, func(netip.Addr) bool { return own.Replicated })
	if err != nil {
		return out, err
	}
	if !own.Replicated {
		return out, nil
	}
	recent := s.proxy.Stats().UsedWithin(outcome.RecentTime)
	for i := range q.Scopes {
		used := func(l distconf.Listener) bool {
			return recent[l.Name] && slices.ContainsFunc(l.Addresses(), q.Scopes[i].Contains)
		}
		if slices.ContainsFunc(running.Listeners, used) {
			out.Uses[i] = outcome.Used
		}
	}
	if q.Baseline != 0 {
		readings, ok := s.proxy.Outcomes(&q)
		if !ok {
			return out, errors.New("it has restarted, or verifies another change")
		}
		out.Readings = readings
	}
	if q.Change != nil {
		out.Baselines = s.reporter.recent.Baselines(q.Change.Omit, time.Now())
	}
	return out, nil
}
