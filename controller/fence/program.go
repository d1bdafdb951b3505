package fence

import (
	"unsafe"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

const (
	icmp6Solicitation = 135 // RFC 4861, section 4.3

	offSequence = 4 // RFC 9293, section 3.1
	offTCPFlags = 13
	tcpRST      = 4
	tcpACK      = 16
)

// Locations on the program's stack, below the frame pointer.
const (
	stackKey   = tcfilter.StackFree - 16 // the address
	stackGroup = stackKey - 4            // index of the group
)

// Offsets in a groupState.
const (
	offDeadline = int16(unsafe.Offsetof(groupState{}.Deadline))
	offLapse    = int16(unsafe.Offsetof(groupState{}.Lapse))
	offHush     = int16(unsafe.Offsetof(groupState{}.Hush))
	offRelay    = int16(unsafe.Offsetof(groupState{}.Relay))
)

// Registers with the same meaning in both programs. Each function names the others.
const (
	regFound    = asm.R0 // points to the value of the last lookup
	regNow      = asm.R0 // after a call of the clock
	regProtocol = asm.R8 // of the transport header, after [tcfilter.Writer.Parse]
)

// table is a BPF map by its file descriptor; *ebpf.Map is one.
type table interface{ FD() int }

// tables contains the maps of the programs.
//
//	addrs:  address (16 bytes, IPv4 mapped) -> index of its group (4 bytes)
//	hints:  last 16 bits of an address -> 0, ambiguous, or 1 + the index of the only group with such addresses; for quickArriving
//	groups: index -> groupState
//	counts: index -> number of dropped packets (8 bytes)
type tables struct{ addrs, hints, groups, counts table }

// lookupGroup finds the state of a group, or passes the packet. In: regFound, which points to the group's index. Out: regFound, stackGroup.
// Overwrites R1 to R5.
func lookupGroup(w *tcfilter.Writer, t tables) {
	const index = asm.R1
	w.Add(asm.LoadMem(index, regFound, 0, asm.Word), asm.StoreMem(asm.RFP, stackGroup, index, asm.Word))
	w.Lookup(t.groups.FD(), stackGroup, tcfilter.Miss)
}

// leaving drops resets without ACK from an address whose group is hushed: these come from a TCP stack that does not know the connection.
// Without a lease, it also drops refusals, which have ACK and the sequence number 0: their client has yet to learn of the new holder.
// Packets that IPVS forwards have the client's address as their source.
func leaving(w *tcfilter.Writer, t tables, clock asm.BuiltinFunc) asm.Instructions {
	const flags, sequence, hush, deadline = asm.R1, asm.R1, asm.R7, asm.R8
	if w.Ethernet && w.Privileged {
		quickLeaving(w)
	}
	w.Label("general")
	w.Parse(tcfilter.Parts{Transport: offTCPFlags + 1, IP: func(f *tcfilter.Family) {
		w.Add(
			asm.JNE.Imm(regProtocol, unix.IPPROTO_TCP, tcfilter.Miss),
			asm.LoadMem(flags, asm.RFP, tcfilter.StackTransport+offTCPFlags, asm.Byte),
			asm.And.Imm(flags, tcpRST),
			asm.JEq.Imm(flags, 0, tcfilter.Miss),
		)
		w.Address(f, stackKey, f.Source)
		w.Add(asm.Ja.Label("address"))
	}})
	w.Label("address")
	w.Lookup(t.addrs.FD(), stackKey, tcfilter.Miss)
	lookupGroup(w, t)
	w.Add(
		asm.LoadMem(hush, regFound, offHush, asm.DWord),
		asm.LoadMem(deadline, regFound, offDeadline, asm.DWord),
		clock.Call(),
		asm.JGT.Reg(regNow, hush, tcfilter.Miss),
		asm.LoadMem(flags, asm.RFP, tcfilter.StackTransport+offTCPFlags, asm.Byte),
		asm.And.Imm(flags, tcpACK),
		asm.JEq.Imm(flags, 0, "drop"),
		asm.LoadMem(sequence, asm.RFP, tcfilter.StackTransport+offSequence, asm.Word),
		asm.JNE.Imm(sequence, 0, tcfilter.Miss),
		asm.JSGE.Reg(deadline, regNow, tcfilter.Miss), // the deadline of a lifted group is negative if it is signed
	)
	w.Label("drop")
	w.Return(tcfilter.Drop)
	return w.End(tcfilter.Continue)
}

// arriving drops packets for an address whose group's deadline has passed. clock is the helper that reads the clock.
func arriving(w *tcfilter.Writer, t tables, clock asm.BuiltinFunc) asm.Instructions {
	const field, one = asm.R1, asm.R1
	// From the label "guarded" on, the packet is no longer read, and these replace the results of Parse. isRequest is 1 for ARP and for a
	// neighbour solicitation.
	const relay, deadline, lapse, isRequest = asm.R6, asm.R7, asm.R8, asm.R9
	if w.Ethernet && w.Privileged {
		quickArriving(w, t, clock)
	}
	request := func(f *tcfilter.Family, target int16) {
		w.Address(f, stackKey, tcfilter.StackTransport+target)
		w.Add(asm.Ja.Label("request"))
	}
	w.Label("general")
	w.Parse(tcfilter.Parts{
		ARP: func() {
			w.Add(asm.LoadMem(field, asm.RFP, tcfilter.StackTransport+6, asm.Half), asm.JNE.Imm(field, tcfilter.Native16(1), tcfilter.Miss))
			request(tcfilter.IPv4, 24)
		},
		IP: func(f *tcfilter.Family) {
			unguarded := tcfilter.Miss
			if f == tcfilter.IPv6 {
				unguarded = "solicitation"
			}
			w.Address(f, stackKey, f.Dest)
			w.Lookup(t.addrs.FD(), stackKey, unguarded)
			w.Add(asm.Mov.Imm(isRequest, 0), asm.Ja.Label("guarded"))
		},
	})

	w.Label("solicitation") // many addresses share its multicast address
	w.ParseTransport(tcfilter.IPv6, 24, tcfilter.Miss)
	w.Add(
		asm.JNE.Imm(regProtocol, unix.IPPROTO_ICMPV6, tcfilter.Miss),
		asm.LoadMem(field, asm.RFP, tcfilter.StackTransport, asm.Byte),
		asm.JNE.Imm(field, icmp6Solicitation, tcfilter.Miss),
	)
	request(tcfilter.IPv6, 8)

	w.Label("request")
	w.Lookup(t.addrs.FD(), stackKey, tcfilter.Miss)
	w.Add(asm.Mov.Imm(isRequest, 1))

	w.Label("guarded")
	lookupGroup(w, t)
	w.Add(
		asm.LoadMem(deadline, regFound, offDeadline, asm.DWord),
		asm.LoadMem(lapse, regFound, offLapse, asm.DWord),
		asm.LoadMem(relay, regFound, offRelay, asm.DWord),
		clock.Call(),
		asm.JLE.Reg(regNow, deadline, tcfilter.Miss),
		asm.JNE.Imm(isRequest, 0, "late"),
		asm.JLE.Reg(regNow, relay, tcfilter.Miss),
		asm.JEq.Imm(lapse, 0, "count").WithSymbol("late"),
		asm.JGE.Reg(regNow, lapse, tcfilter.Miss),
	)
	w.Label("count")
	w.Lookup(t.counts.FD(), stackGroup, "drop")
	w.Add(asm.Mov.Imm(one, 1), asm.StoreXAdd(regFound, one, asm.DWord))
	w.Label("drop")
	w.Return(tcfilter.Drop)
	return w.End(tcfilter.Continue)
}
