package shortcut

import (
	"github.com/cilium/ebpf/asm"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// minMTU is the size that every route passes (RFC 791). It exceeds the padding of short frames, which the IP stack removes.
const minMTU = 68

// egress returns the program that completes slots.
func (t *tables) egress(out *tcfilter.Writer) asm.Instructions {
	const field = asm.R2
	w := writer{out, t}
	w.Add(
		asm.Mov.Reg(regPacket, asm.R1),
		asm.LoadMem(field, regPacket, offScratch, asm.Word),
		asm.JEq.Imm(field, forwarded, tcfilter.Miss),
		asm.LoadMem(field, regPacket, offTagged, asm.Word),
		asm.JNE.Imm(field, 0, tcfilter.Miss), // the program on the VLAN's own interface has seen it
	)
	w.loadFrame()
	w.dispatch("unusual", w.learn)
	w.Add(asm.Mov.Reg(asm.R1, regPacket).WithSymbol("unusual"))
	w.Parse(tcfilter.Parts{IP: func(*tcfilter.Family) { w.Return(tcfilter.Continue) }})
	return w.End(tcfilter.Continue)
}

// learn completes the slot of a packet of a plain form if IPVS has forwarded it, and ends the program.
func (w writer) learn(f form) {
	w.passUnserved(f)
	w.jumpUnlessEstablished(f, tcfilter.Miss)
	w.findSlot(f.inFrame())
	w.Add(asm.LoadMem(regTime, regSlot, slotClaimed, asm.DWord)) // first: if another CPU claims the slot from now on, the check word is wrong
	w.passUnlessClaimant(f)
	w.lookupRoute(f)
	w.findServer(tcfilter.Miss)
	w.recordSize(f)
	w.Add(asm.LoadMem(regIndex, asm.RFP, stackServer, asm.DWord))
	w.checkWord(regTime)
	w.Add(asm.StoreMem(regSlot, slotCheck, regCheck, asm.DWord), asm.StoreMem(regSlot, slotServer, regIndex, asm.Half))
	w.Return(tcfilter.Continue)
}

// passUnlessClaimant passes the packet unless it has claimed the slot last, and has lost one hop since. That excludes the packets of this
// host, such as probes, and those that a bridge or another program redirects. Overwrites R2 and R3.
func (w writer) passUnlessClaimant(f form) {
	const link, stored = asm.R2, asm.R3
	w.jumpIfForeign(f.inFrame(), tcfilter.Miss)
	w.Add(
		asm.LoadMem(link, regPacket, tcfilter.OffIngressIfindex, asm.Word),
		asm.LoadMem(stored, regSlot, slotLink, asm.Word),
		asm.JNE.Reg(link, stored, tcfilter.Miss),
	)
	w.fingerprint(f)
	w.Add(asm.Add.Imm32(regPrint, 1), asm.LoadMem(stored, regSlot, slotFingerprint, asm.Word), asm.JNE.Reg(regPrint, stored, tcfilter.Miss))
}

// lookupRoute finds the packet's server, or passes the packet. Like IPVS, it selects the service by the mark, the port, or else as the one
// for all ports. An unknown mark may belong to a service of the user, and so selects none. Out: regIndex. Overwrites R0 to R4.
func (w writer) lookupRoute(f form) {
	const mark, port = asm.R2, asm.R2
	anyPort, found := w.NewLabel(), w.NewLabel()
	w.copyMemory(asm.RFP, stackRoute, regFrame, f.source()+f.addressSize(), f.addressSize())
	for at := f.addressSize(); at < routeHop; at += 4 {
		w.Add(asm.StoreImm(asm.RFP, stackRoute+at, 0, asm.Word))
	}
	w.copyMACs(asm.RFP, stackRoute+routeHop, regFrame)
	w.copyMemory(asm.RFP, stackRoute+routeHop+serverLink, regPacket, offIfindex, 4)
	w.Add(asm.StoreImm(asm.RFP, stackRoute+routeKind, int64(f.kind()), asm.Half))
	w.copyMemory(asm.RFP, stackRoute+routeMark, regPacket, tcfilter.OffMark, 4)
	w.Add(
		asm.JNE.Imm(mark, 0, anyPort),
		asm.LoadMem(port, regFrame, f.transport()+2, asm.Half),
		asm.StoreMem(asm.RFP, stackRoute+routePort, port, asm.Half),
	)
	w.Lookup(w.routes.FD(), stackRoute, anyPort)
	w.Add(asm.Ja.Label(found), asm.StoreImm(asm.RFP, stackRoute+routePort, 0, asm.Half).WithSymbol(anyPort))
	w.Lookup(w.routes.FD(), stackRoute, tcfilter.Miss)
	w.Add(asm.LoadMem(regIndex, asm.R0, 0, asm.Half).WithSymbol(found))
}

// recordSize updates server.passed, unless that has a larger size which is still valid. In: regServer. Overwrites R2 to R4.
func (w writer) recordSize(f form) {
	const passed = asm.R3
	aboveMinimum, belowMaximum, write, done := w.NewLabel(), w.NewLabel(), w.NewLabel(), w.NewLabel()
	w.wireSize(f)
	w.Add(
		asm.JGE.Imm(regSize, minMTU, aboveMinimum),
		asm.Mov.Imm(regSize, minMTU),
		asm.JLE.Imm(regSize, 0xffff, belowMaximum).WithSymbol(aboveMinimum),
		asm.Mov.Imm(regSize, 0xffff),
		asm.LoadMem(passed, regServer, serverPassed, asm.DWord).WithSymbol(belowMaximum),
		asm.JGT.Reg(regTime, passed, write),
		asm.And.Imm(passed, 0xffff),
		asm.JLT.Reg(regSize, passed, done),
		asm.Mov.Reg(passed, regTime).WithSymbol(write),
		asm.Add.Imm(passed, int32(Life)),
		asm.And.Imm(passed, ^0xffff),
		asm.Or.Reg(passed, regSize),
		asm.StoreMem(regServer, serverPassed, passed, asm.DWord),
	)
	w.Label(done)
}
