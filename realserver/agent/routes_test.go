package agent

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/routes/routestest"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/admin"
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
	node := withAnsweringDirector(t)
	m := &member{log: slog.New(slog.DiscardHandler), node: node}
	api := routestest.New(t, handler(m, a, func() *agentconf.Config { return c }), "../../docs/openapi/realserver.json")
	if got := api.Send("GET /v1/status", "", http.StatusOK); !strings.Contains(got, "10.0.0.11") {
		t.Errorf("the status lacks the address: %s", got)
	}
	for _, path := range []string{"tunnels", "verdict", "daemon", "services", "servers/drain?server=r1"} {
		api.Send("GET /v1/"+path, "", http.StatusOK)
	}
	api.Send("POST /v1/servers/drain", `{"server": "r1"}`, http.StatusOK)
	api.Send("POST /v1/servers/undrain", `{"server": "r1"}`, http.StatusOK)
	api.Send("POST /v1/servers/drain", `{"server": "r2"}`, http.StatusForbidden)
	api.Send("POST /v1/servers/drain", `{"server": "r1", "service": "last"}`, http.StatusPreconditionFailed)
	api.Send("POST /v1/restart", "", http.StatusNotFound)
	m.keeper = new(lease.Keeper)
	api.Send("POST /v1/restart", "", http.StatusOK)
	api.Complete()
}

// withAnsweringDirector returns the node r1. Its active director rejects the requests of agents, like a previous release, and the standby
// serves them.
func withAnsweringDirector(t *testing.T) *cluster.Node {
	var net clustertest.Network
	serve := func(_ context.Context, _ string, q api.SelfRequest) (api.SelfResponse, error) {
		if q.Drain != nil && q.Drain.Service == "last" {
			return api.SelfResponse{Error: &admin.Error{Text: "min_servers"}, Status: http.StatusPreconditionFailed}, nil
		}
		return api.SelfResponse{Services: &api.Services{Services: []api.Service{}}, Changed: &admin.Changed{Stored: []string{}},
			Progress: new(admin.DrainProgress)}, nil
	}
	r1, _ := gossiptest.Join(t, &net, "r1", cluster.RealServer)
	d1, _ := gossiptest.Join(t, &net, "d1", cluster.Director, r1.Address().String())
	d2, _ := gossiptest.JoinWith(t, &net, "d2", cluster.Director, func(n *cluster.Node) { api.SelfCall.Serve(n, serve) },
		r1.Address().String())
	active := gossip.Director{Active: []string{"default"}}
	if err := errors.Join(gossip.DirectorRecord.Publish(d1, active), gossip.DirectorRecord.Publish(d2, gossip.Director{})); err != nil {
		t.Fatal(err)
	}
	time.Sleep(gossipTime)
	return r1
}
