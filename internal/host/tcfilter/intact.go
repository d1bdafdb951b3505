package tcfilter

import "slices"

// RefreshIfChanged is like [Host.Refresh], but keeps the list while the kernel reports no change.
func (h *Host) RefreshIfChanged() error {
	var generation uint64
	if h.enter(func() error { generation = h.changes.Poll(); return nil }) == nil && generation == h.listed {
		return nil
	}
	err := h.Refresh()
	if err == nil {
		h.listed = generation
	}
	return err
}

// Intact reports whether the last [Set.Put] has succeeded for each interface of the sets, and neither the interfaces nor their programs
// have changed since. It costs a fraction of a repair. If it returns false, look up the interfaces again, and repeat the calls of Put.
func (h *Host) Intact(sets ...*Set) (intact bool) {
	_ = h.enter(func() error { // after an error, intact is false
		generation := h.changes.Poll()
		intact = !slices.ContainsFunc(sets, func(s *Set) bool { return !s.unchanged(generation) })
		return nil
	})
	return intact
}

// unchanged implements [Host.Intact] for one set, in the namespace of the host.
func (s *Set) unchanged(generation uint64) bool {
	for _, a := range s.attached {
		if a.err != nil || a.generation != generation {
			return false
		}
		now := a.tcx
		_ = now.query() // without tcx, both lists are empty
		if now.revision != a.tcx.revision || !slices.Equal(now.programs, a.tcx.programs) {
			return false
		}
	}
	return true
}
