package route

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// rewriter returns a function that applies a rewrite to a path. Its result is "rejected" if the request gets 400.
func rewriter(t testing.TB, expression, to string) func(path string) string {
	f, err := distconf.Parse("test.yaml", fmt.Appendf(nil, `{listeners: [{address: 127.0.0.1, port: 80}],
		pools: [{name: a, real_servers: ["127.0.0.1:81"]}], routes: [{rewrite: [{regexp: '%s', to: '%s'}], pool: a}]}`, expression, to))
	if err != nil {
		t.Fatal(err)
	}
	table := New(f)
	return func(path string) string {
		r := &Request{Method: []byte("GET"), Target: []byte(path)}
		if i, _ := table.Match(r); i == 0 {
			if out, _, ok := r.AppendTarget(nil, &f.Routes[0]); ok {
				return string(out)
			}
		}
		return "rejected"
	}
}

func TestRewritesKeepTheBytesOfThePath(t *testing.T) {
	for _, row := range []struct{ expression, to, path, want string }{
		{"^/app/(.*)$", "/$1", "/app/files/a;b.txt", "/files/a;b.txt"},
		{"^/app/(.*)$", "/$1", "/%61pp;v/cars;c=red/a%2Bb%2F%3d?q", "/cars;c=red/a%2Bb%2F%3d?q"},
		{"^/app/(.*)$", "/$1", "/app/;jsessionid=1", "/;jsessionid=1"},
		{"^/app/(.*)$", "/$1", "/app/a/../b%41", "/b%41"},
		{"^/(a)(/.*)$", "/x/$1$2", "/a;p/b", "/x/a;p/b"},
		{"^/img/([a-z]+)$", "/files/$1.png", "/img/secret;", "/files/secret.png"},
		{"^/item/(.*)$", "/?id=$1", "/item/a&b%2B;p", "/?id=a%26b%2B"},
		{"^/x(.*)$", "/files/$1", "/x../a", "rejected"},
		{"^/x(.*)$", "/files/$1", "/x%2e%2e/a", "rejected"},
		{"^/x(.*)$", "/files/$1", "/x..;/a", "rejected"},
		{"^/x(.*)$", "/files/$1", "/x..%2fa", "rejected"},
		{"^/x(.*)$", "/files/$1", "/x..%5Ca", "rejected"},
	} {
		if got := rewriter(t, row.expression, row.to)(row.path); got != row.want {
			t.Errorf("%+v: got %s", row, got)
		}
	}
}

// FuzzRewrite checks that no path leaves the directory of a rewrite.
func FuzzRewrite(f *testing.F) {
	f.Add("a;b/%2e/c")
	f.Add(".%2e;x/")
	rewrite := rewriter(f, "^/x(.*?)(/.*)?$", "/files/$1$2")
	f.Fuzz(func(t *testing.T, rest string) {
		got, _, _ := strings.Cut(rewrite("/x"+rest), "?")
		if !strings.HasPrefix(got, "/files/") {
			t.Skip()
		}
		for segment := range strings.SplitSeq(got, "/") {
			segment, _, _ = strings.Cut(segment, ";")
			decoded, err := url.PathUnescape(segment)
			if err != nil || strings.Contains("/"+strings.ReplaceAll(decoded, `\`, "/")+"/", "/../") {
				t.Fatalf("%q has become %q", rest, got)
			}
		}
	})
}

func TestTimeLimitAndRawPath(t *testing.T) {
	f, err := distconf.Parse("test.yaml", []byte(`{listeners: [{address: 127.0.0.1, port: 80}], pools: [],
		routes: [{header: {name: ":path", regexp: '^/%61+\?$'}, answer: 204}]}`))
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		target  string
		limit   time.Duration
		route   int
		overrun bool
	}{
		{"/%61?", time.Millisecond, 0, false},
		{"/a?", 0, -1, false},
		{"/%6" + strings.Repeat("1", 10_000) + "?", 0, 0, false},
		{"/%6" + strings.Repeat("1", 10_000) + "?", time.Millisecond, -1, true},
	} {
		r := &Request{Method: []byte("GET"), Target: []byte(row.target)}
		r.LimitTime(row.limit)
		if got, _ := New(f).Match(r); got != row.route || r.Overrun() != row.overrun {
			t.Errorf("%.10s within %v: got route %d, overrun %v", row.target, row.limit, got, r.Overrun())
		}
	}
}
