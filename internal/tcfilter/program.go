package tcfilter

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"net/netip"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/rlimit"
	"golang.org/x/sys/unix"
)

// Entry assigns a value to an address, or with a protocol to a range of its ports.
type Entry struct {
	Addr        netip.Addr
	Protocol    uint8
	First, Last uint16
	Value       uint32
}

// Program is a filter with its table. Use [Mark], [Admit] or [ClampMSS] to create one.
type Program struct {
	entries []Entry
	code    func(table int) asm.Instructions // table is the file descriptor of the map
}

// key is the key of a table. IPv4 addresses are mapped.
type key struct {
	Addr     [16]byte
	Protocol uint8
	Block    bool // the key represents all 256 ports with the same high byte
	Port     [2]byte
	_        [4]byte
}

const (
	actContinue = -1 // TC_ACT_UNSPEC
	actDrop     = 2  // TC_ACT_SHOT

	offLen, offMark, offProtocol = 0, 8, 16 // in struct __sk_buff

	// Locations on the stack.
	stackKey      = -24
	stackAddr     = stackKey
	stackProtocol = stackKey + 16
	stackBlock    = stackKey + 17
	stackPort     = stackKey + 18
	stackHeader   = -64 // 40 bytes
)

// keys returns the keys that cover an entry.
func (e *Entry) keys() (out []key) {
	for port := int(e.First); port <= int(e.Last); port++ {
		k := key{Addr: e.Addr.As16(), Protocol: e.Protocol, Port: [2]byte{byte(port >> 8), byte(port)}}
		k.Block = port%256 == 0 && port+255 <= int(e.Last)
		if k.Block {
			port += 255
		}
		out = append(out, k)
	}
	return out
}

func (p *Program) hash() string {
	h := fnv.New64a()
	_, _ = fmt.Fprint(h, p.entries, p.code(0))
	return fmt.Sprintf("%016x", h.Sum64())
}

// load loads the program for the duration of attach.
func (p *Program) load(name string, attach func(*ebpf.Program) error) error {
	_ = rlimit.RemoveMemlock() // Linux before 5.11 counts maps as locked memory
	values := make(map[key]uint32)
	for i := range p.entries {
		for _, k := range p.entries[i].keys() {
			values[k] = p.entries[i].Value
		}
	}
	table, err := ebpf.NewMap(&ebpf.MapSpec{Name: name, Type: ebpf.Hash, KeySize: -stackKey, ValueSize: 4,
		MaxEntries: uint32(len(values) + 1)})
	if err != nil {
		return err
	}
	defer func() { _ = table.Close() }()
	for k, v := range values {
		if err := table.Put(k, v); err != nil {
			return err
		}
	}
	prog, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: name, Type: ebpf.SchedCLS, License: "Apache-2.0", Instructions: p.code(table.FD())})
	if err != nil {
		return err
	}
	defer func() { _ = prog.Close() }()
	return attach(prog)
}

// Mark returns a program that sets the firewall mark of packets to the value for their destination address, protocol and port. Of a
// fragmented packet, it marks the first fragment, which suffices for the reassembled one. An ICMP error gets the mark of the
// connection that it refers to.
func Mark(entries []Entry) *Program {
	return &Program{entries, func(table int) asm.Instructions {
		w := begin(false, true)
		w.read(4)
		w.copy(stackHeader+2, stackPort, asm.Half)
		w.enterICMPError()
		w.lookup(table, "block")
		w.add(
			asm.Ja.Label("found"),
			asm.StoreImm(asm.RFP, stackBlock, 1, asm.Byte).WithSymbol("block"),
			asm.StoreImm(asm.RFP, stackPort+1, 0, asm.Byte),
		)
		w.lookup(table, "miss")
		w.label("found")
		w.add(asm.StoreMem(asm.R6, offMark, asm.R8, asm.Word))
		return w.end(actContinue)
	}}
}

// Admit returns a program that drops all packets except those to the addresses of the entries.
func Admit(entries []Entry) *Program {
	return &Program{entries, func(table int) asm.Instructions {
		w := begin(false, false)
		w.lookup(table, "miss")
		return w.end(actDrop)
	}}
}

