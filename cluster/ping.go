package cluster

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/drover-lb/drover/internal/conf/keyring"
)

const (
	pingTries   = 3
	pingTimeout = 700 * time.Millisecond // per attempt
)

// Ping sends a message with a label to the node at an address, encrypted with the primary key of a key file, and reports whether the node
// acknowledges it. It does not join the cluster. An error means that the message could not be sent.
func Ping(ctx context.Context, label, keyFile string, to netip.AddrPort) (acknowledged bool, err error) {
	keys, err := keyring.ReadFile(keyFile)
	if err != nil {
		return false, err
	}
	ring, err := memberlist.NewKeyring(nil, keys[0])
	if err != nil {
		return false, err
	}
	probe, err := (&net.Dialer{}).DialContext(ctx, "udp", to.String()) // determines the source address; sends nothing
	if err != nil {
		return false, err
	}
	own := probe.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap().WithZone("")
	probe.Close()
	t, err := listen(netip.AddrPortFrom(own, 0), netip.AddrPort{})
	if err != nil {
		return false, err
	}
	defer t.Shutdown()
	t.start(func([]byte) bool { return false })
	c := memberlist.DefaultLANConfig()
	c.Name, c.Label, c.Keyring, c.Transport = fmt.Sprintf("ping-%d", time.Now().UnixNano()), label, ring, t
	c.BindAddr, c.BindPort = own.String(), int(t.advertise.Port())
	c.ProbeTimeout = pingTimeout
	c.UDPBufferSize = 0 // leaves no room for an announcement of this process, about which the node would warn
	c.EnableCompression = false
	c.Logger = log.New(io.Discard, "", 0)
	ml, err := memberlist.Create(c)
	if err != nil {
		return false, err
	}
	defer ml.Shutdown()
	for range pingTries {
		if _, err := ml.Ping("", net.UDPAddrFromAddrPort(to)); err == nil {
			return true, nil
		}
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
	}
	return false, nil
}
