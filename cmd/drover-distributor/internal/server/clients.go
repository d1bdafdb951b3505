package server

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/gossip/outcome"
)

// serveClients responds to the [outcome.Query] of a director that verifies a change.
func (s *site) serveClients(ctx context.Context, from string, payload []byte) ([]byte, error) {
	var q outcome.Query
	own, running, err := s.readQuestion(ctx, from, payload, &q)
	if err != nil {
		return nil, err
	}
	var out outcome.Report
	out.Uses, err = outcome.SocketUses(q.Scopes, func(netip.Addr) bool { return own.Replicated })
	if err != nil {
		return nil, err
	}
	if !own.Replicated {
		return json.Marshal(out)
	}
	recent := s.proxy.Stats().UsedWithin(outcome.RecentTime)
	for i := range q.Scopes {
		used := func(l config.Listener) bool {
			return recent[l.Name] && slices.ContainsFunc(l.Addresses(), q.Scopes[i].Contains)
		}
		if slices.ContainsFunc(running.Listeners, used) {
			out.Uses[i] = outcome.Used
		}
	}
	if q.Baseline != 0 {
		readings, ok := s.proxy.Outcomes(&q)
		if !ok {
			return nil, errors.New("it has restarted, or verifies another change")
		}
		out.Readings = readings
	}
	if q.Change != nil {
		out.Baselines = s.reporter.recent.Baselines(q.Change.Omit, time.Now())
	}
	return json.Marshal(out)
}
