package site_test

import (
	"strings"
	"testing"

	//lint:ignore SA1019 the test is for the deprecated names
	"github.com/drover-lb/drover/controller/importer/nginx"
	"github.com/drover-lb/drover/controller/importer/site"
	"github.com/drover-lb/drover/internal/filetest"
)

// A program can still import a file, change the result, and write it.
func TestReleasedForm(t *testing.T) {
	s, err := nginx.Read(filetest.Temp(t, "nginx.conf", `server { listen 80; listen [::]:80; location ~ \.php$ { deny all; }
		location /a/ { auth_basic x; auth_basic_user_file /f; proxy_pass http://10.0.0.1/b/; } }`))
	if err != nil {
		t.Fatal(err)
	}
	l := s.Listeners[0]
	s.Pools = append(s.Pools, &site.Pool{Name: s.PoolName("new"), Keys: []site.Pair{{Key: "real_servers", Value: "['10.0.0.2:80']"}}})
	beta := site.If(site.Atom{Key: "header", Name: "X-Beta", Values: []site.Value{{Match: site.Present}}})
	l.Rules = site.Choose(beta, site.Rules{{Pool: "new"}}, l.Rules)
	text, f, err := s.Document()
	if err != nil || len(f.Listeners) != 2 || len(f.Pools) != 2 || len(s.Report()) == 0 {
		t.Fatalf("%v\n%s", err, text)
	}
	for _, want := range []string{"header: X-Beta, pool: new}", "basic_auth: {users_file: /f, realm: x}", "strip_prefix: /a", "answer: 403"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("want %s in\n%s", want, text)
		}
	}
}
