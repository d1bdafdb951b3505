package dnat

import (
	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Flags of bpf_skb_store_bytes and bpf_l4_csum_replace.
const (
	recomputeCsum = 1 << 0
	pseudoHdr     = 1 << 4
	markMangled0  = 1 << 5 // a UDP checksum of 0 means none, and is kept
)

// Offsets on the stack of the programs, relative to the frame pointer. Addresses take 16 bytes; IPv4 ones are mapped.
const (
	stackKey     = tcfilter.StackFree - 40 // flow
	stackNew     = stackKey - 16           // the new address
	stackOld     = stackNew - 16           // the current address
	stackOuter   = stackOld - 16           // source of an ICMP error
	stackOuterAt = stackOuter - 8          // offset of its IP header
	stackErrorAt = stackOuterAt - 8        // offset of its ICMP header
	stackMark    = stackErrorAt - 4

	sourcePort, destPort = tcfilter.StackTransport, tcfilter.StackTransport + 2
)

// Offsets in flow.
const (
	keyRemote, keyOwn         = stackKey, stackKey + 16
	keyFragment, keyProtocol  = stackKey + 32, stackKey + 33
	keyRemotePort, keyOwnPort = stackKey + 36, stackKey + 38
)

// flow identifies the reply to a probe. Ports are in network byte order.
type flow struct {
	Remote     [16]byte // the VIP, the source of the reply
	Own        [16]byte // the destination of the reply
	Fragment   bool     // the key is for later fragments: it has no protocol, and their identification instead of the ports
	Protocol   uint8
	_          [2]byte
	RemotePort [2]byte
	OwnPort    [2]byte
}

// writer collects the instructions of a program. After [writer.checksum], register 7 has the offset of the transport checksum, or 0, and
// register 8 the flags for updating it.
type writer struct{ *tcfilter.Writer }

// copyAddress copies an address on the stack.
func (w writer) copyAddress(to, from int16) {
	w.Copy(to, from, asm.DWord)
	w.Copy(to+8, from+8, asm.DWord)
}

// update stores the address at a location as the value of the key.
func (w writer) update(m *ebpf.Map, value int16) {
	w.Add(asm.LoadMapPtr(asm.R1, m.FD()))
	w.Pointer(asm.R2, stackKey)
	w.Pointer(asm.R3, value)
	w.Add(asm.Mov.Imm(asm.R4, unix.BPF_ANY), asm.FnMapUpdateElem.Call())
}

// lookupNew makes the value for a key the new address, or passes the packet if there is none.
func (w writer) lookupNew(m *ebpf.Map, key int16) {
	w.Lookup(m.FD(), key, tcfilter.Miss)
	for i := int16(0); i < 16; i += 8 {
		w.Add(asm.LoadMem(asm.R1, asm.R0, i, asm.DWord), asm.StoreMem(asm.RFP, stackNew+i, asm.R1, asm.DWord))
	}
}

// flowKey sets the key to the flow of a reply, or of a request. Packets other than TCP and UDP are passed unchanged.
func (w writer) flowKey(f *tcfilter.Family, reply bool) {
	known := w.NewLabel()
	w.Add(
		asm.JEq.Imm(asm.R8, unix.IPPROTO_TCP, known),
		asm.JNE.Imm(asm.R8, unix.IPPROTO_UDP, tcfilter.Miss),
		asm.StoreImm(asm.RFP, keyFragment, 0, asm.Word).WithSymbol(known),
		asm.StoreMem(asm.RFP, keyProtocol, asm.R8, asm.Byte),
	)
	remote, own, remotePort, ownPort := f.Dest, f.Source, int16(destPort), int16(sourcePort)
	if reply {
		remote, own, remotePort, ownPort = own, remote, ownPort, remotePort
	}
	w.Address(f, keyRemote, remote)
	w.Address(f, keyOwn, own)
	w.Copy(keyRemotePort, remotePort, asm.Half)
	w.Copy(keyOwnPort, ownPort, asm.Half)
}

// fragmentKey changes the key so that it matches the packet's later fragments.
func (w writer) fragmentKey(f *tcfilter.Family) {
	w.Add(asm.LoadMem(asm.R1, asm.RFP, f.ID, f.IDSize), asm.StoreMem(asm.RFP, keyRemotePort, asm.R1, asm.Word))
	w.Add(asm.StoreImm(asm.RFP, keyFragment, 0, asm.Word), asm.StoreImm(asm.RFP, keyFragment, 1, asm.Byte))
}

// checksum sets registers 7 and 8 for TCP (RFC 9293, section 3.1) or UDP (RFC 768).
func (w writer) checksum() {
	udp, done := w.NewLabel(), w.NewLabel()
	w.Add(
		asm.JEq.Imm(asm.R8, unix.IPPROTO_UDP, udp),
		asm.Add.Imm(asm.R7, 16),
		asm.Mov.Imm(asm.R8, pseudoHdr),
		asm.Ja.Label(done),
		asm.Add.Imm(asm.R7, 6).WithSymbol(udp),
		asm.Mov.Imm(asm.R8, pseudoHdr|markMangled0),
	)
	w.Label(done)
}

// passIf passes the packet if two addresses on the stack are equal, or if they differ.
func (w writer) passIf(equal bool, a, b int16) {
	differ := tcfilter.Miss
	if equal {
		differ = w.NewLabel()
	}
	for i := int16(0); i < 16; i += 8 {
		w.Add(asm.LoadMem(asm.R1, asm.RFP, a+i, asm.DWord), asm.LoadMem(asm.R2, asm.RFP, b+i, asm.DWord), asm.JNE.Reg(asm.R1, asm.R2, differ))
	}
	if equal {
		w.Add(asm.Ja.Label(tcfilter.Miss))
		w.Label(differ)
	}
}

// rewrite replaces the old address in a field of the IP header at register 9 with the new one, and updates the checksums.
func (w writer) rewrite(f *tcfilter.Family, field int16, quoted bool) {
	const headerChecksum = 10 // RFC 791, section 3.1
	oldAt, newAt := stackOld+16-int16(f.Size), stackNew+16-int16(f.Size)
	if f == tcfilter.IPv4 {
		w.Add(
			asm.Mov.Reg(asm.R1, asm.R6),
			asm.Mov.Reg(asm.R2, asm.R9),
			asm.Add.Imm(asm.R2, headerChecksum),
			asm.LoadMem(asm.R3, asm.RFP, oldAt, asm.Word),
			asm.LoadMem(asm.R4, asm.RFP, newAt, asm.Word),
			asm.Mov.Imm(asm.R5, 4),
			asm.FnL3CsumReplace.Call(),
		)
	}
	store := w.NewLabel()
	w.Add(asm.JEq.Imm(asm.R7, 0, store))
	w.Pointer(asm.R1, oldAt)
	w.Pointer(asm.R3, newAt)
	w.Add(
		asm.Mov.Imm(asm.R2, f.Size),
		asm.Mov.Imm(asm.R4, f.Size),
		asm.Mov.Imm(asm.R5, 0),
		asm.FnCsumDiff.Call(),
		asm.Mov.Reg(asm.R4, asm.R0),
		asm.Mov.Reg(asm.R1, asm.R6),
		asm.Mov.Reg(asm.R2, asm.R7),
		asm.Mov.Imm(asm.R3, 0),
		asm.Mov.Reg(asm.R5, asm.R8),
		asm.FnL4CsumReplace.Call(),
	)
	w.Label(store)
	// If the network card has summed the whole packet (CHECKSUM_COMPLETE), the kernel has now added the change of the transport checksum to
	// that sum, if it covers a pseudo header. The change of the address cancels this out; for IPv4, the header checksum does.
	flags := int32(0)
	if f == tcfilter.IPv6 && !quoted {
		flags = recomputeCsum
	}
	w.Add(asm.Mov.Reg(asm.R1, asm.R6), asm.Mov.Reg(asm.R2, asm.R9), asm.Add.Imm(asm.R2, int32(field-f.Header)))
	w.Pointer(asm.R3, newAt)
	w.Add(asm.Mov.Imm(asm.R4, f.Size), asm.Mov.Imm(asm.R5, flags), asm.FnSkbStoreBytes.Call())
}

// leaving replaces the destination address of a packet with the VIP that its mark identifies, and records the expected reply.
//
//	vips:  distance of a mark from the last one (4 bytes) -> VIP (16 bytes, IPv4 mapped), or zero
//	flows: flow -> address of the real server (likewise)
//
// A packet from this host without such a mark releases the ports of an earlier probe: the reply belongs to another connection.
func leaving(w writer, vips, flows, seen *ebpf.Map, first uint32) asm.Instructions {
	w.Add(
		asm.LoadMem(asm.R2, asm.R1, tcfilter.OffMark, asm.Word),
		asm.Sub.Imm32(asm.R2, int32(first)),
		asm.JLT.Imm(asm.R2, spec.CheckMarks, "marked"),
		asm.LoadMem(asm.R2, asm.R1, tcfilter.OffIngressIfindex, asm.Word),
		asm.JNE.Imm(asm.R2, 0, tcfilter.Miss),
	)
	w.passUnrelated(seen, false)
	w.Parse(tcfilter.Parts{Transport: 4, IP: func(f *tcfilter.Family) {
		w.flowKey(f, false)
		w.Add(asm.LoadMapPtr(asm.R1, flows.FD()))
		w.Pointer(asm.R2, stackKey)
		w.Add(asm.FnMapDeleteElem.Call())
		w.Return(tcfilter.Continue)
	}})

	w.Add(
		asm.Mov.Reg(asm.R6, asm.R1).WithSymbol("marked"),
		asm.Mov.Imm(asm.R1, spec.CheckMarks-1),
		asm.Sub.Reg(asm.R1, asm.R2),
		asm.StoreMem(asm.RFP, stackMark, asm.R1, asm.Word),
	)
	w.lookupNew(vips, stackMark) // without a VIP, the mark belongs to checks that use IPVS
	w.Add(
		asm.LoadMem(asm.R2, asm.RFP, stackNew, asm.DWord),
		asm.Or.Reg(asm.R1, asm.R2), // with the second half, from lookupNew
		asm.JEq.Imm(asm.R1, 0, tcfilter.Miss),
		asm.Mov.Reg(asm.R1, asm.R6),
	)
	redirect := func(f *tcfilter.Family) {
		w.rewrite(f, f.Dest, false)
		w.Return(tcfilter.Continue)
	}
	w.Parse(tcfilter.Parts{
		Transport: 4,
		IP: func(f *tcfilter.Family) {
			w.flowKey(f, false)
			w.copyAddress(stackOld, keyRemote)
			w.passIf(true, stackOld, stackNew) // the filter on a VLAN interface has rewritten it already
			w.copyAddress(keyRemote, stackNew)
			w.markSeen(seen, keyRemote)
			w.markSeen(seen, keyOwn)
			w.update(flows, stackOld)
			w.checksum()
			redirect(f)
		},
		Later: func(f *tcfilter.Family) {
			w.Address(f, stackOld, f.Dest)
			w.Add(asm.Mov.Imm(asm.R7, 0))
			redirect(f)
		},
	})
	return w.End(tcfilter.Continue)
}

// arriving replaces the VIP with the real server's own address, in replies to probes and in ICMP errors.
//
//	answered: UDP flow to which the VIP has replied -> address of the real server
func arriving(w writer, flows, answered, seen *ebpf.Map) asm.Instructions {
	w.passUnrelated(seen, true)
	w.Parse(tcfilter.Parts{
		Transport: 4,
		IP: func(f *tcfilter.Family) {
			failure, connected, whole := w.NewLabel(), w.NewLabel(), w.NewLabel()
			w.Add(asm.JEq.Imm(asm.R8, f.ICMP, failure))
			w.dropReturned(f, flows)
			w.Add(
				asm.LoadMem(asm.R1, asm.RFP, destPort, asm.Byte), // packets from clients have lower ports than probes
				asm.JLT.Imm(asm.R1, firstPort>>8, tcfilter.Miss),
			)
			w.flowKey(f, true)
			w.lookupNew(flows, stackKey)
			w.Add(asm.JNE.Imm(asm.R8, unix.IPPROTO_UDP, connected)) // TCP only accepts a reply from the VIP
			w.update(answered, stackNew)
			w.Add(
				asm.LoadMem(asm.R1, asm.RFP, f.Fragment, asm.Half).WithSymbol(connected),
				asm.And.Imm(asm.R1, tcfilter.Native16(f.More)),
				asm.JEq.Imm(asm.R1, 0, whole),
			)
			w.fragmentKey(f)
			w.update(flows, stackNew)
			w.Label(whole)
			w.checksum()
			w.restoreSource(f)
			w.Label(failure)
			w.failure(f, flows)
		},
		Later: func(f *tcfilter.Family) {
			w.Address(f, keyRemote, f.Source)
			w.Address(f, keyOwn, f.Dest)
			w.fragmentKey(f)
			w.lookupNew(flows, stackKey)
			w.Add(asm.Mov.Imm(asm.R7, 0))
			w.restoreSource(f)
		},
	})
	return w.End(tcfilter.Continue)
}

// dropReturned drops the request of a probe. A server that lacks the VIP but forwards packets routes it back to this host, where IPVS
// would let another server reply.
func (w writer) dropReturned(f *tcfilter.Family, flows *ebpf.Map) {
	other := w.NewLabel()
	w.Add(asm.LoadMem(asm.R1, asm.RFP, sourcePort, asm.Byte), asm.JLT.Imm(asm.R1, firstPort>>8, other))
	w.flowKey(f, false)
	w.Lookup(flows.FD(), stackKey, other)
	w.Return(tcfilter.Drop)
	w.Label(other)
}

// restoreSource replaces the VIP in the source address, and ends the program.
func (w writer) restoreSource(f *tcfilter.Family) {
	w.copyAddress(stackOld, keyRemote)
	w.rewrite(f, f.Source, false)
	w.Return(tcfilter.Continue)
}

// failure writes the real server's own address to the header that an ICMP error quotes, and to the error itself if the VIP has sent it.
func (w writer) failure(f *tcfilter.Family, flows *ebpf.Map) {
	unreachable := int32(3) // RFC 792
	if f == tcfilter.IPv6 {
		unreachable = 1 // RFC 4443, section 3.1
	}
	w.Add(
		asm.LoadMem(asm.R1, asm.RFP, tcfilter.StackTransport, asm.Byte),
		asm.JNE.Imm(asm.R1, unreachable, tcfilter.Miss),
		asm.StoreMem(asm.RFP, stackOuterAt, asm.R9, asm.DWord),
		asm.StoreMem(asm.RFP, stackErrorAt, asm.R7, asm.DWord),
	)
	w.Address(f, stackOuter, f.Source)
	w.ParseQuoted(f, func(*tcfilter.Family) {
		w.flowKey(f, false)
		w.lookupNew(flows, stackKey)
		w.copyAddress(stackOld, keyRemote)
		// The sum of a complete IPv4 header, including its checksum, is constant, so the checksum of the error remains correct. The checksum
		// of ICMPv6 covers addresses: the quoted ones as data, its own as a pseudo header.
		w.Add(asm.Mov.Imm(asm.R7, 0), asm.Mov.Imm(asm.R8, 0))
		if f == tcfilter.IPv6 {
			w.Add(asm.LoadMem(asm.R7, asm.RFP, stackErrorAt, asm.DWord), asm.Add.Imm(asm.R7, 2))
		}
		w.rewrite(f, f.Dest, true)
		w.passIf(false, stackOuter, stackOld)
		w.Add(asm.Mov.Imm(asm.R8, pseudoHdr), asm.LoadMem(asm.R9, asm.RFP, stackOuterAt, asm.DWord))
		w.restoreSource(f)
	})
}
