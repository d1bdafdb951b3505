package probe

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// say returns the address of a server that sends a text, and then waits for the end of the connection.
func say(t *testing.T, text string) string {
	return serve(t, func(c net.Conn) {
		_, _ = io.WriteString(c, text)
		_, _ = io.Copy(io.Discard, c)
	})
}

func TestRepliesAreDistinguishedFromSilence(t *testing.T) {
	unavailable := serve(t, func(c net.Conn) {
		_, _ = c.Read(make([]byte, 1000))
		_, _ = io.WriteString(c, "HTTP/1.0 503 No\r\n\r\n")
	})
	hangsUp := serve(t, func(c net.Conn) { _ = c.Close() })
	tests := []struct {
		check, addr string
		reply       bool
	}{
		{"type: tcp, timeout: 5s", nettest.Free(t).String(), true},
		{"type: udp, timeout: 5s, send: x", nettest.RefusingUDP(t), true},
		{"type: http, timeout: 5s", unavailable, true},
		{"type: http, timeout: 5s", hangsUp, true},
		{"type: smtp, timeout: 5s", say(t, "421 busy\r\n"), true},
		{"type: tls, timeout: 5s, verify: false", say(t, "this is not TLS"), true},
		{"type: http, timeout: 50ms", silent(t), false},
		{"type: tls, timeout: 5s, server_name: x, ca: /nowhere", silent(t), false},
	}
	for _, tc := range tests {
		c := check(t, "{path: rip, "+tc.check+"}")
		ctx, cancel := context.WithTimeout(t.Context(), c.Timeout)
		_, err := (&Prober{}).Probe(ctx, healthcheck.Target{Check: c, Place: spec.Place{To: netip.MustParseAddrPort(tc.addr)}}, 0)
		cancel()
		if reply := new(healthcheck.ReplyError); err == nil || errors.As(err, &reply) != tc.reply {
			t.Errorf("%s: got %#v, want reply %t", tc.check, err, tc.reply)
		}
	}
}
