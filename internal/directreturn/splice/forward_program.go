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
	forward := e.NewLabel()
	e.setKey(false)
	e.findByClient(miss)
	e.Add(field(asm.R1, offState), asm.JEq.Imm(asm.R1, active, forward), asm.JNE.Imm(asm.R1, ended, miss))
	e.jumpUnless(flagSYN, forward)
	e.Add(setConstant(offState, void), asm.Ja.Label(miss))

	e.Label(forward)
	e.noteFlag(flagFIN, offClientFIN)
	e.Add(asm.FnKtimeGetNs.Call(), asm.StoreMem(rEntry, offLastPacket, asm.R0, asm.DWord))
	e.sendToServer()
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
