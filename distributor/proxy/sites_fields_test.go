package proxy

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestLocationsAndCookiePaths(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", r.Header.Get("X-Location"))
		w.Header().Set("Set-Cookie", "path=/a; path=/docs; Secure")
		w.WriteHeader(http.StatusFound)
	})
	_, at := oneLoop(t, ", forwarded_from: [127.0.0.0/8]", localPool("a", port, ""), `
		{path: /wiki, strip_prefix: /wiki, pool: a}, {path: /v1, strip_prefix: /v1, add_prefix: /api, pool: a},
		{path: /keep, strip_prefix: /keep, rewrite_location: false, pool: a}, {path: /plain, pool: a},
		{path: /rules, pool: a, rewrite_location: [{from: "http://inner", to: /}, {from: /, to: /rules/}],
			rewrite_cookie_path: {from: /, to: /rules/}}`)
	own := "http://127.0.0.1:" + port
	for _, row := range []struct{ path, location, want string }{
		{"/wiki/a", "/docs/?q#f", "/wiki/docs/?q#f"},
		{"/wiki/a", "https://shop.example:444/docs/", "https://shop.example:444/wiki/docs/"},
		{"/wiki/a", "/wiki/docs/", "/wiki/docs/"},
		{"/wiki/a", "/plain", "/plain"},
		{"/wiki/a", "docs/", "docs/"},
		{"/wiki/a", "//other.example/docs", "//other.example/docs"},
		{"/wiki/a", own + "/plain", "https://shop.example:444/wiki/plain"},
		{"/v1/a", "/api/users", "/v1/users"},
		{"/v1/a", "/apis", "/apis"},
		{"/keep/a", own + "/docs", own + "/docs"},
		{"/plain", own, "https://shop.example:444/"},
		{"/plain", "http://127.0.0.1:1/x", "http://127.0.0.1:1/x"},
		{"/rules", "/docs", "/rules/docs"},
		{"/rules", "http://inner//other.example", "/other.example"},
		{"/rules", "//other.example", "//other.example"},
	} {
		res, _ := fetch(t, plainClient(t), "http://"+at+row.path, "X-Location: "+row.location, "X-Forwarded-Proto: https")
		cookie := "path=/a; path=/docs; Secure"
		if row.path == "/rules" {
			cookie = "path=/a; path=/rules/docs; Secure"
		}
		if got := res.Header.Get("Location"); got != row.want || res.Header.Get("Set-Cookie") != cookie {
			t.Errorf("%+v: got %s and the cookie %s", row, got, res.Header.Get("Set-Cookie"))
		}
	}
}

// serveExample runs the example of the manual that contains a key. It adds a listener and rest, and replaces port 8000.
func serveExample(t *testing.T, page, key, rest, port string) (*Proxy, string) {
	t.Helper()
	for _, block := range strings.Split(filetest.Read(t, "../../docs/"+page), "```yaml\n")[1:] {
		if example, _, _ := strings.Cut(block, "```"); strings.Contains(example, key) {
			const general = "distributor: {threads: 1, socket: ''}\ntimeouts: {drain: 100ms}\nlisteners: [{address: 127.0.0.1, port: PORT}]\n"
			return serve(t, general+strings.ReplaceAll(example+rest, "8000", port))
		}
	}
	t.Fatalf("%s has no example with %s", page, key)
	return nil, ""
}

func TestExampleWithLocationRules(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Set-Cookie", "a=1; Path=/")
		http.Redirect(w, r, "http://wiki.internal"+r.URL.Path+"/", http.StatusFound)
	})
	pools := "pools: [" + localPool("wiki", port, "") + "," + localPool("app", "1", "") + "]"
	_, at := serveExample(t, "distributor-routing.md", "rewrite_location", pools, port)
	res, _ := fetch(t, plainClient(t), "http://"+at+"/wiki/docs")
	if got := res.Header.Get("Location") + " " + res.Header.Get("Set-Cookie"); got != "/wiki/docs/ a=1; Path=/wiki/" {
		t.Errorf("got %s", got)
	}
}

