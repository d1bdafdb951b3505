package comparison

import (
	"fmt"
	"strings"
)

type nginxGenerator struct {
	choice
	dir string
}

// nginxFiles returns the directives that keep nginx from writing outside of a directory.
func nginxFiles(dir string) string {
	out := "access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		out += kind + "_temp_path " + dir + "/" + kind + ";\n"
	}
	return out
}

func generateNginx(c choice, dir string) string {
	g := nginxGenerator{c, dir}
	out := "events {}\nhttp {\n" + nginxFiles(dir)
	out += g.of("", "", "", "large_client_header_buffers 2 4k;\n", "large_client_header_buffers 3 16k;\n", "client_header_buffer_size 8k;\n")
	out += "upstream app { server 127.0.0.1:9003; }\n" +
		"geo $inside { default 0; 127.1.0.0/16 1; 127.1.2.0/24 0; }\n" +
		"map " + g.of("$http_x_role", "$arg_debug", "$cookie_beta", "$inside", "$request_method:$http_x_role", "$uri", "$host") + " $flag {\n" +
		g.of("", `default 1; "" 0; `, "default 0; ") + g.of("staff 1; ", "1 1; ", "/a/x 1; ", "b.test 1; ") +
		g.of("", "~guest 1; ", "~*^POST 0; ", "~^/a/ 1; ", "~^(?!GET) 1; ") + "}\n" +
		"map $flag $backend { default 127.0.0.1:9001; 1 127.0.0.1:9002; }\n" + g.repeat(1, g.setting)
	for i := range 1 + g.IntN(3) {
		out += "server {\n listen 8080;\n server_name " +
			[]string{"a.test", g.of("b.test", ".b.test", "*.test", `~^(?P<sub>.+)\.b\.test$`), "c.*"}[i] +
			";\n" + g.rarely(" large_client_header_buffers 8 4k;\n") + " set $mark 0;\n" +
			g.repeat(1, g.setting) + g.repeat(1, func() string { return g.statement(false) }) +
			" location @app { " + g.repeat(1, g.setting) + " proxy_pass http://127.0.0.1:9002; }\n" +
			" location = /auth { internal; proxy_pass http://127.0.0.1:9009; }\n" + g.locations("", 4) + "}\n"
	}
	return out + "}\n"
}

// locations returns up to n locations, whose prefixes begin with the parent's.
func (g nginxGenerator) locations(parent string, n int) (out string) {
	seen := map[string]bool{}
	if parent == "" && g.percent(85) {
		out, seen["/"] = " location / { "+g.body("/", false)+"}\n", true
	}
	for range g.IntN(n + 1) {
		kind, path := g.of("", "", "", "^~ ", "= ", "~ ", "~* "), g.of("/a", "/a/", "/a/b/", "/b/", "/admin", "/admin/", "/v1/", "/a/x.php")
		if parent != "" {
			path = strings.TrimSuffix(parent, "/") + g.of("/b/", "/admin", "/x")
		}
		isRegexp := strings.HasPrefix(kind, "~")
		if isRegexp {
			path = g.of(`\.php$`, `\.(css|php)$`, `^/a/(.*)$`, `/admin`, `/\.(?!well-known)`, `^/(?!a/|v1/).*x`, `(?<!a)/b/`, `^/v\d/(?<rest>.+)`,
				`"^/.{2}/"`, `^/a/.*\.php$`, `/x.php`, `^/[^/]/`)
		}
		if !seen[path] {
			seen[path] = true
			body := g.body(path, isRegexp)
			if kind != "= " && !isRegexp && n > 1 && g.percent(30) {
				body += g.locations(path, n/2)
			}
			out += " location " + kind + path + " { " + body + "}\n"
		}
	}
	return out
}

