//go:build soak

package apiserver

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/cmd/internal/metricstest"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/nettest"
	"github.com/drover-lb/drover/internal/runtest"
	"github.com/drover-lb/drover/web"
	"github.com/drover-lb/drover/web/settings"
)

// A complete director with a fake kernel.
//
//test:page-test
func TestPrometheusScrapes(t *testing.T) {
	f, err := spec.Parse("director.yaml", []byte(apiFile))
	if err != nil {
		t.Fatal(err)
	}
	reg := prometheus.NewRegistry()
	c, err := controller.New(controller.Options{Kernel: kerneltest.New("lo", "eth0"), Registry: reg}, f, "director.yaml")
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	d := standalone(t, apiFile, c, &tableKernel{})
	at := nettest.Free(t)
	runtest.Start(t, c.Run)
	runtest.Start(t, func(ctx context.Context) {
		web.New(web.Options{Kind: "director", Source: d.Handler(reg), Log: log}).Run(ctx, settings.Options{Written: true, Listen: []netip.AddrPort{at}})
	})
	metricstest.Scrape(t, at.String(), `drover_director_service_real_servers`, `"service":"web","state":"in"`)
}
