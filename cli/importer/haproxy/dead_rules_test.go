package haproxy

import (
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
)

// HAProxy accepts restrictions without an effect. A distributor rejects them, so the import must omit them.
func TestRestrictionsWithoutEffectAreOmitted(t *testing.T) {
	const (
		frame = "defaults\n mode http\nbackend app\n server a 10.0.0.1:80\nfrontend f\n bind :80\n default_backend app\n"
		allow = " http-request allow if { path /a }\n"
		below = " http-request allow if { path /s } || { path_beg /s/ }\n"
	)
	for rules, outcomes := range map[string]map[string]string{
		allow + " http-request deny if { path /a /b }\n":                                   {"/a": "app /a", "/b": "403"},
		" http-request allow if { path_dir /a }\n http-request deny if { path /a/x /b }\n": {"/a/x": "app /a/x", "/b": "403"},
		below + " http-request deny if { path /s/x /b }\n":                                 {"/s/x": "app /s/x", "/b": "403"},
		" http-request deny if { path_beg admin }\n":                                       {"/admin": "app /admin"},
		" http-request deny if { path_reg ^admin ^/b }\n":                                  {"/admin": "app /admin", "/b": "403"},
		" http-request deny if { path /admin/* }\n":                                        {"/admin/x": "app /admin/x", "/admin/*": "403"},
		" http-request deny if { ssl_c_used }\n":                                           {"/": "app /"},
		" http-request deny if { ssl_fc_sni -i a.test }\n":                                 {"/": "app /"},
		" http-request deny if { path /x } { hdr(x-forwarded-proto) http }\n":              {"/": "app /"},
		" bind :443 ssl crt /c\n http-request deny if { ssl_fc_sni -i a.test }\n":          {"/": "app /"},
		" use_backend app if { path_beg / }\n use_backend app if { src 10.0.0.0/8 }\n":     {"/": "app /"},
	} {
		r := importtest.Import(t, Read, frame+rules)
		for target, want := range outcomes {
			if got := r.Outcome(importtest.Request{Target: target}); got != want {
				t.Errorf("%s: got %s, want %s\n%s", target, got, want, r.Text)
			}
		}
	}
}

func TestConnectionsOfSeveralFrontendsAreAccepted(t *testing.T) {
	for _, text := range []string{
		"listen a\n mode tcp\n bind :80 ssl crt /c\n server s 10.0.0.1:1 ssl ca-file /ca verifyhost a.test\n",
		"listen a\n mode tcp\n bind :80\n server s 10.0.0.1:1 ssl ca-file /ca verifyhost a.test\n",
		"listen a\n mode tcp\n bind :81\n tcp-request connection reject if { src 10.0.0.0/8 }\n server s 10.0.0.1:80\n" +
			"listen b\n mode http\n bind :80\n http-request deny if { path /admin }\n server s 10.0.0.1:80\n",
	} {
		importtest.Import(t, Read, text)
	}
}
