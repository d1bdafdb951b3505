package nginx

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
)

func TestCookieFlags(t *testing.T) {
	const maps = "map $scheme $flag { http secure; } "
	for lines, want := range map[string]string{
		"proxy_cookie_flags ~ secure HttpOnly samesite=strict;":            "{secure: true, http_only: true, same_site: strict}",
		"proxy_cookie_flags a nosecure nohttponly nosamesite;":             "{name: a, secure: false, http_only: false, same_site: unset}",
		"proxy_cookie_flags ~^a httponly; proxy_cookie_flags ~ secure;":    "[{regexp: '(?i)^a', http_only: true}, {secure: true}]",
		"proxy_cookie_flags ~ secure; proxy_cookie_flags a httponly;":      "{secure: true}",
		"proxy_cookie_flags ~ $flag;":                                      "{secure: true}",
		`proxy_cookie_path / "/; Secure; HttpOnly";`:                       "{path: /, secure: true, http_only: true}",
		`proxy_cookie_path /a /b; proxy_cookie_path / "/; SameSite=None";`: "[{path: /a}, {path: /, same_site: none}]",

		`proxy_cookie_path / "/; secure"; proxy_cookie_flags a httponly;`: "[{name: a, path: /, secure: true, http_only: true}, " +
			"{path: /, secure: true}, {name: a, http_only: true}]",

		"proxy_cookie_flags off;":              "",
		"proxy_cookie_flags ~ $http_flag;":     "501",
		"proxy_cookie_flags ~^(?!a) httponly;": "501",
	} {
		r := importtest.Import(t, Read, upstreams+maps+"server { "+lines+app+"}")
		got := r.Outcome(request{Target: "/"})
		if got != "501" {
			got = r.CookieFlags()
		}
		if got != want {
			t.Errorf("%s: got %s, want %s\n%s", lines, got, want, r.Text)
		}
	}
}

func TestSessionsOfAnUpstream(t *testing.T) {
	for line, want := range map[string]string{
		"sticky cookie id secure samesite=strict;":                   "sticky: {enabled: true, secure: true, same_site: strict}",
		"sticky learn create=$upstream_cookie_id lookup=$cookie_id;": "roundrobin, sticky: true",
		"sticky learn create=$upstream_http_id lookup=$http_id;":     "hash: {by: client",
		"hash $arg_session;":                 "hash: {by: client",
		"hash $remote_addr$http_user_agent;": "hash: {by: client",
		"hash $http_host$request_uri;":       "balance: roundrobin",
	} {
		r := importtest.Import(t, Read, "upstream app { "+line+" server 10.0.0.1; } server { "+app+"}")
		if !strings.Contains(strings.NewReplacer("\n    ", ", ").Replace(r.Text), want) {
			t.Errorf("%s: want %s in\n%s", line, want, r.Text)
		}
	}
}

func TestTextOfALocationStaysText(t *testing.T) {
	for _, c := range []struct{ server, target, want string }{
		{`return 302 "/a/{host}/é ?b={query}";`, "/", "302 /a/%7Bhost%7D/%C3%A9%20?b=%7Bquery%7D"},
		{`return 302 /a%20b$request_uri;`, "/c", "302 /a%20b/c"},
		{`location "/a b$host/" { proxy_pass http://app; }`, "/a%20b$host", "301 /a%20b%24host/"},
	} {
		r := importtest.Import(t, Read, upstreams+"server { "+c.server+" }")
		if got := r.Outcome(request{Target: c.target}); got != c.want {
			t.Errorf("%s: got %s, want %s\n%s", c.server, got, c.want, r.Text)
		}
	}
}
