//go:build soak

package apiserver

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/metricstest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// A complete director with a fake kernel.
//
//test:page-test
func TestPrometheusScrapes(t *testing.T) {
	d, _, _ := running(t, t.TempDir(), "director: {interface: eth0, socket: \"\"}\n"+guardedFile)
	reg, log := prometheus.NewRegistry(), slog.New(slog.DiscardHandler)
	reg.MustRegister(collectors.NewGoCollector()) // the response joins these with the series of the services
	at := nettest.Free(t)
	runtest.Start(t, func(ctx context.Context) {
		site := web.New(web.Options{Kind: "director", Source: d.Monitoring(reg), Log: log})
		site.Run(ctx, httpconf.Options{Written: true, Listen: []netip.AddrPort{at}})
	})
	metricstest.Scrape(t, at.String(), `drover_director_service_real_servers`, `"service":"web","state":"in"`)
}
