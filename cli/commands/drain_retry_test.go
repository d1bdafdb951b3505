package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestDrainIsRepeated(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		response string
		status   int
	}{
		"after a failover":            {`{"error": "x", "code": "leader_changed", "outcome": "not made"}`, 0},
		"not with an unknown outcome": {`{"error": "x", "outcome": "unknown"}`, 5},
	} {
		var failed atomic.Bool
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			response := `{"kind": "director", "version": "1.2"}`
			if r.Method == http.MethodPost && !failed.Swap(true) {
				w.WriteHeader(http.StatusServiceUnavailable)
				response = c.response
			}
			_, _ = io.WriteString(w, response)
		}))
		t.Cleanup(s.Close)
		if status, _, errs := drover(t.Context(), "", "server", "drain", "--director", s.URL, "web1"); status != c.status {
			t.Errorf("%s: status %d, want %d: %s", name, status, c.status, errs)
		}
	}
}
