package compare

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestRead(t *testing.T) {
	base, _ := url.Parse("https://www.example.com")
	log := strings.Join([]string{
		`192.0.2.1 - - [24/Dec/2026:03:04:05 +0000] "GET /a?b=c HTTP/1.1" 200 12 "-" "curl"`,
		`192.0.2.1 - bob [24/Dec/2026:03:04:05 +0000] "POST /a HTTP/1.1" 200 12`,
		`shop.example.com:443 192.0.2.1 - - [24/Dec/2026:03:04:05 +0000] "HEAD /b HTTP/2.0" 200 0`,
		`{"time":"x","method":"GET","host":"api.example.com","target":"/c","status":200}`,
		`{"request":"GET /d HTTP/1.1"}`,
		`192.0.2.1 - - [24/Dec/2026:03:04:05 +0000] "GET /a?b=c HTTP/1.1" 200 12`,
		"# comment", "", "/e", "DELETE http://other.example/f",
	}, "\n")
	r, err := Read(strings.NewReader(log), base, 100)
	if err != nil {
		t.Fatal(err)
	}
	want := []Request{{"GET", "https://www.example.com/a?b=c"}, {"HEAD", "https://shop.example.com/b"}, {"GET", "https://api.example.com/c"}, {"GET", "https://www.example.com/d"},
		{"GET", "https://www.example.com/e"}, {"DELETE", "http://other.example/f"}}
	if !slices.Equal(r.List, want) || r.Skipped != 1 {
		t.Errorf("got %v and %d skipped, want %v", r.List, r.Skipped, want)
	}
	if _, err := Read(strings.NewReader("/x"), nil, 1); err == nil || !strings.Contains(err.Error(), "line 1") {
		t.Errorf("a path without a site: %v", err)
	}
}

func TestReadEncodings(t *testing.T) {
	const text = "http://example.com/a\r\n"
	for name, file := range map[string]string{
		"byte-order mark":   "\ufeff" + text,
		"UTF-16":            filetest.UTF16(text),
		"a Latin-1 comment": "# f\xfcr\n" + text,
	} {
		t.Run(name, func(t *testing.T) {
			r, err := Read(strings.NewReader(file), nil, 10)
			if err != nil || !slices.Equal(r.List, []Request{{"GET", "http://example.com/a"}}) {
				t.Errorf("got %v, %v", r, err)
			}
		})
	}
}

func TestRun(t *testing.T) {
	var n atomic.Int64
	serve := func(fresh bool) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Request", fmt.Sprint(n.Add(1))) // differs each time
			switch {
			case r.URL.Path == "/status" && fresh:
				w.WriteHeader(http.StatusNotFound)
			case r.URL.Path == "/field" && fresh:
				w.Header().Set("Cache-Control", "no-store")
			case r.URL.Path == "/body" && fresh:
				fmt.Fprint(w, "same\nnew\n")
			case r.URL.Path == "/body":
				fmt.Fprint(w, "same\nold\n")
			case r.URL.Path == "/token":
				fmt.Fprint(w, n.Add(1))
			case r.URL.Path == "/to" && fresh:
				w.Header().Set("Location", "/x")
				w.WriteHeader(http.StatusFound)
			case r.URL.Path == "/to":
				http.Redirect(w, r, "http://"+r.Host+"/x", http.StatusFound)
			}
		}))
		t.Cleanup(s.Close)
		return strings.TrimPrefix(s.URL, "http://")
	}
	o := Options{Old: serve(false), New: serve(true), Timeout: time.Minute, Parallel: 2}
	var list []Request
	for _, path := range []string{"", "status", "field", "body", "token", "to"} {
		list = append(list, Request{"GET", "http://www.example.com/" + path})
	}
	got := Run(t.Context(), o, list)
	var all []string
	for _, d := range got.Differences {
		all = append(all, fmt.Sprintf("%s: %s -> %s %v", d.What, d.Old, d.New, d.Requests))
	}
	slices.Sort(all)
	want := []string{"Cache-Control:  -> no-store [GET http://www.example.com/field]", "body: line 2: old -> line 2: new [GET http://www.example.com/body]", "status: 200 -> 404 [GET http://www.example.com/status]"}
	if !slices.Equal(all, want) || got.Different != 3 || got.Requests != 6 {
		t.Errorf("got %+v\n%s", got, strings.Join(all, "\n"))
	}
	o.New = "127.0.0.1:1"
	if got := Run(t.Context(), o, list[:1]); got.Different != 1 || got.Differences[0].What != "error" {
		t.Errorf("a proxy that is not there: %+v", got)
	}
}
