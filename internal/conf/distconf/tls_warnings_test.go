package distconf

import (
	"fmt"
	"strings"
	"testing"
)

func TestWarningsOfTCPListenersWithTLS(t *testing.T) {
	const byHost = "client_auth: {ca: ca.pem, hosts: [a.test]}, "
	for _, row := range []struct{ listener, pool, route, want string }{
		{"", "", "", "[]"},
		{"", "protocol: https, tls: {verify: false}, ", "", "without TLS"},
		{byHost, "", "", "need no certificate"},
		{byHost, "", "server_name: a.test, ", "[]"},
	} {
		f, err := Parse("f", fmt.Appendf(nil, `{listeners: [{%saddress: 0.0.0.0, port: 1, protocol: tcp, certificates: [{cert: c, key: k}]}],
			pools: [{%sname: a, real_servers: ['10.0.0.1:1']}], routes: [{%spool: a}]}`, row.listener, row.pool, row.route))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("[%v]", f.Warnings); !strings.Contains(got, row.want) {
			t.Errorf("%q: got %s", row, got)
		}
	}
}
