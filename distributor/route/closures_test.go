package route

import (
	"fmt"
	"strings"
	"testing"
)

// expectClosed checks that a file is refused with a message, and what a distributor that starts with it does.
func expectClosed(t *testing.T, listeners, pools, routes, message, outcomes string) {
	t.Run(listeners+routes, func(t *testing.T) {
		f := parseSite(t, listeners, pools, routes)
		if err := f.Warnings.Refusal(); (err == nil) != (message == "") || !strings.Contains(fmt.Sprint(err), message) {
			t.Errorf("the refusal is %v, want %q", err, message)
		}
		expect(t, f, outcomes)
	})
}

func TestEmptyRestrictionsAreClosed(t *testing.T) {
	var forms []string
	for _, key := range strings.Fields("listener client server_name server_name_regexp alpn without_tls host method header cookie query " +
		"client_certificate percent basic_auth forward_auth rate_limit") {
		forms = append(forms, key+": null", key+`: ""`)
	}
	for _, key := range strings.Fields("listener client server_name alpn host method header cookie query not") {
		forms = append(forms, key+": []", key+": [null]")
	}
	forms = append(forms, "basic_auth: {users: []}", "not: null", "not: {client: []}",
		"not: {client: [], method: PUT}", "not: {header: {name: A, exact: null}}")
	for _, form := range forms {
		expectClosed(t, plainListener, threePools, "{path: /admin, "+form+", pool: admin}, {pool: app}", "f:3:", "/admin 403, / app")
	}
	const rest = ", {pool: app}"
	for _, row := range []struct{ listener, routes, outcomes string }{
		{"", "{client: [], pool: admin}" + rest, "app"},
		{"", "{host: www.test, header: [], pool: admin}, {host: www.test, pool: app}", "app"},
		{"", "{path: [], basic_auth: u, pool: app}" + rest, "403"},
		{"", "{path: /a, query: {name: k, exact: null}, pool: admin}" + rest, "/a?k=guess 403, / app"},
		{"", `{path: /a, query: {name: k, prefix: ""}, pool: admin}` + rest, "/a?k=guess 403"},
		{"", "{path: /a, client_certificate: {subject: []}, pool: admin}" + rest, "/a cert 403"},
		{"", "{client: [10.0.0.1, null], pool: admin}" + rest, "app, 10.0.0.1 admin"},
		{"", "{path: /, pool: app}, {path: /admin, basic_auth: null, pool: app}", "/admin 403, / app"},
		{"basic_auth: null", "{path: /public, basic_auth: false, pool: app}" + rest, "/public app, / 403, :80 app"},
		{"basic_auth: {users: []}", "{pool: app}", "403, :80 app"},
		{"forward_auth: null", "{pool: app}", "403, :80 app"},
		{"client_auth: []", "{pool: app}", "403, :80 app"},
		{"max_connections_per_client: null", "{pool: app}", "403"},
		{"client_auth: {ca: a, hosts: admin.test, crl: null}", "{pool: app}", "sni=admin.test cert 403, sni=www.test app"},
		{"client_auth: {ca: a, hosts: []}", "{pool: app}", "cert app"},
		{"min_tls_version: null", "{pool: app}", "app"},
		{"max_body_size: null", "{pool: app}", "app"},
	} {
		listener := strings.TrimSuffix(httpsListener, "}") + ", " + row.listener + "}"
		expectClosed(t, listener+", "+plainListener, threePools, row.routes, "empty", row.outcomes)
	}
	expectClosed(t, "{address: 127.0.0.1, port: 1, protocol: tcp, certificates: null}", threePools, "{pool: app}", "empty", "403")
	expectClosed(t, plainListener, threePools+`, {name: tls, protocol: https, tls: {server_name: a, ca: ""}, real_servers: ["10.0.0.3:1"]}`,
		"{path: /a, pool: tls}"+rest, "ca: is empty", "/a 403, / app")
	expectClosed(t, "{address: 127.0.0.1, port: 80, forwarded_from: [], proxy_from: []}", threePools,
		`{query: {name: k, exact: ""}, request_headers: {remove: []}, pool: admin}`+rest, "", "/?k= admin, /?k=a app")
}

