package clienttable

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/iprange"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// shown is the number of addresses and of networks for each service.
	shown = 10
	// maxCounters limits the memory of a [busiest].
	maxCounters = 1 << 16
)

type client struct {
	service *spec.Service
	prefix  netip.Prefix
}

// busiest counts entries by client in bounded memory. When it is full, it forgets the half of the clients with the fewest entries. Entries
// are read in a random order, so a busy client loses at most its first few.
type busiest map[client]api.Entries

func (b busiest) add(k client, e api.Entries) {
	old, known := b[k]
	if !known && len(b) == maxCounters {
		counts := make([]int64, 0, len(b))
		for _, x := range b {
			counts = append(counts, x.Connections)
		}
		slices.Sort(counts)
		median := counts[len(counts)/2]
		maps.DeleteFunc(b, func(_ client, x api.Entries) bool { return x.Connections <= median })
	}
	b[k] = sum(old, e)
}

func sum(a, b api.Entries) api.Entries {
	return api.Entries{Connections: a.Connections + b.Connections, HalfOpen: a.HalfOpen + b.HalfOpen}
}

// tally counts the entries of one table.
type tally struct {
	services            map[*spec.Service]api.Entries
	addresses, networks busiest
}

func newTally() *tally {
	return &tally{services: make(map[*spec.Service]api.Entries), addresses: make(busiest), networks: make(busiest)}
}

func (t *tally) add(svc *spec.Service, c *ipvs.Connection) {
	if isTemplate(c) {
		return
	}
	a, e := c.Client.Addr(), api.Entries{Connections: 1}
	if isHalfOpen(c) {
		e.HalfOpen = 1
	}
	t.services[svc] = sum(t.services[svc], e)
	t.addresses.add(client{svc, netip.PrefixFrom(a, a.BitLen())}, e)
	t.networks.add(client{svc, iprange.Network(a)}, e)
}

// result returns the busiest clients, with their numbers multiplied by scale.
func (t *tally) result(scale float64) (out []api.ServiceClients) {
	scaled := func(e api.Entries) api.Entries {
		return api.Entries{Connections: int64(float64(e.Connections) * scale), HalfOpen: int64(float64(e.HalfOpen) * scale)}
	}
	byService := func(b busiest) map[*spec.Service][]api.ClientEntries {
		lists := make(map[*spec.Service][]api.ClientEntries)
		for k, e := range b {
			lists[k.service] = append(lists[k.service], api.ClientEntries{Prefix: k.prefix, Entries: scaled(e)})
		}
		return lists
	}
	addresses, networks := byService(t.addresses), byService(t.networks)
	for svc, e := range t.services {
		out = append(out, api.ServiceClients{Name: svc.Name, Entries: scaled(e), Addresses: top(addresses[svc]), Networks: top(networks[svc])})
	}
	return out
}

func top(list []api.ClientEntries) []api.ClientEntries {
	slices.SortFunc(list, func(a, b api.ClientEntries) int {
		return cmp.Or(cmp.Compare(b.Connections, a.Connections), a.Prefix.Addr().Compare(b.Prefix.Addr()))
	})
	return append([]api.ClientEntries{}, list[:min(len(list), shown)]...)
}

// mergeEntries combines the numbers of two anycast directors. If they synchronise, each has all connections but the other's half-open ones.
func mergeEntries(a, b api.Entries, synced bool) api.Entries {
	both := sum(a, b)
	if synced {
		both.Connections = max(a.Connections-a.HalfOpen, b.Connections-b.HalfOpen) + both.HalfOpen
	}
	return both
}

// mergeServices combines the results of all directors, the busiest service first.
func mergeServices(all []api.ServiceClients, synced bool) []api.ServiceClients {
	mergeClients := func(list, more []api.ClientEntries) []api.ClientEntries {
		for _, x := range more {
			if i := slices.IndexFunc(list, func(y api.ClientEntries) bool { return y.Prefix == x.Prefix }); i >= 0 {
				list[i].Entries = mergeEntries(list[i].Entries, x.Entries, synced)
			} else {
				list = append(list, x)
			}
		}
		return top(list)
	}
	byName := make(map[string]api.ServiceClients)
	for _, s := range all {
		old := byName[s.Name]
		byName[s.Name] = api.ServiceClients{Name: s.Name, Entries: mergeEntries(old.Entries, s.Entries, synced),
			Addresses: mergeClients(old.Addresses, s.Addresses), Networks: mergeClients(old.Networks, s.Networks)}
	}
	out := slices.AppendSeq([]api.ServiceClients{}, maps.Values(byName))
	slices.SortFunc(out, func(a, b api.ServiceClients) int {
		return cmp.Or(cmp.Compare(b.Connections, a.Connections), cmp.Compare(a.Name, b.Name))
	})
	return out
}
