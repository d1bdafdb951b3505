package comparison

import (
	"os"
	"path/filepath"
)

type haproxyGenerator struct {
	choice
	dir string
}

func generateHAProxy(c choice, dir string) string {
	g := haproxyGenerator{c, dir}
	for name, text := range map[string]string{
		"hosts.map": "a.test one\nb.test two\nx.b.test none\n", "paths.map": "/a one\n/a/b two\n/v1 none\n", "clients": "127.1.2.0/24\n",
	} {
		_ = os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) // HAProxy rejects the configuration without them
	}
	mode, backendMode, rules := "http", "http", g.repeat(4, g.rule)+g.repeat(2, g.route)
	if g.percent(15) {
		mode, backendMode = "tcp", g.of("tcp", "http")
		rules = g.repeat(1, func() string { return " use_backend two " + g.of("if ", "unless ") + g.client() + "\n" })
	}
	out := "global\n nbthread 1\n maxconn 100\n" +
		g.of("", "", "", " tune.bufsize 8192\n", " tune.bufsize 32768\n tune.maxrewrite 4096\n", " tune.http.maxhdr 50\n") +
		"userlist staff\n group admins\n user ann password $1$salt$IXp9zPHZ94CMcVBXaZFPN/ groups admins\n" +
		"defaults\n timeout connect 1m\n timeout client 1m\n timeout server 1m\n" +
		"frontend web\n bind :8080\n mode " + mode + "\n" + g.acls(mode) + g.repeat(2, g.connectionRule) + rules
	if g.percent(90) {
		out += " default_backend one\n"
	}
	for i, name := range []string{"one", "two"} {
		out += "backend " + name + "\n mode " + backendMode + "\n" + g.acls(backendMode)
		if backendMode == "http" {
			out += g.repeat(2, g.rule)
		}
		out += " server s 127.0.0.1:900" + string(rune('1'+i)) + "\n"
	}
	return out
}

func (g haproxyGenerator) acls(mode string) string {
	if mode == "tcp" {
		return ""
	}
	return " acl named " + g.criterion() + "\n" + g.repeat(1, func() string { return " acl named " + g.criterion() + "\n" })
}

func (g haproxyGenerator) client() string {
	return "{ src " + g.of("127.1.0.0/16", "127.1.0.0/255.255.255.0", "127.0.0.9 127.1.2.9", "-f "+g.dir+"/clients") + " }"
}

func (g haproxyGenerator) connectionRule() string {
	if g.percent(70) {
		return ""
	}
	return " tcp-request " + g.of("connection", "content") + g.of(" accept if ", " reject if ", " reject unless ") + g.client() + "\n"
}

func (g haproxyGenerator) criterion() string {
	if g.percent(4) { // which are not translated
		return g.of("path_len gt 6", "hdr_cnt(X-Role) gt 1", "path_reg (?<!a)/b", "hdr(X-Forwarded-For) -m found", "path,crc32,even")
	}
	return g.of(
		"path /a /b/", "path_beg /a", "path_beg /a/ /v1/", "path_beg -i /admin", "path_end .php", "path_end -i .php .css", "path_sub /b/",
		"path_dir admin", `path_reg ^/v\d/`, `path_reg ^/(?!a/)`, `path_reg /\.(?!well-known)`, "path,lower -m beg /a", "url_sub debug",
		"url_beg /a", "query -m beg debug=1", "urlp(debug) 1", "urlp(token) -m found", "base_beg a.test/a", "method POST DELETE", "method GET",
		"hdr(host) a.test", "hdr(host) -i b.test", "hdr(host) -i a.test a.test:8080", "hdr_end(host) -i .b.test", "hdr_dom(host) -i b.test",
		"hdr_beg(host) x.", "hdr(host),field(1,:) -i a.test", "hdr(X-Role) guest", "hdr(X-Role) -i staff", "hdr_sub(X-Role) ues",
		"hdr_beg(X-Role) gu", "req.fhdr(X-Role) guest", "hdr_reg(X-Role) ^g.*t$", "hdr(X-Staff) -m found", "hdr(X-Staff) 1",
		"hdr_cnt(X-Token) eq 0",
		"cook(beta) 1", "cook(beta) -m found", "src 127.1.0.0/16", "src 127.1.2.9", "ssl_fc", "dst_port 8080", "var(txn.p) -m beg /a",
		"var(txn.flag) -m bool", "http_auth(staff)", "cook_end(beta) 1", "cook_reg(beta) ^.$", "hdr_end(X-Role) est", "hdr_reg(X-Role) ^..$",
		"hdr(X-Role) -i é", "hdr(X-Role) -m found", "path_reg ^/.{2}/", "path_sub admin", "path_reg /x.php", "path,url_dec -m reg ^/./",
	)
}

func (g haproxyGenerator) condition() string {
	term := func() string {
		return " " + g.of("", "", "", "!") + g.of("named", "METH_GET", "{ "+g.criterion()+" }", "{ "+g.criterion()+" }", "{ "+g.criterion()+" }")
	}
	out := g.of(" if", " if", " if", " unless") + term() + g.repeat(1, term)
	if g.percent(20) {
		out += " ||" + term()
	}
	return out
}

func (g haproxyGenerator) rule() string {
	switch n := g.IntN(20); {
	case n < 1:
		return " http-request auth unless { " + g.of("http_auth(staff)", "http_auth_group(staff) admins") + " }" + g.of("", " || named") + "\n"
	case n < 2:
		return " redirect " + g.of("scheme https", "prefix /p code 301", "location /l") + g.condition() + "\n"
	case n < 4:
		return " http-" + g.of("response set-header X-A a", "response del-header X-Private", "after-response add-header X-B b") +
			g.of("", " if "+g.client(), " if { status 200 }") + "\n"
	case n < 12:
		return " http-request " + g.of(
			"deny", "deny", "deny deny_status 404", "allow", "allow", "auth", "return status 200 content-type text/plain string ok",
			"redirect scheme https", "redirect prefix /p drop-query append-slash", "redirect location /l code 303", "redirect prefix / append-slash",
		) + g.condition() + "\n"
	}
	return " http-request " + g.of(
		"set-header X-Staff 1", "del-header X-Staff", "add-header X-Role staff", "set-header X-Role guest", "del-header x-ro -m beg",
		"set-header X-Client %[src]", "set-header X-Host %[req.hdr(host)]", "set-header Host b.test", "set-header X-Path %[path]",
		"set-header X-Staff %[path,crc32]", "set-var(txn.p) path", "set-var(txn.flag) bool(1)", `replace-path ^/v1/(.*) /\1`,
		`replace-path ^/v1(/.*) /a\1`, `replace-path /b/(.*) /admin/\1`, `replace-path ^/ab(.*) \1`, "set-path /a%[path]", "set-path /admin",
		"set-path %[path,regsub(^/a/?,/)]", `replace-uri ^/a/(.*) /\1`, "set-query a=1",
	) + g.of("", g.condition()) + "\n"
}

func (g haproxyGenerator) route() string {
	if g.percent(25) {
		return " use_backend %[" + g.of("req.hdr(host),lower,map("+g.dir+"/hosts.map", "path,map_beg("+g.dir+"/paths.map") +
			g.of("", ",two") + ")]\n"
	}
	return " use_backend " + g.of("one", "two", "two") + g.condition() + "\n"
}