func TestRestrictionsThatCannotMatchAreClosed(t *testing.T) {
	const rest, never = ", {pool: app}", "can never match"
	for _, row := range []struct{ routes, message, outcomes string }{
		{"{path: /admin/*, basic_auth: u, pool: app}" + rest, "write /admin", "/admin/x 403, / app"},
		{"{path: /admin*, client: 10.0.0.0/8, pool: app}" + rest, "'^/admin'", "/admins 403, / app"},
		{"{path: /api/*/admin, answer: 403}" + rest, "asterisk", "/api/1/admin 403, /api/1 app"},
		{"{not: {path: /admin/*}, pool: app}", "asterisk", "/admin/x 403, / app"},
		{"{path: '/admin/.*', basic_auth: u, pool: app}" + rest, "write /admin", "/admin/x 403, / app"},
		{"{path: '/admin/(.*)$', basic_auth: u, pool: app}" + rest, "write /admin", "/admin/x 403, / app"},
		{"{path: '/admin/**', basic_auth: u, pool: app}" + rest, "write /admin", "/admin 403, /admin/x 403, / app"},
		{"{path: {regexp: '(?i)^(admin|x)|^y'}, answer: 403}" + rest, "begins with a slash", "/Admin 403, /y 403, / app"},
		{"{path: {regexp: ^admin}, answer: 403}" + rest, "begins with a slash", "/admin 403, / app"},
		{"{path: /a%2A, answer: 403}, {path: /static/*, pool: admin}" + rest, "", "/a* 403, /static/x app"},
		{"{path: /, pool: app}, {path: /admin, basic_auth: u, pool: app}", never, "/admin 403, /Admin 400, / app"},
		{"{pool: app}, {path: /admin, client: 10.0.0.0/8, pool: admin}", never, "/admin 403, / app"},
		{"{pool: app}, {client: 10.0.0.0/8, pool: admin}", never, "app, 10.0.0.1 app"},
		{"{pool: app}, {client: 10.0.0.0/8, answer: 403}", never, "app, 10.0.0.1 403"},
		{"{pool: app}, {path: /login, rate_limit: 1/m, pool: app}", never, "/login 403, / app"},
		{"{listener: 80, pool: app}, {listener: 443, pool: app}, {path: /a, answer: 403}", never, ":80 /a 403, :443 /a 403, / app"},
		{"{path: /static, pool: app}, {path: [/a, /static/private], answer: 403}", "path /static/private", "/static/private 403, /static app"},
		{"{path: /a, basic_auth: u, pool: app}, {path: /a/b, basic_auth: admins, pool: app}", never, "/a/b 403, /a app+auth"},
		{"{path: /a, client_certificate: true, pool: admin}" + rest, "client_auth", "/a 403, / app"},
		{"{listener: 80, server_name: admin.test, basic_auth: u, pool: app}" + rest, never, "host=admin.test 403, app"},
		{"{path: /a, header: {name: X-Forwarded-Proto, exact: http}, answer: 403}" + rest, "forwarded_from", "/a 403, / app"},
		{"{path: /, pool: app}, {host: admin.test, basic_auth: u, pool: app}", never, "host=admin.test 403, app"},
		{"{path: /, pool: app}, {client: 10.0.0.0/8, answer: 403}", never, "10.0.0.1 403, app"},
		{`{path: /, pool: app}, {path: {regexp: '\.git'}, answer: 403}`, never, "/.git 403, app"},
		{"{path: {regexp: '.*'}, pool: app}, {path: /a, answer: 403}", never, "/a 403, app"},
		{"{path: /a, pool: app}, {path: {regexp: '^/a/b[0-9]'}, answer: 403}", never, "/a/b1 403, /a app"},
		{"{path: {regexp: '^/a(.*)$'}, pool: app}, {path: /ab, answer: 403}", never, "/ab 403, /a app"},
		// Nothing is exposed:
		{"{path: /a, pool: app}, {path: {regexp: '^/a/?b'}, answer: 403}, {path: {regexp: '^/a/b|c'}, answer: 403}", "", "/ab 403, /c 403"},
		{"{path: {regexp: '^/a$'}, pool: app}, {path: {regexp: '^/a'}, answer: 403}", "", "/ab 403"},
		{"{answer: 503}, {path: /a, basic_auth: u, pool: app}", "", "/a 503"},
		{"{pool: app}, {answer: 404}", "", "app"},
		{"{path: /a, basic_auth: u, pool: app}, {path: /a/b, basic_auth: u, pool: admin}", "", "/a/b app+auth"},
		{"{client: 10.0.0.0/8, pool: app}, {client: 10.1.0.0/16, pool: app}", "", "10.2.0.1 app"},
		{"{host: www.test, pool: app}, {host: [www.test, old.test], answer: 410}", "", "app"},
		{"{listener: 80, pool: app}, {path: /a, basic_auth: u, pool: app}", "", ":80 /a app, :443 /a app+auth"},
	} {
		expectClosed(t, plainListener+", "+httpsListener, threePools, row.routes, row.message, row.outcomes)
	}
}

