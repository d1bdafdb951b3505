package splice

import (
	"encoding/binary"
	"net/netip"
	"unsafe"
)

// tuple is one direction of a connection, and the key of the maps. IPv4 addresses are mapped.
type tuple struct {
	Source, Dest         [16]byte
	SourcePort, DestPort [2]byte
	Padding              [4]byte
}

func tupleOf(from, to netip.AddrPort) tuple {
	t := tuple{Source: from.Addr().As16(), Dest: to.Addr().As16()}
	binary.BigEndian.PutUint16(t.SourcePort[:], from.Port())
	binary.BigEndian.PutUint16(t.DestPort[:], to.Port())
	return t
}

func (t *tuple) from() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(t.Source).Unmap(), binary.BigEndian.Uint16(t.SourcePort[:]))
}

func (t *tuple) to() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(t.Dest).Unmap(), binary.BigEndian.Uint16(t.DestPort[:]))
}

// States of an entry. The programs make it active or void, and the agent makes it ended. The values are stored in pinned maps.
const (
	prepared = iota // the distributor has not decided
	active
	ended // late segments are still handled, and a SYN makes it void
	void  // it has no effect
)

// splicing has what does not change during a connection. The distributor's agent sends it to the server's.
type splicing struct {
	ID       uint64
	Client   tuple // from the client to the VIP
	Upstream tuple // from the distributor to the server

	SeqOffset, AckOffset uint32 // added to the numbers of the client's segments, and subtracted from the opposite ones of the server
	// DistributorStart and ServerStart are the first sequence numbers after the handshake of the upstream connection.
	DistributorStart, ServerStart uint32
	// A window is shifted left by the scale of its sender, and right by the one that the distributor has announced to its receiver.
	ClientScale, UpstreamScale, ServerScale, DownstreamScale uint32

	Clock uint32 // the first timestamp that the client gets from the server; later than all from the distributor
	MTU   uint32 // size of the largest packets of the client's connection
}

// entry is the value of the map of flows, on both hosts. Each field has one writer at a time, so the programs need no lock.
// They write a flag after the fields that it announces, and read it before them.
type entry struct {
	splicing
	State     uint32
	Interface uint32 // towards the server on the distributor's host, and towards the client on the server's

	ClientFIN, ServerFIN, Reset uint32 // 1 if seen

	// Only on the distributor's host:
	Acknowledged uint32 // by the distributor's socket, as a sequence number of the client. The client will not repeat earlier bytes
	LastPacket   uint64 // from the client, in nanoseconds of CLOCK_MONOTONIC

	// Only on the server's host:
	Received, Sent uint64 // sequence numbers that the server has acknowledged and used
	Delivered      uint64 // of the latter, those that the client has acknowledged
	Owing          uint32 // 1 if the distributor's socket waits for an acknowledgement
	Owed           uint32 // the end of its segments
	// The offsets are added to the timestamps of each side. They are known after its first segment.
	ClientOffset, ClientKnown, ServerOffset, ServerKnown uint32
	LastTimestamp                                        uint32 // the newest that was passed to the server; 0: none

	Slot uint32 // of its note, on the distributor's host; on the server's, see offDistributorClock
}

// Offsets in an entry, for the programs.
const (
	offClient           = int16(unsafe.Offsetof(entry{}.Client))
	offUpstream         = int16(unsafe.Offsetof(entry{}.Upstream))
	offSeqOffset        = int16(unsafe.Offsetof(entry{}.SeqOffset))
	offAckOffset        = int16(unsafe.Offsetof(entry{}.AckOffset))
	offDistributorStart = int16(unsafe.Offsetof(entry{}.DistributorStart))
	offServerStart      = int16(unsafe.Offsetof(entry{}.ServerStart))
	offClientScale      = int16(unsafe.Offsetof(entry{}.ClientScale))
	offUpstreamScale    = int16(unsafe.Offsetof(entry{}.UpstreamScale))
	offServerScale      = int16(unsafe.Offsetof(entry{}.ServerScale))
	offDownstreamScale  = int16(unsafe.Offsetof(entry{}.DownstreamScale))
	offClock            = int16(unsafe.Offsetof(entry{}.Clock))
	offState            = int16(unsafe.Offsetof(entry{}.State))
	offInterface        = int16(unsafe.Offsetof(entry{}.Interface))
	offClientFIN        = int16(unsafe.Offsetof(entry{}.ClientFIN))
	offServerFIN        = int16(unsafe.Offsetof(entry{}.ServerFIN))
	offReset            = int16(unsafe.Offsetof(entry{}.Reset))
	offAcknowledged     = int16(unsafe.Offsetof(entry{}.Acknowledged))
	offLastPacket       = int16(unsafe.Offsetof(entry{}.LastPacket))
	offReceived         = int16(unsafe.Offsetof(entry{}.Received))
	offSent             = int16(unsafe.Offsetof(entry{}.Sent))
	offDelivered        = int16(unsafe.Offsetof(entry{}.Delivered))
	offOwing            = int16(unsafe.Offsetof(entry{}.Owing))
	offOwed             = int16(unsafe.Offsetof(entry{}.Owed))
	offClientOffset     = int16(unsafe.Offsetof(entry{}.ClientOffset))
	offClientKnown      = int16(unsafe.Offsetof(entry{}.ClientKnown))
	offServerOffset     = int16(unsafe.Offsetof(entry{}.ServerOffset))
	offServerKnown      = int16(unsafe.Offsetof(entry{}.ServerKnown))
	offLastTimestamp    = int16(unsafe.Offsetof(entry{}.LastTimestamp))
	// The original timestamp of the distributor's last segment. The server's host has no notes, and pinned maps fix the size of an entry.
	offDistributorClock = int16(unsafe.Offsetof(entry{}.Slot))

	// On the distributor's host: how far the client's segments have come, and 1 after a FIN or RST near that position.
	offClientPosition, offClientEnded = offReceived, offOwing

	// In a tuple.
	offSource, offDest, offSourcePort, offDestPort = 0, 16, 32, 34
)