// ClampMSS returns a program that lowers the MSS in SYN-ACK segments to the value for their source address. Linux sends the MSS as the
// first option. linkHeader is the length of the link-layer header.
func ClampMSS(entries []Entry, linkHeader int32) *Program {
	const flags, checksum, options, synACK = 13, 16, 20, 0x12 // RFC 9293, section 3.1
	return &Program{entries, func(table int) asm.Instructions {
		w := begin(true, true)
		w.add(asm.LoadMem(asm.R1, asm.RFP, stackProtocol, asm.Byte), asm.JNE.Imm(asm.R1, unix.IPPROTO_TCP, "miss"))
		w.read(options)
		w.add(
			asm.LoadMem(asm.R1, asm.RFP, stackHeader+flags, asm.Byte),
			asm.And.Imm(asm.R1, synACK),
			asm.JNE.Imm(asm.R1, synACK, "miss"),
		)
		w.read(options + 4)
		w.add(asm.LoadMem(asm.R1, asm.RFP, stackHeader+options, asm.Half), asm.JNE.Imm(asm.R1, native16(0x0204), "miss"))
		w.add(asm.StoreImm(asm.RFP, stackProtocol, 0, asm.Byte))
		w.lookup(table, "miss")
		w.add(
			asm.LoadMem(asm.R3, asm.RFP, stackHeader+options+2, asm.Half), // the old value, in network order
			asm.Mov.Reg(asm.R1, asm.R3),
			asm.HostTo(asm.BE, asm.R1, asm.Half),
			asm.JLE.Reg(asm.R1, asm.R8, "miss"),
			asm.HostTo(asm.BE, asm.R8, asm.Half),
			asm.StoreMem(asm.RFP, stackHeader, asm.R8, asm.Half),
			asm.Mov.Reg(asm.R1, asm.R6),
			asm.Mov.Reg(asm.R2, asm.R7),
			asm.Add.Imm(asm.R2, linkHeader+checksum),
			asm.Mov.Reg(asm.R4, asm.R8),
			asm.Mov.Imm(asm.R5, 2),
			asm.FnL4CsumReplace.Call(),
			asm.JNE.Imm(asm.R0, 0, "miss"),
			asm.Mov.Reg(asm.R1, asm.R6),
			asm.Mov.Reg(asm.R2, asm.R7),
			asm.Add.Imm(asm.R2, linkHeader+options+2),
			asm.Mov.Reg(asm.R3, asm.RFP),
			asm.Add.Imm(asm.R3, stackHeader),
			asm.Mov.Imm(asm.R4, 2),
			asm.Mov.Imm(asm.R5, 0),
			asm.FnSkbStoreBytes.Call(),
		)
		return w.end(actContinue)
	}}
}

// native16 returns the number that results from loading n in network order.
func native16(n uint16) int32 {
	return int32(binary.NativeEndian.Uint16([]byte{byte(n >> 8), byte(n)}))
}

// writer collects the instructions of a program. Register 6 has the packet, and register 7 the offset of the current header from the
// network header. Programs jump to the label miss if a packet does not concern them.
type writer struct {
	ins   asm.Instructions
	reads int
}

func (w *writer) add(more ...asm.Instruction) { w.ins = append(w.ins, more...) }

func (w *writer) label(name string) { w.add(asm.Mov.Reg(asm.R6, asm.R6).WithSymbol(name)) }

func (w *writer) copy(from, to int16, size asm.Size) {
	w.add(asm.LoadMem(asm.R1, asm.RFP, from, size), asm.StoreMem(asm.RFP, to, asm.R1, size))
}

// begin parses the IP header, and stores the source or destination address in the key. With transport, it also stores the protocol and
// advances to its header, which later fragments lack.
func begin(source, transport bool) *writer {
	at4, at6 := int16(16), int16(24)
	if source {
		at4, at6 = 12, 8
	}
	w := &writer{}
	w.add(asm.Mov.Reg(asm.R6, asm.R1), asm.Mov.Imm(asm.R7, 0))
	for at := int16(stackKey); at < 0; at += 8 {
		w.add(asm.StoreMem(asm.RFP, at, asm.R7, asm.DWord))
	}
	w.add(
		asm.LoadMem(asm.R1, asm.R6, offProtocol, asm.Word),
		asm.JEq.Imm(asm.R1, native16(unix.ETH_P_IPV6), "ipv6"),
		asm.JNE.Imm(asm.R1, native16(unix.ETH_P_IP), "miss"),
	)
	w.read(20) // RFC 791, section 3.1
	w.add(asm.StoreImm(asm.RFP, stackAddr+10, 0xffff, asm.Half))
	w.copy(stackHeader+at4, stackAddr+12, asm.Word)
	if transport {
		w.copy(stackHeader+9, stackProtocol, asm.Byte)
		w.add(
			asm.LoadMem(asm.R1, asm.RFP, stackHeader+6, asm.Half),
			asm.JSet.Imm(asm.R1, native16(0x1fff), "miss"),
			asm.LoadMem(asm.R7, asm.RFP, stackHeader, asm.Byte),
			asm.And.Imm(asm.R7, 0x0f),
			asm.LSh.Imm(asm.R7, 2),
		)
	}
	w.add(asm.Ja.Label("parsed"))

	w.label("ipv6") // RFC 8200, sections 3 and 4.5
	w.read(40)
	for i := int16(0); i < 16; i += 4 {
		w.copy(stackHeader+at6+i, stackAddr+i, asm.Word)
	}
	if transport {
		w.copy(stackHeader+6, stackProtocol, asm.Byte)
		w.add(asm.Mov.Imm(asm.R7, 40), asm.JNE.Imm(asm.R1, unix.IPPROTO_FRAGMENT, "parsed"))
		w.read(8)
		w.copy(stackHeader, stackProtocol, asm.Byte)
		w.add(asm.LoadMem(asm.R1, asm.RFP, stackHeader+2, asm.Half), asm.JSet.Imm(asm.R1, native16(0xfff8), "miss"), asm.Mov.Imm(asm.R7, 48))
	}
	w.label("parsed")
	return w
}

