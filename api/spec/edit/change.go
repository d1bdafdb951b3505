package edit

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/ipvs"
)

// Ref identifies a service by its key or, if the key is zero, by its name. The text of the key and the address with port are accepted as
// names too.
type Ref struct {
	Key  ipvs.Key
	Name string
}

func (r Ref) String() string {
	if r.Key != (ipvs.Key{}) {
		return r.Key.String()
	}
	return fmt.Sprintf("%q", r.Name)
}

// Find returns the service that r identifies. If there is none, the error lists the existing services.
func (r Ref) Find(s *spec.Spec) (*spec.Service, error) {
	for _, is := range []func(*spec.Service) bool{
		func(svc *spec.Service) bool { return r.Key == (ipvs.Key{}) && svc.Name == r.Name },
		func(svc *spec.Service) bool {
			return svc.Key == r.Key || svc.Key.String() == r.Name || svc.Endpoint() == r.Name
		},
		func(svc *spec.Service) bool {
			if at, err := netip.ParseAddrPort(r.Name); svc.MultiPort() { // any of its ports identifies it
				if err != nil && r.Key.Protocol == svc.Ports.Protocol {
					at = netip.AddrPortFrom(r.Key.Addr, r.Key.Port)
				}
				return at.Addr() == svc.VIP() && svc.Ports.Contains(at.Port())
			}
			return r.Key == (ipvs.Key{}) && svc.FWMark == 0 && netip.AddrPortFrom(svc.Addr, svc.Port).String() == r.Name
		},
	} {
		for i := range s.Services {
			if is(&s.Services[i]) {
				return &s.Services[i], nil
			}
		}
	}
	names := make([]string, len(s.Services))
	for i := range s.Services {
		names[i] = s.Services[i].Name
	}
	if len(s.Sources) > 0 {
		owners := make([]string, len(s.Sources))
		for i := range s.Sources {
			owners[i] = s.Sources[i].Name
		}
		return nil, fmt.Errorf("service %s is not in the specification: %s; only its owner can change a service of a source (%s)", r,
			listed("the services are", names), listed("the sources are", owners))
	}
	return nil, fmt.Errorf("service %s does not exist: %s", r, listed("the services are", names))
}

// ParseServer parses an address, an address with a port, or a name.
func ParseServer(text string) ServerRef {
	if ap, err := netip.ParseAddrPort(text); err == nil {
		return ServerRef{Addr: ap.Addr().Unmap(), Port: ap.Port()}
	}
	if a, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")); err == nil && a.Zone() == "" {
		return ServerRef{Addr: a.Unmap()}
	}
	return ServerRef{Name: text}
}

// ServerRef identifies real servers by address and port, by address only if the port is zero, or by name if the address is invalid.
type ServerRef struct {
	Addr netip.Addr
	Port uint16
	Name string
}

func (r ServerRef) String() string {
	switch {
	case !r.Addr.IsValid():
		return fmt.Sprintf("%q", r.Name)
	case r.Port == 0:
		return r.Addr.String()
	}
	return netip.AddrPortFrom(r.Addr, r.Port).String()
}

// Index returns the index of the server in svc, or -1.
func (r ServerRef) Index(svc *spec.Service) int {
	return slices.IndexFunc(svc.RealServers, func(d spec.RealServer) bool {
		if !r.Addr.IsValid() {
			return d.Name == r.Name
		}
		return d.Addr == r.Addr && (r.Port == 0 || r.Port == d.Port)
	})
}

func (r ServerRef) find(svc *spec.Service) (int, error) {
	if i := r.Index(svc); i >= 0 {
		return i, nil
	}
	if len(svc.RealServers) == 0 && svc.Pool != "" {
		return -1, fmt.Errorf("service %q lists no real servers: it uses the members of pool %s", svc.Name,
			strings.Join(svc.PoolNames(), " and "))
	}
	names := make([]string, len(svc.RealServers))
	for i := range svc.RealServers {
		names[i] = svc.RealServers[i].Name
	}
	return -1, fmt.Errorf("service %q has no real server %s: %s", svc.Name, r, listed("it lists", names))
}

// listed returns a short list of the existing names.
func listed(intro string, names []string) string {
	if len(names) == 0 {
		return "there are none"
	}
	return intro + " " + phrase.List(names, 10)
}

