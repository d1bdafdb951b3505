package loss

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestCertificates(t *testing.T) {
	parse := func(names, routes string) *distconf.File { // the name of the file lists the names of the certificate
		f, err := distconf.ParseShared("", fmt.Appendf(nil, `{listeners: [{name: l, address: 127.0.0.1, port: 443, protocol: https,
certificates: [{cert: %q, key: k}]}], pools: [{name: p, real_servers: ["10.0.0.1:80"]}], routes: [%s]}`, names, routes))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	const both, all = "{host: [a.test, b.test], pool: p}", "{pool: p}"
	for name, c := range map[string]struct{ had, has, before, after, want string }{
		"a name is dropped":       {"a.test b.test", "a.test", both, both, "b.test"},
		"with a route for all":    {"a.test b.test", "a.test", all, all, "b.test"},
		"together with its route": {"a.test b.test", "a.test", both + ", " + all, all, ""},
		"it has no route":         {"*.test c.example", "*.test", both, both, ""},
		"a wildcard replaces it":  {"a.test b.test", "*.test", both, both, ""},
		"a wildcard is replaced":  {"*.test", "a.test", both, both, "b.test"},
		"it never had one":        {"a.test", "a.test", both, both, ""},
	} {
		lost := Certificates(parse(c.had, c.before), parse(c.has, c.after), func(l *distconf.Listener) []string {
			return strings.Fields(filepath.Base(l.Certificates[0].Cert))
		})
		if got := strings.Join(lost["l"], " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
