package agent

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster/gossip/keyshare"
	"github.com/drover-lb/drover/internal/host/sockdiag"
	"github.com/drover-lb/drover/realserver/keyfile"
)

// webServer is the program on this host that gets session ticket keys.
type webServer struct{ *keyfile.Writer }

var _ keyshare.External = webServer{}

// writeTemporaryKeys lets the web server start, which systemd does right after the agent. c is nil if it needs no keys.
func writeTemporaryKeys(c *agentconf.TicketsConfig, unread string, log *slog.Logger) {
	if c == nil {
		return
	}
	if err := keyfile.New(c, unread).WriteTemporary(); err != nil {
		log.Warn("failed to write temporary session ticket keys; retrying later", "error", err)
	}
}

// Listens reports whether a program listens on the port of the server, at any address.
func (s webServer) Listens(ctx context.Context) bool {
	at, _ := netip.ParseAddrPort(s.Address()) // validated with the file
	if hasTCPListener(at.Port()) {
		return true
	}
	d := net.Dialer{Timeout: time.Second} // the kernel may not list sockets, or the server may be in a container
	conn, err := d.DialContext(ctx, "tcp", s.Address())
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

func hasTCPListener(port uint16) (found bool) {
	diag, err := sockdiag.Open()
	if err != nil {
		return false
	}
	defer diag.Close()
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		q := sockdiag.Query{Family: family, Protocol: unix.IPPROTO_TCP, States: 1 << unix.BPF_TCP_LISTEN, Port: port}
		_ = diag.List(q, func(sockdiag.Message) { found = true }) // the host may lack IPv6
	}
	return found
}
