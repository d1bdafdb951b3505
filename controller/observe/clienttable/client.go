package clienttable

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// trace collects the servers of one client from a table.
type trace struct {
	client  netip.Addr
	servers []api.ClientServer
}

// concerns reports whether an entry may be of the client. A template has the network of its client.
func (t *trace) concerns(c *ipvs.Connection) bool {
	return c.Client.Addr() == t.client || isTemplate(c)
}

func (t *trace) add(svc *spec.Service, c *ipvs.Connection) {
	template, name := isTemplate(c), serverName(svc, c.Destination)
	if template && netip.PrefixFrom(t.client, int(svc.Netmask)).Masked().Addr() != c.Client.Addr() {
		return
	}
	i := slices.IndexFunc(t.servers, func(s api.ClientServer) bool { return s.Service == svc.Name && s.Server == name })
	if i < 0 {
		i, t.servers = len(t.servers), append(t.servers, api.ClientServer{Service: svc.Name, Server: name, Address: c.Destination,
			Scheduler: svc.Scheduler})
	}
	s, left := &t.servers[i], int(c.Expires.Seconds())
	switch {
	case template:
		s.Persistent, s.SecondsLeft = true, left
	case isHalfOpen(c):
		s.HalfOpen++
	case c.State == "ESTABLISHED" || c.State == "UDP":
		s.Open++
	default:
		s.Closed++
	}
	if !s.Persistent {
		s.SecondsLeft = max(s.SecondsLeft, left)
	}
}

// serverName returns the name of a server, or its address if it has left the service.
func serverName(svc *spec.Service, at netip.AddrPort) string {
	name := at.Addr().String()
	for i := range svc.RealServers {
		switch r := &svc.RealServers[i]; {
		case r.Addr != at.Addr():
		case r.Port == at.Port():
			return r.Name
		default: // a service with several ports keeps that of the client
			name = r.Name
		}
	}
	return name
}

// mergeServers combines the results of all directors, like [mergeEntries].
func mergeServers(all []api.ClientServer, synced bool) []api.ClientServer {
	both := func(a, b int) int {
		if synced {
			return max(a, b)
		}
		return a + b
	}
	slices.SortStableFunc(all, func(a, b api.ClientServer) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Server, b.Server))
	})
	out := []api.ClientServer{}
	for i, x := range all {
		if i == 0 || x.Service != all[i-1].Service || x.Server != all[i-1].Server {
			out = append(out, x)
			continue
		}
		s := &out[len(out)-1]
		s.Open, s.Closed, s.HalfOpen = both(s.Open, x.Open), both(s.Closed, x.Closed), s.HalfOpen+x.HalfOpen
		s.Persistent, s.SecondsLeft = s.Persistent || x.Persistent, max(s.SecondsLeft, x.SecondsLeft)
	}
	return out
}

// refusals returns the lists that refuse a client.
func refusals(s *spec.Spec, client netip.Addr) (out []api.ClientRefusal) {
	contains := func(p netip.Prefix) bool { return p.Contains(client) }
	for i := range s.Services {
		svc := &s.Services[i]
		denied := slices.IndexFunc(svc.Clients.Deny, contains)
		switch {
		case svc.Family != ipvs.FamilyOf(client):
		case denied >= 0:
			out = append(out, api.ClientRefusal{Service: svc.Name, Denied: svc.Clients.Deny[denied]})
		case svc.Clients.Limited && !slices.ContainsFunc(svc.Clients.Allow, contains):
			out = append(out, api.ClientRefusal{Service: svc.Name})
		}
	}
	return out
}
