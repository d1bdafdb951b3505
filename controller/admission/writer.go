package admission

import (
	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Registers of [tcfilter.Writer.Parse]. regReason replaces the offset of the IP header once a packet is to be refused.
const (
	regPacket, regTransport, regProtocol, regHeader = asm.R6, asm.R7, asm.R8, asm.R9
	regReason                                       = asm.R9
)

// Locations on the stack. Each word of a key has the byte order of the host, and is in the second half of its own 8 bytes. The verifier
// does not track values there, so it checks each search once.
const (
	stackVIP      = tcfilter.StackFree - 32 + 4
	stackClient   = stackVIP - 32
	stackEndpoint = stackClient - 8
	stackScope    = stackEndpoint - 8
	stackIndex    = stackScope - 8
)

// Offsets in the transport header.
const sourcePort, destinationPort, tcpFlags = 0, 2, 13

// Flags of TCP.
const tcpSYN, tcpACK = 0x02, 0x10

// headers has the layout of each family.
var headers = [...]*tcfilter.Family{ipv4: tcfilter.IPv4, ipv6: tcfilter.IPv6}

func familyIn(header *tcfilter.Family) family {
	if header == tcfilter.IPv4 {
		return ipv4
	}
	return ipv6
}

// label returns the name of a part of a program that exists for each family.
func (f family) label(name string) string { return name + [...]string{ipv4: "4", ipv6: "6"}[f] }

// words returns the locations of the words of an address that begins at one.
func (f family) words(at int16) (out []int16) {
	for i := range int16(addressWords[f]) {
		out = append(out, at+8*i)
	}
	return out
}

// writer writes a filter.
type writer struct {
	*tcfilter.Writer
	trees     map[*table]*tree // of the tables with more than one row
	directors *tables
	counters  *ebpf.Map
}

// search looks up a key, whose words are on the stack. Out: R0, the value. Overwrites R1 to R5.
//
// It descends a [tree], and only reads at constant offsets. After any variable one, a verifier without CAP_PERFMON would no longer merge
// the paths through the headers.
func (w writer) search(t *table, key ...int16) {
	if t.rows() == 1 {
		_, value := t.row(0)
		w.Add(asm.Mov.Imm(asm.R0, int32(value)))
		return
	}
	tree := w.trees[t]
	w.Add(asm.Mov.Imm(asm.R0, int32(tree.root)))
	for level := range tree.depth {
		rows, done := nodeRows, w.NewLabel()
		if level == 0 {
			rows = tree.rootRows
		}
		w.Add(asm.StoreMem(asm.RFP, stackIndex, asm.R0, asm.Word))
		w.Lookup(tree.FD(), stackIndex, tcfilter.Miss)
		w.searchNode(key, 0, rows, done)
		w.Label(done)
	}
}

// searchNode finds the last row that is not above a key, among those from first up to but not including end, and jumps to done. In: R0, the
// node. Out: R0, the value of the row. Overwrites R1 and R2.
func (w writer) searchNode(key []int16, first, end int, done string) {
	const node, word, keyWord = asm.R0, asm.R1, asm.R2
	at := func(row, i int) int16 { return int16(4 * (row*(len(key)+1) + i)) }
	if end-first == 1 {
		w.Add(asm.LoadMem(asm.R0, node, at(first, len(key)), asm.Word), asm.Ja.Label(done))
		return
	}
	middle, below, notBelow := (first+end)/2, w.NewLabel(), w.NewLabel()
	for i := range key {
		w.Add(asm.LoadMem(word, node, at(middle, i), asm.Word), asm.LoadMem(keyWord, asm.RFP, key[i], asm.Word))
		w.Add(asm.JLT.Reg(keyWord, word, below))
		if i < len(key)-1 {
			w.Add(asm.JGT.Reg(keyWord, word, notBelow))
		}
	}
	w.Label(notBelow)
	w.searchNode(key, middle, end, done)
	w.Label(below)
	w.searchNode(key, first, middle, done)
}

// storeAddress copies an address from a header to the words of a key. Overwrites R1.
func (w writer) storeAddress(f family, to, from int16) {
	for i, at := range f.words(to) {
		w.Add(
			asm.LoadMem(asm.R1, asm.RFP, from+int16(4*i), asm.Word),
			asm.HostTo(asm.BE, asm.R1, asm.Word),
			asm.StoreMem(asm.RFP, at, asm.R1, asm.Word),
		)
	}
}

// storeEndpoint sets stackEndpoint to regProtocol and the port at an offset in the transport header. Overwrites R1 and R2.
func (w writer) storeEndpoint(port int16) {
	w.Add(
		asm.LoadMem(asm.R1, asm.RFP, tcfilter.StackTransport+port, asm.Half),
		asm.HostTo(asm.BE, asm.R1, asm.Half),
		asm.Mov.Reg(asm.R2, regProtocol),
		asm.LSh.Imm(asm.R2, 16),
		asm.Or.Reg(asm.R1, asm.R2),
		asm.StoreMem(asm.RFP, stackEndpoint, asm.R1, asm.Word),
	)
}

// storeProtocol sets stackEndpoint to a pseudo-protocol. Overwrites R1.
func (w writer) storeProtocol(protocol uint8) {
	w.Add(asm.Mov.Imm(asm.R1, int32(endpoint(protocol, 0))), asm.StoreMem(asm.RFP, stackEndpoint, asm.R1, asm.Word))
}

// findDestination searches a result of [destinations.tables], and passes the packet if the value is 0. In: stackVIP, stackEndpoint.
// Out: R0. Overwrites R1 to R5.
func (w writer) findDestination(f family, t *tables) {
	w.search(&t[f], append(f.words(stackVIP), stackEndpoint)...)
	w.Add(asm.JEq.Imm(asm.R0, 0, tcfilter.Miss))
}

// jumpIfSYN jumps if a TCP segment has SYN and none of the flags in without, or ends before its flags. Overwrites R0 to R5.
func (w writer) jumpIfSYN(without int32, label string) {
	w.ReadOr(tcfilter.StackTransport, tcpFlags+1, label)
	w.Add(
		asm.LoadMem(asm.R1, asm.RFP, tcfilter.StackTransport+tcpFlags, asm.Byte),
		asm.And.Imm(asm.R1, tcpSYN|without),
		asm.JEq.Imm(asm.R1, tcpSYN, label),
	)
}

// passProbes passes the checks and echoes of directors. Other programs on their hosts use other hop limits. Overwrites R0 to R5 and
// stackClient.
func (w writer) passProbes(f family) {
	const hopLimit = asm.R1
	const routers = 5 // between two directors, and IPVS itself
	probe, other := w.NewLabel(), w.NewLabel()
	w.Add(
		asm.LoadMem(hopLimit, asm.RFP, headers[f].Header+[...]int16{ipv4: 8, ipv6: 7}[f], asm.Byte),
		asm.JLE.Imm(hopLimit, spec.LowHopLimit, probe),
		asm.JLT.Imm(hopLimit, spec.CheckHopLimit-routers, other),
	)
	w.Label(probe)
	w.storeAddress(f, stackClient, headers[f].Source)
	w.search(&w.directors[f], f.words(stackClient)...)
	w.Add(asm.JNE.Imm(asm.R0, 0, tcfilter.Miss))
	w.Label(other)
}

// refuse counts and drops a packet, unless it is a probe. In: regReason.
func (w writer) refuse(f family) {
	counted := w.NewLabel()
	w.passProbes(f)
	w.Add(asm.StoreMem(asm.RFP, stackIndex, regReason, asm.Word))
	w.Lookup(w.counters.FD(), stackIndex, counted)
	w.Add(asm.LoadMem(asm.R1, asm.R0, 0, asm.DWord), asm.Add.Imm(asm.R1, 1), asm.StoreMem(asm.R0, 0, asm.R1, asm.DWord))
	w.Label(counted)
	w.Return(tcfilter.Drop)
}