// read copies the first bytes of the current header to stackHeader. The helper sees only the linear part of the buffer, which some drivers
// and tunnels leave short, so after a failure the headers are moved there.
func (w *writer) read(size int32) {
	const startOfNetwork, allHeaders = 1, 192 // BPF_HDR_START_NET
	w.reads++
	done, pull := fmt.Sprintf("read%d", w.reads), fmt.Sprintf("pull%d", w.reads)
	load := asm.Instructions{
		asm.Mov.Reg(asm.R1, asm.R6),
		asm.Mov.Reg(asm.R2, asm.R7),
		asm.Mov.Reg(asm.R3, asm.RFP),
		asm.Add.Imm(asm.R3, stackHeader),
		asm.Mov.Imm(asm.R4, size),
		asm.Mov.Imm(asm.R5, startOfNetwork),
		asm.FnSkbLoadBytesRelative.Call(),
	}
	w.add(load...)
	w.add(
		asm.JEq.Imm(asm.R0, 0, done),
		asm.LoadMem(asm.R2, asm.R6, offLen, asm.Word),
		asm.JLE.Imm(asm.R2, allHeaders, pull),
		asm.Mov.Imm(asm.R2, allHeaders),
		asm.Mov.Reg(asm.R1, asm.R6).WithSymbol(pull),
		asm.FnSkbPullData.Call(),
	)
	w.add(load...)
	w.add(asm.JNE.Imm(asm.R0, 0, "miss"))
	w.label(done)
}

// enterICMPError replaces protocol and port in the key of an ICMP error with the protocol and source port of the packet that it quotes
// (RFC 792; RFC 4443, section 3). The ICMP header must have been read.
func (w *writer) enterICMPError() {
	const unreachable4, exceeded4, lastError6, header = 3, 11, 127, 8
	w.add(
		asm.LoadMem(asm.R1, asm.RFP, stackProtocol, asm.Byte),
		asm.LoadMem(asm.R2, asm.RFP, stackHeader, asm.Byte),
		asm.JEq.Imm(asm.R1, unix.IPPROTO_ICMPV6, "icmp6"),
		asm.JNE.Imm(asm.R1, unix.IPPROTO_ICMP, "keyed"),
		asm.JEq.Imm(asm.R2, unreachable4, "icmp4"),
		asm.JNE.Imm(asm.R2, exceeded4, "miss"),
		asm.Add.Imm(asm.R7, header).WithSymbol("icmp4"),
	)
	w.read(20)
	w.copy(stackHeader+9, stackProtocol, asm.Byte)
	w.add(
		asm.Add.Imm(asm.R7, 20), // replies of servers have no options
		asm.Ja.Label("quoted"),
		asm.JGT.Imm(asm.R2, lastError6, "miss").WithSymbol("icmp6"),
		asm.Add.Imm(asm.R7, header),
	)
	w.read(40)
	w.copy(stackHeader+6, stackProtocol, asm.Byte)
	w.add(asm.Add.Imm(asm.R7, 40))
	w.label("quoted")
	w.read(4)
	w.copy(stackHeader, stackPort, asm.Half)
	w.label("keyed")
}

// lookup loads the value for the key into register 8, or jumps to a label.
func (w *writer) lookup(table int, missing string) {
	w.add(
		asm.LoadMapPtr(asm.R1, table),
		asm.Mov.Reg(asm.R2, asm.RFP),
		asm.Add.Imm(asm.R2, stackKey),
		asm.FnMapLookupElem.Call(),
		asm.JEq.Imm(asm.R0, 0, missing),
		asm.LoadMem(asm.R8, asm.R0, 0, asm.Word),
	)
}

// end passes the packet to the next filter, and returns miss at that label.
func (w *writer) end(miss int32) asm.Instructions {
	w.add(asm.Mov.Imm(asm.R0, actContinue), asm.Return(), asm.Mov.Imm(asm.R0, miss).WithSymbol("miss"), asm.Return())
	return w.ins
}
