package apiserver_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes/routestest"
	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// A standby forwards changes with their user, and enforces scopes that include pools of distributors.
//
//test:heavy
func TestUsersOfStandby(t *testing.T) {
	const pools = `listeners: [{address: 192.0.2.10, port: 8080}]
pools:
  - {name: web, real_servers: [{name: front1, address: "10.0.0.31:80"}, {name: shared, address: "10.0.0.32:80"}]}
  - {name: shop, real_servers: [{name: shop1, address: "10.0.0.41:80"}, {name: shared, address: "10.0.0.32:80"}]}
routes: [{host: shop.example, pool: shop}, {pool: web}]
`
	voters := fmt.Sprintf(`[{name: d0, address: "%s"}, {name: d1, address: "%s"}]`,
		nettest.Free(t), nettest.Free(t))
	key := t.TempDir() + "/key"
	clustertest.WriteKey(t, key)
	var sites []*site
	for i := range 2 { // a stall must not change the roles
		sites = append(sites, startSite(t, fmt.Sprintf("cluster: {name: d%d, key_file: %s, lease: 3s, voters: %s}\n", i, key, voters)))
	}
	standby := -1
	polltest.Until(t, "the specification is applied at a standby", func() bool {
		standby = slices.IndexFunc(sites, func(s *site) bool {
			c, err := s.server.View.LocalCluster(t.Context())
			return err == nil && c.Groups[0].Active != "" && c.Groups[0].Active != c.Node
		})
		if standby < 0 {
			return false
		}
		text := strings.Replace(siteText, "[192.0.2.10]", "[{address: 192.0.2.10, interface: eth0}]", 1) + pools
		_, err := sites[standby].client("admin").Apply(t.Context(), []byte(text), client.Options{})
		if e, ok := errors.AsType[*client.Error](err); ok && e.Status < http.StatusInternalServerError {
			t.Fatal(err)
		}
		return err == nil
	})
	s := sites[standby]
	for server, want := range map[string]int{"web1": 200, "front1": 200, "both": 403, "shared": 403, "shop1": 403} {
		if status, body := s.send(s.url, "deployer", "POST /v1/servers/drain", `{"server": "`+server+`"}`); status != want {
			t.Errorf("%s: %d %s", server, status, body)
		}
	}
	active := sites[1-standby]
	_, body := active.send(active.url, "viewer", "GET /v1/history", "")
	var history []api.Entry
	if err := json.Unmarshal([]byte(body), &history); err != nil || len(history) != 3 || history[0].Who != "deployer@127.0.0.1" {
		t.Errorf("history: %s, %v", body, err)
	}

	// A deployer sees its pool. A drain may name a pool if the server is in no other one.
	visible, err := s.client("deployer").Pools(t.Context())
	if err != nil || len(visible) != 1 {
		t.Fatalf("the deployer's pools: %+v, %v", visible, err)
	}
	if first := visible[0].Servers[0]; first.Name != "front1" || first.State != admin.Drained {
		t.Errorf("the deployer's first server: %+v", first)
	}
	for request, want := range map[string]int{"web front1": 200, "shop shop1": 403} { // the service web lacks front1
		service, server, _ := strings.Cut(request, " ")
		body := fmt.Sprintf(`{"service": %q, "server": %q}`, service, server)
		if status, body := s.send(s.url, "deployer", "POST /v1/servers/drain", body); status != want {
			t.Errorf("%s: %d %s", request, status, body)
		}
	}
	for server, want := range map[string]int{"shop1": 200, "shared": 422, "front1": 404} {
		if status, body := s.send(s.url, "admin", "POST /v1/servers/drain", `{"service": "shop", "server": "`+server+`"}`); status != want {
			t.Errorf("shop/%s: %d %s", server, status, body)
		}
	}

	// The routes that need a cluster match the document, too.
	c := routestest.New(t, s.server.HandlerWithoutPage(prometheus.NewRegistry()), "../../../docs/openapi/director.json")
	c.Send("GET /v1/cluster", "", http.StatusOK)
	c.Send("POST /v1/keys", `{"op": "list"}`, http.StatusOK)
	c.Send("POST /v1/handover", fmt.Sprintf(`{"to": "d%d"}`, 1-standby), http.StatusOK)
	c.Send("POST /v1/alone", `{"seconds": 60}`, http.StatusConflict)
	c = routestest.New(t, active.server.HandlerWithoutPage(prometheus.NewRegistry()), "../../../docs/openapi/director.json")
	c.Send("POST /v1/alone", `{"seconds": 60}`, http.StatusOK)
}
