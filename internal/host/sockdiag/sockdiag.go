// Package sockdiag lists and closes the sockets of all programs in a network namespace, with the kernel's sock_diag interface.
package sockdiag

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// Layout of include/uapi/linux/inet_diag.h.
const (
	// MessageSize is the size of struct inet_diag_msg.
	MessageSize = 72
	offID       = 4 // of its struct inet_diag_sockid
	idSize      = 48
	offQueued   = 56
	offInode    = 68
	// Offsets in struct inet_diag_sockid.
	offPort, offPeerPort, offAddr, offPeerAddr = 0, 2, 4, 20
	offLink, offCookie                         = 36, 40
)

// Query selects sockets.
type Query struct {
	Family, Protocol uint8
	Attributes       uint8  // bit n-1 requests attribute n; the kernel always sends some others
	States           uint32 // bit n selects state n of include/net/tcp_states.h
	Port             uint16 // the local port; 0 for any
}

// ID identifies a socket. It includes a cookie, which distinguishes it from a later one with the same addresses.
type ID struct {
	family uint8
	raw    [idSize]byte
}

// Local returns the address of the socket. IPv4 addresses of a dual-stack socket are mapped.
func (id *ID) Local() netip.AddrPort { return id.endpoint(offAddr, offPort) }

// Peer is like Local, for the other end.
func (id *ID) Peer() netip.AddrPort { return id.endpoint(offPeerAddr, offPeerPort) }

func (id *ID) endpoint(addr, port int) netip.AddrPort {
	a := netip.AddrFrom4([4]byte(id.raw[addr:]))
	if id.family == unix.AF_INET6 {
		a = netip.AddrFrom16([16]byte(id.raw[addr:]))
	}
	return netip.AddrPortFrom(a, binary.BigEndian.Uint16(id.raw[port:]))
}

// Unmap converts an IPv4-mapped address of a dual-stack socket to IPv4.
func Unmap(at netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(at.Addr().Unmap(), at.Port()) }

// Message describes a socket.
type Message struct {
	ID
	State, Retransmissions uint8
	Queued                 uint32 // received bytes that have not been read
	Inode                  uint32

	attributes []byte
}

// Parse decodes a struct inet_diag_msg with its attributes. The result refers to b.
func Parse(b []byte) (m Message, ok bool) {
	if len(b) < MessageSize || b[0] != unix.AF_INET && b[0] != unix.AF_INET6 {
		return m, false
	}
	return Message{ID: ID{b[0], [idSize]byte(b[offID:])}, State: b[1], Retransmissions: b[3], attributes: b[MessageSize:],
		Queued: binary.NativeEndian.Uint32(b[offQueued:]), Inode: binary.NativeEndian.Uint32(b[offInode:])}, true
}

// Attribute returns the value of an attribute, or nil if it is missing.
func (m *Message) Attribute(want uint16) []byte { return Attribute(m.attributes, want) }

// Attribute returns the value at a path through nested netlink attributes, or nil if it is missing.
func Attribute(b []byte, path ...uint16) []byte {
	if len(path) == 0 {
		return b
	}
	for len(b) >= unix.SizeofRtAttr {
		n, typ := int(binary.NativeEndian.Uint16(b)), binary.NativeEndian.Uint16(b[2:])
		if n < unix.SizeofRtAttr || n > len(b) {
			break
		}
		if typ&nl.NLA_TYPE_MASK == path[0] {
			return Attribute(b[unix.SizeofRtAttr:n], path[1:]...)
		}
		b = b[min((n+3)&^3, len(b)):]
	}
	return nil
}

// request is struct inet_diag_req_v2.
type request struct {
	Query
	id [idSize]byte
}

func (r request) Len() int { return 8 + idSize }

func (r request) Serialize() []byte {
	return append(binary.NativeEndian.AppendUint32([]byte{r.Family, r.Protocol, r.Attributes, 0}, r.States), r.id[:]...)
}

// Conn is a connection to the kernel, for the network namespace in which it was opened. It is not safe for concurrent use.
type Conn struct{ handle *nl.SocketHandle }

