package splice

import (
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// forwardPrograms returns the filters of a distributor's host.
func forwardPrograms(t *table) (ingress, egress *tcfilter.Program) {
	return newProgram(t, (*emitter).forwardSegment, (*emitter).sendToServer), newProgram(t, (*emitter).watchDistributor, nil)
}

// forwardSegment sends a client's segment to its server.
func (e *emitter) forwardSegment() {
	forward, other, reused := e.NewLabel(), e.NewLabel(), e.NewLabel()
	e.setKey(false)
	e.findByClient(miss)
	e.followClient()
	e.Add(field(asm.R4, offState), asm.JEq.Imm(asm.R4, prepared, miss), asm.JEq.Imm(asm.R4, void, miss))
	e.Add(asm.LoadMem(asm.R5, rEntry, offLastPacket, asm.DWord))
	e.jumpUnless(flagSYN, other)
	e.Add(asm.JEq.Imm(asm.R4, ended, reused))
	e.jumpIfOwnSYN(forward)
	// Without earlier packets, the director is on the server's host, whose filter passes a SYN only after the end.
	e.Add(asm.JEq.Imm(asm.R5, 0, reused), field(asm.R1, offClientEnded), asm.JEq.Imm(asm.R1, 0, forward))
	e.Label(reused)
	e.notePacket()
	e.Add(setConstant(offState, void), asm.Ja.Label(miss))

	e.Label(other)
	e.noteFlag(flagFIN, offClientFIN)
	e.notePacket()
	e.Label(forward)
	e.sendToServer()
}

func (e *emitter) notePacket() {
	e.Add(asm.FnKtimeGetNs.Call(), asm.StoreMem(rEntry, offLastPacket, asm.R0, asm.DWord))
}

// followClient notes the client's FIN or RST. It follows the sequence numbers, so that a stray or forged segment is unlikely to count.
func (e *emitter) followClient() {
	done, behind := e.NewLabel(), e.NewLabel()
	e.jumpIf(flagSYN, done)
	e.loadNumber(asm.R1, stackSeq)
	e.Add(field(asm.R2, offSeqOffset), asm.Add.Reg32(asm.R1, asm.R2))
	e.distance(offDistributorStart, offClientPosition)
	e.Add(asm.Mov.Reg32(asm.R2, asm.R1), asm.Add.Imm32(asm.R2, resetWindow), asm.JGT.Imm(asm.R2, 2*resetWindow, done))
	e.jumpIfNegative(asm.R1, behind)
	e.Add(asm.Add.Reg(asm.R3, asm.R1), asm.StoreMem(rEntry, offClientPosition, asm.R3, asm.DWord))
	e.Label(behind)
	e.noteFlag(flagFIN|flagRST, offClientEnded)
	e.Label(done)
}

// jumpIfOwnSYN jumps if a SYN is a late copy of the one that has opened the connection. It changes registers 1 and 3.
func (e *emitter) jumpIfOwnSYN(label string) {
	const maxProxyHeader = 256
	e.loadNumber(asm.R1, stackSeq)
	e.Add(field(asm.R3, offSeqOffset), asm.Add.Reg32(asm.R1, asm.R3), field(asm.R3, offDistributorStart), asm.Sub.Reg32(asm.R1, asm.R3))
	e.Add(asm.Add.Imm32(asm.R1, 1), asm.JLE.Imm(asm.R1, maxProxyHeader, label))
}

// sendToServer sends the packet unchanged to the MAC address of the server.
func (e *emitter) sendToServer() {
	const size = 20 // of struct bpf_redir_neigh
	family := int64(unix.AF_INET6)
	if e.f == tcfilter.IPv4 {
		family = unix.AF_INET
	}
	for at := int16(size - 4); at > 0; at -= 4 {
		e.Add(asm.StoreImm(asm.RFP, stackNew+at, 0, asm.Word))
	}
	e.copyAddress(stackNew+4, offUpstream+offDest)
	e.Add(asm.StoreImm(asm.RFP, stackNew, family, asm.Word))
	e.redirect(size)
}

// watchDistributor activates an entry when the distributor commits. From then on it drops what the distributor's socket sends to the
// client, so that the socket can be closed, or its process killed.
func (e *emitter) watchDistributor() {
	downstream := e.NewLabel()
	e.jumpUnlessMarked(downstream)
	e.setKey(false)
	e.findByUpstream(downstream)
	e.jumpIf(flagSYN|flagRST, miss)
	e.Add(field(asm.R1, offState), asm.JNE.Imm(asm.R1, prepared, miss), setConstant(offState, active), asm.Ja.Label(miss))

	e.Label(downstream)
	e.setKey(true)
	e.findByClient(miss)
	e.Add(field(asm.R1, offState), asm.JEq.Imm(asm.R1, void, miss), asm.JNE.Imm(asm.R1, prepared, drop))
	e.jumpIf(flagSYN|flagRST, miss)
	e.loadNumber(asm.R1, stackAck)
	e.Add(setField(offAcknowledged, asm.R1), asm.Ja.Label(miss))
}
