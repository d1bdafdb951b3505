package ipvs

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/drover-lb/drover/internal/host/udpsockets"
)

// Synced is a connection that the sync daemon of a director sends to other directors, or a persistence template if its client has port 0.
type Synced struct {
	Connection
	Forward Forward // to the destination
	FWMark  uint32  // of a fwmark service
	// Tentative: a backup that has the connection with another destination keeps that one. Otherwise the backup regards the connection
	// as inactive until its next packet.
	Tentative bool
	// Active overrides Tentative and the state: the connection counts as active, and replaces one with another destination.
	Active bool
}

// SyncConn sends connections to backup daemons, in the same format as the master daemon of a kernel. It is for connections
// that the kernel does not synchronize, such as those that are still being established.
type SyncConn struct {
	conn *net.UDPConn
	to   *net.UDPAddr
	id   uint8
	link int
	// sockets finds the socket of the backup of this host, if that receives the messages.
	sockets *udpsockets.Table
	self    *net.UDPAddr // of conn on the loopback interface; likewise
}

// DialSync opens a socket, in the client's network namespace, to the backups that listen on the destination of d: its interface, group,
// port, TTL and id apply and must be set. If loop is set, backups on this host receive the messages too.
func (c *Client) DialSync(d Daemon, loop bool) (s *SyncConn, err error) {
	err = c.inNetNS(func() error {
		s, err = dialSync(d, loop)
		return err
	})
	return s, err
}

func dialSync(d Daemon, loop bool) (*SyncConn, error) {
	if !d.Group.IsMulticast() {
		return nil, fmt.Errorf("group (%s) must be a multicast address", d.Group)
	}
	ifi, err := net.InterfaceByName(d.Interface)
	if err != nil {
		return nil, fmt.Errorf("failed to find interface %q: %w", d.Interface, err)
	}
	conn, err := net.ListenUDP(udpNetwork(d.Group), nil)
	if err != nil {
		return nil, err
	}
	if d.Group.Is4() {
		p := ipv4.NewPacketConn(conn)
		err = errors.Join(p.SetMulticastInterface(ifi), p.SetMulticastTTL(int(d.TTL)), p.SetMulticastLoopback(loop))
	} else {
		p := ipv6.NewPacketConn(conn)
		err = errors.Join(p.SetMulticastInterface(ifi), p.SetMulticastHopLimit(int(d.TTL)), p.SetMulticastLoopback(loop))
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("failed to set up multicast on %q: %w", d.Interface, err)
	}
	s := &SyncConn{conn: conn, to: &net.UDPAddr{IP: d.Group.AsSlice(), Port: int(d.Port)}, id: d.SyncID, link: ifi.Index}
	if own, ok := conn.LocalAddr().(*net.UDPAddr); ok && loop {
		s.sockets, _ = udpsockets.Open(s.to.AddrPort()) // without it, Tell pauses
		s.self = &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: own.Port}
		if d.Group.Is6() {
			s.self.IP = net.IPv6loopback
		}
	}
	return s, nil
}

// Close closes the socket.
func (s *SyncConn) Close() error {
	if s.sockets != nil {
		s.sockets.Close()
	}
	return s.conn.Close()
}

// Tell sends the connections. Backups do not acknowledge them, and messages that do not fit into a backup's buffer are lost; Tell therefore pauses
// after every few messages. If the backup of this host receives them, Tell waits for it instead, and repeats what it may have dropped.
func (s *SyncConn) Tell(ctx context.Context, list []Synced) error {
	before := findBackupSocket(s.sockets, s.link)
	for burst := syncBurst; len(list) > 0; {
		rest := list
		for i := 0; i < burst && len(rest) > 0; i++ {
			b, n := syncMessage(s.id, rest)
			rest = rest[n:]
			if _, err := s.conn.WriteTo(b, s.to); err != nil {
				return err
			}
		}
		after, err := s.awaitBackup(ctx)
		if err == nil && after.Inode == 0 && len(rest) > 0 {
			err = pause(ctx, syncPause)
		}
		if err != nil {
			return err
		}
		if after.Dropped > before.Dropped {
			burst = max(burst/2, 1)
		} else {
			list = rest
		}
		before = after
	}
	return nil
}

// awaitBackup waits until the backup daemon of this host has read its messages. If others keep it busy, a short backlog is enough.
func (s *SyncConn) awaitBackup(ctx context.Context) (udpsockets.Socket, error) {
	s.awaitDelivery()
	for wait := syncPause / 16; ; wait *= 2 {
		b := findBackupSocket(s.sockets, s.link)
		wait = min(wait, 16*syncPause)
		if b.Backlog == 0 || wait == 16*syncPause && b.Backlog < syncBacklog {
			return b, context.Cause(ctx)
		}
		if err := pause(ctx, wait); err != nil {
			return b, fmt.Errorf("the backup daemon does not read its messages: %w", err)
		}
	}
}