// Open returns a connection on which each call has a timeout of one second.
func Open() (*Conn, error) {
	s, err := nl.GetNetlinkSocketAt(netns.None(), netns.None(), unix.NETLINK_INET_DIAG)
	if err != nil {
		return nil, fmt.Errorf("failed to open a sock_diag socket: %w", err)
	}
	timeout := unix.Timeval{Sec: 1}
	if err := errors.Join(s.SetSendTimeout(&timeout), s.SetReceiveTimeout(&timeout)); err != nil {
		s.Close()
		return nil, fmt.Errorf("failed to set the timeout of a sock_diag socket: %w", err)
	}
	return &Conn{&nl.SocketHandle{Socket: s}}, nil
}

// Close closes the connection.
func (c *Conn) Close() { c.handle.Close() }

// List calls f for each socket that q selects. f must not retain attributes.
func (c *Conn) List(q Query, f func(Message)) error {
	r := request{Query: q}
	binary.BigEndian.PutUint16(r.id[offPort:], q.Port)
	return c.execute(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP, r, f)
}

// Receiver returns the socket that would get a packet of a new client to an address, on an interface or on none in particular (0). Unlike
// a listing, it takes the same time with any number of sockets. It only uses the protocol and attributes of q. found is false after errors.
func (c *Conn) Receiver(q Query, at netip.AddrPort, link int) (m Message, found bool) {
	r, addr, port := request{Query: q}, offAddr, offPort
	r.Family = Family(at.Addr())
	if q.Protocol == unix.IPPROTO_UDP { // udp_dump_one in net/ipv4/udp_diag.c swaps the ends
		addr, port = offPeerAddr, offPeerPort
	}
	copy(r.id[addr:], at.Addr().AsSlice())
	binary.BigEndian.PutUint16(r.id[port:], at.Port())
	binary.NativeEndian.PutUint32(r.id[offLink:], uint32(link))
	binary.NativeEndian.PutUint64(r.id[offCookie:], math.MaxUint64) // INET_DIAG_NOCOOKIE
	return Parse(c.lookUp(r))
}

// lookUp returns the response to a request for one socket; nil after an error. Agents call it ten times a second, so it avoids the
// library, which clears 64 KiB for each response. The kernel queues the response before the write returns.
func (c *Conn) lookUp(r request) []byte {
	const offType, offSequence = 4, 8 // in struct nlmsghdr
	c.handle.Seq++
	order, fd := binary.NativeEndian, c.handle.Socket.GetFd()
	var buffer [1024]byte
	b := order.AppendUint32(buffer[:0], uint32(unix.SizeofNlMsghdr+r.Len()))
	b = order.AppendUint16(order.AppendUint16(b, nl.SOCK_DIAG_BY_FAMILY), unix.NLM_F_REQUEST)
	b = order.AppendUint32(order.AppendUint32(b, c.handle.Seq), 0)
	if _, err := unix.Write(fd, append(b, r.Serialize()...)); err != nil {
		return nil
	}
	for {
		n, err := unix.Read(fd, buffer[:]) // the socket does not block
		switch {
		case err != nil || n < unix.SizeofNlMsghdr:
			return nil
		case order.Uint32(buffer[offSequence:]) != c.handle.Seq: // of a request that has timed out
		case order.Uint16(buffer[offType:]) != nl.SOCK_DIAG_BY_FAMILY:
			return nil
		default:
			return bytes.Clone(buffer[unix.SizeofNlMsghdr:n])
		}
	}
}

// Family returns the family of an address.
func Family(a netip.Addr) uint8 {
	if a.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// Destroy closes a TCP socket. It needs CAP_NET_ADMIN.
func (c *Conn) Destroy(id ID) error {
	return c.execute(nl.SOCK_DESTROY, unix.NLM_F_ACK, request{Query{Family: id.family, Protocol: unix.IPPROTO_TCP}, id.raw}, func(Message) {})
}

func (c *Conn) execute(command, flags int, r request, f func(Message)) error {
	req := nl.NewNetlinkRequest(command, flags)
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_INET_DIAG: c.handle}
	req.AddData(r)
	return req.ExecuteIter(unix.NETLINK_INET_DIAG, 0, func(b []byte) bool {
		if m, ok := Parse(b); ok {
			f(m)
		}
		return true
	})
}
