package handshake

import (
	"encoding/binary"
	"slices"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

const (
	bucketBits = 10
	buckets    = 1 << bucketBits
)

// bucket is an element of the table. Both tags are in its first cache line.
type bucket struct {
	tags  [2]uint32 // hashes of the connections; 0 if the slot is free
	slots [2]slot   // the second is reserved for preferred clients
	_     [8]byte
}

// portCounts counts the undecided slots by some bits of the client's port. It spares most packets the lookup of their bucket. Two CPUs that
// claim one slot leave a count too high, which only costs time.
type portCounts [portMask/4 + 1]uint32

// portMask selects the bits of a port that are its byte offset in [portCounts].
const portMask = 0xfffc

// slot is the state of one connection. The filter writes it, and the [Watcher] frees it. Byte arrays are in network order.
type slot struct {
	client, vip       [16]byte
	ports             [4]byte
	firstAck, lastAck [4]byte
	flags             uint32 // of all segments after the SYN
	syns              uint32
	_                 uint32 // index of the interface: a stack of interfaces delivers each SYN several times
}

// Offsets in a bucket and in a slot.
const (
	bucketShift                   = 7
	bucketSize, slotsAt, slotSize = 1 << bucketShift, 8, 56

	portsAt, firstAckAt, lastAckAt, flagsAt, synsAt, linkAt = 32, 36, 40, 44, 48, 52
)

// TCP flags.
const flagFIN, flagSYN, flagRST, flagPSH, flagACK = 0x01, 0x02, 0x04, 0x08, 0x10

// Offsets in struct __sk_buff.
const skbType, skbProtocol, skbLink = 4, 16, 40

// Offsets on the stack. Both IP headers are loaded so that they end where the first 16 bytes of the TCP header begin.
const (
	header6, source6, destination6 = -64, -56, -40
	header4, source4, destination4 = -44, -32, -28
	tcpPorts, tcpAck, tcpFlags     = -24, -16, -11
	headersEnd                     = -8
)

// Registers that keep their values during calls.
const (
	rContext = asm.R6
	rTag     = asm.R7
	rBucket  = asm.R8
	rSlot    = asm.R9
)

// loopbackIndex is the index of lo in every network namespace.
const loopbackIndex = 1

// inMemory returns the value that a load of these bytes has.
func inMemory(b ...byte) int32 { return int32(binary.NativeEndian.Uint32(b)) }

func etherType(t uint16) int32 {
	return int32(binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, t)))
}

// families is the address families of the watched addresses.
type families struct{ ipv4, ipv6 bool }

// maps has the file descriptors of the program's maps.
type maps struct {
	table, ports, vips, preferred int
	seed                          uint64 // must be random, so that clients cannot choose their slots
}

// forSockets returns the program as a socket filter, which passes no packet to the socket.
func (m maps) forSockets(f families) asm.Instructions {
	return append(skipUnsampled(f, m.ports), m.record(0, 0)...)
}

// forTCX returns the program for the ingress of Ethernet interfaces.
func (m maps) forTCX() asm.Instructions {
	return append(skipUnsampledInPlace(m.ports), m.record(tcfilter.EthernetHeader, tcfilter.Continue)...)
}

// record begins at "parse", records a packet whose IP header is at an offset, and ends at "end" with a result. In: rContext.
func (m maps) record(ipHeader, result int32) asm.Instructions {
	return slices.Concat(parse(ipHeader, int64(m.seed|1)), find(m.table), claim(m.ports, m.vips, m.preferred), update(), asm.Instructions{
		asm.Mov.Imm(asm.R0, result).WithSymbol("end"),
		asm.Return(),
	})
}

// loadHeaders copies the packet from its IP header on to a location on the stack, or ends the program. Overwrites R0 to R5.
func loadHeaders(ipHeader, at int32, symbol string) asm.Instructions {
	const zero = asm.R2
	out := asm.Instructions{asm.Mov.Imm(zero, 0).WithSymbol(symbol)}
	for i := int16(header6); i < headersEnd; i += 8 { // without CAP_PERFMON, the verifier requires all of it to be initialised
		out = append(out, asm.StoreMem(asm.RFP, i, zero, asm.DWord))
	}
	return append(out,
		asm.Mov.Reg(asm.R1, rContext),
		asm.Mov.Imm(asm.R2, ipHeader),
		asm.Mov.Reg(asm.R3, asm.RFP),
		asm.Add.Imm(asm.R3, at),
		asm.Mov.Imm(asm.R4, headersEnd-at),
		asm.FnSkbLoadBytes.Call(),
		asm.JNE.Imm(asm.R0, 0, "end"),
	)
}

