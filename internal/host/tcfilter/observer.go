package tcfilter

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
)

// observers has the name of each [Observer] of this process by its ID. They have no records, which would outlive the process.
var observers sync.Map

// Observer is a program that reads incoming packets before all others, and passes them on. Unlike a filter, it needs tcx, adds no queueing
// discipline, and ends with its process.
type Observer struct {
	program *ebpf.Program
	id      ebpf.ProgramID
}

// LoadObserver loads a program that always returns [Continue].
func LoadObserver(f Filter, code asm.Instructions) (*Observer, error) {
	p, err := newProgram(f.Name, code)
	if err != nil {
		return nil, Explain("BPF programs of the traffic classifier (CONFIG_BPF_SYSCALL)", err)
	}
	info, err := p.Info()
	if err != nil {
		_ = p.Close()
		return nil, err
	}
	id, _ := info.ID() // known since Linux 4.13
	observers.Store(id, f.Name)
	return &Observer{p, id}, nil
}

// ErrShared is the error for an interface with a filter of an agent. That process cannot identify an observer, and would move its own
// filter to the front again.
var ErrShared = errors.New("an agent has a filter on the interface")

// Attach makes the observer the first program of an interface, until the result is closed.
func (o *Observer) Attach(h *Host, l netlink.Link) (attached link.Link, err error) {
	k, err := Handshakes.hook(h, l)
	if err != nil {
		return nil, err
	}
	for _, f := range []Filter{ForwardIngress, TranslateIngress, TunnelVIPs} {
		if slices.ContainsFunc(k.records, func(b *netlink.BpfFilter) bool { return strings.HasPrefix(b.Name, f.Name) }) {
			return nil, ErrShared
		}
	}
	err = h.enter(func() (err error) {
		attached, err = link.AttachTCX(link.TCXOptions{Interface: k.tcx.index, Program: o.program, Attach: k.tcx.attach, Anchor: link.Head()})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("failed to attach a tcx program: %w", err)
	}
	return attached, nil
}

// RunsFirst reports whether the observer is the first program of an interface.
func (o *Observer) RunsFirst(h *Host, index int) bool {
	list := tcx{index: index, attach: ebpf.AttachTCXIngress}
	return h.enter(list.query) == nil && len(list.programs) > 0 && list.programs[0] == o.id
}

// Close releases the program. The caller must first close the results of Attach.
func (o *Observer) Close() {
	observers.Delete(o.id)
	_ = o.program.Close()
}
