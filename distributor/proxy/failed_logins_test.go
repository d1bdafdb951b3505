package proxy

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

func basicField(text string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(text))
}

// loginWith returns a request to a route with a limit by X-Key, on a listener that allows two requests.
func loginWith(target string, fields ...string) *exchange {
	r := &message.Request{Target: []byte(target)}
	for _, field := range fields {
		r.AddLines([]byte(field + "\r\n"))
	}
	policy := &distconf.Policy{RateLimit: &distconf.RateLimit{Interval: time.Second, Header: "x-key"}}
	return &exchange{request: r, route: &distconf.Route{Policy: policy}, listener: new(distconf.Listener),
		address: netip.MustParseAddr("192.0.2.1"), logins: &limiter{limit: distconf.RateLimit{Interval: time.Hour, Burst: 2}}}
}

func TestInvalidBasicCredentials(t *testing.T) {
	valid := basicField("bob:builder")
	for name, fields := range map[string][]string{
		"two fields":     {valid, basicField("alice:x")},
		"other scheme":   {strings.Replace(valid, "Basic", "Token", 1)},
		"invalid base64": {valid + "!"},
	} {
		if user, _, ok := basicCredentials(&loginWith("/", fields...).request.Header); ok {
			t.Errorf("%s: accepted as %s", name, user)
		}
	}
}

func TestCredentialsOfARequest(t *testing.T) {
	for _, tc := range []struct {
		target, field         string
		forServer, forService bool
	}{
		{"/", "Authorization: a", true, true},
		{"/", "X-Key: a", true, true},
		{"/", "X-Key: ", false, false},
		{"/", "Cookie: a", false, true},
		{"/", "X-Token: a", false, true},
		{"/", "Sec-WebSocket-Key: a", false, false},
		{"/?token=a", "Accept: a", false, true},
		{"/?page=2", "Accept: a", false, false},
	} {
		x := loginWith(tc.target, tc.field)
		server, service := x.hashCredentials(false).IsValid(), x.hashCredentials(true).IsValid()
		if server != tc.forServer || service != tc.forService {
			t.Errorf("%+v: has credentials for a server: %t, for a service: %t", tc, server, service)
		}
	}
}

func TestResponsesThatCountAsFailedLogins(t *testing.T) {
	key, none := bucketOf(0, []byte("a")), netip.Addr{}
	for _, tc := range []struct {
		name, user       string
		status           int
		key, credentials netip.Addr
		want             bool
	}{
		{"wrong credentials", "", http.StatusUnauthorized, none, key, true},
		{"forbidden key", "", http.StatusForbidden, key, key, true},
		{"forbidden without a key", "", http.StatusForbidden, none, key, false},
		{"no credentials", "", http.StatusUnauthorized, none, none, false},
		{"authenticated user", "bob", http.StatusUnauthorized, key, key, false},
	} {
		x := loginWith("/")
		x.user, x.key, x.credentials = tc.user, tc.key, tc.credentials
		if got := x.rejectsKey(tc.status); got != tc.want {
			t.Errorf("%s: got %t", tc.name, got)
		}
	}
}

func TestDenialsDoNotExtendABlock(t *testing.T) {
	logins := loginWith("/").logins
	for i := range 5 {
		x := loginWith("/", fmt.Sprint("Cookie: ", i))
		x.logins = logins
		if wait := x.countDenial(); wait > time.Hour || (wait > 0) != (i >= 2) {
			t.Errorf("guess %d: must wait for %s", i+1, wait)
		}
	}
}

func TestFailedLoginsUseTheLimitOfTheListener(t *testing.T) {
	for when, want := range map[charge]bool{never: false, always: true} {
		x := loginWith("/")
		x.countFailedLogin(when)
		x.countFailedLogin(when)
		if limited := x.logins.take(networkOf(x.address), clock()) > 0; limited != want {
			t.Errorf("charge %d: the next request to any route is limited: %t", when, limited)
		}
	}
}

func TestOnlyWrongCredentialsUseTheLimitOfTheListener(t *testing.T) {
	t.Parallel()
	failing := backend(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	_, at := oneLoop(t, ", rate_limit: 1/h", localPool("auth", failing, ", max_fails: 0"),
		`{path: /basic, basic_auth: {users: 'guest:{SHA}2jmj7l5rSw0yVb/vlWAYkK/YBwk='}, rate_limit: &a {rate: 100/s, by: user}, answer: 200},
		{path: /sso, forward_auth: {pool: auth, uri: /}, rate_limit: *a, answer: 200}, {answer: 204}`)
	c := plainClient(t)
	for _, step := range []struct {
		path, field string
		want        int
	}{
		{"/basic", "Accept: */*", 401},
		{"/basic", basicField("guest"), 401}, // no password, not even the empty one
		{"/basic", basicField("guest:"), 200},
		{"/sso", "Cookie: a", 503},
		{"/sso", "Cookie: b", 503},
		{"/", "Accept: */*", 204},
	} {
		if res, _ := fetch(t, c, "http://"+at+step.path, step.field); res.StatusCode != step.want {
			t.Errorf("%+v: got %s", step, res.Status)
		}
	}
}
