package commands

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/internal/admin"
)

func TestDistributorRestartReportsTheOutcome(t *testing.T) {
	respond := func(status int, body any) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { routes.WriteJSON(w, status, body) }
	}
	for want, upgrade := range map[string]http.HandlerFunc{
		"process 7 (version 9) has taken over": respond(http.StatusOK, api.Upgraded{PID: 7, Version: "9"}),
		"continues to serve: no such file":     respond(http.StatusInternalServerError, admin.Error{Text: "no such file"}),
	} {
		mux := http.NewServeMux()
		mux.Handle("POST /v1/upgrade", upgrade)
		mux.Handle("GET /v1/status", respond(http.StatusOK, api.Distributor{PID: 7}))
		s := httptest.NewServer(mux)
		t.Cleanup(s.Close)
		d, err := api.NewClient(s.URL)
		if err != nil {
			t.Fatal(err)
		}
		got, err := replaceThroughSocket(t.Context(), d)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || (err == nil) != strings.HasPrefix(want, "process") {
			t.Errorf("got %q and %v, want %s", got, err, want)
		}
	}
}
