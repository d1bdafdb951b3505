package distconf

import (
	"slices"
	"strings"
	"testing"
)

const (
	httpListener = "{address: 127.0.0.1, port: 80}"
	tlsKeys      = "{address: 127.0.0.1, port: 443, protocol: https, certificates: [{cert: c, key: k}]"
	verifying    = tlsKeys + ", client_auth: {ca: staff, mode: optional}}"
)

// parseRoutes returns a file with the pools app, login and alias. The last two have the same server.
func parseRoutes(t *testing.T, listeners, routes string) *File {
	t.Helper()
	f, err := Parse("f", []byte("listeners: ["+listeners+"]\nroutes: ["+routes+"]\npools: [{name: app, real_servers: ['10.0.0.1:80']}, "+
		"{name: login, real_servers: ['10.0.0.2:80']}, {name: alias, real_servers: ['10.0.0.2:80']}, {name: members, real_servers: []}]"))
	if err != nil {
		t.Fatalf("%s: %v", routes, err)
	}
	return f
}

// routeWith returns a route with some keys. Its action is the pool app, unless it has an answer.
func routeWith(t *testing.T, keys string) *Route {
	t.Helper()
	if !strings.Contains(keys, "answer") {
		keys = "pool: app, " + keys
	}
	routes := parseRoutes(t, verifying, "{"+keys+"}").Routes
	return &routes[len(routes)-1]
}

func TestKindsOfRoutes(t *testing.T) {
	for keys, want := range map[string]string{
		"":                                       "",
		"client: 10.0.0.1":                       "restricts",
		"client_certificate: true":               "restricts",
		"not: {client: 10.0.0.1}":                "restricts",
		"basic_auth: u":                          "protects restricts",
		"forward_auth: {pool: login, uri: /}":    "protects restricts",
		"rate_limit: 1/s":                        "protects restricts",
		"basic_auth: false":                      "",
		"forward_auth: false":                    "",
		"rate_limit: false":                      "",
		"answer: 404":                            "protects",
		"answer: 403, path: /a":                  "protects restricts",
		"answer: 403, header: x-a":               "protects restricts",
		"answer: 403, client: 10.0.0.1":          "blocks protects restricts",
		"answer: 403, client_certificate: false": "blocks protects restricts",
		"answer: 403, server_name_regexp: a":     "blocks protects restricts",
		"path: /a, strip_prefix: /a":             "rewrites",
		"add_prefix: /a":                         "rewrites",
		"rewrite: {regexp: ^/a, to: /b}":         "rewrites",
	} {
		r := routeWith(t, keys)
		var got []string
		for kind, applies := range map[string]bool{
			"blocks": r.Blocks(), "protects": r.Protects(), "restricts": r.restricts(), "rewrites": r.ChangesPath(),
		} {
			if applies {
				got = append(got, kind)
			}
		}
		slices.Sort(got)
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", keys, got, want)
		}
	}
}

func TestSameIdentity(t *testing.T) {
	for _, tc := range []struct {
		first, hidden string
		want          bool
	}{
		{"client: 10.0.0.0/24", "client: 10.0.0.0/8", true},
		{"client: 10.0.0.0/8", "client: 10.0.0.0/24", false},
		{"", "client_certificate: true", false},
		{"", "not: {client: 10.0.0.1}", false},
		{"", "not: {path: /a}", true},
	} {
		if got := routeWith(t, tc.first).sameIdentity(routeWith(t, tc.hidden)); got != tc.want {
			t.Errorf("%+v: got %t", tc, got)
		}
	}
}

