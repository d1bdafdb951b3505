package director

import (
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/linkwatch"
)

// maxMACs limits the MACs in the record of a director; interfaces with VIPs do not count. A host of containers has thousands.
const maxMACs = 64

// announcedMACs selects the MACs by which other nodes recognise this host. all starts with the oldest interfaces.
func announcedMACs(all []string, f *spec.File) []string {
	if len(all) <= maxMACs {
		return all
	}
	used := map[string]bool{f.Director.Interface: true}
	for i := range f.Spec.VIPs {
		used[f.Spec.VIPs[i].Interface] = true
	}
	out := slices.Clone(all[:maxMACs])
	links, _ := linkwatch.List() // after an error, the next announcement adds them
	for _, l := range links {
		if a := l.Attrs(); used[a.Name] && len(a.HardwareAddr) == 6 {
			out = append(out, a.HardwareAddr.String())
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
