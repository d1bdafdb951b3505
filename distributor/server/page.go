package server

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/daemon/process"
)

// pageEvents is the number of events on the page.
const pageEvents = 20

// newPage returns the web page. source serves its metrics and probes.
func (s *site) newPage(source http.Handler, metrics prometheus.Gatherer) *web.Site {
	recent := newTraffic(s.proxy, func() []string { return s.reporter.view.Load().file.Drained })
	o := web.Options{
		Kind: "distributor", Version: process.Version(), Default: httpconf.DefaultDistributor, Source: source, Log: s.Log.With("component", "http"),
		Parts: []web.Part{
			{Name: "status", Get: func(context.Context) (any, error) { return routes.AdjustTimes(s.reporter.status()), nil }},
			{Name: "verdict", Get: func(ctx context.Context) (any, error) {
				v, err := s.Verdict(ctx)
				if err != nil {
					return nil, err
				}
				return routes.AdjustTimes(verdict.WithFixes(v)), nil
			}},
			{Name: "recent", Get: recent.recent},
			{Name: "events", Get: func(context.Context) (any, error) {
				list := s.events.All()
				return routes.AdjustTimes(list[max(len(list)-pageEvents, 0):]), nil
			}},
		},
		Charts: recent.charts(),
		Public: publicPage{s.reporter.status, recent, metrics}.options(),
		API:    s.table().ForUsers(), Monitor: s.monitor,
	}
	if s.member != nil {
		o.ReadOnly = "This distributor is in a cluster. Drain the servers of the specification's pools on the page of a director, " +
			"or there with drover server drain NAME."
	} else {
		o.Change = func(ctx context.Context, who string, request json.RawMessage) (any, error) {
			return routes.DrainFromPage(ctx, s, who, request)
		}
	}
	return web.New(o)
}
