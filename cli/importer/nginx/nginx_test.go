//test:pure

package nginx

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func flat(list []*directive) string {
	var b strings.Builder
	for _, d := range list {
		fmt.Fprintf(&b, "%s", d.name)
		for _, a := range d.args {
			fmt.Fprintf(&b, "|%s", a)
		}
		if d.braces {
			fmt.Fprintf(&b, "{%s}", flat(d.block))
		}
		b.WriteString(";")
	}
	return b.String()
}

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"a b c; d;":                                               "a|b|c;d;",
		"a { b 'c d' \"e\\\"f\"; } # x\n":                         `a{b|c d|e"f;};`,
		`location ~ ^/(\d{4})/ { }`:                               ``,
		`location ~ "^/(\d{4})/" { return 1; }`:                   `location|~|^/(\d{4})/{return|1;};`,
		`set $a ${b}c; if ($x = "") { }`:                          `set|$a|${b}c;if|($x|=||){};`,
		`if ($x ~* "a") { }`:                                      `if|($x|~*|a|){};`,
		"content_by_lua_block { if x then y('}') end -- }\n } a;": "content_by_lua_block{};a;",
		`map $h $v { default "a;b"; ~^x\.y$ 1; }`:                 "map|$h|$v{default|a;b;~^x\\.y$|1;};",
	} {
		list, err := parse("f", text)
		if want == "" {
			if err == nil {
				t.Errorf("%s: got %s, want an error, as nginx has one", text, flat(list))
			}
			continue
		}
		if got := flat(list); err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", text, got, err, want)
		}
	}
	for text, want := range map[string]string{"a {\n b;\n": `f:3: unexpected end of file: a "}" is missing`,
		"a;\n}": `f:2: unexpected "}"`, "a\n b": `f:1: directive "a" is not terminated by ";"`,
		`a "b`: "f:1: the quoted text that begins here has no end"} {
		if _, err := parse("f", text); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// Includes are found relative to the main file, by pattern, and in a copy of the configuration of another host.
func TestIncludes(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"nginx.conf": "http { include conf.d/*.conf; include /etc/nginx-of-another-host/upstreams/app.conf; include none/*.conf; " +
			"include missing.conf; }",
		"conf.d/b.conf":        "server { listen 81; include snippets/proxy.conf; }",
		"conf.d/a.conf":        "server { listen 80; location / { return 200 a; } }",
		"snippets/proxy.conf":  "location / { proxy_pass http://app; }",
		"upstreams/app.conf":   "upstream app { server 10.0.0.1:1; }",
		"conf.d/c.conf.backup": "server {",
	} {
		path := filepath.Join(dir, name)
		filetest.Write(t, path, text)
	}
	s, err := Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	out, f, err := s.Document()
	if err != nil || len(f.Listeners) != 2 || len(f.Pools) != 0 { // the missing file closes everything
		t.Errorf("%v\n%s", err, out)
	}
	if n := strings.Count(string(out), "include missing.conf: no such file"); n != 1 || strings.Contains(string(out), "none") {
		t.Errorf("%s", out)
	}
	filetest.Write(t, filepath.Join(dir, "missing.conf"), "")
	if s, err = Read(dir); err != nil || len(s.Pools) != 1 || s.Pools[0].Name != "app" || len(s.Closures) > 0 {
		t.Errorf("with all files: %+v, %v", s, err)
	}
	filetest.Write(t, filepath.Join(dir, "conf.d/a.conf"), "include conf.d/a.conf;")
	if _, err := Read(dir); err == nil || !strings.Contains(err.Error(), "includes itself") {
		t.Errorf("a file that includes itself: %v", err)
	}
}

// Any input is either rejected, or results in a configuration that a distributor accepts.
func FuzzRead(f *testing.F) {
	f.Add("http { upstream a { server 10.0.0.1 weight=2; } server { listen 443 ssl; server_name a.* *.b ~^c; location ~ \\.x$ { proxy_pass " +
		"https://a; } location /a/ { proxy_pass http://b:1/c/; } } }")
	f.Add("server { listen [::]:80 ipv6only=off; set $x 1; if ($host ~ a) { set $x 2; } if ($x = 2) { return 301 " +
		"https://$host$request_uri; } rewrite ^/a(.*) /b$1 last; location / { deny 1.2.3.4; allow all; add_header A $http_b; proxy_pass " +
		"http://$x; } }")
	f.Add("map $uri $y { default 1; ~^/a 2; } server { location = / { return 200 $y; } auth_basic x; auth_request /y; } stream { server { " +
		"listen 1; ssl_preread on; proxy_pass x:1; } }")
	f.Add("geo $g { default 1; ::1 0; } map $g $k { 0 \"\"; 1 $remote_addr; } limit_req_zone $k zone=z:1m rate=1r/s; split_clients " +
		"$remote_addr $v { 10% a; * b; } server { limit_req zone=z; satisfy any; allow ::1; auth_basic x; auth_basic_user_file /f; add_header " +
		"X $v; location / { proxy_pass http://$v; } }")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "include") { // that includes files of this host
			return
		}
		path := filetest.Temp(t, "nginx.conf", text)
		s, err := Read(path)
		if err != nil || len(s.Listeners) == 0 {
			return
		}
		if out, _, err := s.Document(); err != nil && len(s.Listeners) > 0 {
			t.Errorf("%v\n%s", err, out)
		}
		s.Report()
	})
}
