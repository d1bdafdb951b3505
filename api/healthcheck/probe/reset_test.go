package probe

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// The result of a plain TCP check does not depend on whether the reset of an accepted connection arrives before the check has ended.
func TestAcceptedAndReset(t *testing.T) {
	reset := func(c net.Conn) { _ = c.(*net.TCPConn).SetLinger(0) }
	var servers []netip.AddrPort
	for range 32 {
		servers = append(servers, nettest.Serve(t, "tcp", "127.0.0.1:0", reset).Addr().(*net.TCPAddr).AddrPort())
	}
	for range 5 {
		for _, o := range []health.Options{{Prober: new(Prober)}, {Prober: new(Prober), Poller: newCountingPoller(t, new(Prober))}} {
			_, await := startEngine(t, o, serviceWith(spec.Check{Check: checks.Check{Kind: checks.TCP, Timeout: time.Minute}}, servers...))
			for server, v := range await() {
				if v.State != health.Up {
					t.Fatalf("with the poller %v, %s is %s: %s", o.Poller != nil, server, v.State, v.Reason)
				}
			}
		}
	}
}