// portCount turns a port in R0 into the address of its count in R1.
func portCount(ports int) asm.Instructions {
	return asm.Instructions{
		asm.And.Imm(asm.R0, portMask),
		asm.LoadMapValue(asm.R1, ports, 0),
		asm.Add.Reg(asm.R1, asm.R0),
	}
}

// skipUnsampled ends the program unless a packet may be a SYN or have a slot. Nearly all packets end here, so each instruction counts: with
// one family, it assumes that a packet is a TCP segment of that family. parse verifies that.
func skipUnsampled(f families, ports int) asm.Instructions {
	test := func(tcp int32, symbol string) asm.Instructions {
		return slices.Concat(asm.Instructions{
			asm.LoadAbs(tcp+13, asm.Byte).WithSymbol(symbol),
			asm.JSet.Imm(asm.R0, flagSYN, "parse"),
			asm.LoadAbs(tcp, asm.Half),
		}, portCount(ports), asm.Instructions{
			asm.LoadMem(asm.R0, asm.R1, 0, asm.Word),
			asm.JNE.Imm(asm.R0, 0, "parse"),
			asm.Return(),
		})
	}
	start, test4, test6 := asm.Instructions{asm.Mov.Reg(rContext, asm.R1)}, test(20, "test ipv4"), test(40, "test ipv6")
	switch {
	case !f.ipv6:
		return append(start, test4...)
	case !f.ipv4:
		return append(start, test6...)
	}
	return slices.Concat(start, asm.Instructions{
		asm.LoadMem(asm.R2, rContext, skbProtocol, asm.Word),
		asm.JEq.Imm(asm.R2, etherType(unix.ETH_P_IPV6), "test ipv6"),
	}, test4, test6)
}

// skipUnsampledInPlace is like skipUnsampled, for an Ethernet frame and both families. It leaves a packet to parse if its driver has not
// made the headers readable in place. Out: rContext. Overwrites R0 to R3.
func skipUnsampledInPlace(ports int) asm.Instructions {
	const field, counter, afterFlags, end = asm.R0, asm.R1, asm.R2, asm.R3
	const flagsEnd = 14 // in the TCP header
	test := func(header, protocol int16, symbol string) asm.Instructions {
		return slices.Concat(asm.Instructions{
			asm.Add.Imm(afterFlags, int32(tcfilter.EthernetHeader+header+flagsEnd)).WithSymbol(symbol),
			asm.JGT.Reg(afterFlags, end, "parse"),
			asm.LoadMem(field, afterFlags, protocol-header-flagsEnd, asm.Byte),
			asm.JNE.Imm(field, unix.IPPROTO_TCP, "end"),
			asm.LoadMem(field, afterFlags, -1, asm.Byte),
			asm.JSet.Imm(field, flagSYN, "parse"),
			asm.LoadMem(field, afterFlags, -flagsEnd, asm.Half),
			asm.HostTo(asm.BE, field, asm.Half),
		}, portCount(ports), asm.Instructions{
			asm.LoadMem(field, counter, 0, asm.Word),
			asm.JNE.Imm(field, 0, "parse"),
			asm.Mov.Imm(asm.R0, tcfilter.Continue),
			asm.Return(),
		})
	}
	return slices.Concat(asm.Instructions{
		asm.Mov.Reg(rContext, asm.R1),
		asm.LoadMem(afterFlags, rContext, tcfilter.OffData, asm.Word),
		asm.LoadMem(end, rContext, tcfilter.OffDataEnd, asm.Word),
		asm.LoadMem(field, rContext, skbProtocol, asm.Word),
		asm.JEq.Imm(field, etherType(unix.ETH_P_IPV6), "test ipv6"),
	}, test(20, 9, "test ipv4"), test(40, 6, "test ipv6"))
}

