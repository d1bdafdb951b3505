package commands

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// top queries a standalone distributor in the same way as a director.
func TestTopAsksADistributor(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	began, asked := time.Now(), uint64(0)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
		asked++
		json.NewEncoder(w).Encode(api.Distributor{
			Started: began, Engine: "io_uring", Refused: map[string]uint64{"slow_client": 3},
			Listeners: []api.Listener{{Name: "80", Connections: 7}},
			Routes:    []api.RouteTraffic{{Name: "path=/static", Requests: 1e9 * asked, Codes: map[string]uint64{"2xx": 1e9 * asked}, P50: 0.00123, P99: 0.25}},
			Pools: []admin.BalanceStatus{{Name: "app", Servers: []admin.BalanceServerStatus{{Name: "a", Address: "10.0.0.9:80", State: "down",
				Active: 2}}}},
		})
	})
	mux.HandleFunc("GET /v1/services", func(w http.ResponseWriter, _ *http.Request) {
		counts := api.Counts{Active: 2}
		_ = json.NewEncoder(w).Encode(api.Services{Services: []api.Service{{Name: "app", Service: "pool app", State: api.Out, Counts: counts,
			Servers: []api.Server{{Name: "a", Server: "10.0.0.9:80", State: api.Out, Counts: counts}}}}})
	})
	nettest.ServeHTTP(t, socket, mux)
	status, out, errs := drover(t.Context(), "", "top", "-n", "2", "--interval", "100ms", "--director", socket)
	looks := strings.Split(out, "\n\n")
	if status != 0 || errs != "" || len(looks) != 3 {
		t.Fatalf("%d, %q\n%s", status, errs, out)
	}
	for _, want := range []string{
		`^drover top  \S+  distributor on io_uring  refused so far: slow client 3\n` +
			`\*NAME +ADDRESS +STATE +REQ/S +CONN/S +BYTE/S +OUTBYTE/S +ACTIVE +REMARK\n`,
		`\npath=/static +route +\d+\w +half within 1.2ms, 99% within 250ms\n`,
		`\napp +pool app +out +0 +2\n  a +10.0.0.9:80 +out +0 +2$`,
	} {
		if !regexp.MustCompile(want).MatchString(looks[1]) {
			t.Errorf("no %s in\n%s", want, looks[1])
		}
	}
}
