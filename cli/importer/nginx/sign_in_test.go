package nginx

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

func TestErrorPageBecomesSignIn(t *testing.T) {
	const named = "error_page 401 = @login; } location @login { internal; "
	for page, want := range map[string]string{
		"error_page 401 =403 /oauth2/sign_in;":                                          "/oauth2/sign_in?rd={uri}",
		"error_page 401 = /oauth2/start?rd=$request_uri;":                               "/oauth2/start?rd={uri}",
		"error_page 401 =403 https://sso.test/in?rd=$scheme://$host$request_uri;":       "https://sso.test/in?rd={url}",
		"error_page 401 http://$host/in?to=$scheme://$http_host$request_uri&a=b;":       "/in?to={url}&a=b",
		"set $back $scheme://$host$request_uri; error_page 401 http://sso.test/?$back;": "http://sso.test/?{url}",
		named + "return 302 /oauth2/sign_in?rd=$scheme://$host$request_uri;":            "/oauth2/sign_in?rd={url}",
		named + "return https://sso.test/;":                                             "https://sso.test/",
		named + "return 403;":                                                           "",
		named + "if ($http_a) { return 403; } return 302 /a;":                           "",
		"error_page 401 https://sso.test/?by=$remote_addr;":                             "",
		"error_page 401 https://$host/in;":                                              "",
		"error_page 401 https://sso.test$request_uri;":                                  "",
		"error_page 401 /protected/sign_in;":                                            "",
		"error_page 401 /oauth2/auth;":                                                  "",
	} {
		r := importtest.Import(t, Read, upstreams+`server { location /oauth2/ { proxy_pass http://app; }
			location = /oauth2/auth { internal; proxy_pass http://app; }
			location / { auth_request /oauth2/auth; proxy_pass http://app; `+page+" } }")
		policy := r.File.Routes[len(r.File.Routes)-1].Policy
		report := fmt.Sprint(r.Site.Report())
		advises := strings.Contains(report, "add sign_in") && strings.Contains(report, "{url}") // the report hides the queries of URLs
		if got := policy.ForwardAuth.SignIn; got != want || advises != (want == "") {
			t.Errorf("%s: got %q, want %q\n%s", page, got, want, r.Text)
		}
	}
}

// Only status 401 leads to the login page, so the report must name a directive that has others too.
func TestSignInAmongOtherStatuses(t *testing.T) {
	for statuses, reported := range map[string]bool{"401": false, "401 403": true, "403 401": true} {
		r := importtest.Import(t, Read, upstreams+`server { location = /auth { internal; proxy_pass http://app; }
			location @login { return 302 https://sso.test/; }
			location / { auth_request /auth; proxy_pass http://app; error_page `+statuses+" = @login; } }")
		signIn, report := r.File.Routes[len(r.File.Routes)-1].Policy.ForwardAuth.SignIn, fmt.Sprint(r.Site.Report())
		if signIn != "https://sso.test/" || strings.Contains(report, "clients get the error itself") != reported {
			t.Errorf("%s: got sign_in %q, and the report %s", statuses, signIn, report)
		}
	}
}

func TestReportHasTheEdit(t *testing.T) {
	for server, want := range map[string]string{
		"location /git/ { rewrite ^ $request_uri; rewrite ^/git(/.*) $1 break; proxy_pass http://app$uri; }": "strip_prefix",
		app + "access_log /a filtered;": "a distributor cannot filter it",
		app + "access_log /a paths;":    "access_log: false",
		app + "access_log /a whole;":    "",
	} {
		r := importtest.Import(t, Read, upstreams+`map $remote_addr $masked { default 0; } log_format filtered '$masked ' '$request';
			log_format paths '$remote_addr $uri'; log_format whole '$remote_addr $masked ${request_uri}'; server { `+server+" }")
		var report string
		for _, note := range r.Site.Report() {
			report += note.Why
		}
		if !strings.Contains(report, want) || r.Exact() != (want == "") {
			t.Errorf("%s: want %q in %s", server, want, report)
		}
	}
}

func TestLoginDoesNotReturnToItself(t *testing.T) {
	const login = "location /oauth2/ { proxy_pass http://app; proxy_set_header X-Auth-Request-Redirect $request_uri; }"
	for others, want := range map[string]bool{"": true, "location / { auth_request /oauth2/auth; proxy_pass http://app; }": false} {
		r := importtest.Import(t, Read, upstreams+"server { "+login+others+" }")
		set := slices.ContainsFunc(r.Site.Listeners[0].Rules, func(rule proxymodel.Rule) bool {
			isLogin := rule.Pool != "" && rule.ForwardAuth == nil
			return isLogin && slices.Contains(rule.Request, proxymodel.Header{Op: proxymodel.OpSet, Name: "X-Auth-Request-Redirect",
				Value: "{path}{query}"})
		})
		if set != want {
			t.Errorf("%q: got\n%s", others, r.Text)
		}
	}
}

func TestOnlyTheReturnToTheLoginPageIsRemoved(t *testing.T) {
	for _, tc := range []struct {
		auth, name, value string
		want              bool
	}{
		{"", "X-Auth-Request-Redirect", "$request_uri", true},
		{"auth_request off;", "X-Auth-Request-Redirect", "$request_uri", true},
		{"auth_request /oauth2/auth;", "X-Auth-Request-Redirect", "$request_uri", false},
		{"", "X-Original-URI", "$request_uri", false},
		{"", "X-Auth-Request-Redirect", "/home", false},
	} {
		r := importtest.Import(t, Read, upstreams+`server { location = /oauth2/auth { internal; proxy_pass http://app; }
			location / { auth_request /oauth2/auth; proxy_pass http://app; }
			location /a/ { proxy_pass http://app; `+tc.auth+" proxy_set_header "+tc.name+" "+tc.value+"; } }")
		removed := slices.ContainsFunc(r.Site.Listeners[0].Rules, func(rule proxymodel.Rule) bool {
			return slices.Contains(rule.Request, proxymodel.Header{Op: proxymodel.OpRemove, Name: tc.name})
		})
		if removed != tc.want {
			t.Errorf("%+v: got\n%s", tc, r.Text)
		}
	}
}
