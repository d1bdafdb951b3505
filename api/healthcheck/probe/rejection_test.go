package probe

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
)

func TestRejections(t *testing.T) {
	const full = "\x1d\x00\x00\x02\xff\x10\x04#08004Too many connections"
	for _, tc := range []struct {
		name, check, sends string
		closes, rejects    bool
		reason             string
	}{
		{"closed at once", "tcp, expect: x", "", true, true, "closed"},
		{"closed before HTTP", "http", "", true, true, "closed"},
		{"closed before TLS", "tls, verify: false", "", true, true, "closed"},
		{"closed before gRPC", "grpc", "", true, true, "closed"},
		{"closed before DNS", "dns", "", true, true, "closed"},
		{"busy mail server", "smtp", "421 busy\r\n", true, true, "421 busy"},
		{"error without a close", "tcp, expect: '^220 '", "554 busy\r\n", false, true, "554 busy"},
		{"error without a line end", "tcp, expect: ^SSH-", "busy", false, true, "busy"},
		{"binary greeting", "tcp, expect: _password", full, true, true, "received '#08004Too many connections'"},
		{"wrong answer", "tcp, send: PING, expect: PONG", "-ERR\r\n", true, false, "-ERR"},
		{"rejected EHLO", "smtp", "220 hello\r\n550 no\r\n", true, false, "550 no"},
		{"status", "http", "HTTP/1.0 503 No\r\n\r\n", true, false, "503"},
		{"postscreen", "smtp", "220-wait\r\n", false, false, "no complete greeting"},
		{"postscreen in steps", "tcp, expect: '(?m)^220 '", "220-wait\r\n", false, false, "no complete greeting"},
		{"half a greeting", "tcp, expect: ^SSH-", "SS", false, false, "no complete greeting"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			addr := serve(t, func(c net.Conn) {
				_, _ = io.WriteString(c, tc.sends)
				if tc.closes {
					_ = c.(*net.TCPConn).CloseWrite()
				}
				_, _ = io.Copy(io.Discard, c)
			})
			c := check(t, "{path: rip, type: "+tc.check+"}")
			ctx, cancel := context.WithTimeout(t.Context(), c.Timeout)
			defer cancel()
			_, err := new(Prober).Probe(ctx, healthcheck.Target{Check: c, Place: spec.Place{To: netip.MustParseAddrPort(addr)}}, 0)
			_, rejects := errors.AsType[*healthcheck.RejectedError](err)
			if err == nil || rejects != tc.rejects || !strings.Contains(err.Error(), tc.reason) {
				t.Errorf("rejected %v: %v", rejects, err)
			}
		})
	}
}

func TestBackslashInDatagram(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	for keys, want := range map[string]bool{`send: '\x23'`: true, `steps: [{send: '\x23'}]`: false} {
		got := ask(t, "{type: udp, path: rip, timeout: 20ms, "+keys+"}", server.LocalAddr().String())
		if strings.Contains(got, "backslash") != want {
			t.Errorf("%s: %s", keys, got)
		}
	}
}