func TestPortAndPrefixBehindATrustedProxy(t *testing.T) {
	t.Parallel()
	_, at := oneLoop(t, ", forwarded_from: [127.0.0.0/8]", localPool("a", backend(t, fieldsOf), ""), "{strip_prefix: /inner, pool: a}")
	for fields, want := range map[string]string{
		"Host: a":                             "Port=80 ",
		"Host: [::1]:81":                      "Port=81 ",
		"Host: a\r\nX-Forwarded-Proto: https": "Port=443 ",
		"Host: a:81\r\nX-Forwarded-Host: b:8": "Port=8 ",
		"Host: a:81\r\nX-Forwarded-Port: 9":   "Port=9 ",
		"Host: a\r\nX-Forwarded-Prefix: /out": "Prefix=/out,/inner ",
	} {
		if got := rawExchange(t, at, "GET /inner HTTP/1.1\r\nConnection: close\r\n"+fields+"\r\n\r\n"); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %s", fields, got, want)
		}
	}
}

func TestChunkedBodiesAreBuffered(t *testing.T) {
	t.Parallel()
	h := func(w http.ResponseWriter, r *http.Request) {
		n, err := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, r.ContentLength, n, err)
	}
	p, at := serveExample(t, "distributor-pools.md", "buffer_requests", "", backend(t, h))
	for _, protocol := range []int{0, 2} {
		c := &http.Client{Transport: &http.Transport{Protocols: protocolsOf(protocol), ExpectContinueTimeout: time.Hour}}
		defer c.CloseIdleConnections()
		for _, size := range []int64{1, 1 << 20} {
			r, _ := http.NewRequest("POST", "http://"+at, io.LimitReader(zeros{}, size))
			r.Header.Set("Expect", "100-continue")
			res, err := c.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			if got, want := read(t, res), fmt.Sprint(size, size, nil); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
	body := fmt.Sprintf("%x\r\n%s\r\n", maxBufferedBody+1, strings.Repeat("x", maxBufferedBody+1))
	got := rawExchange(t, at, "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"+body)
	if n := borrowedMemory(p); !strings.HasPrefix(got, "HTTP/1.1 413") || n > 0 {
		t.Errorf("got %.20q, and %d bytes remain", got, n)
	}
}

// The server gets the body of an upgrade request, even if it has switched before the end.
func TestUpgradeWithABody(t *testing.T) {
	t.Parallel()
	early := make(chan bool, 1)
	port := listen(t, func(c *net.TCPConn) {
		br := bufio.NewReader(c)
		r, err := http.ReadRequest(br)
		if err != nil {
			return
		}
		fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", r.Header.Get("Upgrade"))
		early <- true
		_, _ = io.Copy(c, io.MultiReader(r.Body, br))
	})
	_, at := oneLoop(t, "", localPool("a", port, ""), "{pool: a}")
	for _, row := range [][2]string{
		{"Content-Length: 2\r\n\r\n{", "}"},
		{"Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n1", "\r\n}\r\n0\r\n\r\n"},
	} {
		c := sendRaw(t, at, "POST / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n"+row[0])
		<-early
		_, _ = io.WriteString(c, row[1]+"raw")
		_ = c.CloseWrite()
		if b, _ := io.ReadAll(c); !containsAll(string(b), "HTTP/1.1 101", "Upgrade: tcp", "\r\n\r\n{}raw") {
			t.Errorf("%q: got %q", row, b)
		}
	}
}

func TestCompressionAgreesWithTheFinalHeader(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/identity" {
			w.Header().Set("Content-Encoding", "identity")
		}
		w.Header().Set("Vary", "Accept-Encoding")
		_, _ = io.WriteString(w, strings.Repeat("text ", 1000))
	})
	_, at := oneLoop(t, ", compression: true", localPool("a", port, ""), `
		{path: /packed, response_headers: {set: {Content-Encoding: br}}, pool: a}, {path: /best, compression: {level: best}, pool: a},
		{path: /vary, response_headers: {set: {Vary: Origin}}, pool: a}, {pool: a}`)
	for path, want := range map[string]string{
		"/identity": "[identity] [Accept-Encoding]",
		"/packed":   "[br] [Accept-Encoding]",
		"/vary":     "[zstd] [Origin Accept-Encoding]",
		"/best":     "[zstd] [Accept-Encoding]",
	} {
		res, _ := fetch(t, plainClient(t), "http://"+at+path, "Accept-Encoding: zstd")
		if got := fmt.Sprint(res.Header["Content-Encoding"], res.Header["Vary"]); got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func TestErrorPageKeepsAllChallenges(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["Www-Authenticate"] = []string{"Bearer", "Basic"}
		w.WriteHeader(http.StatusUnauthorized)
	})
	keys := fmt.Sprintf(", error_pages: {intercept: true, 401: %s/401.html}", pages(t, "401.html"))
	_, at := oneLoop(t, keys, localPool("a", port, ""), "{pool: a}")
	if res, body := fetch(t, plainClient(t), "http://"+at); fmt.Sprint(res.Header["Www-Authenticate"]) != "[Bearer Basic]" || body == "" {
		t.Errorf("got %v and %q", res.Header, body)
	}
}

