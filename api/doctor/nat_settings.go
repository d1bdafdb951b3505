package doctor

import (
	"context"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/sysctl"
)

// readNATPaths reads the routes to the servers with masquerading.
func readNATPaths(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(context.Context) (func(*Facts), error) {
		if f.Director == nil {
			return nil, nil
		}
		paths := make(map[netip.Addr]hostaddr.Path)
		for _, s := range sysctls.NATServers(&f.Director.Spec) {
			if _, seen := paths[s.Addr]; !seen && len(paths) < maxServers {
				paths[s.Addr] = hostaddr.PathTo(s.Addr)
			}
		}
		return func(f *Facts) { f.NATPaths = paths }, nil
	}
}

// natSettings returns the least forwarding with which the director passes the replies of its servers with masquerading.
func (f *Facts) natSettings() (out []sysctls.Setting) {
	o, subnets := &f.Director.Director, sysctls.SubnetsOf(f.Director)
	servers := sysctls.NATServers(&f.Director.Spec)
	ipv4, ipv6 := sysctls.NATFamilies(servers)
	_, perInterface6 := f.Settings[sysctls.ForceForwarding6]
	global6 := o.Gateway || !perInterface6 || f.Settings[sysctls.Forwarding6] == "1"
	if ipv4 && o.Gateway {
		out = append(out, sysctls.OfGateway(sysctls.Forwarding4))
	}
	if ipv6 && global6 {
		out = append(append(out, f.advertisementSettings()...), sysctls.OfGateway(sysctls.Forwarding6))
	}
	for _, s := range servers {
		if o.Gateway || (s.Addr.Is6() && global6) {
			continue
		}
		p := f.NATPaths[s.Addr]
		if name := subnets.Interface(s.Addr, p.Bits); name != "" {
			p.Interfaces = []string{name}
		}
		for _, name := range p.Interfaces {
			if x := sysctls.OfServerInterface(name, s.Addr.Is6()); !slices.Contains(out, x) {
				out = append(out, x)
			}
		}
	}
	return out
}

// advertisementSettings returns the settings without which enabling IPv6 forwarding would remove the routes from router advertisements.
func (f *Facts) advertisementSettings() (out []sysctls.Setting) {
	for _, l := range f.Links {
		value := func(name string) string { return f.Settings[sysctl.Interface("ipv6", "conf", l.Name, name)] }
		if l.Name != spec.Loopback && value("accept_ra") == "1" && value("forwarding") == "0" {
			out = append(out, sysctls.AcceptAdvertisements(l.Name))
		}
	}
	return out
}
