package echo

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/checksum"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// hopLimit lets an echo pass a few routers, and keeps it from travelling far if the gateway sends it to the uplink. The filters of
	// directors only recognise an echo up to spec.LowHopLimit.
	hopLimit = 4
	// tunnelHopLimit is for the outer header, because a real server may be far away.
	tunnelHopLimit = 64

	flagSYN, flagRST, flagACK = 0x02, 0x04, 0x10
	// Offsets of the token: the sequence number of TCP, the payload of UDP, and the identifier and sequence number of ICMP.
	tcpToken, udpToken, icmpToken = 4, 8, 4
	// The reply to a SYN has the token as its acknowledgment number.
	tcpAck, tcpFlags = 8, 13
	icmpHeader       = 8
)

// Destinations of echoes that expire at the gateway. They are reserved for documentation (RFC 5737, RFC 3849).
var (
	beyond4 = netip.MustParseAddr("203.0.113.254")
	beyond6 = netip.MustParseAddr("2001:db8:ffff:ffff::fe")
)

var be = binary.BigEndian

// packets returns the IP packets of an echo, without a tunnel.
func (p *Probe) packets(own netip.Addr, port uint16, token uint32) [][]byte {
	from, to, hops := netip.AddrPortFrom(own, port), p.VIP, byte(hopLimit)
	if p.Server.IsValid() && p.Via.Forward == ipvs.Masq {
		to, hops = netip.AddrPortFrom(p.Server, cmp.Or(p.Via.Port, p.VIP.Port())), tunnelHopLimit
	}
	switch p.Kind {
	case Gateway:
		return [][]byte{datagram(own, own, port, port, be.AppendUint32(nil, token), hopLimit)}
	case FromVIP:
		return [][]byte{datagram(p.VIP.Addr(), own, port, port, be.AppendUint32(nil, token), hopLimit)}
	case FirstHop:
		return [][]byte{expiring(own, token)}
	case ToPort:
		return [][]byte{segment(from, to, flagSYN, token-1, 0, hops), segment(from, to, flagRST, token, 0, hops)}
	case ToVIP, ToServer:
	}
	flags := byte(flagACK)
	if p.Reset {
		flags = flagRST
	}
	// The reply is a reset whose sequence number is this acknowledgment number (RFC 9293, section 3.10.7.1).
	return [][]byte{segment(from, to, flags, token, token, hops)}
}

func segment(from, to netip.AddrPort, flags byte, sequence, ack uint32, hops byte) []byte {
	b := be.AppendUint16(be.AppendUint16(nil, from.Port()), to.Port())
	b = append(be.AppendUint32(be.AppendUint32(b, sequence), ack), 5<<4, flags, 0xff, 0xff, 0, 0, 0, 0)
	be.PutUint16(b[16:], transportChecksum(from.Addr(), to.Addr(), unix.IPPROTO_TCP, b))
	return ipPacket(from.Addr(), to.Addr(), unix.IPPROTO_TCP, b, hops)
}

// expiring returns an ICMP echo request with a hop limit of 1. Every ICMP error quotes its token.
func expiring(from netip.Addr, token uint32) []byte {
	if from.Is4() {
		b := be.AppendUint32([]byte{8, 0, 0, 0}, token)
		be.PutUint16(b[2:], checksum.Internet(b))
		return ipPacket(from, beyond4, unix.IPPROTO_ICMP, b, 1)
	}
	b := be.AppendUint32([]byte{128, 0, 0, 0}, token)
	be.PutUint16(b[2:], transportChecksum(from, beyond6, unix.IPPROTO_ICMPV6, b))
	return ipPacket(from, beyond6, unix.IPPROTO_ICMPV6, b, 1)
}

// encapsulate returns a packet as IPVS would send it to a real server.
func encapsulate(inner []byte, own netip.Addr, port uint16, to *ipvs.Destination) []byte {
	protocol, etherType := byte(unix.IPPROTO_IPIP), uint16(unix.ETH_P_IP)
	if inner[0]>>4 == 6 {
		protocol, etherType = unix.IPPROTO_IPV6, unix.ETH_P_IPV6
	}
	switch to.TunnelType {
	case ipvs.TunnelGUE:
		return datagram(own, to.Addr, port, to.TunnelPort, append([]byte{0, protocol, 0, 0}, inner...), tunnelHopLimit)
	case ipvs.TunnelGRE: // RFC 2784
		b := be.AppendUint16([]byte{0, 0}, etherType)
		if to.TunnelFlags&ipvs.TunnelChecksum == 0 {
			return ipPacket(own, to.Addr, unix.IPPROTO_GRE, append(b, inner...), tunnelHopLimit)
		}
		b = slices.Concat(b, []byte{0, 0, 0, 0}, inner)
		b[0] = 0x80
		be.PutUint16(b[4:], checksum.Internet(b))
		return ipPacket(own, to.Addr, unix.IPPROTO_GRE, b, tunnelHopLimit)
	case ipvs.TunnelIPIP:
	}
	return ipPacket(own, to.Addr, protocol, inner, tunnelHopLimit)
}

