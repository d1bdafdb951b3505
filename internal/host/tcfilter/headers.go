package tcfilter

import (
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"
)

// Locations on the stack.
const (
	// StackTransport has the start of the transport header, or an ARP packet. The IP header ends here, so that one call reads both.
	StackTransport = -32
	stackFragment  = StackTransport - 48 // the fragment header of IPv6; zero if there is none
	stackExtension = stackFragment - 8
	// StackFree is the lowest location in use. Programs keep their own data below it.
	StackFree = stackExtension
)

const (
	maxTags       = 2   // VLAN tags in the packet data
	maxExtensions = 6   // IPv6 extension headers; RFC 8200, section 4.1, allows no more before ESP
	maxLinkHeader = 128 // bytes; LL_MAX_HEADER
)

// Family describes an IP header. Fields of type int16 are locations on the stack, after [Writer.Parse].
type Family struct {
	Header       int16
	Source, Dest int16
	Size         int32 // of an address
	ICMP         int32 // protocol number

	Fragment int16  // the 16 bits with the fragment offset
	More     uint16 // the flag there that more fragments follow
	ID       int16  // identification that all fragments of a packet share
	IDSize   asm.Size

	protocol int16
	offset   uint16 // the bits of the fragment offset
}

// The address families.
var (
	IPv4 = &Family{ // RFC 791, section 3.1
		Header: StackTransport - 20, Source: StackTransport - 8, Dest: StackTransport - 4, Size: 4, ICMP: unix.IPPROTO_ICMP,
		Fragment: StackTransport - 14, More: 0x2000, ID: StackTransport - 16, IDSize: asm.Half, protocol: StackTransport - 11, offset: 0x1fff,
	}
	IPv6 = &Family{ // RFC 8200, sections 3 and 4.5
		Header: StackTransport - 40, Source: StackTransport - 32, Dest: StackTransport - 16, Size: 16, ICMP: unix.IPPROTO_ICMPV6,
		Fragment: stackFragment + 2, More: 1, ID: stackFragment + 4, IDSize: asm.Word, protocol: StackTransport - 34, offset: 0xfff8,
	}
)

func (f *Family) length() int32 { return int32(StackTransport - f.Header) }

// Parts are the parts of a program for each kind of packet. Each must end with a jump or a return.
type Parts struct {
	// Transport is the number of bytes of the transport header that IP needs, at most 32. With 0, IP gets all fragments, and only
	// their IP header.
	Transport int32
	IP        func(*Family)
	Later     func(*Family) // for fragments after the first; nil: they do not concern the program
	Truncated func(*Family) // for other packets that end after the IP header, but before those bytes; nil as for Later
	ARP       func()        // for ARP on Ethernet; may be nil
}

// Parse skips the link header, VLAN tags, IPv4 options and IPv6 extension headers of the packet in register 1, and continues with one of
// the parts. It also consumes the probes that verify that the filter runs. The parts start with these registers:
//
//	6  the packet
//	7  the offset of the transport header, or of the IP header if it has not been skipped
//	8  the transport protocol
//	9  the offset of the IP header
//
// On Ethernet, offsets count from the link header. Other link headers vary in length, and offsets count from their end.
func (w *Writer) Parse(p Parts) {
	ipv4, ipv6, other, unknown := w.NewLabel(), w.NewLabel(), w.NewLabel(), w.NewLabel()
	start, tags := int32(0), 0
	if w.Ethernet {
		start, tags = EthernetHeader, maxTags
	}
	dispatch := []asm.Instruction{asm.JEq.Imm(asm.R1, Native16(unix.ETH_P_IP), ipv4), asm.JEq.Imm(asm.R1, Native16(unix.ETH_P_IPV6), ipv6)}
	if !w.Privileged { // since Linux 7.3, a helper's output does not count as initialised then
		w.Add(asm.Mov.Imm(asm.R7, 0))
		for at := int16(StackFree); at < 0; at += 8 {
			w.Add(asm.StoreMem(asm.RFP, at, asm.R7, asm.DWord))
		}
	}
	w.Add(asm.Mov.Reg(asm.R6, asm.R1), asm.Mov.Imm(asm.R7, start), asm.LoadMem(asm.R1, asm.R6, OffProtocol, asm.Word))
	w.Add(dispatch...)
	for range tags {
		tagged := w.NewLabel()
		w.Add(asm.JEq.Imm(asm.R1, Native16(unix.ETH_P_8021Q), tagged), asm.JNE.Imm(asm.R1, Native16(unix.ETH_P_8021AD), other))
		w.Label(tagged)
		w.Read(stackExtension, 4)
		w.Add(asm.Add.Imm(asm.R7, 4), asm.LoadMem(asm.R1, asm.RFP, stackExtension+2, asm.Half))
		w.Add(dispatch...)
	}
	w.Label(other)
	if p.ARP != nil {
		w.Add(asm.JNE.Imm(asm.R1, Native16(unix.ETH_P_ARP), unknown))
		w.Read(StackTransport, 28) // RFC 826: 4 bytes of types, 1 and 1 of lengths, 2 of operation, then 6, 4, 6, 4
		w.Add(asm.LoadMem(asm.R1, asm.RFP, StackTransport+4, asm.Half), asm.JNE.Imm(asm.R1, Native16(0x0604), Miss))
		p.ARP()
	}
	w.Label(unknown)
	w.consumeProbe()

	for i, f := range []*Family{IPv4, IPv6} {
		w.Label([]string{ipv4, ipv6}[i])
		later, truncated := Miss, Miss
		if p.Later != nil {
			later = w.NewLabel()
		}
		if p.Truncated != nil {
			truncated = w.NewLabel()
		}
		w.parseIP(f, p.Transport, later, truncated, p.IP)
		if p.Truncated != nil {
			w.Label(truncated)
			p.Truncated(f)
		}
		if p.Later != nil {
			w.Label(later)
			p.Later(f)
		}
	}
}

