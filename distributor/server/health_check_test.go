package server

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/distributor/proxyproto"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// Health checks of pools support the same types as checks of services, with the configured source address and port.
func TestChecksOfPools(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from, _, _ := net.SplitHostPort(r.RemoteAddr)
		fmt.Fprint(w, r.Header.Get("X-Check"), " from ", from)
	}))
	t.Cleanup(plain.Close)
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(secure.Close)
	mail := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) { io.WriteString(c, "421 closing\r\n") })
	port := func(l net.Listener) string { p := nettest.Port(l); return p }
	for _, tc := range []struct{ check, want string }{
		{`{type: http, headers: ["X-Check: yes"], body: "^yes from 127.0.0.1$"}`, ""},
		{`{type: http, bind: 127.0.0.9, body: "from 127.0.0.9"}`, ""},
		{`{type: http, status: 204}`, "status 200, expected 204"},
		{`{type: tls, verify: false, port: ` + port(secure.Listener) + `}`, ""},
		{`{type: https, verify: false, port: ` + port(secure.Listener) + `}`, "status 404, expected 200-399"},
		{`{type: smtp, port: ` + port(mail) + `}`, "421 closing, expected 220"},
	} {
		f, err := distconf.Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: a}]\n"+
			"pools: [{name: a, port: "+port(plain.Listener)+", real_servers: [127.0.0.1], checks: "+tc.check+"}]"))
		if err != nil {
			t.Fatalf("%s: %v", tc.check, err)
		}
		p := &f.Pools[0]
		c, at := &p.Checks[0], p.Servers[0].Address
		if c.Port != 0 {
			at = netip.AddrPortFrom(at.Addr(), c.Port)
		}
		ctx, cancel := context.WithTimeout(t.Context(), c.Timeout*10)
		got := strings.TrimSuffix(fmt.Sprint(probe(ctx, at, c)), "<nil>")
		cancel()
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.check, got, tc.want)
		}
	}
}

// acceptChecks listens at an address, and responds to requests after a PROXY protocol header with valid addresses. Both have at least some bytes.
func acceptChecks(t *testing.T, network, address string, least int, valid func(c net.Conn, from, to netip.AddrPort) bool) net.Listener {
	t.Helper()
	ln := nettest.Serve(t, network, address, func(c net.Conn) {
		b := make([]byte, 4<<10)
		n, _ := io.ReadAtLeast(c, b, least)
		if from, to, size, err := proxyproto.Parse(b[:n]); err == nil && valid(c, from, to) && bytes.HasPrefix(b[size:n], []byte("GET / ")) {
			io.WriteString(c, "HTTP/1.1 204 No Content\r\n\r\n")
		}
	})
	return ln
}

// With send_proxy, health checks send a PROXY protocol header like requests, unless they have their own port.
func TestChecksSpeakTheProxyProtocol(t *testing.T) {
	ln := acceptChecks(t, "tcp", "127.0.0.1:0", 60, func(c net.Conn, from, to netip.AddrPort) bool {
		return from.String() == c.RemoteAddr().String() && to.String() == c.LocalAddr().String()
	})
	port := nettest.Port(ln)
	for _, tc := range []struct {
		pool string
		up   bool
	}{
		{"send_proxy: v1, checks: [http]", true},
		{"send_proxy: v2, checks: [http]", true},
		{"checks: [http]", false},
		{"send_proxy: v1, checks: [{type: http, port: " + port + "}]", false},
	} {
		f, err := distconf.Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: a}]\npools: [{name: a, port: "+port+", real_servers: [127.0.0.1], "+tc.pool+"}]"))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		if err := probe(ctx, f.Pools[0].Servers[0].Address, &f.Pools[0].Checks[0]); (err == nil) != tc.up {
			t.Errorf("%s: got %v, want up: %v", tc.pool, err, tc.up)
		}
		cancel()
	}
}

func TestChecksOfUnixSockets(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	nettest.ServeHTTP(t, path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "from ", r.Host) }))
	for _, tc := range []struct{ path, check, want string }{
		{path, "tcp", ""},
		{path, "{type: http, body: ^from localhost$}", ""},
		{path, "{type: http, host: app.example.com, body: ^from app.example.com$}", ""},
		{path, "{type: http, status: 204}", "status 200, expected 204"},
		{path, "{type: tls, verify: false}", "tls: first record does not look like a TLS handshake"},
		{path, "grpc", `gRPC status "" `},
		{"/run/none.sock", "http", "no such file or directory"},
	} {
		f, err := distconf.Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: a}]\n"+
			"pools: [{name: a, real_servers: ["+tc.path+"], checks: "+tc.check+"}]"))
		if err != nil {
			t.Fatalf("%s: %v", tc.check, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		c := f.Pools[0].Checks[0]
		c.Socket = f.Pools[0].Servers[0].Socket
		got := strings.TrimSuffix(fmt.Sprint(probe(ctx, netip.AddrPort{}, &c)), "<nil>")
		cancel()
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.check, got, tc.want)
		}
	}
}

// Checks of a pool with send_proxy begin with the header for connections of the proxy itself.
func TestChecksOfUnixSocketsSpeakTheProxyProtocol(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	acceptChecks(t, "unix", path, 40, func(_ net.Conn, from, _ netip.AddrPort) bool { return !from.IsValid() })
	for _, version := range []string{"v1", "v2"} {
		f, err := distconf.Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: a}]\n"+
			"pools: [{name: a, real_servers: ["+path+"], send_proxy: "+version+", checks: http}]"))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		c := f.Pools[0].Checks[0]
		c.Socket = path
		if err := probe(ctx, netip.AddrPort{}, &c); err != nil {
			t.Errorf("%s: %v", version, err)
		}
		cancel()
	}
}
