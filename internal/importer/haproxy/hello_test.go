package haproxy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/importer/importtest"
)

func TestConditionsThatRaceWithTheHelloAreReported(t *testing.T) {
	const delay, accept = "tcp-request inspect-delay 5s\n", "tcp-request content accept if "
	const hello = accept + "{ req.ssl_hello_type 1 }"
	for rules, want := range map[string]bool{
		"": true, delay: true, hello: true,
		delay + accept + "{ src 10.0.0.1 }\n" + hello:                               true,
		delay + hello + " || { src 10.0.0.1 }":                                      true,
		delay + hello:                                                               false,
		delay + "acl tls req_ssl_hello_type 1\n" + accept + "tls":                   false,
		delay + "tcp-request content reject if { src 10.0.0.1 }\n" + hello:          false,
		delay + "tcp-request content reject unless { req.ssl_sni -i a.test }":       false,
		delay + "tcp-request content reject if { req.ssl_sni -i b.test } LOCALHOST": true,
	} {
		r := importtest.Import(t, Read, "backend b\nserver s 10.0.0.2:443\nfrontend f\nbind :443\n"+rules+
			"\nuse_backend b if { req.ssl_sni -i a.test }\n")
		if got := strings.Contains(fmt.Sprint(r.Site.Report()), "before the ClientHello"); got != want {
			t.Errorf("%q: reported is %t\n%s", rules, got, r.Text)
		}
	}
}
