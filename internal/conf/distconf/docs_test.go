package distconf

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The examples in the documentation must be complete configuration files.
func TestDocumentationExamples(t *testing.T) {
	blocks := strings.Split(filetest.Read(t, "../../../docs/distributor-access.md"), "```yaml\n")[1:]
	if len(blocks) == 0 {
		t.Error("no examples found")
	}
	for _, text := range blocks {
		text, _, _ = strings.Cut(text, "```")
		if f, err := Parse("example.yaml", []byte(text)); err != nil || f.Warnings != nil {
			t.Errorf("%s%v %v", text, err, f)
		}
	}
}

func TestPolicies(t *testing.T) {
	const rest = "\npools: [{name: a, port: 80, real_servers: [10.0.0.1]}, {name: login, port: 80, real_servers: [10.0.0.1]}]"
	for route, want := range map[string]string{
		"basic_auth: {realm: x}":                                        "basic_auth: users_file: is required",
		"basic_auth: {users_file: f, users: ['a:$1$']}":                 "cannot be combined with users",
		"basic_auth: {users: 'a:secret'}":                               "expected USER:HASH",
		"basic_auth: {users_file: f, realm: 'a\"'}":                     "must be at most 200 printable ASCII characters",
		"forward_auth: login":                                           "must be false, or a mapping such as",
		"forward_auth: {pool: b, uri: /}":                               `"b" is not one of the pools`,
		"forward_auth: {pool: a, uri: auth}":                            `"auth" must be a path`,
		"forward_auth: {pool: a, uri: '/a b'}":                          `"/a b" must be a path`,
		"forward_auth: {pool: a, uri: /, copy_headers: [a>b>c]}":        `"a>b>c" is not a header field name`,
		"forward_auth: {pool: a, uri: /, copy_headers: Content-Length}": "Content-Length is controlled by the distributor",
		"response_headers: {set: {A: '{user}'}}":                        "{user} is only available in request_headers",
		"rate_limit: 10/d":                                              `"10/d" must be 1 to 1000000 requests per s, m or h, such as 10/s`,
		"rate_limit: 0/s":                                               `"0/s" must be 1`,
		"rate_limit: {burst: 3}":                                        "rate: is required",
		"error_pages: sorry.html":                                       "must be false, or a mapping of statuses to files",
		"error_pages: {}":                                               "must be false, or a mapping of statuses to files",
		"error_pages: {302: a}":                                         `"302" must be a status from 400 to 599, 4xx or 5xx`,
		"error_pages: {3xx: a}":                                         `"3xx" must be a status`,
		"error_pages: {404: {headers: {A: b}}}":                         "file: is required",
		"error_pages: {404: {file: a, headers: {A: '{host}'}}}":         "cannot contain placeholders",
		"error_pages: {404: {file: a, headers: {Content-Length: 1}}}":   "Content-Length is controlled by the distributor",
		"forward_auth: {pool: login, uri: /, sign_in: 'login?{url}'}":   "must be a path or an http or https URL",
		"forward_auth: {pool: login, uri: /, sign_in: '/a?{path}'}":     "must be a path or an http or https URL",
		"forward_auth: {pool: login, uri: /, sign_in: //evil}":          "must be a path or an http or https URL",
		"forward_auth: {pool: login, uri: /, sign_in: 'https:///x'}":    "must be a path or an http or https URL",
		"max_body_size: 10 MBit":                                        "must be a number of bytes up to 1 PiB, such as 10MiB",
		"max_body_size: 2000000GiB":                                     "must be a number of bytes up to 1 PiB, such as 10MiB",
		"forward_auth: {pool: login, uri: /}":                           "",
	} {
		f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: a, "+route+"}]"+rest))
		if err == nil && (want != "" || route == "forward_auth: {pool: login, uri: /}" && f.Warnings != nil) || err != nil && (want == "" || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), "f:2:")) {
			t.Errorf("%s\ngot  %v\nwant %s", route, err, want)
		}
	}

	// A TCP connection cannot use a route with authentication.
	f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 81, protocol: tcp}, {address: 127.0.0.1, port: 80, forward_auth: {pool: login, uri: /}}]\nroutes: [{pool: a, basic_auth: f}]"+rest))
	if err != nil || f.Fits(&f.Routes[0], 0) || !f.Fits(&f.Routes[0], 1) || f.Listeners[1].Policy.ForwardAuth.Pool != 1 {
		t.Errorf("got %+v, %v", f, err)
	}
	if _, err = Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 81, protocol: tcp, basic_auth: f}]\nroutes: [{pool: a}]"+rest)); err == nil || !strings.Contains(err.Error(), "require protocol http or https") {
		t.Errorf("got %v", err)
	}
}
