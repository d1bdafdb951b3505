package tracker

import (
	"net"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

func TestAwaitCloseFindsAHungProgram(t *testing.T) {
	server := httptest.NewServer(nil)
	defer server.Close()
	running := clusterconf.Tracker{Check: &checks.Check{Kind: checks.TCP}, Target: netip.MustParseAddrPort(server.Listener.Addr().String()),
		AwaitClose: true, Timeout: time.Minute}
	if err := runOnce(t.Context(), &running); err != nil {
		t.Errorf("a running server: %v", err)
	}
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	hung := clusterconf.Tracker{Check: &checks.Check{Kind: checks.TCP}, Target: netip.MustParseAddrPort(l.Addr().String()), AwaitClose: true,
		Timeout: 50 * time.Millisecond}
	if runOnce(t.Context(), &hung) == nil {
		t.Error("a server that accepts nothing passes")
	}
}
