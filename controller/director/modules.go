package director

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/ipvs"
)

// filterModule stands for whatever a director lacks to enforce the lists of clients.
const filterModule = "bpf"

// NeedsIPVS reports whether this director runs without IPVS, although the specification or one of its sources has services.
func (s *Standings) NeedsIPVS() bool {
	f, unfit := s.store.InForce()
	return f.NoIPVS != nil && (unfit != "" || len(s.missingModules()) > 0)
}

// hasModule reports whether the kernel is known to have IPVS, or the module of a scheduler.
func (s *Standings) hasModule(module string) bool {
	if module == filterModule {
		return s.controller.EnforcesLists()
	}
	if scheduler, ok := strings.CutPrefix(module, ipvs.Module+"_"); ok {
		return s.controller.UsesScheduler(scheduler)
	}
	return s.store.Written().NoIPVS == nil
}

// missingModules returns the value of [gossip.Trackers].Modules.
func (s *Standings) missingModules() map[string][]string {
	f, _ := s.store.InForce()
	out := make(map[string][]string)
	add := func(group, module string) {
		group = s.roles.GroupOf(group)
		if i, listed := slices.BinarySearch(out[group], module); !listed {
			out[group] = slices.Insert(out[group], i, module)
		}
	}
	if f.NoIPVS != nil {
		contents := s.store.Sources().InForce()
		for _, source := range f.Spec.Sources {
			if content := contents[source.Name]; content != nil && len(content.Services) > 0 {
				add(source.Group, ipvs.Module)
			}
		}
	}
	schedulers, unenforced := s.controller.MissingSchedulers(), s.controller.UnenforcedLists()
	if len(schedulers)+len(unenforced) == 0 {
		return out
	}
	groups := groupsOfVIPs(&f.Spec, s.roles.leading())
	for i := range f.Spec.Services {
		svc := &f.Spec.Services[i]
		group := groups[svc.VIP()]
		if group != "" && schedulers[svc.Key] != "" {
			add(group, ipvs.Module+"_"+schedulers[svc.Key])
		}
		if _, closed := slices.BinarySearchFunc(unenforced, svc.Key, ipvs.Key.Compare); group != "" && closed {
			add(group, filterModule)
		}
	}
	return out
}

// MissingModules returns the kernel modules that the services need and that each live director lacks, sorted.
func (s *Standings) MissingModules() map[string][]string {
	all, out := s.peers.Trackers(), make(map[string][]string)
	all[s.o.Name] = s.ownTrackers()
	for name, t := range all {
		for _, modules := range t.Modules {
			out[name] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(out[name], modules))))
		}
	}
	return out
}
