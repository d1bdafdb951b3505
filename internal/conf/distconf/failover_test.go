package distconf

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/checks"
)

// parseWith parses a file whose listener, pool and route have additional keys.
func parseWith(listener, pool, route string) (*File, error) {
	return Parse("/etc/f", []byte("listeners: [{port: 443, protocol: https, "+listener+"}]\npools: [{name: p, port: 443, "+pool+"}]\n"+
		"routes: [{pool: p, "+route+"}]"))
}

const (
	usualListener = "address: 127.0.0.1, certificates: [{cert: c, key: k}]"
	usualServers  = "real_servers: [10.0.0.1]"
)

func expectError(t *testing.T, keys string, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), "/etc/f:") {
		t.Errorf("%s\ngot  %v\nwant %s", keys, err, want)
	}
}

func TestInvalidPoolKeys(t *testing.T) {
	for keys, want := range map[string]string{
		"fail_closed: true":                        "fail_closed: requires health checks",
		"close_when_down: true":                    "close_when_down: requires health checks",
		"backups: first":                           "is not one of: all, one",
		"max_ttl: 0s":                              "must be between 1s and 1h",
		"protocol: h2c, buffer_requests: true":     "requires HTTP/1.1",
		"protocol: https":                          "server_name: is required",
		"sticky: {same_site: none, secure: false}": "browsers reject such cookies",
		"sticky: {path: '/a; Domain=b'}":           "without spaces and semicolons",
		"sticky: {cookie: __Host-a, path: /a}":     "browsers reject a __Host- cookie",
		"checks: {type: http, path: /health}":      "write uri: /health",
	} {
		_, err := parseWith(usualListener, usualServers+", "+keys, "")
		expectError(t, keys, err, want)
	}
	for keys, want := range map[string]string{
		"real_servers: [{address: 10.0.0.1, check_port: 1}]":                       "check_port: requires health checks",
		"checks: tcp, real_servers: [{address: 10.0.0.1, check_address: 0.0.0.0}]": "is not the address of a host",
		"checks: tcp, real_servers: [{address: /run/a, check_port: 1}]":            "a Unix socket cannot have",
	} {
		_, err := parseWith(usualListener, keys, "")
		expectError(t, keys, err, want)
	}
}

func TestInvalidListenerKeys(t *testing.T) {
	const acme = "address: 127.0.0.1, acme: {names: a.example, "
	for keys, want := range map[string]string{
		"address: [10.0.0.1, 10.0.0.1], acme: true":                              "is already used",
		"address: [], acme: true":                                                "address: is required",
		usualListener + ", min_tls_version: 1.4":                                 "is not one of: 1.0, 1.1, 1.2, 1.3",
		usualListener + ", client_auth: [a, b]":                                  "only one entry can apply to all other names",
		usualListener + ", client_auth: {ca: a, hosts: 10.0.0.1}":                "must be a host name",
		usualListener + ", client_auth: [{ca: a, hosts: a}, {ca: b, hosts: A.}]": "listed twice",
		acme + "dns: {}}":                                   "exactly one of server and command",
		acme + "dns: {server: ns}}":                         "key_name: is required",
		acme + "dns: {command: hook}}":                      "is not an absolute path",
		acme + "challenge: http-01, dns: {command: /hook}}": "requires challenge: dns-01",
	} {
		_, err := parseWith(keys, usualServers, "")
		expectError(t, keys, err, want)
	}
	_, err := ParseShared("/etc/f", []byte("listeners: [{port: 443, protocol: https, "+acme+"dns: {command: /hook}}}]\n"+
		"routes: [{answer: 204}]"))
	expectError(t, "a command in a specification", err, "is not allowed in the specification")
}

func TestInvalidRouteKeys(t *testing.T) {
	for keys, want := range map[string]string{
		"client_certificate: {subject: alice}":               "is not a distinguished name",
		"client_certificate: {fingerprint: 'AB:CD'}":         "64 hexadecimal digits",
		"client_certificate: {present: false, issuer: CN=a}": "cannot be combined",
		"rewrite_location: true":                             "must have from and to",
		"rewrite_location: {from: app, to: /}":               "must begin with http://",
		"rewrite_cookie_path: {from: /, to: '/a;Secure'}":    "without spaces and semicolons",
	} {
		_, err := parseWith(usualListener, usualServers, keys)
		expectError(t, keys, err, want)
	}
}

func TestChecksInheritTLS(t *testing.T) {
	const named = "protocol: https, tls: {server_name: app, ca: ca, cert: c, key: k}, " + usualServers
	etc := func(name string) string { return filepath.Join("/etc", name) }
	pool := checks.Handshake{ServerName: "app", CA: etc("ca"), Cert: etc("c"), Key: etc("k")}
	for keys, want := range map[string]checks.Check{
		named + ", checks: https":                                    {Kind: checks.HTTPS, TLS: pool},
		named + ", checks: {type: http, port: 443}":                  {Kind: checks.HTTPS, TLS: pool},
		named + ", checks: {type: http, port: 80}":                   {Kind: checks.HTTP},
		named + ", checks: {type: tls, port: 8443, server_name: b}":  {Kind: checks.TLS, TLS: checks.Handshake{ServerName: "b"}},
		"protocol: https, checks: https, real_servers: [app1, app2]": {Kind: checks.HTTPS}, // each server by its name
	} {
		f, err := parseWith(usualListener, keys, "")
		if err != nil {
			t.Fatal(err)
		}
		if got := f.Pools[0].Checks[0]; got.Kind != want.Kind || got.TLS != want.TLS {
			t.Errorf("%s: got %s with %+v", keys, got.Kind, got.TLS)
		}
	}
}

func TestClientAuthForHosts(t *testing.T) {
	f, err := parseWith(usualListener+`, client_auth: [{ca: wide, hosts: "*.example"}, {ca: narrow, hosts: "*.a.example"},
  {ca: exact, hosts: x.a.example}, others]`, usualServers, "")
	if err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]string{
		"X.A.example.": "exact", "y.a.example": "narrow", "a.example": "wide", "ya.example": "wide", "example": "others", "": "others",
	} {
		if got := filepath.Base(f.Listeners[0].ClientAuthFor([]byte(host)).CA); got != want {
			t.Errorf("%q: got %s, want %s", host, got, want)
		}
	}
}