func TestRoutesThatEvadeOthers(t *testing.T) {
	const approval = "forward_auth: {pool: login, uri: /}"
	for _, tc := range []struct {
		listener, taken, meant string
		access, limits         bool
	}{
		{"", "", "", false, false},
		{"", "", "answer: 403", true, false},
		{"", "answer: 204", "basic_auth: u, rate_limit: 1/s", false, false},
		{"", "", "basic_auth: u", true, false},
		{"", "basic_auth: u", "", false, false},
		{"", "basic_auth: u", "basic_auth: u", false, false},
		{"", "basic_auth: u", "basic_auth: admins", true, false},
		{"", "basic_auth: {users: 'a:$1$'}", "basic_auth: {users: 'b:$1$'}", true, false},
		{", basic_auth: u", "basic_auth: false", "", true, false},
		{"", "", approval, true, false},
		{"", approval, "", false, false},
		{"", approval, approval, false, false},
		{"", approval, "forward_auth: {pool: alias, uri: /}", true, false},
		{"", approval, "forward_auth: {pool: login, uri: /admins}", true, false},
		{"", "", "rate_limit: 1/s", false, true},
		{"", "rate_limit: 2/s", "rate_limit: 1/s", false, true},
		{"", "rate_limit: 1/s", "rate_limit: 2/s", false, false},
		{"", "", "max_body_size: 1k", false, true},
		{"", "max_body_size: 0", "max_body_size: 1k", false, true},
		{"", "max_body_size: 2k", "max_body_size: 1k", false, true},
		{"", "max_body_size: 1k", "max_body_size: 2k", false, false},
	} {
		l := &parseRoutes(t, tlsKeys+tc.listener+"}", "{pool: app}").Listeners[0]
		taken, meant := routeWith(t, tc.taken), routeWith(t, tc.meant)
		if access, limits := l.Evades(taken, meant), l.EvadesLimits(taken, meant); access != tc.access || limits != tc.limits {
			t.Errorf("%+v: evades the check of access: %t, the limits: %t", tc, access, limits)
		}
	}
}

func TestOptionalCertificatesAreNotRequired(t *testing.T) {
	const listener = tlsKeys + ", client_auth: [{ca: a, hosts: a.test}, {ca: b, hosts: b.test, mode: optional}]}"
	l := &parseRoutes(t, listener, "{pool: app}").Listeners[0]
	for name, want := range map[string]bool{"a.test": true, "b.test": false, "c.test": false} {
		if l.requiresCertificate(name) != want || slices.Contains(l.CertificateHosts(), Host{Name: name}) != want {
			t.Errorf("%s: requires a certificate: %t; the hosts are %v", name, l.requiresCertificate(name), l.CertificateHosts())
		}
	}
}

func TestRoutesThatMakeAccessDependOnThePath(t *testing.T) {
	const rest = ", {pool: app}"
	for routes, want := range map[string]bool{
		"{path: /a, pool: login}" + rest:                            false,
		"{path: /a, answer: 204}":                                   false,
		"{basic_auth: u, pool: app}":                                false,
		"{listener: 443, path: /a, answer: 403}" + rest:             false,
		"{path: /a, pool: app}":                                     true,
		"{forward_auth: {pool: login, uri: /}, pool: app}":          true,
		"{not: {path: /a}, pool: app}":                              true,
		"{path: /a, answer: 403}" + rest:                            true,
		"{header: {name: ':path', prefix: /a}, answer: 403}" + rest: true,
		"{path: /a, basic_auth: u, pool: app}" + rest:               true,
		"{path: /a, client: 10.0.0.1, pool: login}" + rest:          true,
		"{path: /a, pool: app}, {basic_auth: u, pool: app}":         true,
	} {
		if got := parseRoutes(t, httpListener+", "+verifying, routes).RestrictsPaths(0); got != want {
			t.Errorf("%s: got %t", routes, got)
		}
	}
}

func TestPoolsThatShareServers(t *testing.T) {
	const none, app, login, alias, members = -1, 0, 1, 2, 3
	f := parseRoutes(t, httpListener, "{pool: app}")
	for pools, want := range map[[2]int]bool{
		{login, alias}:     true,
		{members, members}: true,
		{app, login}:       false,
		{app, none}:        false,
		{none, app}:        false,
		{none, none}:       false,
	} {
		if got := f.sharesServers(pools[0], pools[1]); got != want {
			t.Errorf("%v: got %t", pools, got)
		}
	}
}

func TestEmptyPolicyOfAListenerClosesTheRoutesThatInheritIt(t *testing.T) {
	for _, key := range policyKeys {
		f := parseRoutes(t, "{address: 127.0.0.1, port: 80, "+key+": ''}", "{path: /open, "+key+": false, pool: app}, {pool: app}")
		var rejects []bool
		for i := range f.Routes {
			rejects = append(rejects, f.Routes[i].Rejects())
		}
		if f.Warnings.Refusal() == nil || !slices.Equal(rejects, []bool{false, true, false}) {
			t.Errorf("%s: the routes that reject are %v, with the warnings %v", key, rejects, f.Warnings)
		}
	}
}
