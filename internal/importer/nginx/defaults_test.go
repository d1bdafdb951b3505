package nginx

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/importer"
	"github.com/drover-lb/drover/internal/importer/importtest"
)

func TestRequestsAreBufferedByDefault(t *testing.T) {
	for text, want := range map[string]bool{
		"server {" + app + "}":                                         true,
		"proxy_request_buffering off; server {" + app + "}":            false,
		"server { location / { grpc_pass app; } }":                     false,
		"stream { server { listen 1883; proxy_pass 10.0.0.1:1883; } }": false,
	} {
		r := importtest.Import(t, Read, upstreams+text)
		named := strings.Contains(strings.Join(r.Site.Caveats(), " "), "16 MiB")
		if r.Site.Pools[0].BufferRequests != want || named != want || r.Site.Report().Count(importer.Approximated) > 0 {
			t.Errorf("%s: got %q and\n%s", text, r.Site.Caveats(), r.Text)
		}
	}
}

func TestStreamTerminatesTLS(t *testing.T) {
	r := importtest.Import(t, Read, `stream { map $ssl_server_name $to { a.test 10.0.0.1:1883; }
		server { listen 8883 ssl;`+tls+`ssl_verify_client on; ssl_client_certificate /ca; proxy_pass $to; } }`)
	for _, want := range []string{"protocol: tcp", "{cert: /c, key: /k}", "client_auth: {ca: /ca}", "server_name: a.test"} {
		if !strings.Contains(r.Text, want) {
			t.Errorf("%s is missing in\n%s", want, r.Text)
		}
	}
}
