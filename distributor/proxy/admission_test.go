package proxy

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// users writes an htpasswd file. The password of alice is "wonderland" (bcrypt), and the password of bob is "builder" ({SHA}).
func users(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "htpasswd")
	filetest.Replace(t, path, "alice:$2y$05$IKp1a1jThYuHpU6pRmoJh.Hu2n4y8brqxsERp9/24..6L.1HY9KCe\nbob:{SHA}9SMYoF5RilWWASry7TjeaKwmpGg=\n")
	return path
}

// underscored is a variant of Remote-User that servers with CGI variables cannot distinguish.
var underscored = "Remote_user"

// reflectFields is a handler that responds with the received header fields and the length of the body.
func reflectFields(w http.ResponseWriter, r *http.Request) {
	n, _ := io.Copy(io.Discard, r.Body)
	w.Header().Set("X-Body", fmt.Sprint(n))
	w.Header().Set("X-Auth", fmt.Sprint(r.Header["Remote-User"], r.Header["Remote-Groups"], r.Header[underscored], r.Header["X-Name"]))
}

// post sends a body. A client without valid credentials must get the response before it has sent the whole body.
func post(t *testing.T, c *http.Client, url string, size int, edit func(*http.Request)) *http.Response {
	t.Helper()
	r, err := http.NewRequest("POST", url, bytes.NewReader(make([]byte, size)))
	if err != nil {
		t.Fatal(err)
	}
	if edit != nil {
		edit(r)
	}
	res, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	io.Copy(io.Discard, res.Body)
	return res
}

func TestBasicAuth(t *testing.T) {
	t.Parallel()
	eachProtocol(t, ", basic_auth: {users_file: "+users(t)+", realm: staff}", "", `{path: /h1/open, basic_auth: false, pool: h1},
		{path: /h1, pool: h1, request_headers: {set: {X-Name: "{user}"}}}, {pool: h2, request_headers: {set: {X-Name: "{user}"}}}`, reflectFields, func(t *testing.T, c *http.Client, url string) {
		for _, x := range []struct {
			user, password string
			status         int
		}{{"", "", 401}, {"alice", "wrong", 401}, {"eve", "wonderland", 401}, {"alice", "wonderland", 200}, {"bob", "builder", 200}} {
			for _, size := range []int{0, 10, 300_000} {
				if x.status != 200 && size > 10 {
					continue // the client may notice the closed connection before the response
				}
				res := post(t, c, url, size, func(r *http.Request) {
					if x.user != "" {
						r.SetBasicAuth(x.user, x.password)
					}
				})
				h := res.Header
				if res.StatusCode != x.status || x.status == 401 && h.Get("WWW-Authenticate") != `Basic realm="staff", charset="UTF-8"` ||
					x.status == 200 && (h.Get("X-Body") != fmt.Sprint(size) || h.Get("X-Auth") != "[] [] [] ["+x.user+"]") {
					t.Errorf("%s with %q and %d bytes: got %s, %v", x.user, x.password, size, res.Status, h)
				}
			}
		}
		if res := post(t, c, url[:strings.LastIndexByte(url, '/')]+"/h1/open", 0, nil); res.StatusCode != 200 {
			t.Errorf("a route without authentication: got %s", res.Status)
		}
	})
}

func TestUsersInTheConfiguration(t *testing.T) {
	list := "['" + strings.Join(strings.Fields(filetest.Read(t, users(t))), "', '") + "']"
	_, at := serve(t, "{distributor: {threads: 1, socket: ''}, listeners: [{address: 127.0.0.1, port: PORT, basic_auth: {users: "+list+"}}], pools: [], routes: [{path: /open, basic_auth: false, answer: 204}, {answer: 200}]}")
	for _, x := range []struct {
		path, user, password string
		status               int
	}{{"/", "bob", "builder", 200}, {"/", "alice", "wonderland", 200}, {"/", "bob", "wonderland", 401}, {"/", "", "", 401}, {"/open", "", "", 204}} {
		if got := post(t, http.DefaultClient, "http://"+at+x.path, 0, func(r *http.Request) { r.SetBasicAuth(x.user, x.password) }).StatusCode; got != x.status {
			t.Errorf("%s as %q: got %d, want %d", x.path, x.user, got, x.status)
		}
	}
	f, err := distconf.Parse("f", []byte("{listeners: [{address: 127.0.0.1, port: 80}], pools: [], routes: [{basic_auth: {users: '"+"a:$2y$05$short'}, answer: 200}]}"))
	if err != nil {
		t.Fatal(err)
	}
	if err := Check(f); err == nil || !strings.Contains(err.Error(), `basic_auth: users: line 1 ("a"): unknown password hash`) {
		t.Errorf("an invalid hash: got %v", err)
	}
}

