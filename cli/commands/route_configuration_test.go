package commands

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

const sharedFile = `
listeners: [{address: 0.0.0.0, port: 80}]
pools: [{name: app, port: 8080}]
routes: [{path: /old, answer: 410}, {pool: app}]
`

// route shows where a specification would send a request before it is applied; afterwards the distributor adds the servers that are up.
func TestRouteInACluster(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		t.Helper()
		path := filepath.Join(dir, name)
		filetest.Write(t, path, text)
		return path
	}
	site := write("site.yaml", "vips: [10.0.0.100]\nservices: []\n"+sharedFile)
	socket := filepath.Join(dir, "s")
	own := write("own.yaml", "distributor: {socket: "+socket+"}\ncluster: {name: l1, address: 10.0.0.41, key_file: k, voters: [{name: d1, address: 10.0.0.5}]}\n")
	route := func(path string, status int, want string) {
		t.Helper()
		got, out, errs := drover(t.Context(), "", "route", "--config", path, "/")
		if got != status || !strings.Contains(out+errs, want) {
			t.Errorf("%s: %d\n%s%s\nwant %s", filepath.Base(path), got, out, errs, want)
		}
	}
	route(site, 0, "pool      app, by leastconn\nserver    whose agent has \"pool: app\"\n")
	route(own, 2, "the routes are defined in the cluster's specification, and no distributor reports them at "+socket)

	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/distribution", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(gossip.Distribution{Version: "1.2", Content: sharedFile})
	})
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(api.Distributor{Pools: []admin.BalanceStatus{{Name: "app", Servers: []admin.BalanceServerStatus{
			{Name: "web1", Address: "10.0.0.11:8080", State: "up", Weight: 1}, {Name: "web2", Address: "10.0.0.12:8080", State: "off"}}}}})
	})
	nettest.ServeHTTP(t, socket, mux)
	route(own, 0, "route     2: default\npool      app, by leastconn\nserver    web1 10.0.0.11:8080, up\n")
}