// parse loads the headers of a TCP segment, and leaves the hash of its connection in rTag. rSlot is 4 or 6, for the family.
func parse(ipHeader int32, seed int64) asm.Instructions {
	return slices.Concat(asm.Instructions{
		asm.LoadMem(asm.R2, rContext, skbProtocol, asm.Word).WithSymbol("parse"),
		asm.JEq.Imm(asm.R2, etherType(unix.ETH_P_IP), "ipv4"),
		asm.JNE.Imm(asm.R2, etherType(unix.ETH_P_IPV6), "end"),
	}, loadHeaders(ipHeader, header6, "ipv6"), asm.Instructions{
		asm.LoadMem(asm.R1, asm.RFP, header6+6, asm.Byte),
		asm.JNE.Imm(asm.R1, unix.IPPROTO_TCP, "end"),
		asm.Mov.Imm(rSlot, 6),
		asm.LoadImm(asm.R3, seed, asm.DWord),
		asm.LoadMem(rTag, asm.RFP, source6, asm.DWord),
		asm.Mul.Reg(rTag, asm.R3),
		asm.LoadMem(asm.R1, asm.RFP, source6+8, asm.DWord),
		asm.Add.Reg(rTag, asm.R1),
		asm.Mul.Reg(rTag, asm.R3),
		asm.LoadMem(asm.R1, asm.RFP, destination6+8, asm.DWord),
		asm.Add.Reg(rTag, asm.R1),
		asm.Ja.Label("hash"),
	}, loadHeaders(ipHeader, header4, "ipv4"), asm.Instructions{
		asm.Mov.Imm(rSlot, 4),
		asm.LoadMem(asm.R1, asm.RFP, header4+9, asm.Byte),
		asm.JNE.Imm(asm.R1, unix.IPPROTO_TCP, "end"),
		asm.LoadImm(asm.R3, seed, asm.DWord),
		asm.LoadMem(rTag, asm.RFP, source4, asm.DWord), // and the destination

		// A product's upper half depends on all bits of its factors, so it is folded into the lower half.
		asm.Mul.Reg(rTag, asm.R3).WithSymbol("hash"),
		asm.Mov.Reg(asm.R1, rTag),
		asm.RSh.Imm(asm.R1, 32),
		asm.Xor.Reg(rTag, asm.R1),
		asm.LoadMem(asm.R1, asm.RFP, tcpPorts, asm.Word),
		asm.Add.Reg(rTag, asm.R1),
		asm.Mul.Reg(rTag, asm.R3),
	})
}

// find looks up the bucket, and continues at "first" or "second" if the connection has one of its slots.
func find(table int) asm.Instructions {
	return asm.Instructions{
		asm.Mov.Reg(asm.R1, rTag),
		asm.RSh.Imm(asm.R1, 64-bucketBits),
		asm.LSh.Imm(asm.R1, bucketShift),
		asm.Or.Imm32(rTag, 1),
		asm.LoadMapValue(asm.R0, table, 0),
		asm.Add.Reg(asm.R0, asm.R1),
		asm.LoadMem(asm.R1, asm.R0, 0, asm.Word),
		asm.JEq.Reg(asm.R1, rTag, "first"),
		asm.LoadMem(asm.R2, asm.R0, 4, asm.Word),
		asm.JEq.Reg(asm.R2, rTag, "second"),
	}
}

func lookUp(fd int, key int32) asm.Instructions {
	return asm.Instructions{
		asm.LoadMapPtr(asm.R1, fd),
		asm.Mov.Reg(asm.R2, asm.RFP),
		asm.Add.Imm(asm.R2, key),
		asm.FnMapLookupElem.Call(),
	}
}

