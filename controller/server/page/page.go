// Package page is the web page of a director: what it shows, its charts, and the changes that users make there.
package page

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/daemon/process"
)

// New returns the web page of a director. metrics is from [apiserver.Server.Monitoring].
func New(d *apiserver.Server, metrics http.Handler, log *slog.Logger) *web.Site {
	changes := changer{director: d.Balancer(), bans: d.Bans, log: log}
	poller := siteview.NewPoller(d.View)
	return web.New(web.Options{
		Change: changes.change, API: d.UserHandler(), Monitor: d.Files.Monitor,
		Clients: func(ctx context.Context, operator bool, address string) (any, error) {
			return readClients(ctx, d, operator, address)
		},
		Kind: "director", Version: process.Version(), Default: httpconf.DefaultDirector, Source: metrics, Log: log.With("component", "http"),
		Parts: []web.Part{
			part("status", func(ctx context.Context) (*controller.Status, error) { return shownStatus(ctx, d.View) }),
			// Without the drains of all directors: collecting them takes seconds while a director fails.
			part("cluster", d.View.ClusterWithoutChecks),
			{Name: "services", Get: (&serviceList{poller: poller}).get},
			part("pools", d.View.Pools),
			part("verdict", func(ctx context.Context) (*admin.Verdict, error) {
				v, err := poller.Verdict(ctx)
				if err != nil {
					return nil, err
				}
				return verdict.WithFixes(v), nil
			}),
			part("routing", func(ctx context.Context) (*gossip.Routing, error) { return d.View.Routing(ctx), nil }),
			{Name: "events", Get: (&eventList{after: d.EventsAfter}).get, Urgent: true},
			part("history", d.History),
		},
		Charts: charts(d),
	})
}

// shownStatus returns the state of a director without the lists that the page does not show.
func shownStatus(ctx context.Context, view *siteview.Reader) (*controller.Status, error) {
	st, err := view.StatusWithoutTables(ctx)
	if err == nil {
		st.Pending, st.Drains, st.Sysctls, st.Writes.Changes = plan.Plan{}, nil, nil, nil
	}
	return st, err
}

// ChartObserver returns an observer that records the values of one survey in the charts of a page.
func ChartObserver(site *web.Site) siteview.ServiceObserver { return newChartRows(site.Record) }

// part returns a part of the page: the result of get as JSON.
func part[T any](name string, get func(context.Context) (T, error)) web.Part {
	return web.Part{Name: name, Get: func(ctx context.Context) (any, error) {
		v, err := get(ctx)
		return routes.AdjustTimes(v), err
	}}
}
