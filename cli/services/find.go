// Package services finds, lists and explains the services of a cluster and their real servers.
package services

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
)

// Find returns what text names: a service, all services at a VIP, a real server in one service, or a real server in all services that have it. A service
// that is named itself includes all of its servers; others only include the matching ones.
func Find(list *api.Services, text string) ([]api.Service, error) {
	var out []api.Service
	for i := range list.Services {
		s := &list.Services[i]
		if s.IsCalled(text) {
			return []api.Service{*s}, nil
		}
		if selected, ok := s.Select(text); ok {
			out = append(out, selected)
		}
	}
	if len(out) == 0 {
		return nil, notFound(list.Services, text)
	}
	return out, nil
}

// notFound returns the error for a text that names nothing, with the most similar name.
func notFound(list []api.Service, text string) error {
	var names []string
	service, server, both := strings.Cut(text, "/")
	for i := range list {
		s := &list[i]
		servers := make([]string, len(s.Servers))
		for j := range s.Servers {
			servers[j] = s.Servers[j].Name
		}
		if both && s.IsCalled(service) {
			return fmt.Errorf("service %s has no real server %q%s (it has %s)", s.Name, server, cmdline.DidYouMean(server, servers),
				cmp.Or(strings.Join(servers, ", "), "none"))
		}
		names = append(names, s.Name)
		if !both {
			names = append(names, servers...)
		}
	}
	return fmt.Errorf("no service or real server is called %q%s (drover service list -o name lists them)", text,
		cmdline.DidYouMean(text, names))
}

// Fetch returns what names refer to, see [Find], or all services if names is empty.
func Fetch(ctx context.Context, d *api.Client, names []string) (*api.Services, error) {
	list, err := api.GetServices.Call(ctx, d)
	if err != nil || len(names) == 0 {
		return list, err
	}
	var chosen, pools []api.Service
	for _, n := range names {
		found, err := Find(list, n)
		inPools := FindPools(list.Pools, n)
		if err != nil && len(inPools) == 0 {
			return nil, err
		}
		chosen, pools = merge(chosen, found), merge(pools, inPools)
	}
	list.Services, list.Pools = chosen, pools
	return list, nil
}

// merge adds services to a list. Of two selections from the same service, it keeps the one with more real servers.
func merge(chosen, found []api.Service) []api.Service {
	for _, s := range found {
		same := func(c api.Service) bool { return c.Service == s.Service }
		if i := slices.IndexFunc(chosen, same); i < 0 {
			chosen = append(chosen, s)
		} else if len(s.Servers) > len(chosen[i].Servers) {
			chosen[i] = s
		}
	}
	return chosen
}

// OnlyOut returns the real servers that get no new connections, and the services that have some or are not served themselves.
func OnlyOut(list []api.Service) []api.Service {
	var out []api.Service
	for _, s := range list {
		s.Servers = slices.DeleteFunc(slices.Clone(s.Servers), func(d api.Server) bool { return d.State == admin.In })
		if len(s.Servers) > 0 || s.State != admin.In {
			out = append(out, s)
		}
	}
	return out
}
