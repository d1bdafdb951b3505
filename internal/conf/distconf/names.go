package distconf

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

// NamedServer is a real server with a host name, which can have several addresses.
type NamedServer struct {
	Server        // Address has only the port
	Host   string // lower case; with a final dot, search domains do not apply
	One    bool   // use only the first address
}

// splitPort splits "host:port", "address:port" and "[address]:port". port is unset if the value has none.
func splitPort(v conf.Value) (host, port conf.Value) {
	if _, err := netip.ParseAddr(v.Text); err == nil {
		return v, port
	}
	i := strings.LastIndexByte(v.Text, ':')
	if i < 0 {
		return v, port
	}
	host, port = v, v
	host.Text, port.Text = strings.Trim(v.Text[:i], "[]"), v.Text[i+1:]
	port.Pos.Column += i + 1
	return host, port
}

// isHostName reports whether s is a host name rather than a valid or invalid IP address.
func isHostName(s string) bool {
	last := s[strings.LastIndexByte(s, '.')+1:]
	return hostName(s) && strings.ContainsFunc(last, func(c rune) bool { return c < '0' || c > '9' })
}

// ServerNames returns the host names of all real servers, sorted.
func (f *File) ServerNames() (out []string) {
	for i := range f.Pools {
		for j := range f.Pools[i].Names {
			out = append(out, f.Pools[i].Names[j].Host)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// WithServerAddresses returns f with the addresses of all host names added to the real servers. A name can have other addresses in each
// pool and for each port. Names without addresses are added to Unresolved, with the reason that of returns.
func (f *File) WithServerAddresses(of func(*Pool, *NamedServer) (addresses []netip.Addr, why string)) *File {
	out := *f
	out.Pools = slices.Clone(f.Pools)
	for i := range out.Pools {
		p := &out.Pools[i]
		if len(p.Names) == 0 {
			continue
		}
		p.Servers = slices.Clone(p.Servers)
		for j := range p.Names {
			n := &p.Names[j]
			addresses, why := of(p, n)
			if len(addresses) == 0 {
				if p.Unresolved == nil {
					p.Unresolved = map[string]string{}
				}
				p.Unresolved[n.Name] = why
				continue
			}
			preferred, fallback := families(addresses, n.One)
			for k, a := range slices.Concat(preferred, fallback) {
				s := n.Server
				s.Address, s.Host, s.Fallback = netip.AddrPortFrom(a, n.Address.Port()), n.Host, k >= len(preferred)
				if len(preferred) > 1 || s.Fallback || slices.Contains(f.Drained, s.Name+"/"+a.String()) {
					s.Name += "/" + a.String()
				}
				if slices.Contains(f.Drained, n.Name) {
					s.Weight = 0
				}
				if len(p.Servers) < maxServers && !slices.ContainsFunc(p.Servers, func(o Server) bool { return o.Endpoint() == s.Endpoint() || o.Name == s.Name }) {
					p.Servers = append(p.Servers, s)
				}
			}
		}
	}
	return &out
}

// families splits the addresses of a name into the preferred ones and the fallback. IPv4 is preferred, because many hosts have no IPv6
// route. If one is true, only the first address of each family is returned.
func families(addresses []netip.Addr, one bool) (preferred, fallback []netip.Addr) {
	for _, a := range addresses {
		list := &fallback
		if a.Is4() {
			list = &preferred
		}
		if !one || len(*list) == 0 {
			*list = append(*list, a)
		}
	}
	if len(preferred) == 0 {
		return fallback, nil
	}
	return preferred, fallback
}

// MaxTTLs returns the limit of the TTL for each host name of a real server: the lowest one of its pools.
func (f *File) MaxTTLs() map[string]time.Duration {
	out := map[string]time.Duration{}
	for i := range f.Pools {
		limit := cmp.Or(f.Pools[i].MaxTTL, DefaultMaxTTL)
		for j := range f.Pools[i].Names {
			host := f.Pools[i].Names[j].Host
			out[host] = min(cmp.Or(out[host], limit), limit)
		}
	}
	return out
}
