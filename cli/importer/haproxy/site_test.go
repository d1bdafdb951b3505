package haproxy

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
	"github.com/drover-lb/drover/distributor/passwords"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

var bcryptHash = regexp.MustCompile(`\$2a\$10\$[./A-Za-z0-9]{53}`)

// A typical configuration results in exactly this file. Hashes of plain passwords have a random salt.
func TestSite(t *testing.T) {
	s, err := Read("testdata/site.cfg")
	if err != nil {
		t.Fatal(err)
	}
	out, _, err := s.Document()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	golden.Check(t, "site.yaml", bcryptHash.ReplaceAllString(string(out), "HASH"))
}

// Nothing that requires a password is open if the users cannot be translated.
func TestAuthentication(t *testing.T) {
	const users = "userlist u\n user a insecure-password x\n user b password DESDESDESDESD\nuserlist v\n user c password " +
		"DESDESDESDESD\nuserlist w\n user d insecure-password y\n"
	for rules, want := range map[string]string{
		"http-request auth unless { http_auth(u) }":                                                                        "open 401, admin 401",
		"acl office src 10.0.0.0/8\n acl ok http_auth(u)\n http-request auth if !ok !office":                               "open 200, admin 200",
		"http-request auth if { path_beg /admin } !{ http_auth(u) }":                                                       "open 200, admin 401",
		"http-request auth if { path_beg /admin } !{ http_auth(u) }\n http-request deny if { path /open } !{ method GET }": "open 200, admin 401",
		"http-request auth unless { http_auth(v) }":                                                                        "open 501, admin 501",
		"http-request auth unless { http_auth(none) }":                                                                     "open 501, admin 501",
		"http-request auth if { path_beg /admin }":                                                                         "open 200, admin 401",
		"http-request auth unless { http_auth(u) }\n http-request auth unless { http_auth(w) }":                            "open 501, admin 501",
		"http-request auth unless { http_auth(u) }\n http-request deny unless { http_auth(u) }":                            "open 401, admin 401",
		"http-request auth unless { http_auth(u) }\n http-request return status 200 if { path /open }":                     "open 401, admin 401",
	} {
		f, text := imported(t, users+"frontend www\n mode http\n bind :80\n "+rules+"\n default_backend app\nbackend app\n mode http\n server "+
			"s 10.0.0.1:80\n")
		var got []string
		for _, path := range []string{"open", "admin"} {
			status := outcome(f, "80 GET a/"+path, "10.1.1.1")
			if strings.HasPrefix(status, "password") {
				status = "401"
			} else if strings.HasPrefix(status, "app") {
				status = "200"
			}
			got = append(got, path+" "+status)
		}
		if got := strings.Join(got, ", "); got != want {
			t.Errorf("%s\ngot %s, want %s\n%s", rules, got, want, text)
		}
	}
}

func TestPlainPasswords(t *testing.T) {
	tr := translator{hashes: map[string]string{}}
	line, why := tr.hashed("bob", "builder")
	if _, err := passwords.Parse([]byte(line)); why != nil || err != nil || strings.Contains(line, "builder") {
		t.Errorf("got %q, %s, %v", line, why, err)
	}
}

func TestStatuses(t *testing.T) {
	for _, tc := range []struct {
		how, value string
		not        bool
		want       string
	}{
		{"rstatus", "^5", true, "100-499"}, {"rstatus", "(2|3)[0-9][0-9]", false, "200-399"}, {"rstatus", "^(200|404)$", false, "[200, 404]"},
		{"status", "503", true, "[100-502, 504-599]"}, {"status", "200,300-399", true, "[100-199, 201-299, 400-599]"},
		{"rstatus", "6", false, "[106, 116, 126, 136, 146, 156, 160-169, 176, 186, 196, 206, 216, 226, 236, 246, 256, 260-269, 276, 286, " +
			"296, 306, 316, 326, 336, 346, 356, 360-369, 376, 386, 396, 406, 416, 426, 436, 446, 456, 460-469, 476, 486, 496, 506, 516, 526, " +
			"536, 546, 556, 560-569, 576, 586, 596]"},
	} {
		if got := strings.Join(statuses(tc.how, tc.value, tc.not), ", "); got != strings.Trim(tc.want, "[]") {
			t.Errorf("%s %s: got %s, want %s", tc.how, tc.value, got, tc.want)
		}
	}
}

