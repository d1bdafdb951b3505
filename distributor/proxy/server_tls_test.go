package proxy

import (
	"bufio"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// tlsBackend starts an HTTPS server with the handler h. It returns its port and a file with its certificate for example.com.
func tlsBackend(t *testing.T, h http.HandlerFunc) (port, ca string) {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	s.EnableHTTP2 = true
	s.StartTLS()
	t.Cleanup(s.Close)
	ca = filepath.Join(t.TempDir(), "ca.pem")
	filetest.Write(t, ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	port = nettest.Port(s.Listener)
	return port, ca
}

func TestServersWithTLS(t *testing.T) {
	port, ca := tlsBackend(t, func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		w.Header().Set("X-Seen", r.Proto)
		w.Write(b)
	})
	_, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
listeners: [{address: 127.0.0.1, port: PORT}]
pools:
  - {name: one, port: %[1]s, real_servers: [127.0.0.1], max_fails: 0, protocol: https, tls: {server_name: example.com, ca: %[2]s}}
  - {name: two, port: %[1]s, real_servers: [127.0.0.1], max_fails: 0, protocol: h2, tls: {server_name: example.com, ca: %[2]s}}
  - {name: other, port: %[1]s, real_servers: [127.0.0.1], max_fails: 0, protocol: https, tls: {server_name: other.example, ca: %[2]s}}
  - {name: unknown, port: %[1]s, real_servers: [127.0.0.1], max_fails: 0, protocol: h2, tls: {server_name: example.com}}
  - {name: any, port: %[1]s, real_servers: [127.0.0.1], max_fails: 0, protocol: h2, tls: {verify: false}}
routes: [{path: /one, pool: one}, {path: /two, pool: two}, {path: /other, pool: other}, {path: /unknown, pool: unknown}, {path: /any, pool: any}]
`, port, ca))
	client := &http.Client{Timeout: 20 * time.Second}
	defer client.CloseIdleConnections()
	for _, size := range []int{10, 300_000} {
		body := strings.Repeat("x", size)
		for _, row := range []struct {
			path, seen string
			status     int
		}{
			{"/one", "HTTP/1.1", 200}, {"/one", "HTTP/1.1", 200}, {"/two", "HTTP/2.0", 200}, {"/two", "HTTP/2.0", 200},
			{"/other", "", 502}, {"/unknown", "", 502}, {"/any", "HTTP/2.0", 200},
		} {
			res, err := client.Post("http://"+at+row.path, "text/plain", strings.NewReader(body))
			if err != nil {
				t.Fatalf("%s, %d bytes: %v", row.path, size, err)
			}
			got, err := io.ReadAll(res.Body)
			res.Body.Close()
			if res.StatusCode != row.status || res.Header.Get("X-Seen") != row.seen || row.status == 200 && string(got) != body {
				t.Errorf("%s, %d bytes: got %s, %q, %d bytes, %v", row.path, size, res.Status, res.Header.Get("X-Seen"), len(got), err)
			}
		}
	}
}

// The header of the PROXY protocol is sent before the TLS handshake.
func TestProxyProtocolToServersWithTLS(t *testing.T) {
	cert := certificate(t)
	port := listen(t, func(raw *net.TCPConn) {
		line := ""
		for b := make([]byte, 1); !strings.HasSuffix(line, "\n"); line += string(b) {
			if _, err := raw.Read(b); err != nil {
				return
			}
		}
		c := tls.Server(raw, &tls.Config{Certificates: []tls.Certificate{cert}})
		if _, err := http.ReadRequest(bufio.NewReader(c)); err != nil {
			t.Error(err)
		}
		fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(line), line)
		c.Close()
	})
	_, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: a, port: %s, send_proxy: v1, protocol: https, tls: {verify: false}, real_servers: [127.0.0.1]}]
routes: [{pool: a}]
`, port))
	res, err := http.Get("http://" + at)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if got, err := io.ReadAll(res.Body); !strings.HasPrefix(string(got), "PROXY TCP4 127.0.0.1 127.0.0.1 ") {
		t.Errorf("got %q, %v", got, err)
	}
}
