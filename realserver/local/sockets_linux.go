package local

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/sockdiag"
)

// From include/uapi/linux/inet_diag.h and include/net/tcp_states.h.
const (
	attrInfo     = 2  // INET_DIAG_INFO
	attrV6Only   = 11 // INET_DIAG_SKV6ONLY
	offDataHeard = 52 // tcpi_last_data_recv in struct tcp_info of include/uapi/linux/tcp.h
	offAckHeard  = 56 // tcpi_last_ack_recv
	stateListen  = 1 << 10
	stateUnbound = 1 << 7 // TCP_CLOSE: a UDP socket that is not connected
	// stateConnected includes all states except TCP_TIME_WAIT, TCP_CLOSE and TCP_LISTEN. TCP_SYN_RECV includes sockets in TCP_NEW_SYN_RECV.
	stateConnected = 1<<SynReceived | 1<<Established | 1<<FinWait1 | 1<<FinWait2 | 1<<CloseWait | 1<<Closing | 1<<LastAck
)

// Sockets lists the sockets of the network namespace in which it was opened. It is not safe for concurrent use.
type Sockets struct {
	conn *sockdiag.Conn
}

// OpenSockets opens a connection to the kernel. Each call has a time limit of one second.
func OpenSockets() (*Sockets, error) {
	c, err := sockdiag.Open()
	if err != nil {
		return nil, err
	}
	return &Sockets{c}, nil
}

func (s *Sockets) Close() { s.conn.Close() }

// Listeners lists the sockets that accept connections or datagrams for the services from any client. It is called ten times per second, so
// it does as little as possible: it lists only IPv4 sockets if all services use IPv4, and for TCP the kernel visits only listening sockets,
// regardless of the number of connections.
func (s *Sockets) Listeners(services []Service) (out []Listener, err error) {
	for _, p := range []struct {
		protocol Protocol
		states   uint32
	}{{TCP, stateListen}, {UDP, stateUnbound}} {
		for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
			index := sync.OnceValue(func() listenerIndex { return indexListeners(out) })
			if !slices.ContainsFunc(services, func(x Service) bool { return x.Protocol == p.protocol && !index().takes(x) }) {
				continue
			}
			out, err = s.list(out, sockdiag.Query{Family: family, Protocol: uint8(p.protocol), States: p.states})
			if err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// ListeningPorts returns the TCP ports on which sockets accept connections to any of the addresses.
func (s *Sockets) ListeningPorts(addrs []netip.Addr) (ports []uint16, err error) {
	var all []Listener
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		all, err = s.list(all, sockdiag.Query{Family: family, Protocol: uint8(TCP), States: stateListen})
		if err != nil {
			return nil, err
		}
	}
	for _, l := range all {
		if slices.ContainsFunc(addrs, func(a netip.Addr) bool { return l.takes(Service{TCP, netip.AddrPortFrom(a, l.At.Port())}) }) {
			ports = append(ports, l.At.Port())
		}
	}
	return ports, nil
}

func (s *Sockets) list(out []Listener, q sockdiag.Query) ([]Listener, error) {
	err := s.conn.List(q, func(m sockdiag.Message) { out = append(out, decodeListener(&m, Protocol(q.Protocol))) })
	if err != nil {
		return nil, fmt.Errorf("failed to list listening sockets: %w", err)
	}
	return out, nil
}

// Connections lists the TCP connections to the given addresses of this host, including those in the handshake.
func (s *Sockets) Connections(addrs []netip.Addr) (out []Connection, err error) {
	if err := s.EachConnection(addrs, func(c Connection) { out = append(out, c) }); err != nil {
		return nil, err
	}
	return out, nil
}

// EachConnection is like [Sockets.Connections], but calls f for each connection, and keeps none.
func (s *Sockets) EachConnection(addrs []netip.Addr, f func(Connection)) error {
	wanted := addressSet(addrs)
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		q := sockdiag.Query{Family: family, Protocol: uint8(TCP), Attributes: 1 << (attrInfo - 1), States: stateConnected}
		err := s.conn.List(q, func(m sockdiag.Message) {
			if c := decodeConnection(&m); wanted[c.Local.Addr()] {
				f(c)
			}
		})
		if err != nil {
			return fmt.Errorf("failed to list the connections: %w", err)
		}
	}
	return nil
}

func decodeListener(m *sockdiag.Message, p Protocol) Listener {
	only := m.Attribute(attrV6Only)
	return Listener{Protocol: p, At: m.Local(), Only: len(only) > 0 && only[0] != 0}
}

func decodeConnection(m *sockdiag.Message) Connection {
	c := Connection{Client: sockdiag.Unmap(m.Peer()), Local: sockdiag.Unmap(m.Local()), State: State(m.State)}
	c.Retransmissions = m.Retransmissions
	if info := m.Attribute(attrInfo); len(info) >= offAckHeard+4 {
		data, ack := binary.NativeEndian.Uint32(info[offDataHeard:]), binary.NativeEndian.Uint32(info[offAckHeard:])
		c.Heard = time.Duration(min(data, ack)) * time.Millisecond
	}
	return c
}