// AddService appends a service.
func AddService(svc spec.Service) Change {
	return func(s *spec.Spec) error {
		if old, err := (Ref{Key: svc.Key}).Find(s); err == nil {
			return fmt.Errorf("service %s already exists, with the name %q", svc.Key, old.Name)
		}
		if _, err := (Ref{Name: svc.Name}).Find(s); err == nil && svc.Name != "" {
			return fmt.Errorf("a service named %q already exists", svc.Name)
		}
		if svc.Name == "" {
			svc.Name = svc.Key.String()
		}
		s.Services = append(s.Services, svc)
		return nil
	}
}

// EditService modifies a service with f, which must not change its key.
func EditService(r Ref, f func(*spec.Service) error) Change {
	return func(s *spec.Spec) error {
		svc, err := r.Find(s)
		if err != nil {
			return err
		}
		return f(svc)
	}
}

// DeleteService deletes a service and its real servers.
func DeleteService(r Ref) Change {
	return func(s *spec.Spec) error {
		svc, err := r.Find(s)
		if err != nil {
			return err
		}
		key := svc.Key
		s.Services = slices.DeleteFunc(s.Services, func(o spec.Service) bool { return o.Key == key })
		return nil
	}
}

// AddVIP appends a virtual IP, unless it exists already.
func AddVIP(p netip.Prefix) Change {
	return func(s *spec.Spec) error {
		if !slices.ContainsFunc(s.VIPs, func(v spec.VIP) bool { return v.Prefix.Addr() == p.Addr() }) {
			s.VIPs = append(s.VIPs, spec.VIP{Prefix: p, Group: spec.DefaultGroup})
		}
		return nil
	}
}

// DeleteVIP deletes a virtual IP that no service uses. It is not an error if the VIP does not exist.
func DeleteVIP(a netip.Addr) Change {
	return func(s *spec.Spec) error {
		for i := range s.Services {
			if s.Services[i].VIP() == a {
				return fmt.Errorf("VIP %s is used by service %q", a, s.Services[i].Name)
			}
		}
		s.VIPs = slices.DeleteFunc(s.VIPs, func(v spec.VIP) bool { return v.Prefix.Addr() == a })
		return nil
	}
}

// AddServer appends a real server to a service. The default port is the port of the service.
func AddServer(r Ref, d spec.RealServer) Change {
	return EditService(r, func(svc *spec.Service) error {
		d := d
		if d.Port == 0 {
			d.Port = svc.Port
		}
		if i := (ServerRef{Addr: d.Addr, Port: d.Port}).Index(svc); i >= 0 {
			return fmt.Errorf("service %q already has the real server %s, with the name %q", svc.Name, d.DestKey, svc.RealServers[i].Name)
		}
		if i := (ServerRef{Name: d.Name}).Index(svc); i >= 0 && d.Name != "" {
			return fmt.Errorf("service %q already has a real server named %q: %s", svc.Name, d.Name, svc.RealServers[i].DestKey)
		}
		if d.Name == "" {
			d.Name = serverName(svc, &d)
		}
		svc.RealServers = append(svc.RealServers, d)
		return nil
	})
}

// serverName returns the default name of a server, as defined by package spec.
func serverName(svc *spec.Service, d *spec.RealServer) string {
	if d.Port != svc.Port {
		return d.DestKey.String()
	}
	return d.Addr.String()
}

// EditServer modifies a real server of a service with f, which must not change its key.
func EditServer(r Ref, server ServerRef, f func(*spec.RealServer) error) Change {
	return EditService(r, func(svc *spec.Service) error {
		i, err := server.find(svc)
		if err != nil {
			return err
		}
		return f(&svc.RealServers[i])
	})
}

// DeleteServer deletes a real server of a service.
func DeleteServer(r Ref, server ServerRef) Change {
	return EditService(r, func(svc *spec.Service) error {
		i, err := server.find(svc)
		if err != nil {
			return err
		}
		svc.RealServers = slices.Delete(svc.RealServers, i, i+1)
		return nil
	})
}

// ForgetMember removes the settings and the drains of a node in all pools. The drain of a server that a pool of distributors lists under
// that name stays.
func ForgetMember(name string) Change {
	return func(s *spec.Spec) error {
		for i := range s.Services {
			s.Services[i].SetMember(spec.MemberSettings{Name: name})
			s.Services[i].SetMemberDrain(name, spec.Drain{})
		}
		if d := &s.Distribution; !d.Lists(name) {
			d.Drained = slices.DeleteFunc(d.Drained, func(x string) bool { return x == name })
		}
		return nil
	}
}
