// Package portmark sets the firewall marks by which IPVS recognises the packets of services with several ports, and closes the
// ports without a service at the VIPs of sources.
package portmark

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Marker implements [controller.PortMarker] in the network namespace of the process.
type Marker struct {
	mu      sync.Mutex
	filters tcfilter.Set
	entries []tcfilter.Entry
	program *tcfilter.Program // for entries; its hash takes long with many services
}

// New returns a Marker. It does not access the kernel yet.
func New() *Marker { return &Marker{filters: tcfilter.Set{Filter: tcfilter.Ports}} }

// Mark makes all interfaces on which clients may arrive mark the packets of the services in f. Without services that need it, no filter
// remains. It returns the interfaces from which another program had removed or displaced the filter.
func (m *Marker) Mark(f *spec.File) (repaired []string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	entries := append(entriesOf(&f.Spec), sourceEntries(f)...)
	if len(entries) == 0 && m.filters.Idle() {
		return nil, nil
	}
	h, err := tcfilter.Open()
	if err != nil {
		return nil, err
	}
	defer h.Close()
	want := make(map[int]*tcfilter.Program)
	if len(entries) > 0 {
		if !slices.Equal(entries, m.entries) {
			m.entries, m.program = entries, tcfilter.Mark(entries, spec.RefusalMark(f.Director.CheckMark))
		}
		links, err := h.UplinksAnd(f.HasVIPsOn)
		if err != nil {
			return nil, err
		}
		for _, l := range links {
			want[l.Attrs().Index] = m.program
		}
	}
	repaired, failed := m.filters.Apply(h, want)
	for _, index := range slices.Sorted(maps.Keys(failed)) {
		err = errors.Join(err, failed[index])
	}
	return repaired, err
}

// Repair restores the filters of the last call of Mark. The next call reports what it has repaired, and what it could not.
func (m *Marker) Repair() { _ = m.withHost(m.filters.Repair) }

// withHost calls f if there are filters.
func (m *Marker) withHost(f func(*tcfilter.Host) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.filters.Links()) == 0 {
		return nil
	}
	h, err := tcfilter.Connect()
	if err != nil {
		return err
	}
	defer h.Close()
	return f(h)
}

func entriesOf(s *spec.Spec) (out []tcfilter.Entry) {
	for i := range s.Services {
		p := &s.Services[i].Ports
		for _, r := range p.Ranges() {
			out = append(out, tcfilter.Entry{Addr: p.Addr, Protocol: uint8(p.Protocol), First: r.First, Last: r.Last, Value: s.Services[i].FWMark})
		}
	}
	return out
}

// sourceEntries closes the VIPs of sources, except for the ports of their services. A source's program could otherwise expose the
// director's own programs at any address. A VIP without services is meant for these.
func sourceEntries(f *spec.File) (out []tcfilter.Entry) {
	closed := make(map[netip.Addr]bool)
	for i := range f.Spec.Services {
		svc := &f.Spec.Services[i]
		if !f.FromSource(svc.Addr) {
			continue
		}
		if !closed[svc.Addr] {
			closed[svc.Addr], out = true, append(out, tcfilter.Closed(svc.Addr))
		}
		own, spare := svc.PortRanges()
		for _, r := range slices.Concat(own, spare) {
			out = append(out, tcfilter.Entry{Addr: svc.Addr, Protocol: uint8(svc.Protocol), First: r.First, Last: r.Last})
		}
	}
	return out
}
