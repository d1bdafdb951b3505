//go:build soak

package server

import (
	"fmt"
	"net"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/metricstest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

//test:page-test
func TestPrometheusScrapes(t *testing.T) {
	at, page := nettest.Free(t).String(), nettest.Free(t).String()
	_, port, _ := net.SplitHostPort(at)
	start(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
http: {listen: "%s"}
listeners: [{address: 127.0.0.1, port: %s}]
pools: [{name: app, real_servers: [{address: 127.0.0.1, port: 1}]}]
routes: [{answer: 204}]
`, page, port))
	metricstest.Scrape(t, page, "drover_distributor_pool_servers==1", `"pool":"app","state":"up"`)
}