// ParseQuoted parses the packet that an ICMP error quotes, up to its ports (RFC 792; RFC 4443, section 3). It replaces the outer headers.
func (w *Writer) ParseQuoted(f *Family, part func(*Family)) {
	w.Add(asm.Add.Imm(asm.R7, 8))
	w.parseIP(f, 4, Miss, Miss, part)
}

// parseIP reads the IP header at register 7, and size bytes of the transport header. An ordinary packet takes one call.
func (w *Writer) parseIP(f *Family, size int32, later, truncated string, part func(*Family)) {
	w.Add(asm.Mov.Reg(asm.R9, asm.R7))
	if size == 0 {
		w.Read(f.Header, f.length())
		part(f)
		return
	}
	short, unusual, parsed := w.NewLabel(), w.NewLabel(), w.NewLabel()
	w.load(f.Header, f.length()+size)
	w.Add(asm.JNE.Imm(asm.R0, 0, short), asm.LoadMem(asm.R8, asm.RFP, f.protocol, asm.Byte))
	if f == IPv4 {
		w.Add(asm.LoadMem(asm.R1, asm.RFP, f.Header, asm.Byte), asm.JNE.Imm(asm.R1, 0x45, unusual))
		w.jumpIfLater(f, unusual)
	} else {
		plain := w.NewLabel()
		w.Add(asm.JEq.Imm(asm.R8, unix.IPPROTO_TCP, plain), asm.JNE.Imm(asm.R8, unix.IPPROTO_UDP, unusual))
		w.Label(plain)
		w.clearFragment()
	}
	w.Add(asm.Add.Imm(asm.R7, f.length()))
	w.Label(parsed)
	part(f)

	w.Label(short)
	w.Read(f.Header, f.length())
	w.Label(unusual)
	w.parseTransport(f, size, later, truncated)
	w.Add(asm.Ja.Label(parsed))
}

// ParseTransport advances from an IP header to the transport header, and reads size bytes of it. Later fragments jump to a label.
func (w *Writer) ParseTransport(f *Family, size int32, later string) {
	w.parseTransport(f, size, later, Miss)
}

func (w *Writer) parseTransport(f *Family, size int32, later, truncated string) {
	w.Add(asm.LoadMem(asm.R8, asm.RFP, f.protocol, asm.Byte))
	if f == IPv4 {
		w.jumpIfLater(f, later)
		w.Add(
			asm.LoadMem(asm.R1, asm.RFP, f.Header, asm.Byte),
			asm.And.Imm(asm.R1, 0x0f),
			asm.LSh.Imm(asm.R1, 2),
			asm.JLT.Imm(asm.R1, f.length(), Miss),
			asm.Add.Reg(asm.R7, asm.R1),
		)
	} else {
		w.skipExtensions(later, truncated)
	}
	w.ReadOr(StackTransport, size, truncated)
}

// skipExtensions skips an IPv6 header with its extension headers. If there are too many, register 8 has the number of the next one.
func (w *Writer) skipExtensions(later, truncated string) {
	done := w.NewLabel()
	w.clearFragment()
	w.Add(asm.Add.Imm(asm.R7, IPv6.length()))
	for range maxExtensions {
		extension, authentication, fragment, next := w.NewLabel(), w.NewLabel(), w.NewLabel(), w.NewLabel()
		for _, protocol := range []int32{unix.IPPROTO_HOPOPTS, unix.IPPROTO_ROUTING, unix.IPPROTO_FRAGMENT, unix.IPPROTO_AH} {
			w.Add(asm.JEq.Imm(asm.R8, protocol, extension))
		}
		w.Add(asm.JNE.Imm(asm.R8, unix.IPPROTO_DSTOPTS, done))
		w.Label(extension)
		w.ReadOr(stackExtension, 8, truncated)
		w.Add(
			asm.LoadMem(asm.R1, asm.RFP, stackExtension+1, asm.Byte), // the length beyond 8 bytes, in units of 8
			asm.JEq.Imm(asm.R8, unix.IPPROTO_FRAGMENT, fragment),
			asm.JEq.Imm(asm.R8, unix.IPPROTO_AH, authentication), // in units of 4: RFC 4302, section 2.2
			asm.LSh.Imm(asm.R1, 1),
			asm.LSh.Imm(asm.R1, 2).WithSymbol(authentication),
			asm.Add.Reg(asm.R7, asm.R1),
			asm.Ja.Label(next),
		)
		w.Label(fragment)
		w.Copy(stackFragment, stackExtension, asm.DWord)
		w.jumpIfLater(IPv6, later)
		w.Label(next)
		w.Add(asm.Add.Imm(asm.R7, 8), asm.LoadMem(asm.R8, asm.RFP, stackExtension, asm.Byte))
	}
	w.Label(done)
}

