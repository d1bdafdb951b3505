package nginx

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
)

func TestOptionsWithKeysOfTheirOwn(t *testing.T) {
	r := importtest.Import(t, Read, `upstream a { server 10.0.0.1 slow_start=30s; } limit_req_zone $http_x_api_key zone=k:1m rate=5r/s;
		server { listen 443 ssl; ssl_certificate /c; ssl_certificate_key /k; ssl_verify_client on; ssl_client_certificate /ca; ssl_crl /crl;
		keepalive_time 10m; limit_req zone=k; location / { send_timeout 5m; proxy_pass http://a; } }`)
	for _, want := range []string{
		"slow_start: 30s", "crl: /crl", "timeouts: {client: 5m}", "max_connection_age: 10m", "by: header, name: X-Api-Key",
	} {
		if !strings.Contains(r.Text, want) {
			t.Errorf("%s is missing:\n%s", want, r.Text)
		}
	}
}
