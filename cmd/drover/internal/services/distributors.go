package services

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/drains"
	"github.com/drover-lb/drover/distributor/config"
)

// FetchPools returns the pools of a distributor as services. Early releases only have them in their status.
func FetchPools(ctx context.Context, d *api.Client, status *api.Distributor) (*api.Services, error) {
	out := new(api.Services)
	if err := d.Do(ctx, "GET", "/v1/services", nil, out); len(out.Services) > 0 || err != nil && !api.IsMissingRoute(err) {
		return out, err
	}
	for _, p := range status.Pools {
		s := api.Service{Name: p.Name, Service: "pool " + p.Name, State: api.Out}
		for _, x := range p.Servers {
			state := cmp.Or(map[string]string{"up": api.In, "off": api.Drained}[x.State], api.Out)
			if state == api.In {
				s.State = state
			}
			counts := api.Counts{Active: uint64(x.Active)}
			s.Counts.Add(counts)
			s.Servers = append(s.Servers, api.Server{Name: x.Name, Server: x.Address, State: state, Weight: uint32(x.Weight), Counts: counts})
		}
		out.Services = append(out.Services, s)
	}
	return out, nil
}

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

// FindDistributed is like [FindPools] for the pools of a specification. f may be nil.
func FindDistributed(f *config.File, members []api.Member, text string) []api.Service {
	if f == nil {
		return nil
	}
	return FindPools(drains.Pools(f.Pools, f.Drained, members), text)
}

// FindPools returns the pools of distributors that text names, or that contain real servers named by it, with only these servers.
func FindPools(pools []api.Service, text string) (out []api.Service) {
	for _, p := range pools {
		p.Servers = slices.DeleteFunc(slices.Clone(p.Servers), func(s api.Server) bool {
			return text != p.Name && text != p.Name+"/"+s.Name && text != s.Server && !s.IsCalled(text)
		})
		if len(p.Servers) > 0 || text == p.Name {
			out = append(out, p)
		}
	}
	return out
}

// ExplainDistributed describes the state of pools and their real servers at the distributors.
func ExplainDistributed(pools []api.Service) string {
	var b strings.Builder
	for _, p := range pools {
		fmt.Fprintf(&b, "pool %s of the distributors\n", p.Name)
		for _, r := range p.Reasons {
			if r.Source == api.SourceClients {
				fmt.Fprintf(&b, "  - %s\n", r.Text)
			}
		}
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
			case s.Reasons[0].Source == api.SourceClients:
				state = "fails its clients"
			case s.State == api.In:
				state = "gets requests from some distributors only"
			}
			fmt.Fprintf(&b, "  real server %s (%s) %s, %s\n    - weight %d; %s\n", s.Name, s.Server, state, strings.Join(why, "; "), s.Weight, from)
		}
	}
	return b.String()
}
