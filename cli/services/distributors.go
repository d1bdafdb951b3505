package services

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// FetchDistributed returns the pools and real servers of the distributors, or nothing if there are none.
func FetchDistributed(ctx context.Context, d *api.Client) (*distconf.File, []api.Member) {
	doc, err := api.GetSpecification.Call(ctx, d)
	if err != nil || !doc.Replicated {
		return nil, nil
	}
	f, err := distconf.ParseShared("the specification", []byte(doc.Content))
	if err != nil || len(f.Pools) == 0 {
		return nil, nil
	}
	c, err := api.GetCluster.Call(ctx, d, api.WithoutTables)
	if err != nil {
		return nil, nil
	}
	return f, c.Members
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
			case s.State == admin.In:
				state = "gets requests from some distributors only"
			}
			fmt.Fprintf(&b, "  real server %s (%s) %s, %s\n    - weight %d; %s\n", s.Name, s.Server, state, strings.Join(why, "; "), s.Weight, from)
		}
	}
	return b.String()
}
