package proxy

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/distributor/accesslog"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// logged has the fields of an access log line that the tests check.
type logged struct {
	Target   string
	Route    string
	Received int64 `json:"received_bytes"`
	Sent     int64 `json:"sent_bytes"`
}

// serveLogged is like serve, with an access log. next returns the next line.
func serveLogged(t *testing.T, file string) (at string, next func() logged) {
	t.Helper()
	path, port := filepath.Join(t.TempDir(), "access.json"), free(t)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	p, err := New(parse(t, strings.NewReplacer("PORT", port, "LOG", path).Replace(file)), nil, log)
	if err != nil {
		t.Fatal(err)
	}
	lines := accesslog.New(log)
	p.Log(lines)
	runtest.Start(t, lines.Run)
	lines.Open(path)
	runtest.Start(t, p.Run)
	var seen int
	return "127.0.0.1:" + port, func() logged {
		t.Helper()
		for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
			p.FlushLog(false)
			content, _ := os.ReadFile(path)
			rest := content[seen:]
			end := bytes.IndexByte(rest, '\n')
			if end < 0 {
				continue
			}
			seen += end + 1
			var l logged
			if err := json.Unmarshal(rest[:end], &l); err != nil {
				t.Fatal(err)
			}
			return l
		}
		t.Fatal("no line in the access log")
		return logged{}
	}
}

func TestAccessLogCountsBytes(t *testing.T) {
	app := func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			return
		}
		n, _ := strconv.Atoi(r.URL.Query().Get("size"))
		if r.URL.Query().Has("sized") {
			w.Header().Set("Content-Length", strconv.Itoa(n))
		}
		w.Write(make([]byte, n))
	}
	cert, key := certificateFiles(t)
	tls, next := serveLogged(t, "distributor: {threads: 1, socket: '', access_log: LOG}\ntimeouts: {drain: 2s}\n"+
		"listeners: [{address: 127.0.0.1, port: PORT, protocol: https, certificates: [{cert: "+cert+", key: "+key+"}]}]\n"+
		"pools: [{name: a, port: "+backend(t, app)+", real_servers: [127.0.0.1]}, {name: h, protocol: h2c, port: "+h2cBackend(t, app)+", real_servers: [127.0.0.1]}]\n"+
		"routes: [{path: /h2c, pool: h}, {path: /none, answer: {status: 200, body: four}}, {pool: a}]")
	plain, nextPlain := serveLogged(t, "distributor: {threads: 1, socket: '', access_log: LOG}\ntimeouts: {drain: 2s}\n"+
		"listeners: [{address: 127.0.0.1, port: PORT}]\npools: [{name: a, port: "+backend(t, app)+", real_servers: [127.0.0.1]}]\nroutes: [{pool: a}]")
	over2 := http2Client(t)
	for _, row := range []struct {
		path     string
		up, down int64
	}{
		{"/?size=100000&sized", 0, 100000}, {"/?size=3000000&sized", 3000000, 3000000}, {"/?size=3000000", 5, 3000000}, {"/?size=0", 0, 0},
		{"/h2c?size=300000&sized", 300000, 300000}, {"/h2c?size=300000", 0, 300000}, {"/none", 0, 4},
	} {
		for _, via := range []struct {
			client *http.Client
			url    string
			next   func() logged
		}{{http.DefaultClient, "http://" + plain, nextPlain}, {over2, "https://" + tls, next}} {
			if via.client == http.DefaultClient && !strings.HasPrefix(row.path, "/?") {
				continue
			}
			for _, chunked := range []bool{false, true} {
				var body io.Reader = bytes.NewReader(make([]byte, row.up))
				if chunked {
					body = io.MultiReader(body)
				}
				res, err := via.client.Post(via.url+row.path, "", body)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := io.Copy(io.Discard, res.Body); err != nil {
					t.Fatal(err)
				}
				res.Body.Close()
				if got := via.next(); got.Received != row.up || got.Sent != row.down {
					t.Errorf("%s%s, chunked %v: got %+v, want %d and %d", via.url, row.path, chunked, got, row.up, row.down)
				}
			}
		}
	}
}

func TestAccessLogOmitsRoutes(t *testing.T) {
	t.Parallel()
	port := backend(t, func(http.ResponseWriter, *http.Request) {})
	at, next := serveLogged(t, `
distributor: {threads: 1, socket: '', access_log: LOG}
timeouts: {drain: 2s}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: a, port: `+port+`, real_servers: [127.0.0.1]}]
routes:
  - {path: /pool, pool: a, access_log: false}
  - {path: /answer, answer: 204, access_log: false}
  - {path: /refused, pool: a, max_body_size: 1, access_log: false}
  - {path: /logged, pool: a, access_log: true}`)
	post := func(t *testing.T, path string, status int) {
		res, err := http.Post("http://"+at+path, "", strings.NewReader("body"))
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if res.StatusCode != status {
			t.Fatalf("%s: got %s, want %d", path, res.Status, status)
		}
	}
	for name, status := range map[string]int{"pool": 200, "answer": 204, "refused": 413} {
		t.Run(name, func(t *testing.T) {
			post(t, "/"+name, status)
			for path, status := range map[string]int{"/logged": 200, "/without-route": 404} {
				post(t, path, status)
				if got := next(); got.Target != path {
					t.Errorf("the next line is for %s, want %s", got.Target, path)
				}
			}
		})
	}
}

func TestAccessLogOmitsRoutesOfConnections(t *testing.T) {
	t.Parallel()
	port := listen(t, func(c *net.TCPConn) { _ = c.Close() })
	at, next := serveLogged(t, `
distributor: {threads: 1, socket: '', access_log: LOG}
timeouts: {drain: 2s}
listeners: [{address: 127.0.0.1, port: PORT, protocol: tcp}]
pools: [{name: a, port: `+port+`, real_servers: [127.0.0.1]}]
routes: [{name: monitor, client: 127.0.0.2, pool: a, access_log: false}, {name: others, pool: a}]`)
	for _, from := range []string{"127.0.0.2", "127.0.0.1"} {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		c, err := dialer.DialContext(t.Context(), "tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.Copy(io.Discard, c)
		if err := errors.Join(err, c.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if got := next(); got.Route != "others" {
		t.Errorf("the first line is for the route %s, want others", got.Route)
	}
}

func TestAccessLogCountsBytesOfConnections(t *testing.T) {
	t.Parallel()
	port := listen(t, func(c *net.TCPConn) {
		if n, _ := io.Copy(io.Discard, c); n > 0 {
			c.Write(make([]byte, 2*n))
		}
		c.Close()
	})
	at, next := serveLogged(t, fmt.Sprintf("distributor: {threads: 1, socket: '', access_log: LOG}\ntimeouts: {drain: 2s}\n"+
		"listeners: [{address: 127.0.0.1, port: PORT, protocol: tcp}]\npools: [{name: a, port: %s, real_servers: [127.0.0.1]}]\nroutes: [{pool: a}]", port))
	for _, size := range []int64{5, 4 << 20} {
		c := nettest.Dial(t, at)
		c.Write(make([]byte, size))
		c.CloseWrite()
		if n, err := io.Copy(io.Discard, c); n != 2*size || err != nil {
			t.Errorf("got %d bytes and %v", n, err)
		}
		c.Close()
		if got := next(); got.Received != size || got.Sent != 2*size {
			t.Errorf("got %+v, want %d and %d", got, size, 2*size)
		}
	}
}
