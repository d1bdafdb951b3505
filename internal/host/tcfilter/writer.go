package tcfilter

import (
	"encoding/binary"
	"strconv"

	"github.com/cilium/ebpf/asm"
)

// Results of a filter. They have the same meaning for tc and tcx.
const (
	Continue = -1 // TC_ACT_UNSPEC: the next filter gets the packet
	Drop     = 2  // TC_ACT_SHOT
)

// Fields of struct __sk_buff (include/uapi/linux/bpf.h).
const (
	OffLen            = 0
	OffMark           = 8
	OffProtocol       = 16 // the EtherType in network order
	OffIngressIfindex = 36 // 0 for packets sent by this host
	OffData           = 76
	OffDataEnd        = 80
)

// EthernetHeader is the length of the Ethernet header. The kernel keeps the outermost VLAN tag outside the packet data.
const EthernetHeader = 14

// Miss is the label for packets that do not concern a program, or are too short. [Writer.End] defines it.
const Miss = "miss"

// Native16 returns the number that results from loading n in network order.
func Native16(n uint16) int32 {
	return int32(binary.NativeEndian.Uint16([]byte{byte(n >> 8), byte(n)}))
}

// Writer collects the instructions of a program for one interface.
//
// Without CAP_PERFMON, the verifier of Linux 6.1 rejects a store to a part of an 8-byte stack slot after anything but zero was stored at
// its start ("attempt to corrupt spilled pointer"). Programs therefore write the start of a slot last.
type Writer struct {
	Ethernet bool // the link has an Ethernet header
	// Privileged is set for the first attempt to load a program, which may do what some kernels only allow with CAP_PERFMON, such as
	// reading the packet in place.
	Privileged bool

	probe   probe
	ins     asm.Instructions
	pending string            // label of the next instruction
	aliases map[string]string // further labels of an instruction
	labels  int
}

// Add appends instructions.
func (w *Writer) Add(more ...asm.Instruction) {
	for _, in := range more {
		if name := in.Symbol(); name != "" {
			w.Label(name)
		}
		if w.pending != "" {
			in, w.pending = in.WithSymbol(w.pending), ""
		}
		w.ins = append(w.ins, in)
	}
}

// Label names the next instruction.
func (w *Writer) Label(name string) {
	switch {
	case w.pending == "":
		w.pending = name
	case w.aliases == nil:
		w.aliases = map[string]string{name: w.pending}
	default:
		w.aliases[name] = w.pending
	}
}

// NewLabel returns an unused label.
func (w *Writer) NewLabel() string {
	w.labels++
	return "label" + strconv.Itoa(w.labels)
}

// Return ends the program with a result.
func (w *Writer) Return(result int32) { w.Add(asm.Mov.Imm(asm.R0, result), asm.Return()) }

// End defines the label [Miss] with its result, and returns the program.
func (w *Writer) End(miss int32) asm.Instructions {
	w.Label(Miss)
	w.Return(miss)
	for i, in := range w.ins {
		if name, ok := w.aliases[in.Reference()]; ok {
			w.ins[i] = in.WithReference(name)
		}
	}
	return w.ins
}

// Copy copies a value on the stack through register 1.
func (w *Writer) Copy(to, from int16, size asm.Size) {
	w.Add(asm.LoadMem(asm.R1, asm.RFP, from, size), asm.StoreMem(asm.RFP, to, asm.R1, size))
}

// Pointer points a register to a location on the stack.
func (w *Writer) Pointer(r asm.Register, to int16) {
	w.Add(asm.Mov.Reg(r, asm.RFP), asm.Add.Imm(r, int32(to)))
}

// Lookup points register 0 to the value for a key on the stack, or jumps to a label. table is the file descriptor of a map.
func (w *Writer) Lookup(table int, key int16, missing string) {
	w.Add(asm.LoadMapPtr(asm.R1, table))
	w.Pointer(asm.R2, key)
	w.Add(asm.FnMapLookupElem.Call(), asm.JEq.Imm(asm.R0, 0, missing))
}