func (w *Writer) clearFragment() {
	w.Add(asm.StoreImm(asm.RFP, stackFragment, 0, asm.Word), asm.StoreImm(asm.RFP, stackFragment+4, 0, asm.Word))
}

func (w *Writer) jumpIfLater(f *Family, label string) {
	w.Add(asm.LoadMem(asm.R1, asm.RFP, f.Fragment, asm.Half), asm.JSet.Imm(asm.R1, Native16(f.offset), label))
}

// Address copies an address to 16 bytes on the stack. IPv4 addresses are mapped.
func (w *Writer) Address(f *Family, to, from int16) {
	if f == IPv6 {
		w.Copy(to, from, asm.DWord)
		w.Copy(to+8, from+8, asm.DWord)
		return
	}
	w.Add(
		asm.StoreImm(asm.RFP, to, 0, asm.Word),
		asm.StoreImm(asm.RFP, to+4, 0, asm.Word),
		asm.StoreImm(asm.RFP, to+8, 0, asm.Half),
		asm.StoreImm(asm.RFP, to+10, -1, asm.Half),
	)
	w.Copy(to+12, from, asm.Word)
}

// Read copies size bytes at the offset in register 7 to the stack, or jumps to [Miss].
func (w *Writer) Read(to int16, size int32) { w.ReadOr(to, size, Miss) }

// ReadOr is like Read, but jumps to another label.
func (w *Writer) ReadOr(to int16, size int32, truncated string) {
	w.load(to, size)
	if w.Ethernet {
		w.Add(asm.JNE.Imm(asm.R0, 0, truncated))
		return
	}
	// The helper for relative offsets sees only the linear part of the buffer, which some drivers and tunnels leave short.
	done, pull := w.NewLabel(), w.NewLabel()
	w.Add(
		asm.JEq.Imm(asm.R0, 0, done),
		asm.Mov.Reg(asm.R2, asm.R7),
		asm.Add.Imm(asm.R2, maxLinkHeader+size),
		asm.LoadMem(asm.R1, asm.R6, OffLen, asm.Word),
		asm.JLE.Reg(asm.R2, asm.R1, pull),
		asm.Mov.Reg(asm.R2, asm.R1),
		asm.Mov.Reg(asm.R1, asm.R6).WithSymbol(pull),
		asm.FnSkbPullData.Call(),
	)
	w.load(to, size)
	w.Add(asm.JNE.Imm(asm.R0, 0, truncated))
	w.Label(done)
}

// load is like Read, but leaves the error in register 0.
func (w *Writer) load(to int16, size int32) {
	const startOfNetwork = 1 // BPF_HDR_START_NET
	w.Add(asm.Mov.Reg(asm.R1, asm.R6), asm.Mov.Reg(asm.R2, asm.R7))
	w.Pointer(asm.R3, to)
	w.Add(asm.Mov.Imm(asm.R4, size))
	if w.Ethernet {
		w.Add(asm.FnSkbLoadBytes.Call())
	} else {
		w.Add(asm.Mov.Imm(asm.R5, startOfNetwork), asm.FnSkbLoadBytesRelative.Call())
	}
}

// addLinkHeader makes the offset in register 7 count from the link header, as the helpers that change a packet expect. It is only for
// outgoing packets: they have no padding yet, so the link header is what the length in the IP header does not cover.
func (w *Writer) addLinkHeader(f *Family) {
	if w.Ethernet {
		return
	}
	length, uncounted := f.Header+2, int32(0)
	if f == IPv6 {
		length, uncounted = f.Header+4, f.length()
	}
	w.Add(
		asm.LoadMem(asm.R1, asm.RFP, length, asm.Half),
		asm.HostTo(asm.BE, asm.R1, asm.Half),
		asm.Add.Imm(asm.R1, uncounted),
		asm.LoadMem(asm.R2, asm.R6, OffLen, asm.Word),
		asm.Sub.Reg(asm.R2, asm.R1),
		asm.JGT.Imm(asm.R2, maxLinkHeader, Miss),
		asm.Add.Reg(asm.R7, asm.R2),
	)
}
