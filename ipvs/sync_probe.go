package ipvs

import (
	"context"
	"net"
	"net/netip"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// ProbeSync waits until a sync message of another host reaches the backup daemon with the settings of d, or ctx ends. The kernel has no
// counter for that. Messages with TTL 0 come from this host.
//
// With heartbeat, it first sends a message without connections, which backup daemons ignore.
func (c *Client) ProbeSync(ctx context.Context, d Daemon, heartbeat bool) (received bool, err error) {
	if heartbeat {
		s, err := c.DialSync(d, false)
		if err != nil {
			return false, err
		}
		empty, _ := syncMessage(d.SyncID, nil)
		_, _ = s.conn.WriteTo(empty, s.to) // if a firewall rejects it, the receivers report that
		s.Close()
	}
	var conn *net.UDPConn
	err = c.inNetNS(func() (err error) { // the socket shares the port of the backup daemon, and relies on its membership of the group
		conn, err = net.ListenUDP(udpNetwork(d.Group), net.UDPAddrFromAddrPort(netip.AddrPortFrom(d.Group, d.Port)))
		return err
	})
	if err != nil {
		return false, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if d.Group.Is4() {
		err = ipv4.NewPacketConn(conn).SetControlMessage(ipv4.FlagTTL, true)
	} else {
		err = ipv6.NewPacketConn(conn).SetControlMessage(ipv6.FlagHopLimit, true)
	}
	for b, control := make([]byte, syncHeader), make([]byte, 64); err == nil; {
		var n, size int
		var v4 ipv4.ControlMessage
		var v6 ipv6.ControlMessage
		n, size, _, _, err = conn.ReadMsgUDPAddrPort(b, control)
		remote := n == syncHeader && v4.Parse(control[:size]) == nil && v6.Parse(control[:size]) == nil && v4.TTL+v6.HopLimit > 0
		if remote && (d.SyncID == 0 || b[1] == d.SyncID) {
			return true, nil
		}
	}
	if ctx.Err() != nil {
		return false, nil
	}
	return false, err
}

func udpNetwork(a netip.Addr) string {
	if a.Is6() {
		return "udp6"
	}
	return "udp4"
}
