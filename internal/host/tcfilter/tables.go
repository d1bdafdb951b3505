package tcfilter

import (
	"fmt"
	"hash/fnv"
	"net/netip"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"
)

// Entry assigns a value to an address, or with a protocol to a range of its ports.
type Entry struct {
	Addr        netip.Addr
	Protocol    uint8
	First, Last uint16
	Value       uint32
}

// closedProtocol is reserved by IANA, so no service has it.
const closedProtocol = 255

// Closed returns the entry that makes [Mark] drop the packets for all ports of an address that have no entry.
func Closed(a netip.Addr) Entry { return Entry{Addr: a, Protocol: closedProtocol} }

// key is the key of a table. IPv4 addresses are mapped.
type key struct {
	Addr     [16]byte
	Block    bool // the key represents all 256 ports with the same high byte
	Protocol uint8
	Port     [2]byte
}

// Locations of the key on the stack.
const (
	keySize       = 20
	stackKey      = StackFree - 24
	stackBlock    = stackKey + 16
	stackProtocol = stackKey + 17
	stackPort     = stackKey + 18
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

// withTable returns a program with an immutable table, whose hash is its version.
func withTable(entries []Entry, code func(w *Writer, table int) asm.Instructions) *Program {
	h := fnv.New64a()
	_, _ = fmt.Fprint(h, entries)
	return &Program{version: fmt.Sprintf("_%016x", h.Sum64()), entries: entries, code: code}
}

// newTable returns a map with the entries.
func newTable(name string, entries []Entry) (*ebpf.Map, error) {
	values := make(map[key]uint32)
	for i := range entries {
		for _, k := range entries[i].keys() {
			values[k] = entries[i].Value
		}
	}
	table, err := ebpf.NewMap(&ebpf.MapSpec{Name: name, Type: ebpf.Hash, KeySize: keySize, ValueSize: 4, MaxEntries: uint32(len(values) + 1)})
	if err != nil {
		return nil, err
	}
	for k, v := range values {
		if err := table.Put(k, v); err != nil {
			_ = table.Close()
			return nil, err
		}
	}
	return table, nil
}

// keyOf sets the key to an address.
func (w *Writer) keyOf(f *Family, address int16) {
	w.Address(f, stackKey, address)
	w.Add(asm.StoreImm(asm.RFP, stackBlock, 0, asm.Word))
}

// Mark returns a program that sets the firewall mark of packets to the value for their destination address, protocol and port. Of a
// fragmented packet, it marks the first fragment, which suffices for the reassembled one. An ICMP error gets the mark of the
// connection that it refers to. The value 0 leaves the mark as it is. At the address of a [Closed] entry, packets without a value are
// dropped, except for ICMP that refers to no connection. So are first fragments without their ports, and packets from port 20, which IPVS
// never schedules and passes to the programs of the host. A packet that already has the mark keep retains it.
func Mark(entries []Entry, keep uint32) *Program {
	const unreachable4, exceeded4, lastError6 = 3, 11, 127 // RFC 792; RFC 4443, section 2.1
	const ftpData = 20
	return withTable(entries, func(w *Writer, table int) asm.Instructions {
		port := func(at int16) {
			w.Copy(stackPort, at, asm.Half)
			w.Add(asm.StoreMem(asm.RFP, stackProtocol, asm.R8, asm.Byte), asm.Ja.Label("keyed"))
		}
		truncated := func(f *Family) {
			w.keyOf(f, f.Dest)
			w.Add(asm.Ja.Label("unlisted"))
		}
		w.Parse(Parts{Transport: 4, Truncated: truncated, IP: func(f *Family) {
			icmp, quoted := w.NewLabel(), w.NewLabel()
			w.keyOf(f, f.Dest)
			w.Add(asm.JEq.Imm(asm.R8, f.ICMP, icmp))
			w.Add(asm.LoadMem(asm.R1, asm.RFP, StackTransport, asm.Half), asm.JEq.Imm(asm.R1, Native16(ftpData), "unlisted"))
			port(StackTransport + 2)
			w.Add(asm.LoadMem(asm.R1, asm.RFP, StackTransport, asm.Byte).WithSymbol(icmp))
			if f == IPv4 {
				w.Add(asm.JEq.Imm(asm.R1, unreachable4, quoted), asm.JNE.Imm(asm.R1, exceeded4, Miss))
			} else {
				w.Add(asm.JGT.Imm(asm.R1, lastError6, Miss))
			}
			w.Label(quoted)
			w.ParseQuoted(f, func(*Family) { port(StackTransport) })
		}})
		w.Label("keyed")
		w.Lookup(table, stackKey, "block")
		w.Add(asm.LoadMem(asm.R1, asm.R0, 0, asm.Word).WithSymbol("found"), asm.JEq.Imm(asm.R1, 0, Miss))
		w.Add(asm.LoadMem(asm.R2, asm.R6, OffMark, asm.Word), asm.JEq.Imm32(asm.R2, int32(keep), Miss))
		w.Add(asm.StoreMem(asm.R6, OffMark, asm.R1, asm.Word))
		w.Return(Continue)
		w.Add(asm.StoreImm(asm.RFP, stackPort+1, 0, asm.Byte).WithSymbol("block"), asm.StoreImm(asm.RFP, stackBlock, 1, asm.Byte))
		w.Lookup(table, stackKey, "unlisted")
		w.Add(asm.Ja.Label("found"))
		w.Add(asm.StoreImm(asm.RFP, stackBlock, 0, asm.Word).WithSymbol("unlisted"))
		w.Add(asm.StoreImm(asm.RFP, stackProtocol, closedProtocol, asm.Byte))
		w.Lookup(table, stackKey, Miss)
		w.Return(Drop)
		return w.End(Continue)
	})
}

// Admit returns a program that drops all packets except those to the addresses of the entries.
func Admit(entries []Entry) *Program {
	return withTable(entries, func(w *Writer, table int) asm.Instructions {
		w.Parse(Parts{IP: func(f *Family) {
			w.keyOf(f, f.Dest)
			w.Lookup(table, stackKey, Miss)
			w.Return(Continue)
		}})
		return w.End(Drop)
	})
}

// ClampMSS returns a program for outgoing packets that lowers the MSS in SYN-ACK segments to the value for their source address. Linux
// sends the MSS as the first option.
func ClampMSS(entries []Entry) *Program {
	const flags, checksum, options, synACK = 13, 16, 20, 0x12 // RFC 9293, section 3.1
	const stackMSS = StackTransport + options + 2
	return withTable(entries, func(w *Writer, table int) asm.Instructions {
		w.Parse(Parts{Transport: flags + 1, IP: func(f *Family) {
			w.Add(
				asm.JNE.Imm(asm.R8, unix.IPPROTO_TCP, Miss),
				asm.LoadMem(asm.R1, asm.RFP, StackTransport+flags, asm.Byte),
				asm.And.Imm(asm.R1, synACK),
				asm.JNE.Imm(asm.R1, synACK, Miss),
			)
			w.Read(StackTransport, options+4)
			w.keyOf(f, f.Source)
			w.addLinkHeader(f)
			w.Add(asm.Ja.Label("keyed"))
		}})
		w.Add(asm.LoadMem(asm.R1, asm.RFP, StackTransport+options, asm.Half).WithSymbol("keyed"), asm.JNE.Imm(asm.R1, Native16(0x0204), Miss))
		w.Lookup(table, stackKey, Miss)
		w.Add(
			asm.LoadMem(asm.R4, asm.R0, 0, asm.Word),
			asm.LoadMem(asm.R3, asm.RFP, stackMSS, asm.Half), // the old value, in network order
			asm.Mov.Reg(asm.R1, asm.R3),
			asm.HostTo(asm.BE, asm.R1, asm.Half),
			asm.JLE.Reg(asm.R1, asm.R4, Miss),
			asm.HostTo(asm.BE, asm.R4, asm.Half),
			asm.StoreMem(asm.RFP, stackMSS, asm.R4, asm.Half),
			asm.Mov.Reg(asm.R1, asm.R6),
			asm.Mov.Reg(asm.R2, asm.R7),
			asm.Add.Imm(asm.R2, checksum),
			asm.Mov.Imm(asm.R5, 2),
			asm.FnL4CsumReplace.Call(),
			asm.JNE.Imm(asm.R0, 0, Miss),
			asm.Mov.Reg(asm.R1, asm.R6),
			asm.Mov.Reg(asm.R2, asm.R7),
			asm.Add.Imm(asm.R2, options+2),
		)
		w.Pointer(asm.R3, stackMSS)
		w.Add(asm.Mov.Imm(asm.R4, 2), asm.Mov.Imm(asm.R5, 0), asm.FnSkbStoreBytes.Call())
		return w.End(Continue)
	})
}
