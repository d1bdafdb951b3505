package server

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/drover-lb/drover/distributor/accesslog"
	"github.com/drover-lb/drover/distributor/check"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/metricstest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

func TestMetricsAreDocumented(t *testing.T) {
	port := fmt.Sprint(nettest.Free(t).Port())
	f, err := distconf.Parse("distributor.yaml", []byte(`
distributor: {threads: 1}
listeners: [{address: 127.0.0.1, port: `+port+`, protocol: tls}]
pools: [{name: app, port: 1, return: direct, checks: {type: tcp, fall: 1}, real_servers: [{name: a, address: 127.0.0.1}]}]
routes: [{pool: app}]
`))
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	p, err := proxy.New(f, nil, log)
	if err != nil {
		t.Fatal(err)
	}
	reg := metricstest.New()
	x := &reporter{proxy: p, checks: check.New(t.Context(), probe, log)}
	x.checks.Use(f, p.SetUp())
	t.Cleanup(x.checks.Wait)
	x.checks.Await(t.Context())
	x.view.Store(&view{file: f})
	register(reg, x, accesslog.New(log), nil)
	reg.MustRegister(access.NewMonitor("distributor", log))
	reg.Check(t, "../../docs/metrics.md", "Distributors")
}
