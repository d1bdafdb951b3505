package tcfilter

import (
	"errors"
	"slices"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"
)

// tcx is the list of programs that run before the tc filters of a hook, since Linux 6.6.
type tcx struct {
	index    int // of the interface
	attach   ebpf.AttachType
	programs []ebpf.ProgramID // in the order in which they run
	revision uint64
}

// query reads the list.
func (t *tcx) query() error {
	t.programs, t.revision = nil, 0
	result, err := link.QueryPrograms(link.QueryOptions{Target: t.index, Attach: t.attach})
	if err != nil {
		return err
	}
	t.revision = result.Revision
	for _, p := range result.Programs {
		t.programs = append(t.programs, p.ID)
	}
	return nil
}

// insert attaches a program after another, or before all others if that is 0 or has just been removed. It uses no BPF link, which would end
// with the process.
func (t *tcx) insert(p *ebpf.Program, after ebpf.ProgramID) error {
	attach := func(at link.Anchor) error {
		return link.RawAttachProgram(link.RawAttachProgramOptions{Target: t.index, Attach: t.attach, Program: p, Anchor: at})
	}
	if after != 0 && attach(link.AfterProgramByID(after)) == nil {
		return nil
	}
	return attach(link.Head())
}

// detach removes a program if it is in the list. It selects the program by its position, because opening a program of a previous process
// needs CAP_SYS_ADMIN. The revision makes the kernel reject the call if the position has changed.
func (t *tcx) detach(id ebpf.ProgramID) error {
	for range 5 {
		if err := t.query(); err != nil {
			return err
		}
		i := slices.Index(t.programs, id)
		if i < 0 {
			return nil
		}
		attr := struct { // union bpf_attr, for BPF_PROG_DETACH
			index, program, attach, flags, replace, relative uint32
			revision                                         uint64
		}{index: uint32(t.index), attach: uint32(t.attach), flags: unix.BPF_F_BEFORE, revision: t.revision}
		if i > 0 {
			attr.flags, attr.relative = unix.BPF_F_AFTER|unix.BPF_F_ID, uint32(t.programs[i-1])
		}
		_, _, errno := unix.Syscall(unix.SYS_BPF, unix.BPF_PROG_DETACH, uintptr(unsafe.Pointer(&attr)), unsafe.Sizeof(attr))
		if errno == 0 {
			return nil
		}
		if !errors.Is(errno, unix.ESTALE) {
			return errno
		}
	}
	return unix.ESTALE
}

// programName returns the name of a program, or "" without CAP_SYS_ADMIN.
func programName(id ebpf.ProgramID) string {
	p, err := ebpf.NewProgramFromID(id)
	if err != nil {
		return ""
	}
	defer func() { _ = p.Close() }()
	info, err := p.Info()
	if err != nil {
		return ""
	}
	return info.Name
}
