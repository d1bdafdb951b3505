package splice

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/cpu"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// inspector reads the state of the sockets that a distributor offers, and never changes them. TCP_REPAIR would show the sequence numbers
// too, but while it is on, the distributor could forge segments and take over ports.
type inspector struct {
	program   *ebpf.Program
	namespace uint64 // inode
}

// The program gets a struct bpf_sock_tuple after the link header and its size, and replaces the size with its results.
const (
	lookupAt         = tcfilter.EthernetHeader
	tuple4, tuple6   = 12, 36
	lookupPacketSize = lookupAt + 4 + tuple6
)

func newInspector() (*inspector, error) {
	const stackSize, stackTuple = -44, -40
	const offSocketState, offReceiveNext, offSendNext = 72, 16, 20 // in struct bpf_sock and struct bpf_tcp_sock
	copyBytes := func(helper asm.BuiltinFunc, size int32) asm.Instructions {
		return asm.Instructions{
			asm.Mov.Reg(asm.R1, asm.R6), asm.Mov.Imm(asm.R2, lookupAt), asm.Mov.Reg(asm.R3, asm.RFP), asm.Add.Imm(asm.R3, stackSize),
			asm.Mov.Imm(asm.R4, size), asm.Mov.Imm(asm.R5, 0), helper.Call(),
		}
	}
	code := slices.Concat(
		asm.Instructions{asm.Mov.Reg(asm.R6, asm.R1), asm.Mov.Imm(asm.R8, 0)},
		copyBytes(asm.FnSkbLoadBytes, 4+tuple6),
		asm.Instructions{
			asm.LoadMem(asm.R1, asm.RFP, stackSize, asm.Word), asm.Mov.Imm(asm.R3, tuple4), asm.JEq.Imm(asm.R1, tuple4, "sized"),
			asm.Mov.Imm(asm.R3, tuple6),
			asm.Mov.Reg(asm.R1, asm.R6).WithSymbol("sized"), asm.Mov.Reg(asm.R2, asm.RFP), asm.Add.Imm(asm.R2, stackTuple),
			asm.Mov.Imm(asm.R4, -1), asm.Mov.Imm(asm.R5, 0), asm.FnSkLookupTcp.Call(), asm.JEq.Imm(asm.R0, 0, "done"),
			asm.Mov.Reg(asm.R7, asm.R0),
			asm.LoadMem(asm.R1, asm.R7, offSocketState, asm.Word), asm.JNE.Imm(asm.R1, unix.BPF_TCP_ESTABLISHED, "release"),
			asm.Mov.Reg(asm.R1, asm.R7), asm.FnTcpSock.Call(), asm.JEq.Imm(asm.R0, 0, "release"),
			asm.LoadMem(asm.R1, asm.R0, offReceiveNext, asm.Word), asm.StoreMem(asm.RFP, stackSize, asm.R1, asm.Word),
			asm.LoadMem(asm.R1, asm.R0, offSendNext, asm.Word), asm.StoreMem(asm.RFP, stackTuple, asm.R1, asm.Word),
		},
		copyBytes(asm.FnSkbStoreBytes, 8),
		asm.Instructions{
			asm.Mov.Imm(asm.R8, 1),
			asm.Mov.Reg(asm.R1, asm.R7).WithSymbol("release"), asm.FnSkRelease.Call(),
			asm.Mov.Reg(asm.R0, asm.R8).WithSymbol("done"), asm.Return(),
		},
	)
	own, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer closeAll(own)
	in := new(inspector)
	in.namespace, err = namespaceOf(own)
	if err != nil {
		return nil, err
	}
	in.program, err = ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "drover_sockets", Type: ebpf.SchedCLS, License: "Apache-2.0", Instructions: code,
	})
	if err != nil {
		return nil, tcfilter.Explain("BPF programs that look up sockets", err)
	}
	return in, nil
}

func closeAll(fds ...int) {
	for _, fd := range fds {
		_ = unix.Close(fd)
	}
}

// namespaceOf identifies the network namespace of a socket, by its cookie or, before Linux 5.14, by its inode.
func namespaceOf(fd int) (uint64, error) {
	cookie, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_NETNS_COOKIE)
	if !errors.Is(err, unix.ENOPROTOOPT) {
		return cookie, err
	}
	ns, err := unix.IoctlRetInt(fd, unix.SIOCGSKNS)
	if err != nil {
		return 0, err
	}
	defer closeAll(ns)
	var st unix.Stat_t
	err = unix.Fstat(ns, &st)
	return st.Ino, err
}

// socket is the state of an established TCP socket that has sent nothing.
type socket struct {
	local, peer           netip.AddrPort
	receiveNext, sendNext uint32
	peerScale, ownScale   uint32
	info                  *unix.TCPInfo
}

func addrPort(sa unix.Sockaddr, _ error) netip.AddrPort {
	switch a := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port))
	}
	return netip.AddrPort{}
}