func TestChangedUsersFileIsReloaded(t *testing.T) {
	path := users(t)
	p, at := serve(t, "{distributor: {threads: 1, socket: ''}, listeners: [{address: 127.0.0.1, port: PORT}], pools: [], routes: [{basic_auth: "+path+", answer: 200}]}")
	get := func(user, password string) int {
		return post(t, http.DefaultClient, "http://"+at, 0, func(r *http.Request) { r.SetBasicAuth(user, password) }).StatusCode
	}
	if got := get("bob", "builder"); got != 200 {
		t.Errorf("got %d", got)
	}
	b := filetest.Read(t, path)
	filetest.Replace(t, path, "bob:locked\n"+b)
	p.ReadChangedFiles()
	if bob, alice := get("bob", "builder"), get("alice", "wonderland"); bob != 401 || alice != 200 {
		t.Errorf("with an invalid line: bob got %d, alice %d", bob, alice)
	}
	if warnings, _ := p.FileWarnings(time.Now()); len(warnings) != 1 || !strings.Contains(warnings[0], "line 1") {
		t.Errorf("the warnings are %q", warnings)
	}
	if err := Check(p.current().file); err != nil {
		t.Errorf("a distributor could not start: %v", err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{200, 401} { // an editor may be replacing it
		p.ReadChangedFiles()
		if got := get("alice", "wonderland"); got != want {
			t.Errorf("without the file: got %d, want %d", got, want)
		}
	}
	filetest.Replace(t, path, strings.ReplaceAll(b, "bob:", "eve:"))
	p.ReadChangedFiles()
	if bob, eve := get("bob", "builder"), get("eve", "builder"); bob != 401 || eve != 200 {
		t.Errorf("after a change: bob got %d, eve %d", bob, eve)
	}
}

// The authentication service decides by the data of the request, and clients cannot forge the fields that it returns for the server.
func TestForwardAuth(t *testing.T) {
	t.Parallel()
	auth := func(w http.ResponseWriter, r *http.Request) {
		h := r.Header
		got := fmt.Sprint(r.Method, r.RequestURI, r.ContentLength, h["X-Forwarded-Method"], h["X-Forwarded-Uri"], h["X-Forwarded-Proto"], h["X-Forwarded-Host"], h["X-Forwarded-For"], h["If-None-Match"])
		w.Header().Add("Set-Cookie", "a=1")
		w.Header().Add("Set-Cookie", "b=2")
		switch cookie := h.Get("Cookie"); {
		case !strings.HasPrefix(got, "GET/verify?x=1") || !strings.HasSuffix(got, "[POST] [/h1/a?b=%20c] [https] [shop.example] [127.0.0.1] []") && !strings.HasSuffix(got, "[POST] [/h2/a?b=%20c] [https] [shop.example] [127.0.0.1] []"):
			http.Error(w, got, 500)
		case cookie == "session=good":
			w.Header().Add("Remote-User", "alice")
			w.Header().Add("Remote-Groups", "a")
			w.Header().Add("Remote-Groups", "b")
			w.Write(make([]byte, 100_000))
		case cookie == "session=bare":
			w.WriteHeader(204)
		case cookie == "session=large":
			w.Write(make([]byte, 2<<20))
		case cookie == "session=cut":
			w.Header().Set("Content-Length", "9")
			w.Write([]byte("x"))
		case cookie == "session=old":
			w.WriteHeader(http.StatusUnauthorized)
		case cookie == "session=banned":
			http.Error(w, "banned", http.StatusForbidden)
		default:
			http.Redirect(w, r, "https://login.example/?rd=x", http.StatusFound)
		}
	}
	for _, pool := range []string{"{name: auth, port: " + backend(t, auth) + ", real_servers: [127.0.0.1]}", "{name: auth, protocol: h2c, port: " + h2cBackend(t, auth) + ", real_servers: [127.0.0.1]}"} {
		cert, key := certificateFiles(t)
		_, at := serve(t, fmt.Sprintf(`{distributor: {threads: 2, socket: ''}, timeouts: {drain: 2s},
			listeners: [{address: 127.0.0.1, port: PORT, protocol: https, certificates: [{cert: %s, key: %s}]}],
			pools: [{name: h1, port: %s, real_servers: [127.0.0.1]}, {name: h2, protocol: h2c, port: %s, real_servers: [127.0.0.1]}, %s, {name: none, port: %s, real_servers: [127.0.0.1]}],
			routes: [{path: /none, forward_auth: {pool: none, uri: /}, pool: h1},
				{path: /h1, pool: h1, forward_auth: &a {pool: auth, uri: "/verify?x=1", copy_headers: [Remote-User, Remote-Groups, Remote-User>X-Name], copy_cookies: true, sign_in: "https://login.example/?to={url}&x"}}, {pool: h2, forward_auth: *a}]}`,
			cert, key, backend(t, reflectFields), h2cBackend(t, reflectFields), pool, free(t)))
		over2 := http2Client(t)
		over1 := &http.Client{Transport: &http.Transport{TLSClientConfig: over2.Transport.(*http.Transport).TLSClientConfig}}
		t.Cleanup(over1.CloseIdleConnections)
		for _, c := range []*http.Client{over1, over2} {
			c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
			for _, path := range []string{"/h1/a", "/h2/a"} {
				for _, x := range []struct {
					session string
					status  int
					want    string
				}{
					{"good", 200, "[alice] [a b] [] [alice]"}, {"bare", 200, "[] [] [] []"}, {"banned", 403, ""}, {"", 302, "https://login.example/?rd=x"},
					{"old", 302, "https://login.example/?to=https%3A%2F%2Fshop.example" + strings.ReplaceAll(path, "/", "%2F") + "%3Fb%3D%2520c&x"}, {"large", 502, ""}, {"cut", 502, ""}, {"good", 200, "[alice] [a b] [] [alice]"},
				} {
					size := 10
					if x.status == 200 {
						size = 200_000
					}
					res := post(t, c, "https://"+at+path+"?b=%20c", size, func(r *http.Request) {
						r.Host = "shop.example"
						r.Header = http.Header{"Cookie": {"session=" + x.session}, "Remote-User": {"root"}, underscored: {"root"}, "REMOTE_GROUPS": {"root"}, "X-Name": {"root"}, "X-Forwarded-Uri": {"/public"}, "If-None-Match": {"x"}}
					})
					h := res.Header
					if res.StatusCode != x.status || h.Get("X-Auth")+h.Get("Location") != x.want || x.status == 200 && h.Get("X-Body") != fmt.Sprint(size) ||
						x.status != 502 && len(h["Set-Cookie"]) != 2 {
						t.Errorf("%s over %s, session %q: got %s, %v", path, res.Proto, x.session, res.Status, h)
					}
				}
			}
			if res := post(t, c, "https://"+at+"/none", 0, nil); res.StatusCode != 502 {
				t.Errorf("without a service: got %s", res.Status)
			}
		}
	}
}

// grpcServer serves the gRPC health service without TLS, and returns its port.
func grpcServer(t *testing.T) string {
	t.Helper()
	ln := nettest.Listen(t, "tcp", "127.0.0.1:0")
	s := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	go s.Serve(ln)
	t.Cleanup(s.Stop)
	port := nettest.Port(ln)
	return port
}

// callGRPC makes a gRPC call through an https listener, and returns its status.
func callGRPC(t *testing.T, at string, fields ...string) *status.Status {
	t.Helper()
	conn, err := grpc.NewClient(at, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = grpc_health_v1.NewHealthClient(conn).Check(metadata.AppendToOutgoingContext(t.Context(), fields...), &grpc_health_v1.HealthCheckRequest{})
	if err == context.DeadlineExceeded {
		t.Fatal(err)
	}
	return status.Convert(err)
}

func TestAuthenticationOfGRPC(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	login := backend(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.Header.Get("X-Token") {
		case "good":
		case "banned":
			w.WriteHeader(http.StatusForbidden)
		default:
			http.Redirect(w, r, "/login", http.StatusFound)
		}
	})
	_, at := serve(t, fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 2s},
		listeners: [{address: 127.0.0.1, port: PORT, protocol: https, certificates: [{cert: %s, key: %s}]}],
		pools: [{name: app, protocol: h2c, port: %s, real_servers: [127.0.0.1]}, {name: login, port: %s, real_servers: [127.0.0.1]}],
		routes: [{header: x-token, pool: app, forward_auth: {pool: login, uri: /, sign_in: /in}}, {pool: app, basic_auth: %s}]}`,
		cert, key, grpcServer(t), login, users(t)))
	for _, x := range []struct {
		fields []string
		want   codes.Code
	}{
		{nil, codes.Unauthenticated}, {[]string{"authorization", "Basic Ym9iOmJ1aWxkZXI="}, codes.OK},
		{[]string{"x-token", "bad"}, codes.Unauthenticated}, {[]string{"x-token", "good"}, codes.OK},
		{[]string{"x-token", "banned"}, codes.PermissionDenied},
	} {
		if got := callGRPC(t, at, x.fields...); got.Code() != x.want {
			t.Errorf("%v: got %v", x.fields, got)
		}
	}
}

// A reload during an authentication check affects neither the request nor its connection.
func TestReloadDuringAuthentication(t *testing.T) {
	asked, allowed := make(chan bool, 1), make(chan bool)
	auth := backend(t, func(http.ResponseWriter, *http.Request) {
		asked <- true
		<-allowed
	})
	file := fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 2s}, listeners: [{address: 127.0.0.1, port: PORT}],
		pools: [{name: app, port: %s, real_servers: [127.0.0.1]}, {name: auth, port: %s, real_servers: [127.0.0.1]}],
		routes: [{path: /new, answer: 404}, {path: /, pool: app, forward_auth: {pool: auth, uri: /}}]}`, backend(t, reflectFields), auth)
	p, at := serve(t, file)
	_, port, _ := net.SplitHostPort(at)
	for _, without := range []string{"{path: /new, answer: 404}, ", ", forward_auth: {pool: auth, uri: /}"} {
		done := make(chan *http.Response, 1)
		go func() { done <- post(t, http.DefaultClient, "http://"+at, 500_000, nil) }()
		<-asked
		if err := p.Reload(parse(t, strings.ReplaceAll(strings.Replace(file, without, "", 1), "PORT", port))); err != nil {
			t.Fatal(err)
		}
		allowed <- true
		if res := <-done; res.StatusCode != 200 || res.Header.Get("X-Body") != "500000" {
			t.Errorf("got %s, %v", res.Status, res.Header)
		}
	}
}