// awaitDelivery waits until the messages have left the receive queue of the CPU, where a busy kernel keeps them without a trace in the
// socket. A datagram over the loopback interface passes the same queue.
func (s *SyncConn) awaitDelivery() {
	if s.self == nil {
		return
	}
	marker := []byte{0}
	_, err := s.conn.WriteToUDP(marker, s.self)
	if err == nil && s.conn.SetReadDeadline(time.Now().Add(time.Second)) == nil {
		_, err = s.conn.Read(marker)
	}
	if err != nil { // that interface is down or filtered
		s.self = nil
	}
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

const (
	syncHeader  = 8    // struct ip_vs_sync_mesg
	syncEntry4  = 36   // struct ip_vs_sync_v4
	syncEntry6  = 72   // struct ip_vs_sync_v6
	syncPayload = 1400 // fits into a packet of any Ethernet
	syncMost    = 255  // entries, in one byte

	// About ninety messages fit into a socket buffer of the default size (net.core.rmem_default).
	syncBurst = 32
	syncPause = 5 * time.Millisecond
	// syncBacklog is the number of bytes in that buffer that leaves room for a burst.
	syncBacklog = 64 << 10
)

// syncMessage packs as many connections as fit into a message of version 1 (net/netfilter/ipvs/ip_vs_sync.c), and returns their number.
func syncMessage(id uint8, list []Synced) (b []byte, n int) {
	b = make([]byte, syncHeader, syncPayload)
	for n < len(list) && n < syncMost {
		c := &list[n]
		size, v6 := syncEntry4, byte(0)
		if c.Client.Addr().Is6() {
			size, v6 = syncEntry6, 1
		}
		if len(b)+size > syncPayload {
			break
		}
		b = append(b, v6, byte(c.Protocol))
		b = binary.BigEndian.AppendUint16(b, uint16(size)) // with entry version 0
		state, flags := tcpState(c.State)
		if c.Tentative {
			flags = connInactive // ip_vs_proc_conn() replaces the destination only for active connections
		}
		if c.Active {
			flags = 0
		}
		if c.Client.Port() == 0 {
			state, flags = templateAssured, connInactive|connTemplate
		}
		b = binary.BigEndian.AppendUint32(b, uint32(c.Forward)|flags)
		b = binary.BigEndian.AppendUint16(b, state)
		b = binary.BigEndian.AppendUint16(b, c.Client.Port())
		b = binary.BigEndian.AppendUint16(b, c.Virtual.Port())
		b = binary.BigEndian.AppendUint16(b, c.Destination.Port())
		b = binary.BigEndian.AppendUint32(b, c.FWMark)
		b = binary.BigEndian.AppendUint32(b, uint32(c.Expires/time.Second))
		for _, a := range []netip.AddrPort{c.Client, c.Virtual, c.Destination} {
			b = append(b, a.Addr().AsSlice()...)
		}
		n++
	}
	b[1], b[4], b[5] = id, byte(n), 1 // version
	binary.BigEndian.PutUint16(b[2:], uint16(len(b)))
	return b, n
}

const (
	connInactive    = 0x100  // IP_VS_CONN_F_INACTIVE of include/uapi/linux/ip_vs.h
	connTemplate    = 0x1000 // IP_VS_CONN_F_TEMPLATE
	templateAssured = 1      // IP_VS_CTPS_ASSURED of include/net/ip_vs.h
)

// tcpStates has the states in the order of their numbers (IP_VS_TCP_S_* of include/net/ip_vs.h). The active ones are
// defined by tcp_state_active_table in net/netfilter/ipvs/ip_vs_proto_tcp.c.
var tcpStates = []struct {
	name   string
	active bool
}{
	{"NONE", false}, {"ESTABLISHED", true}, {"SYN_SENT", true}, {"SYN_RECV", true}, {"FIN_WAIT", false}, {"TIME_WAIT", false},
	{"CLOSE", false}, {"CLOSE_WAIT", false}, {"LAST_ACK", false}, {"LISTEN", false}, {"SYNACK", true},
}

// tcpState returns the number of a state of a [Connection], and the flag for connections that are not active.
// Connections of other protocols never have the flag.
func tcpState(name string) (number uint16, flags uint32) {
	for i, s := range tcpStates {
		switch {
		case s.name != name:
		case s.active:
			return uint16(i), 0
		default:
			return uint16(i), connInactive
		}
	}
	return 0, connInactive
}
