package nat

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// maxRefreshes limits the known routes that one call of [Settings.Needed] looks up again. A change of a route is rare, and usually
// concerns many servers.
const maxRefreshes = 64

// Settings follows the routes to the servers with masquerading. It is not safe for concurrent use.
//
// Forwarding is never turned off, so an interface must not be chosen by mistake. While the servers' network is down, a less specific route
// leads to them, often through the interface of the clients. Therefore, a less specific route never replaces a known one, and a route
// through a router only counts once the server passes its checks.
type Settings struct {
	host   *Host
	lookUp func(netip.Addr) hostaddr.Path

	options spec.Options
	servers []sysctls.NATServer
	subnets sysctls.Subnets
	paths   map[netip.Addr]hostaddr.Path // the accepted routes
}

// NewSettings returns the settings of a host for an empty file. lookUp is [hostaddr.PathTo].
func NewSettings(h *Host, lookUp func(netip.Addr) hostaddr.Path) *Settings {
	return &Settings{host: h, lookUp: lookUp}
}

// SetFile sets the file with the servers.
func (s *Settings) SetFile(f *spec.File) {
	s.options, s.servers, s.subnets = f.Director, nil, sysctls.SubnetsOf(f)
	if f.Director.Sysctls {
		s.servers = sysctls.NATServers(&f.Spec)
	}
	paths := make(map[netip.Addr]hostaddr.Path)
	for _, server := range s.servers {
		if p, known := s.paths[server.Addr]; known {
			paths[server.Addr] = p
		}
	}
	s.paths = paths
}

// Needed returns the kernel settings, in the order in which they must be written. With refresh, it also looks for changed routes.
func (s *Settings) Needed(view health.View, refresh bool) (out []sysctls.Setting) {
	if len(s.servers) == 0 {
		return nil
	}
	ipv4, ipv6 := sysctls.NATFamilies(s.servers)
	if s.host.isGateway(&s.options) {
		if ipv4 {
			out = append(out, sysctls.OfGateway(sysctls.Forwarding4))
		}
		if ipv6 {
			out = append(append(out, sysctls.KeepAdvertisements(s.host.o.Sysctls)...), sysctls.OfGateway(sysctls.Forwarding6))
		}
		return out
	}
	global4, _ := s.host.read(sysctls.Forwarding4)
	global6, _ := s.host.read(sysctls.Forwarding6)
	servers := slices.DeleteFunc(slices.Clone(s.servers), func(x sysctls.NATServer) bool {
		if x.Addr.Is4() {
			return global4 == "1"
		}
		return global6 == "1"
	})
	s.followRoutes(servers, view, refresh)
	byKey := make(map[string]sysctls.Setting)
	for link := range s.links(servers) {
		x := sysctls.OfServerInterface(link.name, link.ipv6)
		byKey[x.Key] = x
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		out = append(out, byKey[key])
	}
	return out
}

// link is an interface that must forward one address family.
type link struct {
	name string
	ipv6 bool
}

func (s *Settings) links(servers []sysctls.NATServer) map[link]bool {
	out := make(map[link]bool)
	for _, server := range servers {
		p := s.paths[server.Addr]
		if name := s.subnets.Interface(server.Addr, p.Bits); name != "" {
			p.Interfaces = []string{name}
		}
		for _, name := range p.Interfaces {
			out[link{name, server.Addr.Is6()}] = true
		}
	}
	return out
}

// followRoutes looks up the routes that may have become acceptable.
func (s *Settings) followRoutes(servers []sysctls.NATServer, view health.View, refresh bool) {
	stale := make(map[netip.Addr]bool)
	for a := range s.paths { // in random order
		if !refresh || len(stale) == maxRefreshes {
			break
		}
		stale[a] = true
	}
	for _, server := range servers {
		old, known := s.paths[server.Addr]
		responds := responds(view, server)
		pending := !known && (refresh || responds)
		if !pending && !stale[server.Addr] {
			continue
		}
		p := s.lookUp(server.Addr)
		onLink := !p.Routed && p.Bits > 0
		credible := p.Exists && (onLink || responds)
		if credible && p.Bits >= old.Bits {
			s.paths[server.Addr] = p
			delete(stale, server.Addr)
		}
	}
}

// responds reports whether a server passes its checks, or has none.
func responds(view health.View, server sysctls.NATServer) bool {
	service := view[server.Service]
	if service == nil {
		return true
	}
	verdict, checked := service.Servers[server.DestKey]
	return !checked || verdict.State == health.Up
}
