package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/conf/httpconf"
)

// Probes work without credentials and under any host name, but do not reveal the reason for a failure.
func TestProbes(t *testing.T) {
	s := New(Options{Source: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/healthz" {
			http.Error(w, "secret", http.StatusServiceUnavailable)
		}
	})})
	h := s.handler(&httpconf.Options{}, &keys{access.NewCredentials(access.Files{})})
	for path, want := range map[string]int{"/healthz": http.StatusOK, "/readyz": http.StatusServiceUnavailable} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", "https://other.example"+path, nil))
		if w.Code != want || strings.Contains(w.Body.String(), "secret") {
			t.Errorf("%s: %d %q", path, w.Code, w.Body)
		}
	}
}