func TestConnectionsDoNotEvadeRestrictions(t *testing.T) {
	const (
		pools      = threePools + `, {name: tls, protocol: https, tls: {server_name: a, ca: a}, real_servers: ["10.0.0.3:1"]}`
		mixed      = plainListener + ", " + tcpListener
		decrypting = "{address: 127.0.0.1, port: 5432, protocol: tcp, " + certificates + "}"
		byHost     = "{address: 127.0.0.1, port: 5432, protocol: tcp, " + staffOnly
	)
	for _, row := range []struct{ listeners, routes, message, outcomes string }{
		{mixed, "{path: /a, basic_auth: u, pool: admin}, {pool: alias}", "add listener:", ":5432 403, :80 alias"},
		{mixed, "{path: /a, answer: 403}, {pool: app}", "add listener:", ":5432 403, :80 app"},
		{"{address: 127.0.0.1, port: 80, basic_auth: u}, " + tcpListener, "{pool: app}", "authentication of listener 80", ":5432 403"},
		{mixed, "{path: /a, answer: 403}, {listener: 5432, pool: admin}, {pool: app}", "", ":5432 admin"},
		{mixed, "{path: /a, answer: 403}, {listener: [80, 5432], pool: app}", "", ":5432 app"},
		{mixed, "{host: a.test, basic_auth: u, pool: admin}, {pool: app}", "", ":5432 app"},
		{mixed, "{listener: [80, 5432], client: 10.0.0.0/8, answer: 503}, {pool: app}", "would skip", ":5432 10.0.0.1 403, :5432 app"},
		{mixed, "{listener: 5432, basic_auth: u, pool: app}, {listener: [80, 5432], pool: app}", "can never match", ":5432 403, :80 app"},
		{tcpListener, "{path: /a, basic_auth: u, pool: app}, {pool: app}", "can never match", "403"},
		{decrypting + ", " + plainListener, "{pool: tls}", "without TLS", ":5432 403, :80 tls"},
		{decrypting + ", " + plainListener, "{listener: 5432, pool: app}, {pool: tls}", "", ":5432 app"},
		{tcpListener, "{pool: tls}", "without TLS", "403"},
		{mixed, "{pool: tls}", "", ":5432 tls"},
		{byHost, "{pool: admin}", "no certificate", "403, sni=www.test 403, sni=admin.test cert admin"},
		{byHost, `{server_name: "*.test", pool: admin}`, "no certificate", "sni=www.test 403, sni=admin.test cert admin"},
		{byHost, "{server_name_regexp: admin, pool: admin}", "no certificate", "sni=xadmin.test 403"},
		{byHost, "{server_name: admin.test, pool: admin}, {pool: alias}", "no certificate", "403, sni=admin.test cert admin"},
		{byHost, "{server_name: admin.test, pool: admin}, {pool: app}", "", "app"},
		{byHost, "{client_certificate: false, answer: 403}, {pool: admin}", "", "403, sni=admin.test cert admin"},
	} {
		expectClosed(t, row.listeners, pools, row.routes, row.message, row.outcomes)
	}
}
