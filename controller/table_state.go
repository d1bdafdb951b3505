package controller

import (
	"slices"

	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// sharedState is like [plan.StateOf], but services with the same real servers mostly share their list, which must not be modified.
func sharedState(entries []ipvs.ServiceEntry) plan.State {
	same := func(a, b ipvs.DestinationEntry) bool { return a.Destination == b.Destination }
	services := make([]plan.Service, len(entries))
	last := make(map[ipvs.Destination]int) // the index of the last service with this newest server
	for i := range entries {
		services[i].Service = entries[i].Service
		list := entries[i].Destinations
		if len(list) == 0 {
			continue
		}
		if j, ok := last[list[0].Destination]; ok && slices.EqualFunc(list, entries[j].Destinations, same) {
			services[i].Servers = services[j].Servers
			continue
		}
		services[i].Servers = slices.Clip(plan.StateOf(entries[i : i+1]).Services[0].Servers)
		last[list[0].Destination] = i
	}
	return plan.NewState(services)
}