// claim gives a free slot to a SYN for a VIP. If two CPUs claim one slot at once, it may describe a mix of both connections.
func claim(ports, vips, preferred int) asm.Instructions {
	out := asm.Instructions{
		asm.LoadMem(asm.R1, asm.RFP, tcpFlags, asm.Byte),
		asm.And.Imm(asm.R1, flagSYN|flagACK|flagRST|flagFIN),
		asm.JNE.Imm(asm.R1, flagSYN, "end"),
		asm.Mov.Reg(rBucket, asm.R0),
		asm.LoadMem(asm.R1, rContext, skbType, asm.Word),
		asm.JNE.Imm(asm.R1, unix.PACKET_HOST, "end"),
		asm.LoadMem(asm.R1, rContext, skbLink, asm.Word),
		asm.JEq.Imm(asm.R1, loopbackIndex, "end"),
		asm.JEq.Imm(rSlot, 4, "map"),
		asm.LoadMem(asm.R1, asm.RFP, source6, asm.DWord),
		asm.Ja.Label("watched"),

		// IPv4 addresses become IPv4-mapped ones at the offsets of IPv6.
		asm.LoadMem(asm.R1, asm.RFP, header4, asm.Byte).WithSymbol("map"),
		asm.JNE.Imm(asm.R1, 0x45, "end"),
		asm.LoadMem(asm.R1, asm.RFP, source4, asm.Word),
		asm.StoreMem(asm.RFP, source6+12, asm.R1, asm.Word),
		asm.Mov.Imm(asm.R1, 0),
		asm.StoreMem(asm.RFP, source6, asm.R1, asm.DWord),
		asm.StoreMem(asm.RFP, destination6, asm.R1, asm.DWord),
		asm.Mov.Imm(asm.R1, inMemory(0, 0, 0xff, 0xff)),
		asm.StoreMem(asm.RFP, source6+8, asm.R1, asm.Word),
		asm.StoreMem(asm.RFP, destination6+8, asm.R1, asm.Word),
		asm.LoadMem(asm.R1, asm.RFP, source6+8, asm.DWord),

		asm.StoreMem(asm.RFP, header6, asm.R1, asm.DWord).WithSymbol("watched"), // see [preferenceKey]
	}
	out = slices.Concat(out, lookUp(vips, destination6), asm.Instructions{
		asm.JEq.Imm(asm.R0, 0, "end"),
		asm.LoadMem(asm.R1, rBucket, 4, asm.Word),
		asm.JNE.Imm(asm.R1, 0, "shared"),
	}, lookUp(preferred, header6), asm.Instructions{
		asm.JEq.Imm(asm.R0, 0, "shared"),
		asm.Mov.Reg(rSlot, rBucket),
		asm.Add.Imm(rSlot, slotsAt+slotSize),
		asm.Add.Imm(rBucket, 4),
		asm.Ja.Label("fill"),

		asm.LoadMem(asm.R1, rBucket, 0, asm.Word).WithSymbol("shared"),
		asm.JNE.Imm(asm.R1, 0, "end"),
		asm.Mov.Reg(rSlot, rBucket),
		asm.Add.Imm(rSlot, slotsAt),

		asm.LoadMem(asm.R1, asm.RFP, tcpPorts, asm.Word).WithSymbol("fill"),
		asm.StoreMem(rSlot, portsAt, asm.R1, asm.Word),
		asm.LoadMem(asm.R1, rContext, skbLink, asm.Word),
		asm.StoreMem(rSlot, linkAt, asm.R1, asm.Word),
		asm.StoreImm(rSlot, flagsAt, 0, asm.Word),
		asm.StoreImm(rSlot, synsAt, 1, asm.Word),
	})
	for at := int16(0); at < portsAt; at += 8 {
		out = append(out, asm.LoadMem(asm.R1, asm.RFP, source6+at, asm.DWord), asm.StoreMem(rSlot, at, asm.R1, asm.DWord))
	}
	return slices.Concat(out, asm.Instructions{
		asm.LoadMem(asm.R0, asm.RFP, tcpPorts, asm.Half),
		asm.HostTo(asm.BE, asm.R0, asm.Half),
	}, portCount(ports), asm.Instructions{
		asm.Mov.Imm(asm.R2, 1),
		asm.StoreXAdd(asm.R1, asm.R2, asm.Word),
		asm.StoreMem(rBucket, 0, rTag, asm.Word),
		asm.Ja.Label("end"),
	})
}

// update records a segment in the slot of its connection. R0 is the bucket.
func update() asm.Instructions {
	return asm.Instructions{
		asm.Add.Imm(asm.R0, slotSize).WithSymbol("second"),
		asm.Add.Imm(asm.R0, slotsAt).WithSymbol("first"),
		asm.LoadMem(asm.R1, asm.RFP, tcpFlags, asm.Byte),
		asm.JSet.Imm(asm.R1, flagSYN, "repeated"),
		asm.LoadMem(asm.R2, asm.R0, flagsAt, asm.Word),
		asm.JSet.Imm(asm.R1, flagACK, "acknowledges"),
		asm.Ja.Label("flags"),

		asm.LoadMem(asm.R3, asm.RFP, tcpAck, asm.Word).WithSymbol("acknowledges"),
		asm.StoreMem(asm.R0, lastAckAt, asm.R3, asm.Word),
		asm.JSet.Imm(asm.R2, flagACK, "flags"),
		asm.StoreMem(asm.R0, firstAckAt, asm.R3, asm.Word),

		asm.Or.Reg(asm.R2, asm.R1).WithSymbol("flags"),
		asm.StoreMem(asm.R0, flagsAt, asm.R2, asm.Word),
		asm.Ja.Label("end"),

		asm.LoadMem(asm.R1, rContext, skbLink, asm.Word).WithSymbol("repeated"),
		asm.LoadMem(asm.R2, asm.R0, linkAt, asm.Word),
		asm.JNE.Reg(asm.R1, asm.R2, "end"),
		asm.LoadMem(asm.R1, asm.R0, synsAt, asm.Word),
		asm.Add.Imm(asm.R1, 1),
		asm.StoreMem(asm.R0, synsAt, asm.R1, asm.Word),
	}
}
