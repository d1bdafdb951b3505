package metricstest

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// Parse scrapes a handler, with compression, and parses the response with Prometheus's parser.
func Parse(t *testing.T, h http.Handler) []*dto.MetricFamily {
	t.Helper()
	server := httptest.NewServer(h)
	defer server.Close()
	res, err := server.Client().Get(server.URL + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(res.Body)
	if err != nil || res.StatusCode != http.StatusOK || !res.Uncompressed {
		t.Fatalf("%s, compressed: %t, %v", res.Status, res.Uncompressed, err)
	}
	return slices.Collect(maps.Values(families))
}