func TestTLSBodyThatEndsWithoutCloseNotify(t *testing.T) {
	t.Parallel()
	cert := certificate(t)
	port := listen(t, func(c *net.TCPConn) {
		s := tls.Server(c, &tls.Config{Certificates: []tls.Certificate{cert}})
		if _, err := http.ReadRequest(bufio.NewReader(s)); err == nil {
			_, _ = io.WriteString(s, "HTTP/1.0 200 OK\r\n\r\nbody")
		}
	})
	_, at := oneLoop(t, "", localPool("a", port, ", protocol: https, tls: {verify: false}"), "{pool: a}")
	if _, got := fetch(t, plainClient(t), "http://"+at); got != "body" {
		t.Errorf("got %q", got)
	}
}

func TestRouteForConnectionsWithoutTLS(t *testing.T) {
	t.Parallel()
	port := listen(t, func(c *net.TCPConn) {
		line, _ := bufio.NewReader(c).ReadString('\n')
		_, _ = io.WriteString(c, "got "+line)
	})
	_, at := oneLoop(t, ", protocol: tls", localPool("tls", "1", "")+","+localPool("a", port, ""), "{pool: tls}, {without_tls: true, pool: a}")
	if got := rawExchange(t, at, "SSH-2.0\n"); got != "got SSH-2.0\n" {
		t.Errorf("got %q", got)
	}
}

func TestLocationWithTheDefaultPort(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, r.URL.RawQuery+"/a", http.StatusFound)
	})
	_, at := oneLoop(t, "", localPool("a", port, ""), "{path: /wiki, strip_prefix: /wiki, pool: a}")
	for origin, path := range map[string]string{"http://site:80": "/wiki/a", "https://site:443": "/wiki/a", "http://site:443": "/a"} {
		got := rawExchange(t, at, "GET /wiki?"+origin+" HTTP/1.1\r\nHost: site\r\nConnection: close\r\n\r\n")
		if !strings.Contains(got, "Location: "+origin+path+"\r\n") {
			t.Errorf("%s: got %q", origin, got)
		}
	}
}

func TestSignInReturnsToTheHostOfATrustedProxy(t *testing.T) {
	t.Parallel()
	auth := backend(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
	_, at := oneLoop(t, ", forwarded_from: [127.0.0.0/8]", localPool("a", auth, ""),
		`{pool: a, forward_auth: {pool: a, uri: /, sign_in: "/login?rd={url}"}}`)
	res, _ := fetch(t, plainClient(t), "http://"+at+"/", "X-Forwarded-Host: public.example")
	if got := res.Header.Get("Location"); !strings.Contains(got, "public.example") {
		t.Errorf("got %s", got)
	}
}

func TestSignInWithThePathOnly(t *testing.T) {
	t.Parallel()
	auth := backend(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
	_, at := oneLoop(t, "", localPool("a", auth, ""), `{pool: a, forward_auth: {pool: a, uri: /, sign_in: "/login?rd={uri}"}}`)
	res, _ := fetch(t, plainClient(t), "http://"+at+"/a?b&c")
	if got := res.Header.Get("Location"); got != "/login?rd=%2Fa%3Fb%26c" {
		t.Errorf("got %s", got)
	}
}
