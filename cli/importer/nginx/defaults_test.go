package nginx

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/importtest"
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

func TestSingleRequest(t *testing.T) {
	const pass, kept = "location / { proxy_pass http://u; }", "keepalive 8;"
	for _, row := range []struct {
		upstream, server string
		want             bool
	}{
		{"", "location / { proxy_pass http://10.0.0.1; }", true},
		{"", pass + `proxy_http_version 1.1; proxy_set_header Connection "";`, true},
		{"keepalive 0;", pass, true},
		{"keepalive_timeout 1m;", pass, true},
		{kept, pass + "proxy_set_header Connection Close;", true},
		{kept, pass + "proxy_http_version 1.0;", true},
		{kept, pass + "proxy_http_version 1.0; proxy_set_header Connection keep-alive;", false},
		{kept, pass + "proxy_set_header Connection $http_connection;", false},
		{kept, pass, false},
		{"keepalive 0;", "location / { grpc_pass u; }", false},
	} {
		r := importtest.Import(t, Read, "upstream u { server 10.0.0.1; "+row.upstream+" } server { "+row.server+" }")
		named := strings.Contains(strings.Join(r.Site.Caveats(), " "), "single_request")
		if r.File.Pools[0].SingleRequest != row.want || named != row.want || !r.Exact() {
			t.Errorf("%v: got %q and\n%s", row, r.Site.Caveats(), r.Text)
		}
	}
}
