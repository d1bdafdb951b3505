package dnat

import (
	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Nearly no packet concerns a probe, and a lookup of its flow would cost a twentieth of forwarding it. So the map seen has a flag for the
// last 12 bits of each address that a probe has used, and the programs first pass TCP and UDP packets of all other addresses. A flag is
// never cleared: an unrelated address with the same bits only takes longer.

// seenSize is the number of flags. Each is a value of its own: without CAP_PERFMON, the verifier of Linux 7.2 rejects the programs as too
// complex if they index one large value.
const seenSize = 1 << 12

// lookupSeen points register 0 to the flag of an address. Register 2 has its last two bytes.
func (w writer) lookupSeen(seen *ebpf.Map, missing string) {
	w.Add(asm.HostTo(asm.BE, asm.R2, asm.Half), asm.And.Imm(asm.R2, seenSize-1), asm.StoreMem(asm.RFP, stackMark, asm.R2, asm.Word))
	w.Lookup(seen.FD(), stackMark, missing)
}

// markSeen sets the flag of an address on the stack.
func (w writer) markSeen(seen *ebpf.Map, address int16) {
	w.Add(asm.LoadMem(asm.R2, asm.RFP, address+14, asm.Half))
	w.lookupSeen(seen, tcfilter.Miss)
	w.Add(asm.StoreImm(asm.R0, 0, 1, asm.Byte))
}

// passUnrelated passes TCP and UDP packets whose source, or else destination, has no flag. It keeps the packet in register 1.
func (w writer) passUnrelated(seen *ebpf.Map, source bool) {
	if !w.Ethernet || !w.Privileged {
		return
	}
	general := w.NewLabel()
	w.Add(asm.Mov.Reg(asm.R6, asm.R1))
	for _, f := range []struct {
		etherType     uint16
		protocol, end int16 // offsets in the IP header: of that field, and after the destination address
		*tcfilter.Family
	}{
		{unix.ETH_P_IP, 9, 20, tcfilter.IPv4},
		{unix.ETH_P_IPV6, 6, 40, tcfilter.IPv6},
	} {
		next, plain := w.NewLabel(), w.NewLabel()
		lastBytes := int16(-2)
		if source {
			lastBytes -= int16(f.Size)
		}
		w.Add(
			asm.LoadMem(asm.R2, asm.R1, tcfilter.OffProtocol, asm.Word),
			asm.JNE.Imm(asm.R2, tcfilter.Native16(f.etherType), next),
			asm.LoadMem(asm.R3, asm.R1, tcfilter.OffData, asm.Word),
			asm.LoadMem(asm.R4, asm.R1, tcfilter.OffDataEnd, asm.Word),
			asm.Add.Imm(asm.R3, tcfilter.EthernetHeader+int32(f.end)),
			asm.JGT.Reg(asm.R3, asm.R4, general),
			asm.LoadMem(asm.R2, asm.R3, f.protocol-f.end, asm.Byte),
			asm.JEq.Imm(asm.R2, unix.IPPROTO_TCP, plain),
			asm.JNE.Imm(asm.R2, unix.IPPROTO_UDP, general),
			asm.LoadMem(asm.R2, asm.R3, lastBytes, asm.Half).WithSymbol(plain),
		)
		w.lookupSeen(seen, general)
		w.Add(asm.LoadMem(asm.R2, asm.R0, 0, asm.Byte), asm.JEq.Imm(asm.R2, 0, tcfilter.Miss), asm.Ja.Label(general))
		w.Label(next)
	}
	w.Add(asm.Mov.Reg(asm.R1, asm.R6).WithSymbol(general))
}
