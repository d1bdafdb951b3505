package server

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/distributor/resolve"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// This file decides which addresses stay in their pools although their names no longer exist. Either the name server is wrong, or the
// server is gone and another host may get its address. Only a server that has worked without a break rules out the second case.

// poolAddress is an address of a host name in a pool.
type poolAddress struct {
	Pool    string         `json:"pool"`
	Host    string         `json:"host"`
	Address netip.AddrPort `json:"address"`
}

// addressesInUse returns the addresses that the pools of f have for each missing name, and their number.
func addressesInUse(f *distconf.File, known map[string]resolve.Result) (byHost map[string][]poolAddress, n int) {
	byHost = map[string][]poolAddress{}
	for host := range known {
		if !known[host].MissingSince.IsZero() {
			byHost[host] = nil
		}
	}
	for i := range f.Pools {
		p := &f.Pools[i]
		for j := range p.Servers {
			x := &p.Servers[j]
			if list, missing := byHost[x.Host]; missing {
				byHost[x.Host] = append(list, poolAddress{p.Name, x.Host, x.Address})
				n++
			}
		}
	}
	return byHost, n
}

// retainer returns a function that reports whether an address of a missing name stays in its pool. It must be in use, so an address only
// returns with its name, also after a reload or an upgrade.
func (s *site) retainer(known map[string]resolve.Result) func(poolAddress) bool {
	if s.reporter == nil { // the proxy has not started yet
		return func(a poolAddress) bool {
			inUse, wasMissing := s.inheritedAddresses[a.Host]
			return !wasMissing || slices.Contains(inUse, a)
		}
	}
	working := sync.OnceValue(func() map[poolAddress]bool { return s.retainedAddresses(known) })
	return func(a poolAddress) bool { return working()[a] }
}

func (s *site) retainedAddresses(known map[string]resolve.Result) map[poolAddress]bool {
	return workingAddresses(s.reporter.view.Load().file, s.proxy.Pools(), s.lastLapses(), known)
}

// lastLapses returns when each real server last did not work for requests or probes, by the names of the pool and the server.
func (s *site) lastLapses() map[[2]string]time.Time {
	out := s.proxy.LastLapses()
	for server, results := range s.checks.Results() {
		for i := range results {
			if results[i].Refused.After(out[server]) {
				out[server] = results[i].Refused
			}
		}
	}
	return out
}

// workingAddresses returns the addresses of missing names in f that have had no lapse since their last successful lookup. Those that the
// resolver has given up only stay in a pool that checks them and depends on them.
func workingAddresses(
	f *distconf.File, pools []admin.BalanceStatus, lapses map[[2]string]time.Time, known map[string]resolve.Result,
) map[poolAddress]bool {
	out := map[poolAddress]bool{}
	for i := range f.Pools {
		p := &f.Pools[i]
		keepsUnexpired := len(p.Checks) > 0 && !hasResolvedServer(p, &pools[i], known)
		for j := range p.Servers {
			x := &p.Servers[j]
			r, a := known[x.Host], x.Address.Addr()
			broken := r.Missing && lapses[[2]string{p.Name, x.Name}].After(r.Confirmed)
			current := slices.Contains(r.Addresses, a) || (keepsUnexpired && slices.Contains(r.Unexpired, a))
			if !r.MissingSince.IsZero() && current && !broken {
				out[poolAddress{p.Name, x.Host, x.Address}] = true
			}
		}
	}
	return out
}

// hasResolvedServer reports whether a pool has a regular server that is not down, and whose address is not in doubt.
func hasResolvedServer(p *distconf.Pool, status *admin.BalanceStatus, known map[string]resolve.Result) bool {
	down := map[string]bool{}
	for i := range status.Servers {
		down[status.Servers[i].Name] = status.Servers[i].State == "down"
	}
	return slices.ContainsFunc(p.Servers, func(x distconf.Server) bool {
		regular := x.Weight > 0 && !x.Backup && !x.Fallback
		return regular && !down[x.Name] && known[x.Host].Err == nil
	})
}

// expireAddresses removes the addresses of missing names that have stopped working, whose TTL has ended, or that their pool no longer
// needs.
func (s *site) expireAddresses() {
	known := s.names.Results()
	_, inUse := addressesInUse(s.reporter.view.Load().file, known)
	if inUse > 0 && len(s.retainedAddresses(known)) < inUse {
		s.updateAddresses()
	}
}
