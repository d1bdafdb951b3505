package plan

import (
	"slices"
	"sort"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// State is an IPVS table without its counters: services sorted by key, without duplicates. Use [Want], [StateOf] or [NewState] to create one.
type State struct {
	Services []Service
}

// Service is a virtual service with its real servers, sorted by key, without duplicates.
type Service struct {
	ipvs.Service
	Servers []ipvs.Destination
	// Slots contains the previous weights of servers whose weight is now 0. The scheduler mh keeps the slots of a server whose weight became 0, but
	// assigns none to a server that was added with weight 0: without this field, tables that look equal would distribute connections differently.
	Slots map[ipvs.DestKey]uint32
	// FixedSlots makes a server pass through its weight in Slots on its way to 0, because its previous weight depends on the other servers.
	FixedSlots bool
}

// Want returns the table for a specification. It shares no memory with it.
func Want(s *spec.Spec) State {
	st := State{Services: make([]Service, len(s.Services))}
	for i := range s.Services {
		svc := &s.Services[i]
		servers := make([]ipvs.Destination, len(svc.RealServers))
		onlyBackups := !slices.ContainsFunc(svc.RealServers, func(r spec.RealServer) bool { return !r.Backup && r.InForce() > 0 })
		for j := range svc.RealServers {
			servers[j] = svc.RealServers[j].Destination
			servers[j].Weight = 0
			if !svc.RealServers[j].Backup || onlyBackups {
				servers[j].Weight = svc.RealServers[j].InForce()
			}
		}
		st.Services[i] = Service{Service: svc.Service, Servers: servers}
	}
	return NewState(st.Services)
}

// StateOf converts the table listed by the kernel.
func StateOf(entries []ipvs.ServiceEntry) State {
	services := make([]Service, len(entries))
	for i := range entries {
		e := &entries[i]
		servers := make([]ipvs.Destination, len(e.Destinations))
		descending := true // the kernel lists the newest first, which is the slowest order to sort
		for j := range e.Destinations {
			servers[j] = e.Destinations[j].Destination
			descending = descending && (j == 0 || servers[j].DestKey.Compare(servers[j-1].DestKey) < 0)
		}
		if descending {
			slices.Reverse(servers)
		}
		services[i] = Service{Service: e.Service, Servers: servers}
	}
	return NewState(services)
}

// NewState takes ownership of services and sorts them. If services or servers have the same key, it keeps the first: a listing by the kernel is not a
// snapshot, and an entry that is added or removed at the same time can make others appear twice.
func NewState(services []Service) State {
	sortUnique(&services, func(a, b Service) int { return a.Key.Compare(b.Key) })
	for i := range services {
		sortUnique(&services[i].Servers, func(a, b ipvs.Destination) int { return a.DestKey.Compare(b.DestKey) })
	}
	return State{Services: services}
}

// sortUnique sorts *s and keeps only the first of equal elements.
func sortUnique[T any](s *[]T, compare func(a, b T) int) {
	if !slices.IsSortedFunc(*s, compare) {
		slices.SortStableFunc(*s, compare)
	}
	*s = slices.CompactFunc(*s, func(a, b T) bool { return compare(a, b) == 0 })
}

// Find returns the service with key k, or nil.
func (s State) Find(k ipvs.Key) *Service {
	i, found := sort.Find(len(s.Services), func(i int) int { return k.Compare(s.Services[i].Key) }) // does not copy the services
	if !found {
		return nil
	}
	return &s.Services[i]
}

// Keys returns the sorted keys of all services.
func (s State) Keys() []ipvs.Key {
	keys := make([]ipvs.Key, len(s.Services))
	for i := range s.Services {
		keys[i] = s.Services[i].Key
	}
	return keys
}

// Servers returns the number of real servers in all services.
func (s State) Servers() int {
	n := 0
	for i := range s.Services {
		n += len(s.Services[i].Servers)
	}
	return n
}

// Find returns the server with key k, or nil.
func (s *Service) Find(k ipvs.DestKey) *ipvs.Destination {
	i, found := slices.BinarySearchFunc(s.Servers, k, func(d ipvs.Destination, k ipvs.DestKey) int { return d.DestKey.Compare(k) })
	if !found {
		return nil
	}
	return &s.Servers[i]
}
