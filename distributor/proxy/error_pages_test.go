package proxy

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// pages creates error pages whose content is their file name.
func pages(t *testing.T, names ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, name := range names {
		filetest.Replace(t, filepath.Join(dir, name), name)
	}
	return dir
}

func TestErrorPages(t *testing.T) {
	t.Parallel()
	dir := pages(t, "404.html", "sorry.html", "shop.json", "gone.html")
	app := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Server", "app")
		switch r.URL.RawQuery {
		case "login":
			w.Header().Set("WWW-Authenticate", "Basic")
			http.Error(w, "app", http.StatusUnauthorized)
		case "missing":
			http.Error(w, "app", http.StatusNotFound)
		case "broken":
			w.WriteHeader(http.StatusInternalServerError)
			for range 100 {
				w.Write(make([]byte, 10_000))
				w.(http.Flusher).Flush()
			}
		default:
			fmt.Fprint(w, "app")
		}
	}
	eachProtocol(t, fmt.Sprintf(`, response_headers: {set: {Cache-Control: public, X-Site: main}},
		error_pages: {404: %[1]s/404.html, 5xx: {file: %[1]s/sorry.html, headers: {Cache-Control: no-store, Retry-After: 120}}, 401: %[1]s/404.html, intercept: true}`, dir), "",
		fmt.Sprintf(`{path: /h1/none, host: other.example, pool: h1}, {path: /h1/maintenance, answer: 503}, {path: /h1/text, answer: {status: 503, body: own}},
		{path: /h1/shop, answer: 503, error_pages: {503: %[1]s/shop.json}}, {path: /h1/plain, answer: 503, error_pages: false}, {path: /h1/bare, pool: h1, error_pages: {404: %[1]s/gone.html}},
		{path: /h1, pool: h1}, {path: /h2, pool: h2}`, dir), app, func(t *testing.T, c *http.Client, url string) {
			base := url[:strings.LastIndexByte(url, '/')]
			for _, x := range []struct {
				url, body, kind, cache string
				status                 int
			}{
				{base + "/nowhere", "404.html", "text/html; charset=utf-8", "public", 404},
				{base + "/h1/maintenance", "sorry.html", "text/html; charset=utf-8", "no-store", 503},
				{base + "/h1/text", "own", "text/plain; charset=utf-8", "public", 503},
				{base + "/h1/shop", "shop.json", "application/json", "public", 503},
				{base + "/h1/plain", "", "", "public", 503},
				{url + "?missing", "404.html", "text/html; charset=utf-8", "public", 404},
				{base + "/h1/bare?missing", "404.html", "text/html; charset=utf-8", "public", 404}, // its own page has no intercept
				{url + "?login", "404.html", "text/html; charset=utf-8", "public", 401},
				{url + "?broken", "sorry.html", "text/html; charset=utf-8", "no-store", 500},
				{url, "app", "text/plain; charset=utf-8", "public", 200},
			} {
				for _, method := range []string{"GET", "HEAD"} {
					r, err := http.NewRequest(method, x.url, nil)
					if err != nil {
						t.Fatal(err)
					}
					res, err := c.Do(r)
					if err != nil {
						t.Fatal(err)
					}
					body, want, h := read(t, res), x.body, res.Header
					if method == "HEAD" {
						want = ""
					}
					if res.StatusCode != x.status || body != want || h.Get("Content-Type") != x.kind || len(h["Cache-Control"]) != 1 || h.Get("Cache-Control") != x.cache || h.Get("X-Site") != "main" ||
						(h.Get("X-Server") != "") != (x.body == "app") || x.body == "sorry.html" && h.Get("Retry-After") != "120" || res.ContentLength != int64(len(x.body)) ||
						x.status == 401 && h.Get("WWW-Authenticate") != "Basic" {
						t.Errorf("%s %s: got %s, %q, %d bytes, %v", method, x.url, res.Status, body, res.ContentLength, h)
					}
				}
			}
		})
}

// Changed error pages are reloaded. Invalid requests get error pages, too, but gRPC clients do not.
func TestChangedErrorPagesAreReloaded(t *testing.T) {
	dir := pages(t, "4.html", "5.html")
	cert, key := certificateFiles(t)
	secure := free(t)
	p, at := serve(t, fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 2s}, listeners: [{address: 127.0.0.1, port: PORT, error_pages: &p {4xx: %[1]s/4.html, 5xx: %[1]s/5.html}},
		{address: 127.0.0.1, port: %[2]s, protocol: https, certificates: [{cert: %[3]s, key: %[4]s}], error_pages: *p}],
		pools: [{name: a, port: %[5]s, real_servers: [127.0.0.1]}], routes: [{pool: a}]}`, dir, secure, cert, key, free(t)))
	get := func() string {
		res, err := http.Get("http://" + at)
		if err != nil {
			t.Fatal(err)
		}
		return read(t, res)
	}
	if got := get(); got != "5.html" {
		t.Errorf("got %q", got)
	}
	filetest.Replace(t, filepath.Join(dir, "5.html"), "new")
	p.ReadChangedFiles()
	if got := get(); got != "new" {
		t.Errorf("after a change: got %q", got)
	}
	if err := os.Remove(filepath.Join(dir, "5.html")); err != nil {
		t.Fatal(err)
	}
	p.ReadChangedFiles()
	if got := get(); got != "new" {
		t.Errorf("without the file: got %q", got)
	}
	c := nettest.Dial(t, at)
	fmt.Fprint(c, "GET\r\n\r\n")
	b := make([]byte, 1000)
	for n := 0; !strings.HasSuffix(string(b[:n]), "4.html"); {
		more, err := c.Read(b[n:])
		if n += more; err != nil {
			t.Fatalf("got %q, %v", b[:n], err)
		}
	}
	if got := callGRPC(t, "127.0.0.1:"+secure); got.Code() != codes.Unavailable || !strings.Contains(got.Message(), "no server is reachable") {
		t.Errorf("got %v", got)
	}
}

func TestHAProxyErrorFiles(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"HTTP/1.0 503 Service Unavailable\r\nCache-Control: no-cache\r\nContent-Type: text/html\r\n\r\n<html>\n\nsorry": "<html>\n\nsorry",
		"HTTP/1.1 503 Service Unavailable\nContent-Type: text/html\n\nsorry\n":                                          "sorry\n",
		"<html>\n\nsorry": "<html>\n\nsorry",
	} {
		if got, err := parsePage([]byte(text)); got != want || err != nil {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}