// Limits apply to the addresses of clients. A table that counts something else must not become a limit for each client.
func TestLimits(t *testing.T) {
	const table = "stick-table type ip size 1m store http_req_rate(1m),conn_cur\n "
	for rules, want := range map[string]string{
		table + "http-request track-sc0 src\n http-request deny deny_status 429 if { sc_http_req_rate(0) gt 60 " +
			"}": "rate_limit: {rate: 1/s, burst: 60}",
		table + "http-request track-sc1 src\n acl office src 10.0.0.0/8\n http-request deny if { sc1_http_req_rate ge 61 } !office": "not: " +
			"{client: 10.0.0.0/8}, rate_limit: {rate: 1/s, burst: 60}",
		table + "http-request track-sc0 req.hdr(X-Key)\n http-request deny if { sc_http_req_rate(0) gt 60 }": "by: header, name: X-Key",
		table + "http-request track-sc0 base32+src\n http-request deny if { sc_http_req_rate(0) gt 60 }": "not " +
			"translated: http-request deny",
		table + "http-request track-sc0 src\n tcp-request connection reject if { src_conn_cur ge 11 " +
			"}": "max_connections_per_client: 10",
		"http-request deny deny_status 413 if { req.body_size ge 1025 } !{ path /upload " +
			"}": "max_body_size: 1024",
		"http-request deny if { req.body_size gt 1 } or { path /x }": "not " +
			"translated: http-request deny",
	} {
		if _, text := imported(t, "listen www\n mode http\n bind :80\n "+rules+"\n server s 10.0.0.1:80\n"); !strings.Contains(text, want) {
			t.Errorf("%s\nwant %s in\n%s", rules, want, text)
		}
	}
}

// A distributor counts by the field that the client has sent. If a rule replaces that, clients could choose their key.
func TestLimitByChangedField(t *testing.T) {
	for _, tc := range []struct{ name, rule, want string }{
		{"set", "set-header X-Key %[req.fhdr(User-Agent)]_%[src]", "501"},
		{"set in another case", "set-header x-key %[src]", "501"},
		{"added", "add-header X-Key %[src]", "501"},
		{"removed", "del-header X-Key", "501"},
		{"another field", "set-header X-Other %[src]", "www /"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := importtest.Import(t, Read, "listen www\n mode http\n bind :80\n stick-table type string size 1m store http_req_rate(1m)\n"+
				" http-request "+tc.rule+"\n http-request track-sc0 req.hdr(X-Key)\n http-request deny if { sc_http_req_rate(0) gt 60 }\n"+
				" server s 10.0.0.1:80\n")
			if got := r.Outcome(importtest.Request{Target: "/"}); got != tc.want {
				t.Errorf("got %s, want %s:\n%s", got, tc.want, r.Text)
			}
		})
	}
}

// A server cannot have another protocol than the others of its pool.
func TestMixedProtocols(t *testing.T) {
	f, text := imported(t, "listen www\n mode http\n bind :80\n server a 10.0.0.1:80\n server b 10.0.0.2:443 ssl verify none\n")
	if outcome(f, "80 GET a/", "10.1.1.1") != "501" || !strings.Contains(text, "the same protocol") {
		t.Error(text)
	}
}

func TestStickTables(t *testing.T) {
	for rules, want := range map[string]string{
		"stick on src":                   "hash: {by: client",
		"stick on req.cook(SESSION)":     "sticky: {enabled: true, drain_timeout: 30m}",
		"cookie S insert\n stick on src": "sticky: {cookie: S, drain_timeout: 30m}",
		"stick on dst":                   "answer: 501",
	} {
		if _, text := imported(t, "listen www\n mode http\n bind :80\n balance roundrobin\n stick-table type ip size 1m\n "+rules+"\n server "+
			"s 10.0.0.1:80\n"); !strings.Contains(text, want) {
			t.Errorf("%s: want %s in\n%s", rules, want, text)
		}
	}
}

func TestErrorFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "503.http")
	if err := os.WriteFile(path, []byte("HTTP/1.1 503 Service Unavailable\r\n\r\nLater.\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, text := imported(t, "listen www\n mode http\n bind :80\n errorfile 503 "+path+"\n server s 10.0.0.1:80\n")
	if !strings.Contains(text, "error_pages: {503: "+path+"}") {
		t.Errorf("the page is missing:\n%s", text)
	}
}
