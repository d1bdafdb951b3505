package main

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/checksum"
)

const (
	fin, syn, rst, psh, ack = 1, 2, 4, 8, 16

	hops         = 60
	tcpHeader    = 24
	fullSegment  = 1456 // bytes of data in a packet of 1,500
	virtioHeader = 10
)

var (
	be                 = binary.BigEndian
	clients4, clients6 = netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("2001:db8::/32")
	vip4, vip6         = netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("fd00::100")
	// The hardware addresses in init: the measured host, the gateway, and the last bytes of those of the real servers.
	ownMAC, gatewayMAC = []byte{2, 0, 0, 0, 0, 11}, []byte{2, 0, 0, 0, 0, 1}
	serverMACs         = []byte{13, 14}
)

func isClient(a netip.Addr) bool { return clients4.Contains(a) || clients6.Contains(a) }

type flow struct{ from, to netip.AddrPort }

// newFlow returns the flow of the client with a number, from a port in the range of Linux.
func newFlow(number uint32, to netip.AddrPort) flow {
	n := number * 40503 & 0x1ffff
	from := netip.AddrFrom4([4]byte{198, 18 + byte(n>>16), byte(n >> 8), byte(n)})
	if to.Addr().Is6() {
		from = netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 0, byte(n >> 16), byte(n >> 8), byte(n), 14: byte(n >> 8), 15: byte(n)})
	}
	return flow{netip.AddrPortFrom(from, uint16(32768+number*7919%28232)), to}
}

// frame wraps a transport header with its data.
func (f flow) frame(protocol byte, body []byte, sumAt int) []byte {
	addresses := append(f.from.Addr().AsSlice(), f.to.Addr().AsSlice()...)
	be.PutUint16(body, f.from.Port())
	be.PutUint16(body[2:], f.to.Port())
	n := len(body)
	be.PutUint16(body[sumAt:], checksum.Internet(addresses, []byte{0, protocol, byte(n >> 8), byte(n)}, body))
	if f.to.Addr().Is6() {
		return slices.Concat(ownMAC, gatewayMAC, []byte{0x86, 0xdd, 0x60, 0, 0, 0, byte(n >> 8), byte(n), protocol, hops}, addresses, body)
	}
	ip := append([]byte{0x45, 0, byte((n + 20) >> 8), byte(n + 20), 0, 0, 0x40, 0, hops, protocol, 0, 0}, addresses...)
	be.PutUint16(ip[10:], checksum.Internet(ip))
	return slices.Concat(ownMAC, gatewayMAC, []byte{8, 0}, ip, body)
}

func (f flow) tcp(flags byte, sequence, acknowledged uint32, size int) []byte {
	b := make([]byte, tcpHeader+size)
	be.PutUint32(b[4:], sequence)
	be.PutUint32(b[8:], acknowledged)
	b[12], b[13], b[14], b[15] = tcpHeader/4<<4, flags, 0xff, 0xff
	copy(b[20:], []byte{1, 1, 1, 1})
	if flags&syn != 0 {
		copy(b[20:], []byte{2, 4, 5, 0xb4})
	}
	return f.frame(unix.IPPROTO_TCP, b, 16)
}

func (f flow) udp() []byte {
	b := make([]byte, 48)
	b[5] = byte(len(b))
	return f.frame(unix.IPPROTO_UDP, b, 6)
}

// download returns the packet with a number of a connection that downloads something.
func (f flow) download(n int) []byte {
	switch n {
	case 0:
		return f.tcp(syn, 0, 0, 0)
	case 1:
		return f.tcp(ack, 1, 1, 0)
	case 2:
		return f.tcp(psh|ack, 1, 1, 100)
	}
	return f.tcp(ack, 101, uint32(n)*2*fullSegment, 0)
}

// numbered gives a frame of IPv4 an identification. The kernel could not send merged segments at once if theirs were equal.
func numbered(frame []byte, id uint16) []byte {
	be.PutUint16(frame[18:], id)
	be.PutUint16(frame[24:], 0)
	be.PutUint16(frame[24:], checksum.Internet(frame[14:34]))
	return frame
}

// withVirtioHeader returns a frame with TCP over IPv4 after a header that saves the kernel from verifying its checksum.
func withVirtioHeader(frame []byte) []byte {
	return append([]byte{unix.VIRTIO_NET_HDR_F_NEEDS_CSUM, 0, 0, 0, 0, 0, 34, 0, 16, 0}, frame...)
}

// parsed is an IP packet that the measured host has sent.
type parsed struct {
	flow
	forwarded bool // from this host to a real server, one hop older, and with an intact header
	server    byte
	segments  int // more than 1 if the host has merged them
}

func parseFrame(b []byte) (p parsed, ok bool) {
	var addresses, ports []byte
	var intact bool
	switch etherType := be.Uint16(b[12:]); {
	case etherType == unix.ETH_P_IP && len(b) >= 38:
		addresses, ports, intact = b[26:34], b[34:], b[22] == hops-1 && checksum.Internet(b[14:34]) == 0
	case etherType == unix.ETH_P_IPV6 && len(b) >= 58:
		addresses, ports, intact = b[22:54], b[54:], b[21] == hops-1
	default:
		return p, false
	}
	from, _ := netip.AddrFromSlice(addresses[:len(addresses)/2])
	to, _ := netip.AddrFromSlice(addresses[len(addresses)/2:])
	p.flow = flow{netip.AddrPortFrom(from, be.Uint16(ports)), netip.AddrPortFrom(to, be.Uint16(ports[2:]))}
	p.server, p.segments = b[5], max((len(ports)-tcpHeader)/fullSegment, 1)
	toServer := bytes.Equal(b[:5], ownMAC[:5]) && slices.Contains(serverMACs, p.server)
	p.forwarded = intact && toServer && bytes.Equal(b[6:12], ownMAC)
	return p, true
}
