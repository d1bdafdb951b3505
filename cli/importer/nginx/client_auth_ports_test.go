package nginx

import (
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
)

// A distributor closes the hosts of client_auth on other listeners, unless their routes name these.
func TestServerWithClientCertificatesKeepsItsPlainPort(t *testing.T) {
	r := importtest.Import(t, Read, "events {} http {"+upstreams+"server { listen 80; listen 443 ssl; server_name b.test;"+tls+app+"}"+
		"server { listen 80; server_name a.test;"+app+"}"+
		"server { listen 443 ssl; server_name a.test; ssl_verify_client on; ssl_client_certificate /ca;"+tls+app+"} }")
	if got := r.Outcome(request{Target: "/"}); got != "app /" {
		t.Errorf("got %s\n%s", got, r.Text)
	}
}