// read returns the state of a socket that has received a number of bytes. In another namespace, a user could create sockets with the
// addresses of any connection.
func (in *inspector) read(fd int, received uint64) (s socket, why directreturn.Reason) {
	if ns, err := namespaceOf(fd); err != nil || ns != in.namespace {
		return s, directreturn.Rejected
	}
	s.local, s.peer = addrPort(unix.Getsockname(fd)), addrPort(unix.Getpeername(fd))
	if !s.local.IsValid() || !s.peer.IsValid() {
		return s, directreturn.EarlyData
	}
	var packet [lookupPacketSize]byte
	key := slices.Concat(s.peer.Addr().AsSlice(), s.local.Addr().AsSlice())
	key = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(key, s.peer.Port()), s.local.Port())
	binary.NativeEndian.PutUint32(packet[lookupAt:], uint32(len(key)))
	copy(packet[lookupAt+4:], key)
	if found, err := in.program.Run(&ebpf.RunOptions{Data: packet[:], DataOut: packet[:]}); err != nil || found == 0 {
		return s, directreturn.EarlyData
	}
	s.receiveNext, s.sendNext = binary.NativeEndian.Uint32(packet[lookupAt:]), binary.NativeEndian.Uint32(packet[lookupAt+4:])

	// The counters are read last: if they still have the expected values, so had the sequence numbers.
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return s, directreturn.Rejected
	}
	if info.State != unix.BPF_TCP_ESTABLISHED || info.Bytes_received != received || info.Bytes_sent != 0 || info.Notsent_bytes != 0 {
		return s, directreturn.EarlyData
	}
	const offScales = 6 // two bit fields, which package unix omits
	scales := uint32((*[offScales + 1]byte)(unsafe.Pointer(info))[offScales])
	s.info, s.peerScale, s.ownScale = info, scales&15, scales>>4
	if cpu.IsBigEndian {
		s.peerScale, s.ownScale = s.ownScale, s.peerScale
	}
	return s, directreturn.None
}

// Bits of tcpi_options (include/uapi/linux/tcp.h).
const hasTimestamps, hasSACK, hasECN, hasMicroseconds = 1, 2, 8, 64

// compatible checks that the server can use its connection's options with the client. A client without timestamps, as on Windows, ignores
// the server's (RFC 7323, section 3.2), and Linux does not insist on them.
func compatible(down, up *unix.TCPInfo) directreturn.Reason {
	different := (down.Options^up.Options)&(hasSACK|hasECN) | down.Options&^up.Options&hasTimestamps
	if different != 0 || (down.Options|up.Options)&hasMicroseconds != 0 {
		return directreturn.Options
	}
	return directreturn.None
}

// segmentSize returns the size of a socket's largest segments, including the timestamps.
func segmentSize(info *unix.TCPInfo) uint32 {
	if info.Options&hasTimestamps != 0 {
		return info.Snd_mss + timestampsSize + 2
	}
	return info.Snd_mss
}

// redirected reports whether NAT has changed the destination of an accepted connection.
func redirected(fd int, local netip.AddrPort) bool {
	level, at := unix.SOL_IPV6, 8 // the offset of the address in struct sockaddr_in6
	if local.Addr().Is4() {
		level, at = unix.SOL_IP, 4
	}
	var b [unix.SizeofSockaddrInet6]byte
	size := uint32(len(b))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(level), unix.SO_ORIGINAL_DST, uintptr(unsafe.Pointer(&b)),
		uintptr(unsafe.Pointer(&size)), 0)
	original, _ := netip.AddrFromSlice(b[at : at+local.Addr().BitLen()/8])
	return errno == 0 && netip.AddrPortFrom(original, binary.BigEndian.Uint16(b[2:])) != local
}

// inspect returns the entry for an offer, without its interface.
func (in *inspector) inspect(offer *directreturn.Message, downstream, upstream int) (e entry, why directreturn.Reason) {
	down, why := in.read(downstream, offer.Received)
	if why != directreturn.None {
		return e, why
	}
	up, why := in.read(upstream, 0)
	switch {
	case why != directreturn.None:
		return e, why
	case down.local.Addr().Is4() != up.local.Addr().Is4():
		return e, directreturn.AddressFamily
	case redirected(downstream, down.local):
		return e, directreturn.NotVIP
	}
	clock, err := unix.GetsockoptInt(downstream, unix.IPPROTO_TCP, unix.TCP_TIMESTAMP)
	if err != nil {
		return e, directreturn.Options
	}
	headers := uint32(tcpSize + 40)
	if up.local.Addr().Is4() {
		headers = tcpSize + 20
	}
	e.splicing = splicing{
		ID: offer.ID, Client: tupleOf(down.peer, down.local), Upstream: tupleOf(up.local, up.peer),
		SeqOffset: up.sendNext + uint32(offer.Sent) - (down.receiveNext - uint32(offer.Received)), AckOffset: up.receiveNext - down.sendNext,
		DistributorStart: up.sendNext, ServerStart: up.receiveNext,
		ClientScale: down.peerScale, UpstreamScale: up.ownScale, ServerScale: up.peerScale, DownstreamScale: down.ownScale,
		Clock: uint32(clock) + uint32(2*directreturn.CommitLimit.Milliseconds()), MTU: segmentSize(down.info) + headers,
	}
	e.Acknowledged = down.receiveNext
	return e, compatible(down.info, up.info)
}

// reservePort returns a socket that keeps the kernel from assigning a local port to new connections, or -1.
func reservePort(at netip.AddrPort) int {
	family, sa := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: at.Addr().As16(), Port: int(at.Port())})
	if at.Addr().Is4() {
		family, sa = unix.AF_INET, &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1
	}
	// The distributor may still have its socket, which has this option too.
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) != nil || unix.Bind(fd, sa) != nil {
		closeAll(fd)
		return -1
	}
	return fd
}
