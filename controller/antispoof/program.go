package antispoof

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Fields of struct __sk_buff (include/uapi/linux/bpf.h).
const offPacketType, offVLANPresent, offVLANTag = 4, 20, 24

const (
	offSource  = 12 // in the IPv4 header
	ipv4Header = 20
	vlanID     = 0x0fff
	// maxChain is the number of addresses up to which the program compares with each of them.
	maxChain = 4
)

// Registers with the same meaning in all parts.
const (
	regPacket = asm.R1 // struct __sk_buff
	regSource = asm.R2 // the source address, in network order
)

// newProgram returns a program that drops the IPv4 packets from some addresses if they have arrived from outside. The addresses are part of
// its instructions, because a lookup in a map would cost more than the rest of the program.
func newProgram(addresses []netip.Addr) *tcfilter.Program {
	var words []uint32
	for _, a := range addresses {
		words = append(words, binary.NativeEndian.Uint32(a.AsSlice()))
	}
	slices.Sort(words)
	return tcfilter.NewProgram(func(w *tcfilter.Writer) asm.Instructions {
		if w.Ethernet && w.Privileged {
			readInPlace(w)
			search(w, words)
		}
		w.Label("general")
		w.Parse(tcfilter.Parts{IP: func(f *tcfilter.Family) {
			if f == tcfilter.IPv6 {
				w.Return(tcfilter.Continue)
				return
			}
			w.Add(asm.Mov.Reg(regPacket, asm.R6), asm.LoadMem(regSource, asm.RFP, f.Source, asm.Word))
			search(w, words)
		}})
		dropFromOutside(w)
		return w.End(tcfilter.Continue)
	})
}

// readInPlace reads the source of an ordinary IPv4 packet, and passes IPv6. Other packets continue at the label "general". In: regPacket.
// Out: regSource. Overwrites R3 and R4.
func readInPlace(w *tcfilter.Writer) {
	const protocol, afterHeader, end = asm.R3, asm.R3, asm.R4
	w.Add(
		asm.LoadMem(protocol, regPacket, tcfilter.OffProtocol, asm.Word),
		asm.JEq.Imm(protocol, tcfilter.Native16(unix.ETH_P_IPV6), tcfilter.Miss),
		asm.JNE.Imm(protocol, tcfilter.Native16(unix.ETH_P_IP), "general"),
		asm.LoadMem(afterHeader, regPacket, tcfilter.OffData, asm.Word),
		asm.LoadMem(end, regPacket, tcfilter.OffDataEnd, asm.Word),
		asm.Add.Imm(afterHeader, tcfilter.EthernetHeader+ipv4Header),
		asm.JGT.Reg(afterHeader, end, "general"),
		asm.LoadMem(regSource, afterHeader, offSource-ipv4Header, asm.Word),
	)
}

// search continues at the label "found" if regSource is one of the sorted words, and otherwise passes the packet.
func search(w *tcfilter.Writer, words []uint32) {
	if len(words) <= maxChain {
		for _, word := range words {
			w.Add(asm.JEq.Imm32(regSource, int32(word), "found"))
		}
		w.Return(tcfilter.Continue)
		return
	}
	upper, middle := w.NewLabel(), len(words)/2
	w.Add(asm.JGE.Imm32(regSource, int32(words[middle]), upper))
	search(w, words[:middle])
	w.Label(upper)
	search(w, words[middle:])
}

// dropFromOutside defines the label "found". It passes the copies of this host's own multicasts and broadcasts, and frames that belong to
// another interface: those for another MAC address, such as of a macvlan device, and those of a VLAN. In: regPacket. Overwrites R2.
func dropFromOutside(w *tcfilter.Writer) {
	const field = asm.R2
	w.Label("found")
	w.Add(
		asm.LoadMem(field, regPacket, offPacketType, asm.Word),
		asm.JGT.Imm(field, unix.PACKET_MULTICAST, tcfilter.Miss), // PACKET_OTHERHOST and PACKET_LOOPBACK
		asm.LoadMem(field, regPacket, offVLANPresent, asm.Word),
		asm.JEq.Imm(field, 0, "drop"),
		asm.LoadMem(field, regPacket, offVLANTag, asm.Word),
		asm.JSet.Imm(field, vlanID, tcfilter.Miss), // the ID 0 only carries a priority
	)
	w.Label("drop")
	w.Return(tcfilter.Drop)
}