// All policy settings also work in the specification of a cluster.
func TestPoliciesOfAReplicatedSpecification(t *testing.T) {
	own, err := distconf.Parse(filepath.Join(t.TempDir(), "distributor.yaml"), []byte("distributor: {threads: 1, socket: ''}\ncluster: {name: l1, address: 10.0.0.41, key_file: k, voters: [{name: d1, address: 10.0.0.5}]}"))
	if err != nil {
		t.Fatal(err)
	}
	port := free(t)
	dir := filepath.Dir(users(t))
	filetest.Replace(t, filepath.Join(dir, "401.html"), "Please log in.\n")
	shared, err := distconf.ParseShared(filepath.Join(dir, "distributor.yaml"), fmt.Appendf(nil, `{vips: [10.0.0.100], services: [],
		listeners: [{address: 127.0.0.1, port: %s, basic_auth: htpasswd, max_connections_per_client: 10, max_body_size: 1k,
			error_pages: {401: 401.html}}],
		pools: [{name: app, port: %[2]s, real_servers: [127.0.0.1]}, {name: auth, port: %[2]s, real_servers: [127.0.0.1]}],
		routes: [{pool: app, rate_limit: 4/h, forward_auth: {pool: auth, uri: /}}]}`, port, backend(t, reflectFields)))
	if err != nil {
		t.Fatal(err)
	}
	p, err := New(own.With(shared), nil, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	runtest.Start(t, p.Run)
	for i, want := range []int{200, 401, 413, 200, 200, 429} {
		if res := post(t, http.DefaultClient, "http://127.0.0.1:"+port, map[int]int{413: 1025}[want], func(r *http.Request) {
			if r.Close = true; want != 401 {
				r.SetBasicAuth("bob", "builder")
			}
		}); res.StatusCode != want {
			t.Errorf("request %d: got %s, want %d", i, res.Status, want)
		}
	}
}

func TestResponseOfADenial(t *testing.T) {
	t.Parallel()
	auth := backend(t, func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		_, _ = io.WriteString(c, "HTTP/1.1 403 Forbidden\r\nContent-Length: 2\r\nDate: yesterday\r\nTrailer: X-Sum\r\nX-Reason: a\r\n"+
			"Connection: close, X-Hop\r\nX-Hop: a\r\n\r\nno")
	})
	_, at := oneLoop(t, ", forward_auth: {pool: auth, uri: /}", localPool("auth", auth, ""),
		"{path: /open, forward_auth: false, answer: 204}, {answer: 200}")
	got := rawExchange(t, at, "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
	for text, want := range map[string]int{" 403 ": 1, "X-Reason": 1, "Content-Length": 1, "Date": 1, "Trailer": 0, "X-Hop": 0} {
		if strings.Count(got, text) != want {
			t.Errorf("want %q %d times in %q", text, want, got)
		}
	}
	if res, _ := fetch(t, plainClient(t), "http://"+at+"/open"); res.StatusCode != 204 {
		t.Errorf("a route without authentication: got %s", res.Status)
	}
}
