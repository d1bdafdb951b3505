package local

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// From include/uapi/linux/inet_diag.h and include/net/tcp_states.h.
const (
	requestSize  = 56 // struct inet_diag_req_v2
	messageSize  = 72 // struct inet_diag_msg
	offState     = 1  // idiag_state in struct inet_diag_msg
	offRetrans   = 3  // idiag_retrans
	offPort      = 4  // id.idiag_sport
	offPeerPort  = 6  // id.idiag_dport
	offAddr      = 8  // id.idiag_src
	offPeerAddr  = 24 // id.idiag_dst
	attrInfo     = 2  // INET_DIAG_INFO
	attrV6Only   = 11 // INET_DIAG_SKV6ONLY
	offDataHeard = 52 // tcpi_last_data_recv in struct tcp_info of include/uapi/linux/tcp.h
	offAckHeard  = 56 // tcpi_last_ack_recv
	stateListen  = 1 << 10
	stateUnbound = 1 << 7 // TCP_CLOSE: a UDP socket that is not connected
	// stateConnected includes all states except TCP_TIME_WAIT, TCP_CLOSE and TCP_LISTEN. TCP_SYN_RECV includes sockets in TCP_NEW_SYN_RECV.
	stateConnected = 1<<SynReceived | 1<<Established | 1<<FinWait1 | 1<<FinWait2 | 1<<CloseWait | 1<<Closing | 1<<LastAck
	sizeofAttrHdr  = 4
)

// request is struct inet_diag_req_v2: it selects sockets by family, protocol and state.
type request struct {
	family, protocol uint8
	attrs            uint8 // bit n-1 requests attribute n; the kernel always sends some others
	states           uint32
}

func (r request) Len() int { return requestSize }

func (r request) Serialize() []byte {
	b := make([]byte, requestSize)
	b[0], b[1], b[2] = r.family, r.protocol, r.attrs
	binary.NativeEndian.PutUint32(b[4:], r.states)
	return b
}

// Sockets lists the sockets of the network namespace in which it was opened. It is not safe for concurrent use.
type Sockets struct {
	handle *nl.SocketHandle
}

// OpenSockets opens a connection to the kernel. Each call has a time limit of one second.
func OpenSockets() (*Sockets, error) {
	s, err := nl.GetNetlinkSocketAt(netns.None(), netns.None(), unix.NETLINK_INET_DIAG)
	if err != nil {
		return nil, fmt.Errorf("failed to open a socket to list sockets: %w", err)
	}
	tv := unix.Timeval{Sec: 1}
	if err := errors.Join(s.SetSendTimeout(&tv), s.SetReceiveTimeout(&tv)); err != nil {
		s.Close()
		return nil, fmt.Errorf("failed to set a timeout for a socket: %w", err)
	}
	return &Sockets{&nl.SocketHandle{Socket: s}}, nil
}

func (s *Sockets) Close() { s.handle.Close() }

// Listeners lists the sockets that accept connections or datagrams for the services from any client. It is called ten times per second, so
// it does as little as possible: it lists only IPv4 sockets if all services use IPv4, and for TCP the kernel visits only listening sockets,
// regardless of the number of connections.
func (s *Sockets) Listeners(services []Service) (out []Listener, err error) {
	for _, p := range []struct {
		protocol Protocol
		states   uint32
	}{{TCP, stateListen}, {UDP, stateUnbound}} {
		for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
			lacking := slices.ContainsFunc(services, func(x Service) bool {
				return x.Protocol == p.protocol && !slices.ContainsFunc(out, func(l Listener) bool { return l.takes(x) })
			})
			if !lacking {
				continue
			}
			if out, err = s.list(out, request{family: family, protocol: uint8(p.protocol), states: p.states}); err != nil {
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
		all, err = s.list(all, request{family: family, protocol: uint8(TCP), states: stateListen})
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

func (s *Sockets) list(out []Listener, r request) ([]Listener, error) {
	err := s.dump(r, func(b []byte) {
		if l, ok := decodeListener(b, Protocol(r.protocol)); ok {
			out = append(out, l)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("failed to list listening sockets: %w", err)
	}
	return out, nil
}

// Connections lists the TCP connections to the given addresses of this host, including those in the handshake.
func (s *Sockets) Connections(addrs []netip.Addr) (out []Connection, err error) {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		r := request{family: family, protocol: uint8(TCP), attrs: 1 << (attrInfo - 1), states: stateConnected}
		err := s.dump(r, func(b []byte) {
			if c, ok := decodeConnection(b); ok && slices.Contains(addrs, c.Local.Addr()) {
				out = append(out, c)
			}
		})
		if err != nil {
			return nil, fmt.Errorf("failed to list the connections: %w", err)
		}
	}
	return out, nil
}

// dump calls f for each socket, with a struct inet_diag_msg and its attributes. f must not retain the slice.
func (s *Sockets) dump(r request, f func(b []byte)) error {
	req := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_INET_DIAG: s.handle}
	req.AddData(r)
	return req.ExecuteIter(unix.NETLINK_INET_DIAG, 0, func(b []byte) bool {
		f(b)
		return true
	})
}

// decodeListener parses a struct inet_diag_msg with its attributes.
func decodeListener(b []byte, p Protocol) (l Listener, ok bool) {
	l.Protocol = p
	if l.At, ok = endpoint(b, offAddr, offPort); !ok {
		return l, false
	}
	if v := attribute(b, attrV6Only); len(v) > 0 {
		l.Only = v[0] != 0
	}
	return l, true
}

// decodeConnection parses a struct inet_diag_msg with its attributes.
func decodeConnection(b []byte) (c Connection, ok bool) {
	local, ok := endpoint(b, offAddr, offPort)
	if !ok {
		return c, false
	}
	client, _ := endpoint(b, offPeerAddr, offPeerPort)
	c = Connection{Client: unmap(client), Local: unmap(local), State: State(b[offState]), Retransmissions: b[offRetrans]}
	if info := attribute(b, attrInfo); len(info) >= offAckHeard+4 {
		c.Heard = time.Duration(min(binary.NativeEndian.Uint32(info[offDataHeard:]), binary.NativeEndian.Uint32(info[offAckHeard:]))) * time.Millisecond
	}
	return c, true
}

// endpoint parses an address and port in a struct inet_diag_msg; ok is false if there are none.
func endpoint(b []byte, addr, port int) (at netip.AddrPort, ok bool) {
	var a netip.Addr
	if len(b) < messageSize {
		return at, false
	}
	switch b[0] {
	case unix.AF_INET:
		a = netip.AddrFrom4([4]byte(b[addr:]))
	case unix.AF_INET6:
		a = netip.AddrFrom16([16]byte(b[addr:]))
	}
	return netip.AddrPortFrom(a, binary.BigEndian.Uint16(b[port:])), a.IsValid()
}

// unmap converts an IPv4-mapped address of a dual-stack socket to IPv4.
func unmap(at netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(at.Addr().Unmap(), at.Port()) }

// attribute returns the value of an attribute after a struct inet_diag_msg; nil if it is missing.
func attribute(b []byte, want uint16) []byte {
	for b = b[messageSize:]; len(b) >= sizeofAttrHdr; {
		n, typ := int(binary.NativeEndian.Uint16(b)), binary.NativeEndian.Uint16(b[2:])
		if n < sizeofAttrHdr || n > len(b) {
			break
		}
		if typ == want {
			return b[sizeofAttrHdr:n]
		}
		b = b[min((n+3)&^3, len(b)):]
	}
	return nil
}