func datagram(from, to netip.Addr, fromPort, toPort uint16, payload []byte, hops byte) []byte {
	b := be.AppendUint16(be.AppendUint16(be.AppendUint16(nil, fromPort), toPort), uint16(8+len(payload)))
	b = append(append(b, 0, 0), payload...)
	sum := transportChecksum(from, to, unix.IPPROTO_UDP, b)
	if sum == 0 { // would mean that there is none
		sum = 0xffff
	}
	be.PutUint16(b[6:], sum)
	return ipPacket(from, to, unix.IPPROTO_UDP, b, hops)
}

func ipPacket(from, to netip.Addr, protocol byte, payload []byte, hops byte) []byte {
	if from.Is6() {
		b := append(be.AppendUint16([]byte{0x60, 0, 0, 0}, uint16(len(payload))), protocol, hops)
		return slices.Concat(b, from.AsSlice(), to.AsSlice(), payload)
	}
	b := append(be.AppendUint16([]byte{0x45, 0}, uint16(20+len(payload))), 0, 0, 0x40, 0, hops, protocol, 0, 0)
	b = slices.Concat(b, from.AsSlice(), to.AsSlice())
	be.PutUint16(b[10:], checksum.Internet(b))
	return append(b, payload...)
}

func transportChecksum(from, to netip.Addr, protocol byte, b []byte) uint16 {
	return checksum.Internet(from.AsSlice(), to.AsSlice(), be.AppendUint16([]byte{0, protocol}, uint16(len(b))), b)
}

// replyOf returns the token of a received echo or reply; r is missing for other packets. port is the source port of echoes.
func replyOf(b []byte, port uint16) (token uint32, r reply) {
	protocol, b := transportOf(b)
	switch {
	case len(b) < 12:
	case protocol == unix.IPPROTO_ICMP || protocol == unix.IPPROTO_ICMPV6:
		inner, quoted := transportOf(b[icmpHeader:])
		if inner == protocol && len(quoted) >= icmpHeader && provesRouting(protocol, b[0], b[1]) {
			return be.Uint32(quoted[icmpToken:]), answered
		}
	case be.Uint16(b) != port && be.Uint16(b[2:]) != port:
	case protocol == unix.IPPROTO_UDP:
		return be.Uint32(b[udpToken:]), returned
	case protocol != unix.IPPROTO_TCP || len(b) <= tcpFlags:
	case b[tcpFlags]&(flagSYN|flagACK) == flagSYN|flagACK:
		return be.Uint32(b[tcpAck:]), answered
	case b[tcpFlags]&(flagRST|flagACK) == flagRST|flagACK && be.Uint32(b[tcpToken:]) == 0:
		return be.Uint32(b[tcpAck:]), refused
	case be.Uint16(b) == port && b[tcpFlags] == flagSYN: // its sequence number precedes the token
		return be.Uint32(b[tcpToken:]) + 1, returned
	case be.Uint16(b) == port:
		return be.Uint32(b[tcpToken:]), returned
	default:
		return be.Uint32(b[tcpToken:]), answered
	}
	return 0, missing
}

// transportOf returns the protocol and the payload of an IP packet without options; the payload is nil if the packet is truncated.
func transportOf(b []byte) (protocol byte, payload []byte) {
	switch {
	case len(b) >= 20 && b[0]>>4 == 4:
		return b[9], b[20:]
	case len(b) >= 40 && b[0]>>4 == 6:
		return b[6], b[40:]
	}
	return 0, nil
}

// provesRouting reports whether an ICMP message is "time exceeded" or "no route" (RFC 792, RFC 4443).
func provesRouting(protocol, kind, code byte) bool {
	if protocol == unix.IPPROTO_ICMP {
		return code == 0 && (kind == 11 || kind == 3)
	}
	return code == 0 && (kind == 3 || kind == 1)
}
