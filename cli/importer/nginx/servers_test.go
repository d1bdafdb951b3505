package nginx

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// document returns the distributor's configuration for an nginx configuration without its comments.
func document(t *testing.T, text string) (settings, comments string) {
	t.Helper()
	path := filetest.Temp(t, "nginx.conf", text)
	s, err := Read(path)
	if err != nil {
		t.Fatal(err)
	}
	out, _, err := s.Document()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		if strings.HasPrefix(strings.TrimSpace(line), "#") {
			comments += strings.TrimPrefix(strings.TrimSpace(line), "#    ") // joins wrapped lines
		} else {
			settings += line
		}
	}
	return settings, comments
}

func TestUnixSockets(t *testing.T) {
	const host = "proxy_set_header Host $http_host;"
	for _, tc := range []struct{ text, want string }{
		{"upstream app { server unix:/run/app:1.sock fail_timeout=0; } server { " + host + " location / { proxy_pass http://app; } }",
			"    max_fails: 0\n    lenient_responses: true\n    buffer_requests: true\n    single_request: true\n" +
				"    real_servers: ['unix:/run/app:1.sock']"},
		{"server { " + host + " location / { proxy_pass http://unix:/run/app.sock; } }",
			"{name: run-app.sock, lenient_responses: true, buffer_requests: true, single_request: true, real_servers: ['unix:/run/app.sock']}"},
		{"server { " + host + " location / { proxy_pass http://unix:/run/app.sock:; } }",
			"{name: run-app.sock, lenient_responses: true, buffer_requests: true, single_request: true, real_servers: ['unix:/run/app.sock']}"},
		{"server { " + host + " location /a/ { proxy_pass http://unix:/run/app.sock:/b/; } }",
			"{path: /a/, strip_prefix: /a, add_prefix: /b, pool: run-app.sock}"},
		{"server { location / { proxy_pass http://unix:/run/app.sock; } }", "set: {Host: localhost}"}, // as nginx does
		{"server { location / { grpc_pass grpc://unix:/run/app.sock; } }", "protocol: h2c, real_servers: ['unix:/run/app.sock']"},
	} {
		if got, comments := document(t, tc.text); !strings.Contains(got, tc.want) || strings.Contains(comments, "not translated") {
			t.Errorf("%s: want %s in\n%s%s", tc.text, tc.want, got, comments)
		}
	}
	if _, comments := document(t, "server { location / { proxy_pass http://unix:app.sock; } }"); !strings.Contains(comments,
		"write the absolute path") {
		t.Errorf("got %s", comments)
	}
}

func TestMirror(t *testing.T) {
	const text = "server { proxy_set_header Host $http_host; location / { mirror /copy; proxy_pass http://10.0.0.1; } location = /copy { " +
		"internal; proxy_pass http://10.0.0.2%s; } }"
	got, comments := document(t, strings.Replace(text, "%s", "$request_uri", 1))
	if !strings.Contains(got, "{mirror: 10.0.0.2, pool: 10.0.0.1}") || strings.Contains(comments, "translated") ||
		strings.Contains(comments, "approximated") {
		t.Errorf("got %s%s", got, comments)
	}
	// The server would get the path /copy.
	got, comments = document(t, strings.Replace(text, "%s", "", 1))
	if strings.Contains(got, "mirror") || !strings.Contains(comments, "no copies are sent") {
		t.Errorf("got %s%s", got, comments)
	}
}

func TestConnectionLimit(t *testing.T) {
	got, _ := document(t, "limit_conn_zone $binary_remote_addr zone=a:1m; limit_conn_zone $server_name zone=b:1m; server { limit_conn a "+
		"20; limit_conn b 1000; location / { proxy_pass http://10.0.0.1; } }")
	if !strings.Contains(got, "max_connections_per_client: 20") {
		t.Errorf("got %s", got)
	}
}
