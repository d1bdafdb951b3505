package admission

import (
	"errors"
	"maps"
	"slices"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// rules are the tables and the code of a filter.
type rules interface {
	tables() []*tables
	// write writes the program. It may jump to [tcfilter.Miss] to pass a packet.
	write(w writer)
}

// program is the program for some rules, with their maps.
type program struct {
	*tcfilter.Program
	trees map[*table]*tree
}

// newProgram loads the tables of r into the kernel. directors has the value 1 for their addresses.
func newProgram(r rules, directors *tables, counters *ebpf.Map) (*program, error) {
	p := &program{trees: make(map[*table]*tree)}
	for _, both := range append(r.tables(), directors) {
		for f := range both {
			t := &both[f]
			if t.rows() == 1 {
				continue
			}
			m, err := loadTree(t)
			if err != nil {
				p.close()
				return nil, explainMap(err)
			}
			p.trees[t] = m
		}
	}
	p.Program = tcfilter.NewProgram(func(w *tcfilter.Writer) asm.Instructions {
		r.write(writer{w, p.trees, directors, counters})
		return w.End(tcfilter.Continue)
	})
	return p, nil
}

func explainMap(err error) error { return tcfilter.Explain("BPF maps (CONFIG_BPF_SYSCALL)", err) }

// close releases the maps. Attached instances keep running.
func (p *program) close() {
	if p == nil {
		return
	}
	for _, m := range p.trees {
		_ = m.Close()
	}
}

// filter keeps one program on the interfaces of clients.
type filter struct {
	set     tcfilter.Set
	program *program // nil if none is needed, or it could not be made
	err     error    // why the wanted program does not run on all interfaces
}

// replace sets the program, for the next call of apply.
func (f *filter) replace(p *program) {
	f.program.close()
	f.program = p
}

// apply attaches the program to the interfaces, and removes it from all others. It returns those on which it has reverted the change of
// another program.
func (f *filter) apply(h *tcfilter.Host, links []netlink.Link) (repaired []string) {
	want := make(map[int]*tcfilter.Program)
	for _, l := range links {
		if f.program != nil {
			want[l.Attrs().Index] = f.program.Program
		}
	}
	repaired, failed := f.set.Apply(h, want)
	f.err = nil
	for _, index := range slices.Sorted(maps.Keys(failed)) {
		// A host without BPF also fails to look for the filters of a predecessor. A flood can displace the test packet of a filter that is
		// attached, which must not close the services.
		if want[index] != nil && !errors.Is(failed[index], tcfilter.ErrNoTestPacket) {
			f.err = errors.Join(f.err, failed[index])
		}
	}
	return repaired
}
