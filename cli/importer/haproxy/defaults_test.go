package haproxy

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/importtest"
)

func TestDefaultsAndTLSInTCPMode(t *testing.T) {
	const secure = "bind :8883 ssl crt /c.pem ca-file /ca verify "
	for lines, want := range map[string]string{
		"bind :80\n option tcpka":                                  "max_fails: 0",
		"bind :80\n timeout connect 7s\n default-server maxconn 4": "queue_timeout: 7s",

		secure + "required": "protocol: tcp, certificates: [{cert: /c.pem, key: /c.pem}], client_auth: {ca: /ca}",

		secure + "optional\n tcp-request session reject unless { ssl_c_used }":       "client_certificate: true",
		secure + "none\n tcp-request content reject unless { ssl_fc_sni -i a.test }": "server_name: a.test",
	} {
		r := importtest.Import(t, Read, "listen a\n "+lines+"\n server s 10.0.0.1:1883\n")
		if !strings.Contains(r.Text, want) || r.Site.Report().Count(importer.NotTranslated) > 0 {
			t.Errorf("%s: want %s in\n%s", lines, want, r.Text)
		}
	}
}

func TestSingleRequest(t *testing.T) {
	const closes = "option http-server-close"
	for _, row := range []struct {
		defaults, frontend, backend string
		want                        bool
	}{
		{},
		{defaults: closes, want: true},
		{frontend: closes, want: true},
		{backend: "option httpclose", want: true},
		{backend: "http-reuse never", want: true},
		{defaults: "http-reuse never", backend: "http-reuse safe"},
		{defaults: closes, frontend: "option http-keep-alive", backend: "no " + closes},
		{backend: closes + "\ndefault-server proto h2"},
	} {
		r := importtest.Import(t, Read, "defaults\nmode http\n"+row.defaults+"\nfrontend a\nbind :80\nbind :81\ndefault_backend b\n"+
			row.frontend+"\nbackend b\n"+row.backend+"\nserver s 10.0.0.1:80\n")
		named := strings.Contains(strings.Join(r.Site.Differences(), " "), "can remove that key")
		translated := len(r.File.Pools) == 1 && r.File.Pools[0].SingleRequest == row.want
		if !translated || named != row.want || !r.Exact() {
			t.Errorf("%v: got %q and\n%s", row, r.Site.Differences(), r.Text)
		}
	}
}
