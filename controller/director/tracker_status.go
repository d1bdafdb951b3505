package director

import (
	"cmp"
	"maps"
	"slices"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// Trackers returns the trackers in the files of all live directors, sorted by director.
func (d *Director) Trackers() []admin.Tracker {
	all := d.peers.Trackers()
	all[d.Settings.Name] = d.ownTrackers()
	var out []admin.Tracker
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for _, t := range all[name].List {
			out = append(out, admin.Tracker{Director: name, Name: t.Name, Groups: t.Groups, Required: t.Required, Weight: t.Weight,
				State: cmp.Or(string(t.Phase), string(t.State)), Reason: t.Reason, Port: t.Port, OtherRole: t.OtherRole})
		}
	}
	return out
}

func (d *Director) ownTrackers() gossip.Trackers {
	blind, _ := d.blindness()
	modules, _ := d.modules.Load().(map[string][]string)
	return gossip.Trackers{Priority: d.Settings.Priority, Preempts: d.Settings.PreemptDelay >= 0, List: d.Eligibility.configured.States(),
		Blind: blind, Modules: modules}
}

// activation returns the epoch in which this director serves a group; 0 if it does not, or if role hooks do not run yet.
func (d *Director) activation(group string) uint64 {
	now, _, _ := d.Roles.Of(group)
	if f, _ := d.store.InForce(); f.Unknown || now.Role != election.Active {
		return 0
	}
	return now.Epoch
}
