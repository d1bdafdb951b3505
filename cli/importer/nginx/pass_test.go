package nginx

import (
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
)

func TestQueryOfProxyPassWithVariables(t *testing.T) {
	for uri, want := range map[string]string{
		"/files/$1":              "app /files/a",
		"/files/$1$is_args$args": "app /files/a?x=1",
		"/get?name=$1":           "app /get?name=a",
	} {
		r := importtest.Import(t, Read, "upstream app { server 10.0.0.1; }\n"+
			"server { location ~ ^/f/([a-z]+)$ { proxy_pass http://app"+uri+"; } }")
		if got := r.Outcome(importtest.Request{Target: "/f/a?x=1"}); got != want {
			t.Errorf("%s: got %q, want %q\n%s", uri, got, want, r.Text)
		}
	}
}
