package commands

import (
	"bytes"
	"testing"

	"github.com/drover-lb/drover/api/secrettest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The result of an import has the secrets, and its report does not.
func TestImportReportsHaveNoSecrets(t *testing.T) {
	for importer, text := range map[string]string{
		"haproxy": `defaults
  mode http
frontend site
  bind :8000
  acl key urlp(key) -m str @@
  http-request deny if { path_beg /internal } !{ hdr(X-Key) -m str @@ }
  http-request deny if { path_beg /cookie } !{ cook(key) -m beg @@ } !key
  http-request deny if { path_beg /odd } { hdr(X-Key) -m reg (?<!a)@@ }
  http-request redirect location https://a.example/?key=@@ if { path /old }
  default_backend app
backend app
  http-request set-header Authorization "Bearer @@"
  http-response add-header X-Key @@
  option httpchk GET /health?key=@@
  http-check send hdr Authorization @@
  server a1 10.0.0.1:80 check
listen redis
  bind :6379
  mode tcp
  option tcp-check
  tcp-check send AUTH\ @@\r\n
  tcp-check expect string +OK
  server r1 10.0.0.2:6379 check
`,
		"nginx": `map $http_x_key $known { default 0; @@ 1; "~^@@" 1; }
server {
  listen 80;
  location /a { if ($http_x_key != "@@") { return 403; } proxy_pass http://10.0.0.1; }
  location /b { if ($arg_key = @@) { return 302 https://a.example/?key=@@; } proxy_pass http://10.0.0.1; }
  location /c { if ($cookie_key ~ "(?<!a)@@") { return 403; } proxy_pass http://10.0.0.1; }
  location /d { if ($known = 0) { return 403; } rewrite ^/d /e?key=@@ break; proxy_pass http://10.0.0.1; }
  location / { proxy_set_header Authorization "Bearer @@"; add_header X-Key @@; proxy_pass http://10.0.0.1; }
}
`,
		"keepalived": `virtual_server 192.0.2.10 80 {
  real_server 10.0.0.11 80 {
    HTTP_GET {
      url {
        path /health?key=@@
      }
    }
  }
  real_server 10.0.0.12 80 {
    MISC_CHECK {
      misc_path "/usr/bin/curl -H X-Key:@@ http://localhost/"
    }
  }
}
virtual_server 192.0.2.10 53 {
  protocol UDP
  real_server 10.0.0.11 53 {
    UDP_CHECK {
      payload 4d41 @@
    }
  }
}
`,
		"ldirectord": `virtual=192.0.2.10:80
	real=10.0.0.11:80 gate
	real=10.0.0.12:80 gate 1 "/own?key=@@", "OK"
	service=http
	request="/health?key=@@"
virtual=192.0.2.10:6379
	real=10.0.0.11:6379 gate
	real=10.0.0.12:6379 gate 1 "AUTH @@\n", "OK"
	service=simpletcp
	request="AUTH @@\n"
	receive="OK"
virtual=192.0.2.10:81
	real=10.0.0.11:81 gate
	checktype=external
	checkcommand="/usr/bin/check @@"
`,
	} {
		var out, report bytes.Buffer
		run(t.Context(), []string{"drover", "import", importer, "--all", filetest.Temp(t, "file", secrettest.Mark(text))}, nil, &out, &report)
		secrettest.Search(t, "the report of "+importer, report.String())
		if !secrettest.Has(out.String()) {
			t.Errorf("%s: the result has no secrets:\n%s%s", importer, &out, &report)
		}
	}
}
