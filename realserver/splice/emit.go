package splice

import (
	"slices"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// The TCP header (RFC 9293, section 3.1), on the stack.
const (
	tcpSize     = 20
	tcpChecksum = 16 // offset; the programs replace everything before it
	stackPorts  = tcfilter.StackTransport
	stackSeq    = stackPorts + 4
	stackAck    = stackPorts + 8
	stackLength = stackPorts + 12 // of the header: words, in the high 4 bits
	stackFlags  = stackPorts + 13
	stackWindow = stackPorts + 14

	flagFIN, flagSYN, flagRST, flagACK = 0x01, 0x02, 0x04, 0x10
)

// Other locations on the stack.
const (
	stackKey = tcfilter.StackFree - 40
	stackOld = stackKey - 40 // bytes of the packet before a change
	stackNew = stackOld - 40
	// Numbers in host order, with 8 bytes each.
	slotSeq, slotAck, slotPayload = stackNew - 8, stackNew - 16, stackNew - 24
	slotDiff, slotMark            = stackNew - 32, stackNew - 40
	slotOuterIP, slotICMP         = stackNew - 48, stackNew - 56
	slotEcho, slotFlags           = stackNew - 64, stackNew - 72
)

// Offsets of TCP options are kept in the field cb of the packet. On the stack, the verifier would track all of their possible values.
const (
	slotCursor, slotEnd                       = 48, 52
	slotTimestamps, slotBlocks, slotBlocksEnd = 56, 60, 64
)

// Fields of struct __sk_buff, and flags of helpers (include/uapi/linux/bpf.h).
const (
	offPacketType, offVLANPresent, offVLAN = 4, 20, 24

	recomputeChecksum = 1    // BPF_F_RECOMPUTE_CSUM
	pseudoHeader      = 0x10 // BPF_F_PSEUDO_HDR
)

// Registers that [tcfilter.Writer.Parse] sets. The entry replaces the protocol.
const (
	rPacket, rTransport, rEntry, rIP = asm.R6, asm.R7, asm.R8, asm.R9

	miss = tcfilter.Miss
	drop = "drop"
)

// emitter writes the part of a program for one address family.
type emitter struct {
	*tcfilter.Writer
	f            *tcfilter.Family
	flows, links int // file descriptors of the maps
}

// newProgram returns a filter that continues with tcp for segments, and with icmp for errors that quote one. icmp is nil for egress.
func newProgram(t *table, tcp, icmp func(*emitter)) *tcfilter.Program {
	return tcfilter.NewPrivilegedProgram(func(w *tcfilter.Writer) asm.Instructions {
		w.Parse(tcfilter.Parts{Transport: tcpSize, IP: func(f *tcfilter.Family) {
			e := &emitter{w, f, t.flows.FD(), t.links.FD()}
			untagged, other := w.NewLabel(), miss
			// The filter of the VLAN's own interface handles a tagged packet.
			w.Add(asm.LoadMem(asm.R1, rPacket, offVLANPresent, asm.Word), asm.JEq.Imm(asm.R1, 0, untagged))
			w.Add(asm.LoadMem(asm.R1, rPacket, offVLAN, asm.Word), asm.JSet.Imm(asm.R1, 0xfff, miss))
			w.Add(asm.JNE.Imm(rIP, tcfilter.EthernetHeader, miss).WithSymbol(untagged))
			if icmp != nil {
				other = w.NewLabel()
				w.Add(asm.LoadMem(asm.R1, rPacket, offPacketType, asm.Word), asm.JNE.Imm(asm.R1, unix.PACKET_HOST, miss))
			}
			w.Add(asm.JNE.Imm(asm.R8, unix.IPPROTO_TCP, other))
			tcp(e)
			if icmp != nil {
				w.Label(other)
				e.parseError(icmp)
			}
		}})
		code := w.End(tcfilter.Continue)
		if slices.ContainsFunc(code, func(in asm.Instruction) bool { return in.Reference() == drop }) { // the verifier rejects dead code
			code = append(code, asm.Mov.Imm(asm.R0, tcfilter.Drop).WithSymbol(drop), asm.Return())
		}
		return code
	})
}

// parseError continues with part for an ICMP error about a segment to the client of an active entry.
func (e *emitter) parseError(part func(*emitter)) {
	const unreachable4, exceeded4, lastError6 = 3, 11, 127 // RFC 792; RFC 4443, section 2.1
	quotes := e.NewLabel()
	e.Add(asm.JNE.Imm(asm.R8, e.f.ICMP, miss), asm.LoadMem(asm.R1, asm.RFP, tcfilter.StackTransport, asm.Byte))
	if e.f == tcfilter.IPv4 {
		e.Add(asm.JEq.Imm(asm.R1, unreachable4, quotes), asm.JNE.Imm(asm.R1, exceeded4, miss))
	} else {
		e.Add(asm.JGT.Imm(asm.R1, lastError6, miss))
	}
	e.Label(quotes)
	e.Add(save(slotOuterIP, rIP), save(slotICMP, rTransport))
	e.ParseQuoted(e.f, func(*tcfilter.Family) {
		e.Add(asm.JNE.Imm(asm.R8, unix.IPPROTO_TCP, miss))
		e.setKey(true)
		e.findByClient(miss)
		e.Add(field(asm.R1, offState), asm.JNE.Imm(asm.R1, active, miss))
		part(e)
	})
}

func field(r asm.Register, off int16) asm.Instruction { return asm.LoadMem(r, rEntry, off, asm.Word) }
func setField(off int16, r asm.Register) asm.Instruction {
	return asm.StoreMem(rEntry, off, r, asm.Word)
}
func setConstant(off int16, n int64) asm.Instruction { return asm.StoreImm(rEntry, off, n, asm.Word) }

func save(slot int16, r asm.Register) asm.Instruction {
	if slot > 0 {
		return asm.StoreMem(rPacket, slot, r, asm.Word)
	}
	return asm.StoreMem(asm.RFP, slot, r, asm.DWord)
}

func restore(r asm.Register, slot int16) asm.Instruction {
	if slot > 0 {
		return asm.LoadMem(r, rPacket, slot, asm.Word)
	}
	return asm.LoadMem(r, asm.RFP, slot, asm.DWord)
}

// loadNumber loads 32 bits in network order from the stack.
func (e *emitter) loadNumber(r asm.Register, from int16) {
	e.Add(asm.LoadMem(r, asm.RFP, from, asm.Word), asm.HostTo(asm.BE, r, asm.Word))
}

// storeNumber is the reverse of loadNumber. It changes the register.
func (e *emitter) storeNumber(to int16, r asm.Register) {
	e.Add(asm.HostTo(asm.BE, r, asm.Word), asm.StoreMem(asm.RFP, to, r, asm.Word))
}

// jumpIf jumps if the segment has one of the flags.
func (e *emitter) jumpIf(flags int32, label string) {
	e.Add(asm.LoadMem(asm.R1, asm.RFP, stackFlags, asm.Byte), asm.JSet.Imm(asm.R1, flags, label))
}

// jumpUnless jumps if the segment has none of the flags.
func (e *emitter) jumpUnless(flags int32, label string) {
	e.Add(asm.LoadMem(asm.R1, asm.RFP, stackFlags, asm.Byte), asm.And.Imm(asm.R1, flags), asm.JEq.Imm(asm.R1, 0, label))
}

// noteFlag sets a field to 1 if the segment has a flag.
func (e *emitter) noteFlag(flag int32, off int16) {
	done := e.NewLabel()
	e.jumpUnless(flag, done)
	e.Add(setConstant(off, 1))
	e.Label(done)
}

// ttl returns the offset of the TTL or hop limit in the IP header.
func (e *emitter) ttl() int16 {
	if e.f == tcfilter.IPv4 {
		return 8
	}
	return 7
}

// jumpUnlessMarked jumps unless the packet has the TTL with which the distributor commits.
func (e *emitter) jumpUnlessMarked(label string) {
	e.Add(asm.LoadMem(asm.R1, asm.RFP, e.f.Header+e.ttl(), asm.Byte), asm.JNE.Imm(asm.R1, directreturn.CommitTTL, label))
}

// setKey sets the key to the tuple of the packet, or to the opposite one.
func (e *emitter) setKey(reverse bool) {
	source, dest, sourcePort, destPort := e.f.Source, e.f.Dest, int16(stackPorts), int16(stackPorts+2)
	if reverse {
		source, dest, sourcePort, destPort = dest, source, destPort, sourcePort
	}
	e.Address(e.f, stackKey+offSource, source)
	e.Address(e.f, stackKey+offDest, dest)
	e.Add(asm.StoreImm(asm.RFP, stackKey+offDestPort+2, 0, asm.Word))
	e.Copy(stackKey+offDestPort, destPort, asm.Half)
	e.Copy(stackKey+offSourcePort, sourcePort, asm.Half)
}

// findByClient looks up the entry whose client tuple is the key.
func (e *emitter) findByClient(missing string) {
	e.Lookup(e.flows, stackKey, missing)
	e.Add(asm.Mov.Reg(rEntry, asm.R0))
}

// findByUpstream looks up the entry whose upstream tuple is the key.
func (e *emitter) findByUpstream(missing string) {
	e.Lookup(e.links, stackKey, missing)
	e.Add(asm.LoadMapPtr(asm.R1, e.flows), asm.Mov.Reg(asm.R2, asm.R0), asm.FnMapLookupElem.Call(), asm.JEq.Imm(asm.R0, 0, missing))
	e.Add(asm.Mov.Reg(rEntry, asm.R0))
}

// copyAddress copies an address of the entry to the stack, in the size of the family.
func (e *emitter) copyAddress(to, off int16) {
	size := int16(e.f.Size)
	for i := int16(0); i < size; i += 4 {
		e.Add(field(asm.R1, off+16-size+i), asm.StoreMem(asm.RFP, to+i, asm.R1, asm.Word))
	}
}

// redirect ends the program, and sends the packet through the interface of the entry. stackNew has the next hop in size bytes; 0 to
// look up the route.
func (e *emitter) redirect(size int32) {
	e.Add(field(asm.R1, offInterface), asm.Mov.Imm(asm.R2, 0))
	if size > 0 {
		e.Pointer(asm.R2, stackNew)
	}
	e.Add(asm.Mov.Imm(asm.R3, size), asm.Mov.Imm(asm.R4, 0), asm.FnRedirectNeigh.Call(), asm.Return())
}
