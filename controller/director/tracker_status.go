package director

import (
	"cmp"
	"maps"
	"slices"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// Trackers returns the trackers in the files of all live directors, sorted by director.
func (s *Standings) Trackers() []admin.Tracker {
	all := s.peers.Trackers()
	all[s.o.Name] = s.ownTrackers()
	var out []admin.Tracker
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for _, t := range all[name].List {
			out = append(out, admin.Tracker{Director: name, Name: t.Name, Groups: t.Groups, Required: t.Required, Weight: t.Weight,
				State: cmp.Or(string(t.Phase), string(t.State)), Reason: t.Reason, Port: t.Port, OtherRole: t.OtherRole})
		}
	}
	return out
}

func (s *Standings) ownTrackers() gossip.Trackers {
	blind, _ := s.blindness()
	modules, _ := s.modules.Load().(map[string][]string)
	return gossip.Trackers{Priority: s.o.Priority, Preempts: s.o.PreemptDelay >= 0, List: s.eligibility.configured.States(),
		Blind: blind, Modules: modules}
}
