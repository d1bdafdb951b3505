package agent

import (
	"log/slog"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/routes/routestest"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/realserver"
)

//test:generate -update
func TestOpenAPI(t *testing.T) { synctest.Test(t, testOpenAPI) }

func testOpenAPI(t *testing.T) {
	c := &agentconf.Config{Pool: "web", Address: netip.MustParseAddr("10.0.0.11"), Weight: 1, Device: agentconf.Loopback,
		CheckInterval: time.Second, Cluster: &clusterconf.Options{Name: "r1"}}
	h := new(silentHost)
	a, err := realserver.New(realserver.Options{Kernel: h, Sysctls: h, Prover: h, State: filepath.Join(t.TempDir(), "state.json")}, c)
	if err != nil {
		t.Fatal(err)
	}
	node, _ := gossiptest.Join(t, new(clustertest.Network), "r1", cluster.RealServer)
	m := &member{log: slog.New(slog.DiscardHandler), node: node}
	api := routestest.New(t, handler(m, a, func() *agentconf.Config { return c }), "../../docs/openapi/realserver.json")
	if got := api.Send("GET /v1/status", "", http.StatusOK); !strings.Contains(got, "10.0.0.11") {
		t.Errorf("the status lacks the address: %s", got)
	}
	for _, path := range []string{"tunnels", "verdict", "daemon"} {
		api.Send("GET /v1/"+path, "", http.StatusOK)
	}
	api.Send("POST /v1/restart", "", http.StatusNotFound)
	m.keeper = new(lease.Keeper)
	api.Send("POST /v1/restart", "", http.StatusOK)
	api.Complete()
}
