package haproxy

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
)

const writtenValues = `global
maxconn 100 # named
nbthread 2 # named
stats socket /run/a # named
resolvers consul
nameserver a 127.0.0.1:8600 # named
hold nx 1h # named
defaults
timeout connect 2s
timeout client-fin 1s # named
option redispatch
retry-on 503 response-timeout # named
listen web
mode http
bind :80 maxconn 5 # named
timeout server 1d
timeout http-request 5s
timeout http-keep-alive 9s
option http-server-close # named
http-reuse never # named
option http-buffer-request # named
http-request set-src hdr(X-Real-IP) if { src 10.0.0.0/8 } # named
http-request wait-for-body time 1s # named
http-request disable-l7-retry if METH_POST
balance source # named
cookie s insert maxidle 1m # named
option httpchk OPTIONS *
http-check expect status 200-399
default-server downinter 9s # named
server a 10.0.0.1:80 check
server b 10.0.0.1:80 check # named
server c app.test:80 check resolvers consul
listen db
bind :81
timeout client 3s
timeout server 4s
server a 10.0.0.2:1 maxconn 2 maxqueue 1 # named
`

func TestWrittenValuesAreCarriedOrNamed(t *testing.T) { importtest.ExpectNamed(t, Read, writtenValues) }

func TestSetSourceOpensNothing(t *testing.T) {
	const set, deny = "http-request set-src hdr(X-Real-IP)", "http-request deny unless { src 192.0.2.0/24 }\n"
	for lines, want := range map[string]string{
		set + " if { src 10.0.0.0/8 }\n" + deny:                             "a /",
		set + " if { src 10.0.0.0/8 } { hdr(X-Real-IP) -m found }\n" + deny: "a /",
		deny + set:                                       "501",
		set + " if { path / }":                           "501",
		set + " unless { src 10.0.0.0/8 }":               "501",
		"http-request del-header X-Real-IP\n" + set:      "501",
		"http-request set-src hdr_ip(X-Forwarded-For,1)": "501",
	} {
		r := importtest.Import(t, Read, "listen a\nmode http\nbind :80\nserver s 10.0.0.1:80\n"+lines+"\n")
		if got := r.Outcome(importtest.Request{Target: "/"}); got != want {
			t.Errorf("%q: got %s, want %s\n%s", lines, got, want, r.Text)
		}
	}
}

func TestDamagedLines(t *testing.T) {
	if testing.Short() {
		t.Skip("imports hundreds of files")
	}
	importtest.Damage(t, Read, strings.ReplaceAll(writtenValues, "# named", ""))
}

const behindProxy = "listen a\nmode http\nbind :80\nserver s 10.0.0.1:80\nhttp-request set-src hdr(CF-IP) if { src 10.0.0.0/8 }"

func TestConditionOnClientHeaderIsNotExact(t *testing.T) {
	for rest, want := range map[string]bool{
		" { hdr(CF-IP) -m found }":                       true,
		"\nhttp-request deny if { hdr(cf-ip) -m found }": false,
		"\nhttp-request deny if { hdr(other) -m found }": true,
	} {
		if r := importtest.Import(t, Read, behindProxy+rest+"\n"); r.Exact() != want {
			t.Errorf("%q: want exact: %t\n%s", rest, want, r.Text)
		}
	}
}

func TestForwardedFieldsBehindProxy(t *testing.T) {
	for lines, want := range map[string]string{
		"option forwardfor\nhttp-request del-header X-Forwarded-For": "set: {X-Forwarded-For: '{client}'}",
		"http-request add-header X-Forwarded-Proto https":            "set: {X-Forwarded-Proto: https}",
	} {
		if r := importtest.Import(t, Read, behindProxy+"\n"+lines+"\n"); !strings.Contains(r.Text, want) {
			t.Errorf("%q: want %s\n%s", lines, want, r.Text)
		}
	}
}

func TestDenialsBehindProxy(t *testing.T) {
	const byField, byNetwork = "hdr(cf-ip) 192.0.2.7", "src 10.1.0.0/16"
	for _, row := range []struct{ rule, client, field, want string }{
		{byField, "192.0.2.7", "CF-IP: 192.0.2.7", "403"},
		{byField, "192.0.2.8", "CF-IP: 192.0.2.8", " /"},
		{byField, "10.0.0.9", "", " /"},
		{byField, "192.0.2.8", "", "501"}, // a direct client, whose field is hidden
		{byNetwork, importtest.InvalidClient, "CF-IP: x", "400"},
		{byNetwork, "10.1.0.9", "", "403"},
		{byNetwork, "2001:db8::1", "", " /"},
		{byNetwork, "192.0.2.8", "", " /"},
		{"src 192.0.2.7", importtest.InvalidClient, "CF-IP: x", " /"},
	} {
		r := importtest.Import(t, Read, behindProxy+"\nhttp-request deny if { "+row.rule+" }\n")
		got := r.Outcome(importtest.Request{Target: "/", Client: row.client, Fields: []string{row.field}})
		if !strings.HasSuffix(got, row.want) || r.Exact() != (row.rule != byField) {
			t.Errorf("%q: got %s, exact: %t\n%s", row, got, r.Exact(), r.Text)
		}
	}
}

func TestUnsupportedRetryStatusClosesNothing(t *testing.T) {
	r := importtest.Import(t, Read, "listen a\nmode http\nbind :80\nserver s 10.0.0.1:80\nretry-on 0 503\n")
	if got := r.Outcome(importtest.Request{Target: "/"}); got != "a /" || r.Exact() || !strings.Contains(r.Text, "retry_on: 503") {
		t.Errorf("got %s, exact: %t\n%s", got, r.Exact(), r.Text)
	}
}
