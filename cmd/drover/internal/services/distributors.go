package services

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/distributor/config"
)

// FetchDistributed returns the pools and real servers of the distributors, or nothing if there are none.
func FetchDistributed(ctx context.Context, d *api.Client) (*config.File, []api.Member) {
	doc, err := d.Document(ctx)
	if err != nil || !doc.Replicated {
		return nil, nil
	}
	f, err := config.ParseShared("the specification", []byte(doc.Content))
	var c api.Cluster
	if err != nil || len(f.Pools) == 0 || d.Do(ctx, "GET", "/v1/cluster", nil, &c) != nil {
		return nil, nil
	}
	return f, c.Members
}

// FindDistributed returns the pools that text names, or that contain real servers named by it, in the form of services.
func FindDistributed(f *config.File, members []api.Member, text string) (out []api.Service) {
	if f == nil {
		return nil
	}
	all := f.WithMembers(Announced(members))
	for i := range all.Pools {
		p := &all.Pools[i]
		pool := api.Service{Name: p.Name, Pool: p.Name, State: api.Out, Servers: []api.Server{}}
		for j, s := range p.Servers {
			if text != p.Name && text != s.Name && text != p.Name+"/"+s.Name && text != s.Address.Addr().String() && text != s.Endpoint().String() {
				continue
			}
			d := api.Server{Name: s.Name, Server: s.Endpoint().String(), Weight: uint32(s.Weight), Listed: j < len(f.Pools[i].Servers)}
			d.State, d.Reasons = distributedState(f, members, p.Name, s.Name, s.Weight == 0)
			if d.State == api.In {
				pool.State = api.In
			}
			pool.Servers = append(pool.Servers, d)
		}
		if len(pool.Servers) > 0 || text == p.Name {
			out = append(out, pool)
		}
	}
	return out
}

// distributedState returns whether a real server of a pool gets requests, and the reasons if it does not.
func distributedState(f *config.File, members []api.Member, pool, server string, weightless bool) (string, []api.Reason) {
	m := slices.IndexFunc(members, func(m api.Member) bool { return m.Name == server && m.Agent != nil })
	switch {
	case slices.Contains(f.Drained, server):
		return api.Drained, []api.Reason{{Source: "specification", Text: "it is drained", Change: "drover server undrain " + server}}
	case m >= 0 && members[m].Agent.Draining:
		return api.Drained, []api.Reason{{Source: "agent", Text: "its agent is being stopped"}}
	case weightless:
		return api.Drained, []api.Reason{{Source: "specification", Text: "its weight is 0"}}
	}
	against, atAll := outAt(members, pool+"/"+server)
	if atAll {
		return api.Out, against
	}
	return api.In, against
}

// ExplainDistributed describes the state of pools and their real servers at the distributors.
func ExplainDistributed(pools []api.Service) string {
	var b strings.Builder
	for _, p := range pools {
		fmt.Fprintf(&b, "pool %s of the distributors\n", p.Name)
		for _, s := range p.Servers {
			from, state, why := "it announces itself as a member", "gets no new requests", []string(nil)
			if s.Listed {
				from = "the specification lists it"
			}
			for _, r := range s.Reasons {
				text := "as " + r.Text
				if r.Change != "" {
					text += "; to change that: " + r.Change
				}
				why = append(why, text)
			}
			switch {
			case len(why) == 0:
				state, why = "gets requests", []string{"and no distributor reports a problem"}
			case s.State == api.In:
				state = "gets requests from some distributors only"
			}
			fmt.Fprintf(&b, "  real server %s (%s) %s, %s\n    - weight %d; %s\n", s.Name, s.Server, state, strings.Join(why, "; "), s.Weight, from)
		}
	}
	return b.String()
}

// outAt returns the distributors at which a real server of a pool gets no new requests, with the reasons, and whether that applies to all distributors.
func outAt(members []api.Member, server string) (why []api.Reason, atAll bool) {
	n, all := 0, 0
	for _, x := range []struct{ state, why string }{
		{"up", ""}, {"down", "its checks fail"}, {"failed", "it has failed requests"}, {"off", "its agent or the active director reports it as down"},
	} {
		var at []string
		for _, m := range members {
			if m.Distributor != nil && m.State == "alive" && cmp.Or(m.Distributor.Out[server], "up") == x.state {
				at = append(at, m.Name)
			}
		}
		all += len(at)
		if len(at) > 0 && x.why != "" {
			n += len(at)
			why = append(why, api.Reason{Source: "distributor", Text: x.why + " at " + strings.Join(at, ", ")})
		}
	}
	return why, n > 0 && n == all
}

// Announced returns the real servers that announce themselves as members of a pool.
func Announced(members []api.Member) (out []config.Member) {
	for _, m := range members {
		if a := m.Agent; a != nil && m.State != "left" {
			for _, pool := range a.AllPools() {
				out = append(out, config.Member{Name: m.Name, Pool: pool, Address: a.Address, Weight: int(a.Weight)})
			}
		}
	}
	return out
}
