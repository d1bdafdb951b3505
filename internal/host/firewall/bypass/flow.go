package bypass

import (
	"encoding/binary"
	"net/netip"
	"strings"

	"golang.org/x/sys/unix"
)

// Flow represents the flows of all clients to an address and a range of ports.
type Flow struct {
	To                  netip.Addr // the unspecified address represents all addresses of its family
	Protocol            uint8      // TCP or UDP
	FirstPort, LastPort uint16
}

// allFlows has each family with each protocol.
var allFlows = []Flow{
	{netip.IPv4Unspecified(), unix.IPPROTO_TCP, 0, 0xffff},
	{netip.IPv4Unspecified(), unix.IPPROTO_UDP, 0, 0xffff},
	{netip.IPv6Unspecified(), unix.IPPROTO_TCP, 0, 0xffff},
	{netip.IPv6Unspecified(), unix.IPPROTO_UDP, 0, 0xffff},
}

// widened returns the flows with the family and the protocol of f.
func (f Flow) widened() Flow {
	if f.To.Is6() {
		return Flow{netip.IPv6Unspecified(), f.Protocol, 0, 0xffff}
	}
	return Flow{netip.IPv4Unspecified(), f.Protocol, 0, 0xffff}
}

// family returns NFPROTO_IPV4 or NFPROTO_IPV6.
func (f Flow) family() uint8 {
	if f.To.Is6() {
		return unix.NFPROTO_IPV6
	}
	return unix.NFPROTO_IPV4
}

// span is an inclusive range of byte strings with one length, in the order of memcmp, as nftables compares them.
type span struct{ first, last string }

func point(b ...byte) span { return span{string(b), string(b)} }

// anyBytes returns all strings of a length.
func anyBytes(size int) span { return span{strings.Repeat("\x00", size), strings.Repeat("\xff", size)} }

func portSpan(first, last uint16) span {
	return span{string(binary.BigEndian.AppendUint16(nil, first)), string(binary.BigEndian.AppendUint16(nil, last))}
}

// value is what a part of a packet, or its metadata, can be for a [Flow].
type value struct {
	spans  []span // nil if it is unknown, like the address of the client
	varies bool   // it can differ between the packets of one flow
	// notLoopback is set if the value identifies an interface. It is the name or the index of lo, which no such packet passes.
	notLoopback string
}

func exactly(b ...byte) value { return value{spans: []span{point(b...)}} }

// field returns a value for each flow.
type field func(Flow) value

func ofFlow(Flow) value   { return value{} }
func ofPacket(Flow) value { return value{varies: true} }

func constant(v value) field { return func(Flow) value { return v } }

func protocolOf(f Flow) value { return exactly(f.Protocol) }
func familyOf(f Flow) value   { return exactly(f.family()) }
func portOf(f Flow) value     { return value{spans: []span{portSpan(f.FirstPort, f.LastPort)}} }

func etherTypeOf(f Flow) value {
	if f.To.Is6() {
		return exactly(unix.ETH_P_IPV6>>8, unix.ETH_P_IPV6&0xff)
	}
	return exactly(unix.ETH_P_IP>>8, unix.ETH_P_IP&0xff)
}

// tcpFlags has ACK, with each combination of PSH, URG, ECE and CWR.
var tcpFlags = func() value {
	const ack, optional = 0x10, 0xe8
	v := value{varies: true}
	for flags := range 256 {
		if flags&^optional == ack {
			v.spans = append(v.spans, point(byte(flags)))
		}
	}
	return v
}()

// unfragmented has the flags and the fragment offset of IPv4. Only DF and the reserved bit can be set.
var unfragmented = value{spans: []span{point(0, 0), point(0x40, 0), point(0x80, 0), point(0xc0, 0)}, varies: true}

// header returns the field for bytes of a header, whose base is one of NFT_PAYLOAD_*. A hardware address is not a part of a flow.
func header(base uint32, offset, size int) field {
	const offEtherType = 12
	switch {
	case base == unix.NFT_PAYLOAD_NETWORK_HEADER:
		return func(f Flow) value { return f.networkHeader(offset, size) }
	case base == unix.NFT_PAYLOAD_TRANSPORT_HEADER:
		return func(f Flow) value { return f.transportHeader(offset, size) }
	case base == unix.NFT_PAYLOAD_LL_HEADER && offset == offEtherType && size == 2:
		return etherTypeOf
	}
	return ofPacket
}

func (f Flow) networkHeader(offset, size int) value {
	const offFragment = 6
	offProtocol, offSource, offDestination := 9, 12, 16
	if f.To.Is6() {
		offProtocol, offSource, offDestination = 6, 8, 24
	}
	switch at := [2]int{offset, size}; {
	case at == [2]int{offProtocol, 1}:
		return protocolOf(f)
	case at == [2]int{offFragment, 2} && f.To.Is4():
		return unfragmented
	case offset < offSource || offset+size > offDestination+f.To.BitLen()/8:
		return value{varies: true}
	case offset < offDestination:
		return value{}
	case f.To.IsUnspecified():
		return value{spans: []span{anyBytes(size)}}
	}
	return exactly(f.To.AsSlice()[offset-offDestination:][:size]...)
}

func (f Flow) transportHeader(offset, size int) value {
	const offPort, endOfPorts, offFlags = 2, 4, 13
	switch at := [2]int{offset, size}; {
	case at == [2]int{offFlags, 1} && f.Protocol == unix.IPPROTO_TCP:
		return tcpFlags
	case offset+size > endOfPorts:
		return value{varies: true}
	case offset == offPort: // both bytes, or the first
		ports := portSpan(f.FirstPort, f.LastPort)
		return value{spans: []span{{ports.first[:size], ports.last[:size]}}}
	case offset > offPort:
		return value{spans: []span{anyBytes(size)}}
	}
	return value{}
}

// masked returns the field after "and mask, xor flip". Both have its length.
func (of field) masked(mask, flip []byte) field {
	return func(f Flow) value {
		in := of(f)
		out := value{varies: in.varies}
		for _, s := range in.spans {
			if s.first != s.last || len(s.first) != len(mask) {
				return value{spans: []span{anyBytes(len(mask))}, varies: in.varies}
			}
			b := []byte(s.first)
			for i := range b {
				b[i] = b[i]&mask[i] ^ flip[i]
			}
			out.spans = append(out.spans, point(b...))
		}
		return out
	}
}

// derived returns a field that is calculated from others in an unknown way.
func derived(inputs ...field) field {
	return func(f Flow) (out value) {
		for _, in := range inputs {
			v := in(f)
			out.varies = out.varies || v.varies
			if v.spans != nil {
				out.spans = []span{{}} // which has no length, and so decides no comparison
			}
		}
		return out
	}
}
