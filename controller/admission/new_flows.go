package admission

import (
	"net/netip"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/boottime"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Limit selects the clients whose new flows are refused.
type Limit int

// The limits, in ascending order.
const (
	AdmitAll Limit = iota
	AdmitServed
	AdmitNone
)

// limitLife is how long a limit outlasts a process that has died or hangs. It covers a restart.
const limitLife = 10 * time.Second

// Served has the networks of the clients that are preferred in a flood. It is never modified.
type Served struct{ Prefixes []netip.Prefix }

// deadlines is the value of the map that controls the filter drover_flood. They are readings of CLOCK_BOOTTIME.
type deadlines struct{ others, served time.Duration }

func deadlinesOf(l Limit) (d deadlines) {
	until := boottime.Now() + limitLife
	if l >= AdmitServed {
		d.others = until
	}
	if l >= AdmitNone {
		d.served = until
	}
	return d
}

func newDeadlines() (*ebpf.Map, error) {
	return ebpf.NewMap(&ebpf.MapSpec{Name: "drover_limit", Type: ebpf.Array, KeySize: 4, ValueSize: uint32(unsafe.Sizeof(deadlines{})),
		MaxEntries: 1})
}

// flowRules are the tables of the filter drover_flood.
//
// Only IPVS knows whether a datagram belongs to a new flow. The filter therefore gives it the mark of a service without real servers,
// which IPVS only looks up if it has no entry for the flow. A SYN is dropped instead, so that its client tries again.
type flowRules struct {
	services  tables // 1 by destination
	served    tables // 1 by client
	deadlines *ebpf.Map
	mark      uint32
	hashes    bool // see [site]
}

func newFlowRules(s *site, served *Served, deadlines *ebpf.Map) *flowRules {
	d := make(destinations)
	for _, vip := range s.vips {
		if s.ownMarks {
			d.addRest(vip, 1)
		}
	}
	for i := range s.services {
		value := uint32(1)
		if s.services[i].stateless {
			value = 0
		}
		d.addService(&s.services[i], value)
	}
	return &flowRules{d.tables(), tablesOf(served.Prefixes, nil), deadlines, s.refusalMark, s.hashes}
}

func (r *flowRules) tables() []*tables { return []*tables{&r.services, &r.served} }

func (r *flowRules) write(w writer) {
	w.Parse(tcfilter.Parts{Transport: 4, IP: func(h *tcfilter.Family) {
		f, mark, refuse := familyIn(h), w.NewLabel(), w.NewLabel()
		w.storeEndpoint(destinationPort)
		w.storeAddress(f, stackVIP, h.Dest)
		w.findDestination(f, &r.services)
		r.passAdmitted(w, f)
		w.Add(asm.JNE.Imm(regProtocol, unix.IPPROTO_TCP, mark))
		w.jumpIfSYN(0, refuse) // IPVS also schedules a SYN with ACK, as from a reflection attack
		if !r.hashes {
			w.Return(tcfilter.Continue)
		}
		w.Label(mark)
		w.passProbes(f)
		w.Add(asm.Mov.Imm32(asm.R1, int32(r.mark)), asm.StoreMem(regPacket, tcfilter.OffMark, asm.R1, asm.Word))
		w.Return(tcfilter.Continue)

		w.Add(asm.Mov.Imm(regReason, int32(flood)).WithSymbol(refuse))
		w.refuse(f)
	}})
}

// passAdmitted passes a packet unless a limit applies to its client. Overwrites R0 to R5, regHeader and stackClient.
func (r *flowRules) passAdmitted(w writer, f family) {
	const now, deadline = regHeader, asm.R1
	limited := w.NewLabel()
	load := func(offset uintptr) {
		w.Add(asm.LoadMapValue(deadline, r.deadlines.FD(), uint32(offset)), asm.LoadMem(deadline, deadline, 0, asm.DWord))
	}
	w.Add(asm.FnKtimeGetBootNs.Call(), asm.Mov.Reg(now, asm.R0))
	load(unsafe.Offsetof(deadlines{}.others))
	w.Add(asm.JGE.Reg(now, deadline, tcfilter.Miss))
	load(unsafe.Offsetof(deadlines{}.served))
	w.Add(asm.JLT.Reg(now, deadline, limited))
	w.storeAddress(f, stackClient, headers[f].Source)
	w.search(&r.served[f], f.words(stackClient)...)
	w.Add(asm.JNE.Imm(asm.R0, 0, tcfilter.Miss))
	w.Label(limited)
}
