package probe

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tap"
)

const (
	// maxFiltered limits each list of addresses in the filter of a capture, because a jump skips at most 255 instructions.
	maxFiltered = 250
	// captureLength covers the ports after an IPv6 header.
	captureLength = 44
	// captureBatch limits the packets that are read while a capture is locked.
	captureBatch = 512
)

// flow identifies the replies to a probe.
type flow struct{ vip, local netip.AddrPort }

// capture records where replies arrive. All probes share its packet socket, because the packets of clients pass each such socket.
type capture struct {
	file *os.File
	raw  syscall.RawConn

	mu           sync.Mutex   // guards the following fields, and those of the ears
	arrivals     map[flow]int // the index of the interface for each expected flow; 0 before a reply
	vips, locals addressSet   // in the filter
}

func openCapture() (*capture, error) {
	c := &capture{arrivals: map[flow]int{}}
	fd, err := tap.Open(func(fd int) error { return tap.SetFilter(fd, c.filter()) })
	if err != nil {
		return nil, err
	}
	c.file = os.NewFile(uintptr(fd), "capture")
	c.raw, err = c.file.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, c.file.Close())
	}
	go func() {
		for c.raw.Read(c.read) == nil { // until the file is closed
		}
	}()
	return c, nil
}

// expect starts to record a flow. The caller holds mu.
func (c *capture) expect(f flow) {
	c.arrivals[f] = 0
	if newVIP, newLocal := c.vips.add(f.vip.Addr()), c.locals.add(f.local.Addr()); newVIP || newLocal {
		_ = c.raw.Control(func(fd uintptr) { _ = tap.SetFilter(int(fd), c.filter()) }) // after a failure, errors have less detail
	}
}

// filter accepts packets from the VIPs to the sources of probes. It compares the destination first, which rejects the packets of clients
// regardless of the number of VIPs.
func (c *capture) filter() []bpf.Instruction {
	return slices.Concat([]bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtProto},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.ETH_P_IP, SkipFalse: 4},
		bpf.LoadAbsolute{Off: 12, Size: 4},
		bpf.TAX{},
		bpf.LoadAbsolute{Off: 16, Size: 4},
		bpf.Jump{Skip: 5},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.ETH_P_IPV6, SkipTrue: 1},
		bpf.RetConstant{},
		bpf.LoadAbsolute{Off: 20, Size: 4},
		bpf.TAX{},
		bpf.LoadAbsolute{Off: 36, Size: 4},
		// X is the end of the source address, and A that of the destination.
	}, c.locals.require(), []bpf.Instruction{bpf.TXA{}}, c.vips.require(), []bpf.Instruction{bpf.RetConstant{Val: captureLength}})
}

// read records waiting packets, and reports whether more may be waiting.
func (c *capture) read(fd uintptr) (more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var b [captureLength]byte
	for range captureBatch {
		n, from, err := unix.Recvfrom(int(fd), b[:], 0)
		if err != nil {
			return false
		}
		f := flowOf(b[:n])
		link, _ := from.(*unix.SockaddrLinklayer)
		if _, expected := c.arrivals[f]; expected && link != nil {
			c.arrivals[f] = link.Ifindex // of stacked interfaces, the last one passes the packet to the IP stack
		}
	}
	return true
}

// flowOf returns the flow of a reply whose IP header has no options; zero if the packet is too short.
func flowOf(packet []byte) flow {
	source, size := 12, 4
	if len(packet) > 0 && packet[0]>>4 == 6 {
		source, size = 8, 16
	}
	ports := source + 2*size
	if len(packet) < ports+4 {
		return flow{}
	}
	endpoint := func(i int) netip.AddrPort {
		a, _ := netip.AddrFromSlice(packet[source+i*size:][:size])
		return netip.AddrPortFrom(a, binary.BigEndian.Uint16(packet[ports+2*i:]))
	}
	return flow{vip: endpoint(0), local: endpoint(1)}
}

// addressSet has the last 32 bits of addresses. With maxFiltered elements, it matches any address.
type addressSet []uint32

func (s *addressSet) add(a netip.Addr) (changed bool) {
	b := a.As16()
	end := binary.BigEndian.Uint32(b[12:])
	if len(*s) == maxFiltered || slices.Contains(*s, end) {
		return false
	}
	*s = append(*s, end)
	return true
}

// require returns instructions that reject the packet unless register A is in the set.
func (s *addressSet) require() (out []bpf.Instruction) {
	if len(*s) == maxFiltered {
		return nil
	}
	for i, end := range *s {
		out = append(out, bpf.JumpIf{Cond: bpf.JumpEqual, Val: end, SkipTrue: uint8(len(*s) - i)})
	}
	return append(out, bpf.RetConstant{})
}
