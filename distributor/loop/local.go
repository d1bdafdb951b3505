package loop

import (
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"
)

// Local returns the address to which the peer has connected. It is invalid if the connection does not use TCP.
func (c *Conn) Local() netip.AddrPort {
	sa, err := unix.Getsockname(int(c.fd))
	if err != nil {
		return netip.AddrPort{}
	}
	switch a := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port))
	}
	return netip.AddrPort{}
}

// An idle connection ends if no keepalive probe is answered between the first one and the limit of [Conn.DetectLoss]. The probes start
// early and follow closely, so that it survives almost as long an outage as a busy one. Both values are seconds.
const firstLossProbe, lossProbeInterval = 2, 1

// DetectLoss makes the kernel close the connection if the peer has acknowledged nothing for d, even while the connection is idle. This
// detects peers that disappear without closing the connection.
func (c *Conn) DetectLoss(d time.Duration) error {
	for _, o := range []struct{ level, name, value int }{
		{unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		{unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, firstLossProbe},
		{unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, lossProbeInterval},
		{unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d / time.Millisecond)},
	} {
		if err := unix.SetsockoptInt(int(c.fd), o.level, o.name, o.value); err != nil {
			return fmt.Errorf("failed to set a socket option: %w", err)
		}
	}
	return nil
}

// Acknowledged reports whether the peer has acknowledged any data that follows an earlier value of [Conn.Sent] on a dialed connection. It
// also returns true if it cannot find out. silence is the time since the last acknowledgement if the peer has ignored a retransmission or
// a window probe, and otherwise 0.
func (c *Conn) Acknowledged(offset uint32) (acknowledged bool, silence time.Duration) {
	if c.flags&closed != 0 {
		return true, 0
	}
	info, err := unix.GetsockoptTCPInfo(int(c.fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return true, 0
	}
	const syn = 1
	if int32(uint32(info.Bytes_acked-syn)-offset) > 0 {
		return true, 0
	}
	if info.Retransmits == 0 && info.Probes <= 1 {
		return false, 0
	}
	return false, time.Duration(info.Last_ack_recv) * time.Millisecond
}

// Retransmissions returns for about how long the kernel has been retransmitting unacknowledged data, and the time since it last sent any.
// Both are 0 if it retransmits nothing.
func (c *Conn) Retransmissions() (span, idle time.Duration) {
	if c.flags&closed != 0 {
		return 0, 0
	}
	info, err := unix.GetsockoptTCPInfo(int(c.fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil || info.Retransmits == 0 {
		return 0, 0
	}
	// The timeout doubles each time, so it is the sum of the earlier ones.
	return time.Duration(info.Rto) * time.Microsecond, time.Duration(info.Last_data_sent) * time.Millisecond
}