func (g nginxGenerator) body(path string, isRegexp bool) string {
	out := g.repeat(2, g.setting) + g.repeat(1, func() string { return g.statement(true) })
	if g.percent(8) {
		out += "limit_except " + g.of("GET", "GET POST") + " { " + g.of("deny all; ", "allow 127.1.0.0/16; deny all; ") + "} "
	}
	server := "proxy_pass http://" + g.of("127.0.0.1:9001", "127.0.0.1:9002", "app")
	switch n := g.IntN(20); {
	case n < 2:
		return out + g.of("deny all; ", "return 403; ", "internal; "+server+"; ")
	case n < 4:
		return out + "try_files $uri @app; "
	case n < 6:
		return out + g.of("proxy_pass http://$backend; ", server+"/p$request_uri; ", server+"$uri$is_args$args; ", server+"/fixed$mark; ")
	case n < 10 && strings.Contains(path, "(.*)"):
		return out + g.of(server+"/user/$1$is_args$args; ", server+"/q?p=$1; ", "return 302 /s/$1; ")
	case n < 10 && !isRegexp:
		return out + server + g.of("/", "/b/", "/new") + "; "
	}
	return out + server + "; "
}

// setting returns a directive that inner blocks inherit.
func (g nginxGenerator) setting() string {
	auth := fmt.Sprintf("auth_basic x; auth_basic_user_file %s/users; ", g.dir)
	if g.percent(4) { // which are not translated
		return g.of("proxy_method POST; ", "proxy_pass_request_headers off; ", "sub_filter GET PUT; sub_filter_types *; ",
			"proxy_set_header X-Staff $pid; ", "set_real_ip_from 127.0.0.0/16; real_ip_header X-Who; ")
	}
	return g.of(
		"allow 127.1.0.0/16; deny all; ", "deny 127.1.2.0/24; ", "deny 127.1.2.9; allow 127.1.0.0/16; deny all; ", "allow all; ",
		auth, "auth_basic off; ", "satisfy any; allow 127.1.0.0/16; deny all; "+auth, "satisfy any; ",
		"auth_request /auth; auth_request_set $who $upstream_http_x_who; proxy_set_header X-Who $who; ",
		"proxy_set_header Host $host; ", "proxy_set_header Host $http_host; proxy_set_header X-Staff $inside; ", `proxy_set_header X-Staff ""; `,
		"proxy_set_header X-Mark $mark; proxy_set_header X-Uri $request_uri; ", "proxy_set_header X-Copy $http_x_role; ",
		"proxy_set_header X-Client $remote_addr; ", "proxy_hide_header X-Private; ", "add_header X-Flag $flag; ", "add_header X-A a always; ",
		"proxy_set_header X-Flag $flag; ", "proxy_set_header X-Staff 0; ",
	)
}

// statement returns a directive of the rewrite module.
func (g nginxGenerator) statement(inLocation bool) string {
	if g.percent(45) {
		return g.rewrite()
	}
	condition := g.of(
		"$flag", "$inside = 0", "$mark = 1", "$arg_debug", `$arg_debug = "1"`, "$arg_token != s", "$args ~ debug=", `$request_uri ~* "debug=1"`,
		"$http_x_role = staff", "$http_x_role ~* ^staff", "$http_x_role !~ guest", `$http_x_token = ""`, "$http_x_staff", "$cookie_beta = 1",
		"$request_method = POST", "$request_method !~ ^(GET|HEAD)$", "$host = b.test", `$host ~ ^x\.`, `$http_host != "a.test"`,
		`$uri ~ \.php$`, "$uri = /a/x", "$remote_addr = 127.0.0.9", `$remote_addr ~ ^127\.1\.`, "$scheme = http", "$request_uri = /a",
		"$http_x_forwarded_for", `$args = ""`, "$http_x_role ~ ^..$", "$http_x_role !~ ^.$", "$http_x_role !~* ^staff", "$cookie_beta != 1",
		"$cookie_beta", "$http_x_token != s", "$http_x_role !~* ^é",
	)
	action := g.of("return 403; ", "return 403; ", "return 200 ok; ", "return 301 https://$host$request_uri; ", "set $mark 1; ",
		"break; ", g.rewrite())
	if inLocation && g.percent(15) {
		action = "add_header X-If 1; "
	}
	return "if (" + condition + ") { " + action + "} "
}

func (g nginxGenerator) rewrite() string {
	return "rewrite " + g.of(
		"^/v1/(.*)$ /$1", "^/v1/(.*) /a/$1", `^/v\d/a(/.*)$ /admin$1`, "^/a/(.*)$ /b/$1", "^/b/x$ /admin/", "^/ab(.*)$ $1",
		`^(.*)\.css$ $1.php`, "^/a/x$ /b/x?from=a", "^/b/(.*) /a/$1?",
	) + g.of("", " last", " last", " break", " break", " redirect", " permanent") + "; "
}
