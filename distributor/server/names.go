package server

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/distributor/resolve"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

// lookupGrace is how long the lookups of a name must fail before that is a problem.
const lookupGrace = 10 * time.Second

// nameServer replaces the name servers in /etc/resolv.conf in tests.
var nameServer string

// withAddresses returns f with the addresses of its host names.
func (s *site) withAddresses(f *distconf.File) *distconf.File {
	known := s.names.Results()
	retains := s.retainer(known)
	return f.WithServerAddresses(func(p *distconf.Pool, n *distconf.NamedServer) ([]netip.Addr, string) {
		r := known[n.Host]
		if r.MissingSince.IsZero() {
			return r.Addresses, fmt.Sprint(r.Err)
		}
		return slices.DeleteFunc(slices.Concat(r.Addresses, r.Unexpired), func(a netip.Addr) bool {
			return !retains(poolAddress{p.Name, n.Host, netip.AddrPortFrom(a, n.Address.Port())})
		}), fmt.Sprint(r.Err)
	})
}

// serverFailed is called by the event loops when a real server with a host name has failed.
func (s *site) serverFailed(host string) {
	s.names.Refresh(host)
	if s.names.Missing(host) {
		wakeup.Signal(s.lapsed)
	}
}

// refreshEmptyPools looks up the missing names of the pools that have no server.
func (s *site) refreshEmptyPools() {
	f := s.reporter.view.Load().file
	for i := range f.Pools {
		p := &f.Pools[i]
		for j := range p.Names {
			if len(p.Servers) == 0 && s.names.Missing(p.Names[j].Host) {
				s.names.Refresh(p.Names[j].Host)
			}
		}
	}
}

// lookupProblems returns a problem for each real server that still has addresses although its lookups fail. The status of a pool already
// has the names without addresses.
func (s *site) lookupProblems(now time.Time) []problem.Problem {
	return failingLookups(s.reporter.view.Load().file, s.names.Results(), now)
}

func failingLookups(f *distconf.File, known map[string]resolve.Result, now time.Time) (out []problem.Problem) {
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
