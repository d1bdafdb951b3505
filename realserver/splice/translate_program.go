package splice

import (
	"github.com/cilium/ebpf/asm"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

const (
	// copyMark is the firewall mark of a copy for the distributor, which passes the filter again.
	copyMark = 0x64726f76
	// maxRelayed is the number of received bytes after which segments of the distributor are dropped. Once the sequence numbers have
	// wrapped around, a late one would be taken for new data.
	maxRelayed = 1 << 24
	// resetWindow is how far a client's RST may be ahead of the server's acknowledgement.
	resetWindow = 1 << 20
)

// translatePrograms returns the filters of a server's host.
func translatePrograms(t *table) (ingress, egress *tcfilter.Program) {
	return newProgram(t, (*emitter).receiveSegment, (*emitter).translateError), newProgram(t, (*emitter).translateReply, nil)
}

func (e *emitter) receiveSegment() {
	upstream := e.NewLabel()
	e.setKey(false)
	e.findByClient(upstream)
	e.translateRequest()
	e.Label(upstream)
	e.findByUpstream(miss)
	e.admitDistributor()
}

// translateRequest turns a segment of the client into one of the distributor.
func (e *emitter) translateRequest() {
	plain, checked, noted := e.NewLabel(), e.NewLabel(), e.NewLabel()
	e.admitClient()
	e.Add(asm.LoadMem(asm.R1, asm.RFP, stackFlags, asm.Byte), save(slotFlags, asm.R1), asm.JSet.Imm(asm.R1, flagSYN|flagRST, checked))
	e.acceptAck()
	e.noteFlag(flagFIN, offClientFIN)
	e.Label(checked)
	e.rewriteHeader(func() {
		e.setPorts(toServer)
		e.shiftNumber(stackSeq, asm.Add, offSeqOffset)
		e.shiftNumber(stackAck, asm.Add, offAckOffset)
		// A SYN must not open a connection. As a keepalive probe, which connection tracking accepts, it makes the server reply, and a
		// client that has lost the connection then sends a reset.
		e.jumpUnless(flagSYN, plain)
		e.Add(asm.StoreImm(asm.RFP, stackFlags, flagACK, asm.Byte))
		e.setNumber(stackSeq, offDistributorStart, offReceived, -1)
		e.setNumber(stackAck, offServerStart, offDelivered, 0)
		e.Label(plain)
		e.scaleWindow(offClientScale, offUpstreamScale)
	})
	e.jumpUnless(flagRST, noted)
	e.loadNumber(asm.R1, stackSeq)
	e.distance(offDistributorStart, offReceived)
	e.Add(asm.JGT.Imm(asm.R1, resetWindow, noted), setConstant(offReset, 1))
	e.Label(noted)
	e.findOptions()
	e.rewriteTimestamps(clientClock, serverClock)
	e.rewriteSACK(asm.Add, offAckOffset)
	e.unmark()
	e.rewriteSegmentAddresses(toServer)
	e.Return(tcfilter.Continue)
}

// admitClient continues only for segments of the spliced connection. Others pass unchanged, because this host may be their director.
func (e *emitter) admitClient() {
	spliced, reused, probe, done := e.NewLabel(), e.NewLabel(), e.NewLabel(), e.NewLabel()
	e.Add(field(asm.R2, offState), asm.JEq.Imm(asm.R2, void, miss), asm.JNE.Imm(asm.R2, prepared, spliced))
	// A segment that has overtaken the ClientHello must wait. If the client has received anything, it is being relayed.
	e.loadNumber(asm.R1, stackAck)
	e.Add(field(asm.R2, offAckOffset), asm.Add.Reg32(asm.R1, asm.R2), field(asm.R2, offServerStart), asm.JEq.Reg(asm.R1, asm.R2, drop))
	e.jumpUnless(flagSYN, miss)
	e.jumpIfOwnSYN(drop)
	e.Add(asm.Ja.Label(miss))

	e.Label(spliced)
	e.jumpUnless(flagSYN, done)
	e.Add(asm.JEq.Imm(asm.R2, ended, reused))
	e.jumpIfOwnSYN(probe)
	e.Add(field(asm.R1, offClientFIN), field(asm.R2, offServerFIN), asm.And.Reg(asm.R1, asm.R2))
	e.Add(field(asm.R2, offReset), asm.Or.Reg(asm.R1, asm.R2), asm.JEq.Imm(asm.R1, 0, probe))
	e.Add(setConstant(offState, void).WithSymbol(reused), asm.Ja.Label(miss))
	e.Label(probe)
	e.measureReceived()
	e.Add(asm.JGT.Imm(asm.R2, 1, drop)) // as a probe, its data would be in the window
	e.Label(done)
}

// setNumber sets a number on the stack to the sum of a start, a counter and a constant.
func (e *emitter) setNumber(at, start, counter int16, plus int32) {
	e.Add(asm.LoadMem(asm.R1, rEntry, counter, asm.DWord), field(asm.R2, start), asm.Add.Reg32(asm.R1, asm.R2), asm.Add.Imm32(asm.R1, plus))
	e.storeNumber(at, asm.R1)
}

// acceptAck raises Delivered to the client's acknowledgement. It drops a segment that acknowledges nothing, or a number that the server has
// not used, such as a late one of an earlier connection. The server would not accept it either (RFC 9293, section 3.10.7.4), so its FIN and
// its timestamp must not reach the entry.
func (e *emitter) acceptAck() {
	done := e.NewLabel()
	e.jumpUnless(flagACK, drop)
	e.loadNumber(asm.R1, stackAck)
	e.Add(field(asm.R2, offAckOffset), asm.Add.Reg32(asm.R1, asm.R2))
	e.distance(offServerStart, offSent)
	e.Add(asm.Mov.Imm(asm.R2, 0), asm.Sub.Reg32(asm.R2, asm.R1)) // how far it is behind Sent
	e.jumpIfNegative(asm.R2, drop)
	e.Add(asm.JGT.Reg(asm.R2, asm.R3, drop), asm.Sub.Reg(asm.R3, asm.R2))
	e.Add(asm.LoadMem(asm.R1, rEntry, offDelivered, asm.DWord), asm.JLE.Reg(asm.R3, asm.R1, done))
	e.Add(asm.StoreMem(rEntry, offDelivered, asm.R3, asm.DWord))
	e.Label(done)
}

// shiftNumber adds or subtracts a field of the entry to a number on the stack.
func (e *emitter) shiftNumber(at int16, op asm.ALUOp, off int16) {
	e.loadNumber(asm.R1, at)
	e.Add(field(asm.R2, off), op.Reg32(asm.R1, asm.R2))
	e.storeNumber(at, asm.R1)
}

// distance subtracts a start and a counter from the sequence number in register 1. Register 3 gets the counter.
func (e *emitter) distance(start, counter int16) {
	e.Add(field(asm.R2, start), asm.LoadMem(asm.R3, rEntry, counter, asm.DWord), asm.Sub.Reg32(asm.R1, asm.R2), asm.Sub.Reg32(asm.R1, asm.R3))
}

// jumpIfNegative jumps if the difference of two sequence numbers in a register is negative.
func (e *emitter) jumpIfNegative(r asm.Register, label string) {
	e.Add(asm.JGT.Imm(r, 1<<31-1, label))
}

// advance raises a counter to the sequence number in register 1.
func (e *emitter) advance(start, counter int16) {
	done := e.NewLabel()
	e.distance(start, counter)
	e.jumpIfNegative(asm.R1, done)
	e.Add(asm.Add.Reg(asm.R3, asm.R1), asm.StoreMem(rEntry, counter, asm.R3, asm.DWord))
	e.Label(done)
}

// measure sets slotPayload to the sequence numbers that the segment uses. Register 2 has the offset of the packet's end.
func (e *emitter) measure() {
	e.headerEnd(asm.R1)
	e.Add(asm.Sub.Reg32(asm.R2, asm.R1), asm.LoadMem(asm.R1, asm.RFP, stackFlags, asm.Byte), asm.And.Imm(asm.R1, flagFIN))
	e.Add(asm.Add.Reg32(asm.R2, asm.R1), save(slotPayload, asm.R2))
}

// measureReceived is measure for an incoming segment. Register 2 also gets the result.
func (e *emitter) measureReceived() {
	length, uncounted := e.f.Header+2, int32(0) // a short frame has padding, so only the IP header has the length
	if e.f == tcfilter.IPv6 {
		length, uncounted = e.f.Header+4, 40
	}
	e.Add(asm.LoadMem(asm.R2, asm.RFP, length, asm.Half), asm.HostTo(asm.BE, asm.R2, asm.Half))
	e.Add(asm.Add.Imm(asm.R2, uncounted), asm.Add.Reg(asm.R2, rIP))
	e.measure()
}

// admitDistributor activates the entry at the distributor's first marked data. It passes only segments that carry what the distributor
// has read from the client, so its socket cannot end the connection.
func (e *emitter) admitDistributor() {
	established, committed, older, activated := e.NewLabel(), e.NewLabel(), e.NewLabel(), e.NewLabel()
	e.Add(field(asm.R2, offState), asm.JEq.Imm(asm.R2, void, miss))
	e.jumpUnless(flagSYN, established)
	// A retransmission of this connection's own SYN can arrive after the offer. It must not void an entry that the agent has confirmed.
	e.loadNumber(asm.R1, stackSeq)
	e.Add(asm.Add.Imm32(asm.R1, 1), field(asm.R3, offDistributorStart), asm.JEq.Reg(asm.R1, asm.R3, drop))
	// Without a running agent, an entry stays active after its end. It must not block the port forever.
	unused := e.NewLabel()
	e.Add(asm.JNE.Imm(asm.R2, active, unused))
	e.Add(field(asm.R1, offServerFIN), field(asm.R3, offReset), asm.Or.Reg(asm.R1, asm.R3), asm.JEq.Imm(asm.R1, 0, drop))
	e.Add(setConstant(offState, void).WithSymbol(unused), asm.Ja.Label(miss))

	e.Label(established)
	e.jumpUnlessMarked(miss)
	e.Add(asm.JNE.Imm(asm.R2, prepared, committed))
	e.jumpIf(flagRST, miss)
	e.Label(committed)
	e.jumpIf(flagRST, drop)
	e.measureReceived()
	// A bare acknowledgement that overtakes the ClientHello must not admit the client, whose clock would have no timestamp to continue.
	e.Add(asm.JEq.Imm(asm.R2, 0, drop), asm.LoadMem(asm.R1, rEntry, offReceived, asm.DWord), asm.JGT.Imm(asm.R1, maxRelayed, drop))
	e.loadNumber(asm.R1, stackSeq)
	e.Add(asm.Add.Reg32(asm.R2, asm.R1), asm.Mov.Reg32(asm.R3, asm.R2), field(asm.R1, offOwed), asm.Sub.Reg32(asm.R3, asm.R1))
	e.jumpIfNegative(asm.R3, older)
	e.Add(setField(offOwed, asm.R2))
	e.Label(older)
	e.noteFlag(flagFIN, offClientFIN)
	e.refreshAck()
	e.rewriteDistributorTimestamp()

	// The flags come last: segments of the client and of the server, on other CPUs, use the timestamps as soon as they see them.
	e.Add(field(asm.R1, offState), asm.JNE.Imm(asm.R1, prepared, activated), setConstant(offState, active))
	e.Add(setConstant(offOwing, 1).WithSymbol(activated))
	e.Return(tcfilter.Continue)
}

// rewriteDistributorTimestamp records the timestamp of the distributor's segment. The server must see one clock (RFC 7323, section 5.2):
// the client's continues the distributor's, and then replaces it.
func (e *emitter) rewriteDistributorTimestamp() {
	first, stamped, done := e.NewLabel(), e.NewLabel(), e.NewLabel()
	e.findOptions()
	e.Add(restore(asm.R1, slotTimestamps), asm.JEq.Imm(asm.R1, 0, done))
	e.rewriteOption(position{slot: slotTimestamps}, func() {
		e.Add(setField(offDistributorClock, asm.R1))
		e.Add(field(asm.R2, offClientKnown), asm.JEq.Imm(asm.R2, 0, first), field(asm.R1, offLastTimestamp), asm.Ja.Label(stamped))
		e.Label(first)
		e.noteTimestamp()
		e.Label(stamped)
	})
	e.Label(done)
}

// refreshAck advances the acknowledgement in a segment of the distributor, whose socket receives no data. The server discards a segment
// that is more than a window behind (RFC 5961, section 5.2), and after its FIN, Linux 5.10 discards one that is behind at all. The server
// keeps the client's window, because the client's segments have later sequence numbers (RFC 9293, section 3.10.7.4).
func (e *emitter) refreshAck() {
	done := e.NewLabel()
	e.Add(asm.LoadMem(asm.R1, rEntry, offDelivered, asm.DWord), asm.JEq.Imm(asm.R1, 0, done))
	e.rewriteHeader(func() { e.setNumber(stackAck, offServerStart, offDelivered, 0) })
	e.Label(done)
}

// translateReply turns a segment of the server into one from the VIP, and sends it to the client.
func (e *emitter) translateReply() {
	spliced, counted := e.NewLabel(), e.NewLabel()
	e.setKey(true)
	e.findByUpstream(miss)
	e.Add(asm.LoadMem(asm.R1, rPacket, tcfilter.OffMark, asm.Word), asm.JEq.Imm(asm.R1, copyMark, miss), save(slotMark, asm.R1))
	e.jumpIf(flagSYN, miss)
	e.Add(asm.LoadMem(asm.R2, rPacket, tcfilter.OffLen, asm.Word))
	e.measure()
	e.loadNumber(asm.R1, stackSeq)
	e.Add(save(slotSeq, asm.R1))
	e.loadNumber(asm.R1, stackAck)
	e.Add(save(slotAck, asm.R1), field(asm.R2, offState), asm.JEq.Imm(asm.R2, void, miss), asm.JNE.Imm(asm.R2, prepared, spliced))
	e.holdReply()

	e.Label(spliced)
	e.findOptions()
	e.noteFlag(flagFIN, offServerFIN)
	e.noteFlag(flagRST, offReset)
	e.jumpIf(flagRST, counted)
	e.Add(restore(asm.R1, slotAck))
	e.advance(offDistributorStart, offReceived)
	e.Add(restore(asm.R1, slotSeq), restore(asm.R2, slotPayload), asm.Add.Reg32(asm.R1, asm.R2))
	e.advance(offServerStart, offSent)
	e.Add(field(asm.R1, offOwing), asm.JEq.Imm(asm.R1, 0, counted))
	e.acknowledgeDistributor()

	e.Label(counted)
	e.rewriteHeader(func() {
		e.setPorts(toClient)
		e.Add(restore(asm.R1, slotSeq), field(asm.R2, offAckOffset), asm.Sub.Reg32(asm.R1, asm.R2))
		e.storeNumber(stackSeq, asm.R1)
		e.Add(restore(asm.R1, slotAck), field(asm.R2, offSeqOffset), asm.Sub.Reg32(asm.R1, asm.R2))
		e.storeNumber(stackAck, asm.R1)
		e.scaleWindow(offServerScale, offDownstreamScale)
	})
	e.rewriteTimestamps(serverClock, clientClock)
	e.rewriteSACK(asm.Sub, offSeqOffset)
	e.rewriteSegmentAddresses(toClient)
	e.redirect(0)
}

// holdReply handles a segment of the server before the distributor has committed. Data must wait: the distributor's socket would
// acknowledge it. If the server has received something, the connection is being relayed.
func (e *emitter) holdReply() {
	silent := e.NewLabel()
	e.jumpIf(flagRST, miss)
	e.Add(restore(asm.R1, slotAck), field(asm.R2, offDistributorStart), asm.JEq.Reg(asm.R1, asm.R2, silent))
	e.Add(setConstant(offState, void), asm.Ja.Label(miss))
	e.Add(restore(asm.R1, slotPayload).WithSymbol(silent), asm.JEq.Imm(asm.R1, 0, miss), asm.Ja.Label(drop))
}

// acknowledgeDistributor sends a copy of the segment to the distributor's socket, which would otherwise repeat its first segment forever.
// The copy ends where the server's data begins, so that the socket accepts the acknowledgement, and no data.
func (e *emitter) acknowledgeDistributor() {
	const offInterfaceIndex = 40 // in struct __sk_buff
	within := e.NewLabel()
	e.Add(setConstant(offOwing, 0))
	e.rewriteHeader(func() {
		e.Add(field(asm.R1, offServerStart), restore(asm.R2, slotPayload), asm.Sub.Reg32(asm.R1, asm.R2))
		e.storeNumber(stackSeq, asm.R1)
		e.Add(restore(asm.R1, slotAck), field(asm.R2, offOwed), asm.Sub.Reg32(asm.R1, asm.R2))
		e.jumpIfNegative(asm.R1, within)
		e.storeNumber(stackAck, asm.R2)
		e.Label(within)
	})
	// The server echoes the client's clock, which stands still while the client waits. With that echo, the socket would take each of its
	// retransmissions for needless and their delay for the round-trip time, and would need many seconds for a few lost segments.
	e.Add(field(asm.R1, offDistributorClock), save(slotEcho, asm.R1))
	e.swapEcho()
	e.Add(
		asm.Mov.Imm(asm.R1, copyMark), asm.StoreMem(rPacket, tcfilter.OffMark, asm.R1, asm.Word),
		asm.Mov.Reg(asm.R1, rPacket), asm.LoadMem(asm.R2, rPacket, offInterfaceIndex, asm.Word), asm.Mov.Imm(asm.R3, 0),
		asm.FnCloneRedirect.Call(),
		restore(asm.R1, slotMark), asm.StoreMem(rPacket, tcfilter.OffMark, asm.R1, asm.Word),
	)
	e.swapEcho()
}

// swapEcho exchanges slotEcho with the echoed timestamp of the segment, if it has one.
func (e *emitter) swapEcho() {
	done := e.NewLabel()
	e.Add(restore(asm.R1, slotTimestamps), asm.JEq.Imm(asm.R1, 0, done))
	e.rewriteOption(position{slot: slotTimestamps, plus: 4}, func() {
		e.Add(restore(asm.R2, slotEcho), save(slotEcho, asm.R1), asm.Mov.Reg(asm.R1, asm.R2))
	})
	e.Label(done)
}

// translateError turns an ICMP error about a segment to the client into one from the distributor, about the server's own segment.
func (e *emitter) translateError() {
	const quoted = 8 // bytes of the TCP header that every error has
	checksum := position{slot: slotICMP, plus: 2}
	e.loadBytes(stackPorts, atTransport, quoted, drop)
	e.Copy(stackOld, stackPorts, asm.DWord)
	e.setPorts(fromServer)
	e.shiftNumber(stackSeq, asm.Add, offAckOffset)
	e.replaceBytes(atTransport, stackPorts, quoted, 0)
	e.adjustChecksum(asm.FnL4CsumReplace, checksum, 0)
	e.rewriteAddresses(atIP, fromServer, 0)
	if e.f == tcfilter.IPv6 {
		e.adjustChecksum(asm.FnL4CsumReplace, checksum, 0)
	}
	e.rewriteAddresses(position{slot: slotOuterIP}, toServer, recomputeChecksum)
	if e.f == tcfilter.IPv6 {
		e.adjustChecksum(asm.FnL4CsumReplace, checksum, pseudoHeader)
	}
	e.Return(tcfilter.Continue)
}
