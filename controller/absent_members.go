package controller

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// awaitMembers is how long a director waits after its start for the agents of the pool members that it finds in the kernel.
const awaitMembers = 30 * time.Second

// absentMembers has the members of pools that a previous process left in the kernel, and whose agents have not reported since. A service
// without a check through the VIP has no remembered members, and removing them in the meantime would reset their connections.
type absentMembers struct {
	servers map[ipvs.Key][]ipvs.Destination // with weight 0
	until   time.Time
}

// adopt records the servers in have, the first listing of the kernel's table.
func (a *absentMembers) adopt(s *spec.Spec, have plan.State, now time.Time) {
	a.servers, a.until = make(map[ipvs.Key][]ipvs.Destination), now.Add(awaitMembers)
	for i := range s.Services {
		svc := &s.Services[i]
		listed := have.Find(svc.Key)
		if svc.Pool == "" || listed == nil {
			continue
		}
		for _, d := range listed.Servers {
			if d.DestKey != svc.Health.Sorry.DestKey {
				d.Weight = 0
				a.servers[svc.Key] = append(a.servers[svc.Key], d)
			}
		}
	}
}

// addTo adds the absent members to want, the table for s. It forgets those that s has, so that they can leave as usual.
func (a *absentMembers) addTo(want plan.State, s *spec.Spec, now time.Time) plan.State {
	if !now.Before(a.until) {
		a.servers = nil
	}
	if len(a.servers) == 0 {
		return want
	}
	remaining := make(map[ipvs.Key][]ipvs.Destination)
	for i := range s.Services {
		svc := &s.Services[i]
		if svc.Pool == "" || a.servers[svc.Key] == nil {
			continue
		}
		known := make(map[ipvs.DestKey]bool, len(svc.RealServers))
		for j := range svc.RealServers {
			known[svc.RealServers[j].DestKey] = true
		}
		absent := slices.DeleteFunc(a.servers[svc.Key], func(d ipvs.Destination) bool { return known[d.DestKey] })
		if w := want.Find(svc.Key); w != nil && len(absent) > 0 {
			remaining[svc.Key] = absent
			w.Servers = append(w.Servers, absent...)
			if svc.Hashes() {
				w.Flags |= ipvs.Sched1 // otherwise they drop the clients of a server with weight 0
			}
		}
	}
	a.servers = remaining
	return plan.NewState(want.Services)
}
