package dnat

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/rlimit"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

const (
	// maxFlows is the number of probes whose replies can be identified: running ones, and those whose connections are still being closed.
	maxFlows = 16384
	// maxVIPs is the number of marks that are used, from the end of the range for checks.
	maxVIPs = spec.CheckMarks / 2
)

// NAT rewrites the packets of probes in the network namespace in which it was opened. It is safe for concurrent use.
type NAT struct {
	log   *slog.Logger
	first uint32 // first mark for checks

	vips, flows, answered *ebpf.Map
	seen                  *ebpf.Map // see [writer.passUnrelated]
	arriving, leaving     *tcfilter.Program
	ports                 ports

	mu      sync.Mutex // guards the following fields
	marks   map[netip.Addr]uint32
	routes  map[netip.Addr]bool // real servers whose interfaces have the filters
	failure string              // the last result of Repair
	closed  bool

	attachMu        sync.Mutex     // guards the following fields; it may be taken with mu held
	h               *tcfilter.Host // nil after Close
	ingress, egress tcfilter.Set
	links           map[int]bool // interfaces on which the filters run
	sinceListed     int          // calls of Repair since the uplinks were listed
}

// ErrNot is wrapped by the errors for real servers that this package does not support.
var ErrNot = errors.New("checks at the VIP use IPVS")

// Open loads the programs; first is the first mark for checks. The error names the missing kernel feature. It requires root, or CAP_BPF and
// CAP_NET_ADMIN.
func Open(first uint32, log *slog.Logger) (*NAT, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	n := &NAT{log: log, first: first, failure: fmt.Sprint(nil),
		marks: make(map[netip.Addr]uint32), routes: make(map[netip.Addr]bool), links: make(map[int]bool),
		ingress: tcfilter.Set{Filter: tcfilter.ChecksIngress}, egress: tcfilter.Set{Filter: tcfilter.ChecksEgress}}
	if err := n.open(); err != nil {
		n.release()
		return nil, err
	}
	return n, nil
}

func (n *NAT) open() (err error) {
	_ = rlimit.RemoveMemlock() // Linux before 5.11 counts maps as locked memory
	n.vips, err = ebpf.NewMap(&ebpf.MapSpec{Name: "checks_vips", Type: ebpf.Array, KeySize: 4, ValueSize: 16, MaxEntries: maxVIPs})
	if err != nil {
		return tcfilter.Explain("BPF maps (CONFIG_BPF_SYSCALL)", err)
	}
	if n.flows, err = ebpf.NewMap(&ebpf.MapSpec{Name: "checks_flows", Type: ebpf.LRUHash, KeySize: 40, ValueSize: 16, MaxEntries: maxFlows}); err != nil {
		return fmt.Errorf("the kernel does not support BPF maps of type lru_hash (Linux 4.10): %w", err)
	}
	if n.answered, err = ebpf.NewMap(&ebpf.MapSpec{Name: "checks_answered", Type: ebpf.LRUHash, KeySize: 40, ValueSize: 16, MaxEntries: maxFlows}); err != nil {
		return fmt.Errorf("failed to create a second BPF map of type lru_hash: %w", err)
	}
	n.seen, err = ebpf.NewMap(&ebpf.MapSpec{Name: "checks_seen", Type: ebpf.Array, KeySize: 4, ValueSize: 1, MaxEntries: seenSize})
	if err != nil {
		return fmt.Errorf("failed to create a BPF array: %w", err)
	}
	n.leaving = tcfilter.NewProgram(func(w *tcfilter.Writer) asm.Instructions {
		return leaving(writer{w}, n.vips, n.flows, n.seen, n.first)
	})
	n.arriving = tcfilter.NewProgram(func(w *tcfilter.Writer) asm.Instructions { return arriving(writer{w}, n.flows, n.answered, n.seen) })
	if err := tcfilter.Trial().Check(); err != nil {
		return err
	}
	n.h, err = tcfilter.Connect()
	return err
}

