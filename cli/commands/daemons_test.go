package commands

import (
	"encoding/json"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cli/status"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// fakeDaemon returns the socket of a daemon with fixed responses by path. A string is sent as it is, and any other value as JSON.
func fakeDaemon(t *testing.T, responses map[string]any) string {
	t.Helper()
	socket, mux := filepath.Join(t.TempDir(), "s"), http.NewServeMux()
	for path, response := range responses {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			if text, ok := response.(string); ok {
				_, _ = io.WriteString(w, text)
				return
			}
			_ = json.NewEncoder(w).Encode(response)
		})
	}
	nettest.ServeHTTP(t, socket, mux)
	return socket
}

func decode[T any](t *testing.T, text string) *T {
	t.Helper()
	out := new(T)
	if err := json.Unmarshal([]byte(text), out); err != nil {
		t.Fatal(err)
	}
	return out
}

// verdictOf returns the verdict that a director in this state would send.
func verdictOf(v *status.Director) *admin.Verdict {
	return new(verdict.Of(&verdict.Site{Cluster: v.Cluster, Local: v.Local, Services: v.Services, Now: v.Now}))
}

// fakeDirector returns the socket of a director with these responses for its cluster, its status and its services, and their verdict.
func fakeDirector(t *testing.T, responses map[string]string) string {
	t.Helper()
	all := map[string]any{"/v1/daemon": `{"kind": "director"}`, "/v1/verdict": verdictOf(&status.Director{
		Cluster:  decode[api.Cluster](t, responses["/v1/cluster"]),
		Local:    decode[directorstatus.Status](t, responses["/v1/status"]),
		Services: decode[api.Services](t, responses["/v1/services"]),
		Now:      time.Now(),
	})}
	for path, response := range responses {
		all[path] = response
	}
	return fakeDaemon(t, all)
}

// fakeAgent returns the socket of an agent with this status.
func fakeAgent(t *testing.T, state string) string {
	t.Helper()
	return fakeDaemon(t, map[string]any{"/v1/daemon": `{"kind": "agent"}`, "/v1/status": state,
		"/v1/verdict": verdict.OfRealServer(decode[api.RealServer](t, state), nil, nil)})
}

// fakeDistributor returns the socket of a distributor with this status and these services.
func fakeDistributor(t *testing.T, state, services string) string {
	t.Helper()
	return fakeDaemon(t, map[string]any{"/v1/daemon": `{"kind": "distributor"}`, "/v1/status": state, "/v1/services": services,
		"/v1/verdict": verdict.OfDistributor(decode[api.Distributor](t, state))})
}

func TestErrorsOfDaemonsAreKept(t *testing.T) {
	socket := fakeDaemon(t, map[string]any{"/v1/daemon": `{"kind": "director"}`})
	status, _, errs := drover(t.Context(), "", "rollback", "--director", socket)
	if status != 1 || !strings.Contains(errs, "404 Not Found") {
		t.Errorf("got %d, %q", status, errs)
	}
}
