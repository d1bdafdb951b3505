package server

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/resolve"
	"github.com/drover-lb/drover/internal/problem"
)

// lookupGrace is how long the lookups of a name must fail before that is a problem.
const lookupGrace = 10 * time.Second

// poolAddress is an address of a host name in a pool.
type poolAddress struct {
	pool, host string
	address    netip.Addr
}

// withAddresses returns f with the addresses of its host names.
func (s *site) withAddresses(f *config.File) *config.File {
	known, out := s.names.Results(), *f
	s.retained, out.Pools = s.retainedAddresses(known), slices.Clone(f.Pools)
	for i := range out.Pools {
		one := config.File{Pools: f.Pools[i : i+1], Drained: f.Drained}
		out.Pools[i] = one.WithAddresses(func(host string) ([]netip.Addr, string) {
			r := known[host]
			dropped := func(a netip.Addr) bool { return !s.retained[poolAddress{f.Pools[i].Name, host, a}] }
			return slices.Concat(r.Addresses, slices.DeleteFunc(slices.Clone(r.Unexpired), dropped)), fmt.Sprint(r.Err)
		}).Pools[0]
	}
	return &out
}

// retainedAddresses returns the addresses that stay in their pools although their names no longer exist.
func (s *site) retainedAddresses(known map[string]resolve.Result) map[poolAddress]bool {
	for _, r := range known {
		if len(r.Unexpired) > 0 && s.proxy != nil {
			return indispensableAddresses(s.reporter.view.Load().file, s.proxy.Pools(), known)
		}
	}
	return nil
}

// indispensableAddresses returns the unexpired addresses that pass their checks, in the pools that have no other regular server. f is the
// configuration in effect, so an address that was dropped does not return: it may belong to another host by now.
func indispensableAddresses(f *config.File, pools []balance.Status, known map[string]resolve.Result) map[poolAddress]bool {
	out, down := map[poolAddress]bool{}, map[[2]string]bool{}
	for _, p := range pools {
		for i := range p.Servers {
			down[[2]string{p.Name, p.Servers[i].Name}] = p.Servers[i].State == "down"
		}
	}
	for i := range f.Pools {
		p := &f.Pools[i]
		up := slices.DeleteFunc(slices.Clone(p.Servers), func(x config.Server) bool { return down[[2]string{p.Name, x.Name}] })
		if slices.ContainsFunc(up, func(x config.Server) bool {
			return x.Weight > 0 && !x.Backup && !x.Fallback && known[x.Host].Err == nil
		}) {
			continue
		}
		for _, x := range up {
			if slices.Contains(known[x.Host].Unexpired, x.Address.Addr()) {
				out[poolAddress{p.Name, x.Host, x.Address.Addr()}] = true
			}
		}
	}
	return out
}

// expireAddresses removes the retained addresses whose TTL has ended, whose checks fail, or that their pool no longer needs.
func (s *site) expireAddresses() {
	if len(s.retained) > 0 && !maps.Equal(s.retained, s.retainedAddresses(s.names.Results())) {
		s.updateAddresses()
	}
}

// lookupProblems returns a problem for each real server that still has addresses although its lookups fail. The status of a pool already
// has the names without addresses.
func (s *site) lookupProblems(now time.Time) []api.Problem {
	return failingLookups(s.reporter.view.Load().file, s.names.Results(), now)
}

func failingLookups(f *config.File, known map[string]resolve.Result, now time.Time) (out []api.Problem) {
	for i := range f.Pools {
		p := &f.Pools[i]
		for _, n := range p.Names {
			r := known[n.Host]
			if !r.FailingSince.IsZero() && now.Sub(r.FailingSince) >= lookupGrace && p.Unresolved[n.Name] == "" {
				out = append(out, problem.LookupFails.New(problem.Details{Pool: p.Name, Server: n.Name, Cause: r.Err.Error(),
					Text: fmt.Sprintf("pool %s cannot resolve %s, and uses its last known addresses", p.Name, n.Host),
					Fix:  "repair the DNS record, or the name servers in /etc/resolv.conf, before the distributor restarts", Since: r.FailingSince}))
			}
		}
	}
	return out
}
