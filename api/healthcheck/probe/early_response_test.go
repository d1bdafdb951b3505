package probe

import (
	"io"
	"net"
	"testing"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

func TestResponseBeforeRequest(t *testing.T) {
	server := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
		_, _ = io.Copy(io.Discard, c)
	}).Addr().(*net.TCPAddr).AddrPort()
	target := healthcheck.Target{Check: spec.Check{Check: checks.Check{Kind: checks.HTTP, HTTP: withDefaults(checks.Request{})}},
		Place: spec.Place{To: server}}
	for range 500 {
		if _, err := new(Prober).Probe(t.Context(), target, 0); err != nil {
			t.Fatal(err)
		}
	}
}
