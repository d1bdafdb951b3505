package tcfilter

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/rlimit"
	"golang.org/x/sys/unix"
)

// Program is the code of a filter, with its table if it has an immutable one.
type Program struct {
	version string // suffix of the filter's name; the filter is replaced when it changes
	entries []Entry
	code    func(w *Writer, table int) asm.Instructions

	needsPerfmon bool
}

// ErrNeedsPerfmon replaces the verifier's text, which does not mention the capability.
var ErrNeedsPerfmon = errors.New("the daemon lacks the capability CAP_PERFMON; add it to its unit or container")

// NewProgram returns a program whose maps belong to the caller. code must call [Writer.Parse] for packets other than IP.
func NewProgram(code func(*Writer) asm.Instructions) *Program {
	return &Program{code: func(w *Writer, _ int) asm.Instructions { return code(w) }}
}

// NewPrivilegedProgram is like [NewProgram], for code that the verifier may only accept with CAP_PERFMON.
func NewPrivilegedProgram(code func(*Writer) asm.Instructions) *Program {
	p := NewProgram(code)
	p.needsPerfmon = true
	return p
}

// Trial returns a short program that passes all packets and calls the helpers. It shows whether the kernel supports filters with them.
func Trial(helpers ...asm.BuiltinFunc) *Program {
	return NewProgram(func(w *Writer) asm.Instructions {
		w.Parse(Parts{IP: func(*Family) {
			for _, h := range helpers {
				w.Add(h.Call())
			}
			w.Return(Continue)
		}})
		return w.End(Continue)
	})
}

// equals reports whether two programs do the same.
func (p *Program) equals(q *Program) bool { return p == q || p.version != "" && p.version == q.version }

// Check returns an error if the kernel rejects the program.
func (p *Program) Check() error {
	in, err := p.Load("drover_trial", true)
	if err == nil {
		in.Close()
	}
	return err
}

// Instance is a program that is loaded for one interface.
type Instance struct {
	*ebpf.Program
	source  *Program
	id      ebpf.ProgramID
	token   int32     // identifies the probes for this instance
	reached *ebpf.Map // its only value becomes 1 when a probe arrives
}

// Load loads an instance for links with or without an Ethernet header.
func (p *Program) Load(name string, ethernet bool) (*Instance, error) {
	_ = rlimit.RemoveMemlock() // Linux before 5.11 counts maps as locked memory
	in := &Instance{source: p, token: rand.Int32()}
	if err := in.load(p, name, ethernet); err != nil {
		in.Close()
		return nil, Explain("BPF programs of the traffic classifier (CONFIG_BPF_SYSCALL)", err)
	}
	return in, nil
}

func (in *Instance) load(p *Program, name string, ethernet bool) (err error) {
	tableFD := -1
	if p.version != "" {
		table, err := newTable(name, p.entries)
		if err != nil {
			return err
		}
		defer func() { _ = table.Close() }()
		tableFD = table.FD()
	}
	in.reached, err = ebpf.NewMap(&ebpf.MapSpec{Name: "drover_probe", Type: ebpf.Array, KeySize: 4, ValueSize: 4, MaxEntries: 1})
	if err != nil {
		return err
	}
	for _, privileged := range []bool{true, false} {
		w := &Writer{Ethernet: ethernet, Privileged: privileged, probe: probe{in.token, in.reached.FD()}}
		in.Program, err = newProgram(name, p.code(w, tableFD))
		if !errors.Is(err, unix.EACCES) { // the verifier's error for what only CAP_PERFMON allows
			break
		}
	}
	if p.needsPerfmon && isVerifierError(err) && !hasPerfmon() {
		return ErrNeedsPerfmon
	}
	if err != nil {
		return err
	}
	info, err := in.Info()
	if err != nil {
		return err
	}
	in.id, _ = info.ID() // known since Linux 4.13
	return nil
}

func newProgram(name string, code asm.Instructions) (*ebpf.Program, error) {
	return ebpf.NewProgram(&ebpf.ProgramSpec{Name: name, Type: ebpf.SchedCLS, License: "Apache-2.0", Instructions: code})
}

// isVerifierError reports whether the verifier has examined a program, and rejected it.
func isVerifierError(err error) bool {
	rejected, ok := errors.AsType[*ebpf.VerifierError](err)
	return ok && len(rejected.Log) > 0
}

// hasPerfmon reports whether this thread has CAP_PERFMON, or CAP_SYS_ADMIN, which includes it; true if that is unknown.
func hasPerfmon() bool {
	var sets [2]unix.CapUserData
	if unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]) != nil {
		return true
	}
	effective := uint64(sets[1].Effective)<<32 | uint64(sets[0].Effective)
	return effective&(1<<unix.CAP_PERFMON|1<<unix.CAP_SYS_ADMIN) != 0
}

// Close closes the file descriptors. An attached instance keeps running.
func (in *Instance) Close() {
	_ = in.Program.Close()
	_ = in.reached.Close()
}

// Explain describes an error that a missing part of the kernel, or a missing capability, may have caused.
func Explain(part string, err error) error {
	switch {
	case errors.Is(err, unix.EPERM): // the library's text would blame a memory limit
		return fmt.Errorf("no permission for %s (needs CAP_BPF and CAP_NET_ADMIN, and before Linux 5.11 CAP_SYS_RESOURCE): %w", part, unix.EPERM)
	case errors.Is(err, ErrNeedsPerfmon):
		return err
	case isVerifierError(err): // the kernel has the part
		return fmt.Errorf("the kernel's verifier rejects a BPF program: %w", err)
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ENOSYS), errors.Is(err, unix.EOPNOTSUPP):
		return fmt.Errorf("the kernel lacks %s: %w", part, err)
	}
	return fmt.Errorf("the kernel rejects %s: %w", part, err)
}
