package splice

import (
	"github.com/cilium/ebpf/asm"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// This file changes packets. A packet that cannot be changed completely is dropped.

// position is an offset in the packet: the value of a register, or of a slot if that is not 0, plus a constant.
type position struct {
	register asm.Register
	slot     int16
	plus     int32
}

func (p position) add(n int32) position { return position{p.register, p.slot, p.plus + n} }

var (
	atIP        = position{register: rIP}
	atTransport = position{register: rTransport}
)

// address sets the first two arguments of a helper to the packet and a position in it.
func (e *emitter) address(p position) {
	if p.slot != 0 {
		e.Add(restore(asm.R2, p.slot))
	} else {
		e.Add(asm.Mov.Reg(asm.R2, p.register))
	}
	e.Add(asm.Add.Imm(asm.R2, p.plus), asm.Mov.Reg(asm.R1, rPacket))
}

func (e *emitter) loadBytes(to int16, p position, size int32, failed string) {
	e.address(p)
	e.Pointer(asm.R3, to)
	e.Add(asm.Mov.Imm(asm.R4, size), asm.FnSkbLoadBytes.Call(), asm.JNE.Imm(asm.R0, 0, failed))
}

// replaceBytes writes bytes from the stack to the packet, and sets slotDiff to the change of their checksum. stackOld has the old bytes.
func (e *emitter) replaceBytes(p position, from int16, size, flags int32) {
	e.Pointer(asm.R1, stackOld)
	e.Pointer(asm.R3, from)
	e.Add(asm.Mov.Imm(asm.R2, size), asm.Mov.Imm(asm.R4, size), asm.Mov.Imm(asm.R5, 0), asm.FnCsumDiff.Call(), save(slotDiff, asm.R0))
	e.address(p)
	e.Pointer(asm.R3, from)
	e.Add(asm.Mov.Imm(asm.R4, size), asm.Mov.Imm(asm.R5, flags), asm.FnSkbStoreBytes.Call(), asm.JNE.Imm(asm.R0, 0, drop))
}

// adjustChecksum adds slotDiff to a checksum.
func (e *emitter) adjustChecksum(helper asm.BuiltinFunc, p position, flags int32) {
	e.address(p)
	e.Add(asm.Mov.Imm(asm.R3, 0), restore(asm.R4, slotDiff), asm.Mov.Imm(asm.R5, flags), helper.Call(), asm.JNE.Imm(asm.R0, 0, drop))
}

// rewriteHeader lets change modify the TCP header on the stack, and writes it to the packet.
func (e *emitter) rewriteHeader(change func()) {
	e.Copy(stackOld, stackPorts, asm.DWord)
	e.Copy(stackOld+8, stackPorts+8, asm.DWord)
	change()
	e.replaceBytes(atTransport, stackPorts, tcpChecksum, 0)
	e.adjustChecksum(asm.FnL4CsumReplace, atTransport.add(tcpChecksum), 0)
}

// ends selects the addresses and ports of a tuple in the entry.
type ends struct{ source, dest, sourcePort, destPort int16 }

var (
	toServer   = ends{offUpstream + offSource, offUpstream + offDest, offUpstream + offSourcePort, offUpstream + offDestPort}
	fromServer = ends{offUpstream + offDest, offUpstream + offSource, offUpstream + offDestPort, offUpstream + offSourcePort}
	toClient   = ends{offClient + offDest, offClient + offSource, offClient + offDestPort, offClient + offSourcePort}
)

// setPorts sets the ports of the header on the stack.
func (e *emitter) setPorts(to ends) {
	e.Add(asm.LoadMem(asm.R1, rEntry, to.destPort, asm.Half), asm.StoreMem(asm.RFP, stackPorts+2, asm.R1, asm.Half))
	e.Add(asm.LoadMem(asm.R1, rEntry, to.sourcePort, asm.Half), asm.StoreMem(asm.RFP, stackPorts, asm.R1, asm.Half))
}

const ipv4Checksum = 10 // offset

// rewriteAddresses replaces the addresses of an IP header, and leaves the change in slotDiff. flags apply to IPv6, whose header has no
// checksum that compensates for the change.
func (e *emitter) rewriteAddresses(header position, to ends, flags int32) {
	at := header.add(int32(e.f.Source - e.f.Header))
	e.loadBytes(stackOld, at, 2*e.f.Size, drop)
	e.copyAddress(stackNew, to.source)
	e.copyAddress(stackNew+int16(e.f.Size), to.dest)
	if e.f == tcfilter.IPv6 {
		e.replaceBytes(at, stackNew, 2*e.f.Size, flags)
		return
	}
	e.replaceBytes(at, stackNew, 2*e.f.Size, 0)
	e.adjustChecksum(asm.FnL3CsumReplace, header.add(ipv4Checksum), 0)
}

// rewriteSegmentAddresses replaces the addresses of a TCP segment.
func (e *emitter) rewriteSegmentAddresses(to ends) {
	e.rewriteAddresses(atIP, to, recomputeChecksum)
	e.adjustChecksum(asm.FnL4CsumReplace, atTransport.add(tcpChecksum), pseudoHeader)
}

// unmark lowers the TTL of a client's packet if it is the distributor's mark: another instance of the filter may see the translated packet.
func (e *emitter) unmark() {
	done, word := e.NewLabel(), e.ttl()&^3
	e.jumpUnlessMarked(done)
	e.Copy(stackOld, e.f.Header+word, asm.Word)
	e.Add(asm.StoreImm(asm.RFP, e.f.Header+e.ttl(), 254, asm.Byte))
	if e.f == tcfilter.IPv4 {
		e.replaceBytes(atIP.add(int32(word)), e.f.Header+word, 4, 0)
		e.adjustChecksum(asm.FnL3CsumReplace, atIP.add(ipv4Checksum), 0)
	} else {
		e.replaceBytes(atIP.add(int32(word)), e.f.Header+word, 4, recomputeChecksum)
	}
	e.Label(done)
}

// scaleWindow converts the window on the stack. It rounds down, except to 0.
func (e *emitter) scaleWindow(left, right int16) {
	done, fits := e.NewLabel(), e.NewLabel()
	e.Add(
		asm.LoadMem(asm.R1, asm.RFP, stackWindow, asm.Half), asm.HostTo(asm.BE, asm.R1, asm.Half), asm.JEq.Imm(asm.R1, 0, done),
		field(asm.R2, left), asm.And.Imm(asm.R2, 15), asm.LSh.Reg(asm.R1, asm.R2),
		field(asm.R2, right), asm.And.Imm(asm.R2, 15), asm.RSh.Reg(asm.R1, asm.R2),
		asm.Mov.Imm(asm.R2, 1), asm.JEq.Imm(asm.R1, 0, fits),
		asm.Mov.Imm(asm.R2, 0xffff), asm.JGT.Imm(asm.R1, 0xffff, fits),
		asm.Mov.Reg(asm.R2, asm.R1),
		asm.HostTo(asm.BE, asm.R2, asm.Half).WithSymbol(fits), asm.StoreMem(asm.RFP, stackWindow, asm.R2, asm.Half),
	)
	e.Label(done)
}

// Options (RFC 9293, section 3.2; RFC 2018; RFC 7323).
const (
	optionEnd, optionNOP, optionSACK, optionTimestamps = 0, 1, 5, 8

	timestampsSize = 10
	maxSACKEdges   = 8
	maxOptions     = 16 // including padding; later ones are not translated
)

// headerEnd sets a register to the offset of the payload.
func (e *emitter) headerEnd(r asm.Register) {
	e.Add(asm.LoadMem(r, asm.RFP, stackLength, asm.Byte), asm.RSh.Imm(r, 4), asm.LSh.Imm(r, 2), asm.Add.Reg(r, rTransport))
}

// findOptions sets slotTimestamps and slotBlocks to the offsets of the options' values, or to 0.
func (e *emitter) findOptions() {
	done := e.NewLabel()
	e.headerEnd(asm.R1)
	e.Add(save(slotEnd, asm.R1), asm.Mov.Imm(asm.R1, 0), save(slotTimestamps, asm.R1), save(slotBlocks, asm.R1), save(slotBlocksEnd, asm.R1))
	e.Add(asm.Mov.Reg(asm.R3, rTransport), asm.Add.Imm(asm.R3, tcpSize))
	for range maxOptions { // register 3 is the cursor
		next, other := e.NewLabel(), e.NewLabel()
		e.Add(save(slotCursor, asm.R3), restore(asm.R3, slotCursor), asm.Add.Imm(asm.R3, 2))
		e.Add(restore(asm.R1, slotEnd), asm.JGT.Reg(asm.R3, asm.R1, done))
		e.loadBytes(stackOld, position{slot: slotCursor}, 2, drop)
		e.Add(
			asm.LoadMem(asm.R1, asm.RFP, stackOld, asm.Byte), asm.LoadMem(asm.R2, asm.RFP, stackOld+1, asm.Byte),
			asm.JEq.Imm(asm.R1, optionEnd, done),
			restore(asm.R3, slotCursor), asm.Add.Imm(asm.R3, 1), asm.JEq.Imm(asm.R1, optionNOP, next),
			asm.JLT.Imm(asm.R2, 2, done),
			asm.Mov.Reg(asm.R4, asm.R3), asm.Add.Imm(asm.R4, 1), // the value
			asm.Add.Reg(asm.R3, asm.R2), asm.Add.Imm(asm.R3, -1),
			restore(asm.R5, slotEnd), asm.JGT.Reg(asm.R3, asm.R5, done),
			asm.JNE.Imm(asm.R1, optionSACK, other), save(slotBlocks, asm.R4), save(slotBlocksEnd, asm.R3),
			asm.JNE.Imm(asm.R1, optionTimestamps, next).WithSymbol(other), asm.JNE.Imm(asm.R2, timestampsSize, next),
			save(slotTimestamps, asm.R4),
		)
		e.Label(next)
	}
	e.Label(done)
}

// rewriteOption lets change modify a number in an option, which it gets in register 1.
func (e *emitter) rewriteOption(p position, change func()) {
	even := e.NewLabel()
	e.loadBytes(stackOld, p, 4, drop)
	e.loadNumber(asm.R1, stackOld)
	change()
	e.storeNumber(stackNew, asm.R1)
	e.replaceBytes(p, stackNew, 4, 0)
	e.Add( // at an odd offset, the bytes of the sum are swapped (RFC 1071, section 2)
		restore(asm.R1, p.slot), asm.And.Imm(asm.R1, 1), asm.JEq.Imm(asm.R1, 0, even),
		restore(asm.R1, slotDiff), asm.Mov.Reg32(asm.R2, asm.R1), asm.LSh.Imm32(asm.R1, 8), asm.RSh.Imm32(asm.R2, 24),
		asm.Or.Reg32(asm.R1, asm.R2), save(slotDiff, asm.R1),
	)
	e.Label(even)
	e.adjustChecksum(asm.FnL4CsumReplace, atTransport.add(tcpChecksum), 0)
}

// rewriteSACK adds or subtracts a field of the entry to the edges of all SACK blocks.
func (e *emitter) rewriteSACK(op asm.ALUOp, off int16) {
	done := e.NewLabel()
	for i := range int32(maxSACKEdges) {
		e.Add(restore(asm.R1, slotBlocks), asm.Add.Imm(asm.R1, 4*i+4), restore(asm.R2, slotBlocksEnd), asm.JGT.Reg(asm.R1, asm.R2, done))
		e.rewriteOption(position{slot: slotBlocks, plus: 4 * i}, func() { e.Add(field(asm.R2, off), op.Reg32(asm.R1, asm.R2)) })
	}
	e.Label(done)
}

// clock selects the fields for the timestamps of one side. Its first timestamp becomes the value of start.
type clock struct{ offset, known, start int16 }

var (
	clientClock = clock{offClientOffset, offClientKnown, offLastTimestamp}
	serverClock = clock{offServerOffset, offServerKnown, offClock}
)

// noteTimestamp records the timestamp in register 1, unless the server has received a newer one. The distributor's retransmissions get the
// recorded one, and the server would discard all of them if a reordered segment had turned it back (RFC 7323, section 5.3).
func (e *emitter) noteTimestamp() {
	newer, done := e.NewLabel(), e.NewLabel()
	e.Add(field(asm.R2, offLastTimestamp), asm.JEq.Imm(asm.R2, 0, newer), asm.Mov.Reg32(asm.R3, asm.R1), asm.Sub.Reg32(asm.R3, asm.R2))
	e.jumpIfNegative(asm.R3, done)
	e.Add(setField(offLastTimestamp, asm.R1).WithSymbol(newer))
	e.Label(done)
}

// shiftTimestamp translates the timestamp in register 1. The first one determines the offset.
func (e *emitter) shiftTimestamp(sender clock) {
	known := e.NewLabel()
	e.Add(
		field(asm.R2, sender.known), asm.JNE.Imm(asm.R2, 0, known),
		field(asm.R2, sender.start), asm.Sub.Reg32(asm.R2, asm.R1), setField(sender.offset, asm.R2), setConstant(sender.known, 1),
		field(asm.R2, sender.offset).WithSymbol(known), asm.Add.Reg32(asm.R1, asm.R2),
	)
}

// shiftClientTimestamp translates and records the timestamp in register 1. A SYN or RST may belong to another connection, with another
// clock, so it gets the recorded timestamp. slotFlags has the original flags.
func (e *emitter) shiftClientTimestamp() {
	recorded, done := e.NewLabel(), e.NewLabel()
	e.Add(restore(asm.R2, slotFlags), asm.JSet.Imm(asm.R2, flagSYN|flagRST, recorded))
	// A CPU that reorders memory accesses can see an active entry before its timestamp, and Linux 5.10 has no barrier for BPF.
	e.Add(field(asm.R2, offClientKnown), field(asm.R3, offLastTimestamp), asm.Or.Reg(asm.R2, asm.R3), asm.JEq.Imm(asm.R2, 0, recorded))
	e.shiftTimestamp(clientClock)
	e.noteTimestamp()
	e.Add(asm.Ja.Label(done), field(asm.R1, offLastTimestamp).WithSymbol(recorded))
	e.Label(done)
}

// rewriteTimestamps translates the timestamp of a sender, and its echo of the receiver's. The echo is 0 until the receiver has sent one.
func (e *emitter) rewriteTimestamps(sender, receiver clock) {
	done, echoed := e.NewLabel(), e.NewLabel()
	e.Add(restore(asm.R1, slotTimestamps), asm.JEq.Imm(asm.R1, 0, done))
	e.rewriteOption(position{slot: slotTimestamps}, func() {
		if sender == clientClock {
			e.shiftClientTimestamp()
		} else {
			e.shiftTimestamp(sender)
		}
	})
	e.rewriteOption(position{slot: slotTimestamps, plus: 4}, func() {
		e.Add( // the flag is read first, because another CPU writes it last
			field(asm.R3, receiver.known), field(asm.R2, receiver.offset), asm.Sub.Reg32(asm.R1, asm.R2),
			asm.JNE.Imm(asm.R3, 0, echoed), asm.Mov.Imm(asm.R1, 0),
		)
		e.Label(echoed)
	})
	e.Label(done)
}