// Through returns the mark for packets to a VIP through a real server. On first use it installs the filters on the interface. The error
// wraps [ErrNot] if the server is not supported.
func (n *NAT) Through(vip, server netip.Addr) (mark uint32, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return 0, fmt.Errorf("%w: the director is stopping", ErrNot)
	}
	if !n.routes[server] {
		if err := n.attachTowards(server); err != nil {
			return 0, err
		}
		if len(n.routes) >= spec.CheckMarks {
			clear(n.routes)
		}
		n.routes[server] = true
	}
	return n.mark(vip)
}

// Forget makes the next Through determine the interface of a real server again.
func (n *NAT) Forget(server netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.routes, server)
	n.attachMu.Lock()
	defer n.attachMu.Unlock()
	clear(n.links)
}

// lastMark returns the mark of the first VIP. Further VIPs get lower marks.
func (n *NAT) lastMark() uint32 { return n.first + spec.CheckMarks - 1 }

// mark returns the mark of a VIP.
func (n *NAT) mark(vip netip.Addr) (uint32, error) {
	if m, ok := n.marks[vip]; ok {
		return m, nil
	}
	if len(n.marks) == maxVIPs {
		// Most marks belong to removed VIPs. Running probes fail, but these failures do not count.
		for _, m := range n.marks {
			_ = n.vips.Put(n.lastMark()-m, [16]byte{})
		}
		clear(n.marks)
	}
	m := n.lastMark() - uint32(len(n.marks))
	if err := n.vips.Put(n.lastMark()-m, vip.As16()); err != nil {
		return 0, fmt.Errorf("%w: failed to assign a mark to %s: %w", ErrNot, vip, err)
	}
	n.marks[vip] = m
	return m, nil
}

// Done reports whether a packet from own to a VIP was rewritten.
func (n *NAT) Done(protocol uint8, own, vip netip.AddrPort) bool {
	var server [16]byte
	err := n.flows.Lookup(flowOf(protocol, own, vip), &server)
	return !errors.Is(err, ebpf.ErrKeyNotExist)
}

// Answered reports whether a reply from a VIP to own has arrived since the last [NAT.Unanswered].
func (n *NAT) Answered(protocol uint8, own, vip netip.AddrPort) bool {
	var server [16]byte
	err := n.answered.Lookup(flowOf(protocol, own, vip), &server)
	return !errors.Is(err, ebpf.ErrKeyNotExist)
}

// Unanswered discards the record of replies from a VIP to own.
func (n *NAT) Unanswered(protocol uint8, own, vip netip.AddrPort) {
	_ = n.answered.Delete(flowOf(protocol, own, vip)) // usually there is none
}

// flowOf returns a key. It is a pointer, because the library encodes other values with reflection.
func flowOf(protocol uint8, own, vip netip.AddrPort) *flow {
	k := &flow{Remote: vip.Addr().As16(), Own: own.Addr().As16(), Protocol: protocol}
	k.RemotePort = [2]byte{byte(vip.Port() >> 8), byte(vip.Port())}
	k.OwnPort = [2]byte{byte(own.Port() >> 8), byte(own.Port())}
	return k
}

// Close removes the filters from all interfaces, and the disciplines that this package added if they are empty.
func (n *NAT) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil
	}
	n.attachMu.Lock()
	defer n.attachMu.Unlock()
	defer n.release()
	return n.detach()
}

// Remove deletes the filters that a killed process has left in the network namespace of the calling thread. It only requires
// CAP_NET_ADMIN. It must not be called while a NAT is open there.
func Remove() error {
	_, err := tcfilter.Remove(tcfilter.ChecksEgress, tcfilter.ChecksIngress)
	return err
}

// release closes all resources, as the end of the process would.
func (n *NAT) release() {
	n.closed = true
	if n.h != nil {
		n.h.Close()
		n.h = nil
	}
	n.ingress.Close()
	n.egress.Close()
	for _, m := range []*ebpf.Map{n.vips, n.flows, n.answered, n.seen} {
		if m != nil {
			m.Close()
		}
	}
}
