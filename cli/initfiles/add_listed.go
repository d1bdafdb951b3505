package initfiles

import (
	"cmp"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// Listing is a real server that drover server add must add to a service.
type Listing struct {
	Service *spec.Service
	Server  ipvs.Destination
}

// ListsServers reports whether services of the site list their real servers, as imported ones do.
func (s *Set) ListsServers() bool { return len(s.listed) > 0 }

// AddListedServer adds an agent with the VIPs of services that list their real servers, and returns the entries that these services lack.
// Each copies the port, weight and forwarding of the server with the highest weight. names may be empty if the choice is unambiguous.
func (s *Set) AddListedServer(n Node, names []string) (out []Listing, err error) {
	chosen, err := s.chooseServices(n.Address, names)
	if err != nil {
		return nil, err
	}
	site := Import{Spec: spec.Spec{Services: slices.Clone(s.listed)}}
	for i := range site.Spec.Services {
		service := &site.Spec.Services[i]
		if !slices.Contains(chosen, service.Name) || slices.Contains(serverAddresses(service), n.Address) {
			continue
		}
		server := slices.MaxFunc(service.RealServers, func(a, b spec.RealServer) int { return cmp.Compare(a.Weight, b.Weight) })
		server.Addr = n.Address
		service.RealServers = []spec.RealServer{server}
		out = append(out, Listing{service, server.Destination})
	}
	keys := site.agentKeys(n.Address)
	agent, err := s.addAgent(n, "server", keys, nil)
	if err == nil && len(out) > 0 && !strings.Contains(agent.text, keys) {
		err = fmt.Errorf("%s already has an agent: add %q to %s, and use drover server add",
			n.Address, keys, filepath.Join(s.root, agent.dir, agentFile))
	}
	return out, err
}

// chooseServices returns the names of the services for a server. It does not guess if their servers differ: a host with the VIP of a
// service that it does not run could no longer be a client of that service.
func (s *Set) chooseServices(server netip.Addr, names []string) ([]string, error) {
	var possible []string
	sets := make(map[string]bool)
	for i := range s.listed {
		addresses := serverAddresses(&s.listed[i])
		if len(names) == 0 && slices.Contains(addresses, server) {
			return nil, nil // it only lacks an agent
		}
		if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a.Is4() == server.Is4() }) {
			possible, sets[fmt.Sprint(addresses)] = append(possible, s.listed[i].Name), true
		}
	}
	switch {
	case len(possible) == 0:
		return nil, fmt.Errorf("no service in site.yaml lists real servers of the address family of %s: use --pool", server)
	case len(names) == 0 && len(sets) == 1:
		return possible, nil
	case len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(possible, name) }):
		return nil, fmt.Errorf("choose the services of %s with --services, from: %s", server, strings.Join(possible, ", "))
	}
	return names, nil
}

// serverAddresses returns the sorted addresses of the real servers of a service.
func serverAddresses(s *spec.Service) (out []netip.Addr) {
	for i := range s.RealServers {
		out = append(out, s.RealServers[i].Addr)
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}
