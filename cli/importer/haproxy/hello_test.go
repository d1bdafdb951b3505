package haproxy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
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
		delay + "tcp-request content reject if LOCALHOST { req.ssl_sni -i b.test }": true,
	} {
		r := importtest.Import(t, Read, "backend b\nserver s 10.0.0.2:443\nfrontend f\nbind :443\n"+rules+
			"\nuse_backend b if { req.ssl_sni -i a.test }\n")
		if got := strings.Contains(fmt.Sprint(r.Site.Report()), "before the ClientHello"); got != want {
			t.Errorf("%q: reported is %t\n%s", rules, got, r.Text)
		}
	}
}

func TestServerNamesAndLateHellos(t *testing.T) {
	const delay, accept = "tcp-request inspect-delay 5s\n", "tcp-request content accept if "
	const wait, useB = accept + "{ req.ssl_hello_type 1 }\n", "use_backend b if { req.ssl_sni -i a.test }\n"
	const inside, outside = "10.0.0.1", "192.0.2.1"
	for _, c := range []struct{ rules, client, name, want string }{
		{delay + wait + "use_backend b if { req.ssl_sni a.test }", outside, "a.test", "b"},
		{delay + wait + "use_backend b if { req.ssl_sni a.test }", outside, "A.test", "closed"},
		{delay + wait + "use_backend b if { req.ssl_sni -m end .a.test }", outside, "X.a.test", "b"},
		{delay + wait + "use_backend b if { req.ssl_sni -m end .a.test }", outside, "x.A.test", "closed"},
		{delay + wait + "use_backend b if { req.ssl_sni -i -m beg db }", outside, "DB1.test", "b"},
		{delay + wait + "use_backend b if { req.ssl_sni -m found }", outside, "", "closed"},
		{delay + wait + useB, outside, "A.test", "b"},
		{delay + "tcp-request content reject unless { req.ssl_sni -m sub a }\nuse_backend b if { req.ssl_sni -m sub b }", outside, "b", "closed"},

		{delay + accept + "{ src 10.0.0.1 }\n" + wait + useB, inside, "a.test", "closed"},
		{delay + accept + "{ src 10.0.0.1 }\n" + wait + useB, outside, "a.test", "b"},
		{delay + accept + "{ src 10.0.0.1 }\n" + wait + useB + "default_backend c", inside, "a.test", "b"},
		{delay + accept + "{ src 10.0.0.1 } { req.ssl_hello_type 1 }\n" + useB, inside, "a.test", "b"},
		{delay + accept + "{ src 10.0.0.1 } { req.ssl_hello_type 1 }\n" + useB, outside, "a.test", "closed"},
		{delay + "tcp-request content capture req.ssl_sni len 99\n" + useB, outside, "a.test", "b"},
		{wait + useB, outside, "a.test", "closed"},
		{"tcp-request content reject unless { req.ssl_sni -i a.test }\ndefault_backend c", outside, "a.test", "closed"},
	} {
		r := importtest.Import(t, Read, "backend b\nserver s 10.0.0.2:443\nbackend c\nserver s 10.0.0.3:443\nfrontend f\nbind :80\n"+c.rules+"\n")
		if got := r.Outcome(importtest.Request{Client: c.client, ServerName: c.name}); got != c.want {
			t.Errorf("%s\n%s from %s: got %s, want %s\n%s", c.rules, c.name, c.client, got, c.want, r.Text)
		}
	}
}
