package probe

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"testing"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
)

func TestWeightHeader(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header()["X-Weight"] = r.URL.Query()["w"]
		status, _ := strconv.Atoi(r.URL.Query().Get("s"))
		w.WriteHeader(status)
	}))
	defer server.Close()
	place := spec.Place{To: netip.MustParseAddrPort(server.Listener.Addr().String())}
	for _, tc := range []struct {
		query  string
		weight int
		fails  string
	}{
		{"s=200&w=3", 3, ""},
		{"s=200&w=0", 0, ""},
		{"s=503&w=0", 0, ""},
		{"s=200&w=70000", 65535, ""},
		{"s=200", healthcheck.AsConfigured, ""},
		{"s=503", 0, "status 503, expected 200-399"},
		{"s=503&w=2", 0, "status 503, expected 200-399"},
		{"s=200&w=-1", 0, `header X-Weight is "-1", expected one whole number from 0`},
		{"s=200&w=", 0, `header X-Weight is "", expected one whole number from 0`},
		{"s=200&w=0&w=4", 0, `header X-Weight is "0, 4", expected one whole number from 0`},
	} {
		c := check(t, `{type: http, timeout: 30s, weight_header: x-weight, uri: "/?`+tc.query+`"}`)
		weight, err := new(Prober).Probe(t.Context(), healthcheck.Target{Check: c, Place: place}, 0)
		if err != nil && err.Error() != tc.fails || err == nil && (tc.fails != "" || weight != tc.weight) {
			t.Errorf("%s: weight %d, error %v; want %d, %q", tc.query, weight, err, tc.weight, tc.fails)
		}
	}
}
