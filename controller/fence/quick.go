package fence

import (
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Nearly all packets pass. On links with an Ethernet header, the first part of each program detects most of these without copying headers. It never
// drops a packet: if it cannot let a packet pass, it continues with the general program from its start.

const (
	linkHeader = tcfilter.EthernetHeader

	offDest4, offDest6 = 16, 24 // of the destination address in IPv4 and IPv6 headers
	offNext6           = 6      // of the next-header field
)

// Registers of the quick parts. Any call of a kernel helper overwrites them.
const (
	regPacket = asm.R1 // struct __sk_buff; the general program also expects it there
	regFrame  = asm.R3 // the link-layer header
)

// inPlace continues with the general program unless size bytes after the link-layer header are directly readable. In: regPacket. Out:
// regFrame. Overwrites R4 and R5.
func inPlace(w *tcfilter.Writer, size int32) {
	const end, needed = asm.R4, asm.R5
	w.Add(
		asm.LoadMem(regFrame, regPacket, tcfilter.OffData, asm.Word),
		asm.LoadMem(end, regPacket, tcfilter.OffDataEnd, asm.Word),
		asm.Mov.Reg(needed, regFrame),
		asm.Add.Imm(needed, linkHeader+size),
		asm.JGT.Reg(needed, end, "general"),
	)
}

// quickLeaving lets packets without options and extension headers pass if they cannot be a reset. In: regPacket, which
// it preserves. Overwrites R2 to R4.
func quickLeaving(w *tcfilter.Writer) {
	const field, afterFlags, end = asm.R2, asm.R3, asm.R4
	// readable points afterFlags into the TCP header, and returns the offset of the IP header from there.
	readable := func(header int16) int16 {
		w.Add(
			asm.LoadMem(afterFlags, regPacket, tcfilter.OffData, asm.Word),
			asm.LoadMem(end, regPacket, tcfilter.OffDataEnd, asm.Word),
			asm.Add.Imm(afterFlags, int32(linkHeader+header+offTCPFlags+1)),
			asm.JGT.Reg(afterFlags, end, "general"),
		)
		return -header - offTCPFlags - 1
	}
	passUnlessReset := func() {
		w.Add(asm.LoadMem(field, afterFlags, -1, asm.Byte), asm.JSet.Imm(field, tcpRST, "general"))
		w.Return(tcfilter.Continue) // a jump to the end would cost each packet an instruction
	}
	w.Add(asm.LoadMem(field, regPacket, tcfilter.OffProtocol, asm.Word), asm.JNE.Imm(field, tcfilter.Native16(unix.ETH_P_IP), "quick6"))
	ip := readable(20)
	w.Add(asm.LoadMem(field, afterFlags, ip, asm.Byte), asm.JNE.Imm(field, 0x45, "general"))
	passUnlessReset()

	w.Add(asm.JNE.Imm(field, tcfilter.Native16(unix.ETH_P_IPV6), "general").WithSymbol("quick6"))
	ip = readable(40)
	w.Add(asm.LoadMem(field, afterFlags, ip+offNext6, asm.Byte), asm.JNE.Imm(field, unix.IPPROTO_TCP, "notTCP"))
	passUnlessReset()
	w.Add(asm.JEq.Imm(field, unix.IPPROTO_UDP, tcfilter.Miss).WithSymbol("notTCP"))
}

// quickArriving lets all packets pass whose destination is not guarded, or whose deadline has not passed. In: regPacket, which
// it restores. Overwrites R0 and R2 to R8.
func quickArriving(w *tcfilter.Writer, t tables, clock asm.BuiltinFunc) {
	const field, savedPacket, deadline, protocol = asm.R2, asm.R6, asm.R7, asm.R8
	lookUp := func(in table) { // In: field, the key. Out: regFound. Overwrites R1 to R5.
		w.Add(asm.StoreMem(asm.RFP, stackGroup, field, asm.Word))
		w.Lookup(in.FD(), stackGroup, "slow")
	}
	w.Add(
		asm.Mov.Reg(savedPacket, regPacket),
		asm.LoadMem(field, regPacket, tcfilter.OffProtocol, asm.Word),
		asm.JNE.Imm(field, tcfilter.Native16(unix.ETH_P_IP), "quick6"),
	)
	inPlace(w, 20)
	w.Add(
		asm.LoadMem(field, regFrame, linkHeader, asm.Byte),
		asm.JNE.Imm(field, 0x45, "slow"), // not at the expected position, or with options
		asm.LoadMem(field, regFrame, linkHeader+offDest4+2, asm.Half),
	)
	w.Label("quickHint")
	lookUp(t.hints)
	w.Add(asm.LoadMem(field, regFound, 0, asm.Word), asm.JEq.Imm(field, 0, "quickPass"), asm.Add.Imm(field, -1))
	lookUp(t.groups)
	w.Add(
		asm.LoadMem(deadline, regFound, offDeadline, asm.DWord),
		asm.JEq.Imm(deadline, -1, "quickPass"), // forever
		clock.Call(),
		asm.JGT.Reg(regNow, deadline, "slow"),
		asm.Mov.Imm(asm.R0, tcfilter.Continue).WithSymbol("quickPass"),
		asm.Return(),

		asm.JNE.Imm(field, tcfilter.Native16(unix.ETH_P_IPV6), "slow").WithSymbol("quick6"),
	)
	inPlace(w, 40)
	w.Add(
		asm.LoadMem(field, regFrame, linkHeader, asm.Byte),
		asm.And.Imm(field, 0xf0),
		asm.JNE.Imm(field, 0x60, "slow"),
		asm.LoadMem(protocol, regFrame, linkHeader+offNext6, asm.Byte),
		asm.LoadMem(field, regFrame, linkHeader+offDest6+14, asm.Half),
		asm.JEq.Imm(protocol, unix.IPPROTO_TCP, "quickHint"),
		asm.JEq.Imm(protocol, unix.IPPROTO_UDP, "quickHint"), // anything else may be a solicitation
		asm.Mov.Reg(regPacket, savedPacket).WithSymbol("slow"),
	)
}
