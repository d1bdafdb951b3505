package configcheck

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/nat"
	"github.com/drover-lb/drover/internal/conf/spelling"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/ipvs"
)

// maxUnreachable limits the number of unreachable real servers that are reported, and maxRoutes the number that is checked.
const (
	maxUnreachable = 5
	maxRoutes      = 1000
)

// MissingOnHost returns what this host lacks for a valid file, which may be intended for another host.
func MissingOnHost(f *spec.File) []string {
	out := missingInterfaces(f)
	for _, c := range Claims(f) {
		if defaultGateways(true)[c.Addr] {
			out = append(out, fmt.Sprintf("VIP %s is the default gateway of this host: other hosts could no longer reach it", c.Addr))
		}
	}
	if f.Cluster != nil {
		if why := process.AddressProblem(f.Cluster.Address.Addr()); why != "" {
			out = append(out, "cluster: "+why)
		}
	}
	return slices.Concat(out, missingAddresses(f), unusableFiles(f), unreachableServers(&f.Spec), missingPrograms(f))
}

// missingForNAT returns the kernel settings that the operator must make for the servers with masquerading.
func missingForNAT(f *spec.File, dataDir string) []string {
	host := nat.Open(nat.Options{DataDir: dataDir, Sysctls: os.DirFS(sysctl.DefaultRoot), ServedNAT: func() bool { return false }})
	if missing := host.MissingForIPv6(&f.Director); len(missing) > 0 && nat.AddsIPv6(&spec.Spec{}, &f.Spec) {
		return []string{nat.Refusal("this host", missing).Error()}
	}
	return nil
}

// missingAddresses returns the local addresses of BGP sessions that no interface of this host has.
func missingAddresses(f *spec.File) (out []string) {
	if f.BGP == nil {
		return nil
	}
	for _, p := range f.BGP.Peers {
		for _, x := range []struct {
			key  string
			addr netip.Addr
		}{{"local_address", p.LocalAddress}, {"next_hop", p.NextHop}} {
			if x.addr.IsValid() && process.AddressProblem(x.addr) != "" {
				out = append(out, fmt.Sprintf("bgp: peers: %s: %s: no interface of this host has the address %s", p.Name(), x.key, x.addr))
			}
		}
	}
	return out
}

// unusableFiles returns the files for checks and routers that are missing or unusable on this host, and secrets that others can read.
func unusableFiles(f *spec.File) (out []string) {
	seen := make(map[string]bool)
	check := func(what, path string, secret bool) {
		if seen[path] {
			return
		}
		seen[path] = true
		if why := process.FileProblem(path, secret); why != "" {
			out = append(out, what+": "+why)
		}
	}
	if f.BGP != nil {
		for _, p := range f.BGP.Peers {
			check(fmt.Sprintf("bgp: the password for router %s", p.Address), p.PasswordFile, true)
		}
	}
	for i := range f.Spec.Services {
		s := &f.Spec.Services[i]
		for j := range s.Checks {
			what, t := fmt.Sprintf("service %q: check", s.Name), &s.Checks[j].TLS
			check(what, t.Key, true)
			check(what, t.Cert, false)
			check(what, t.CA, false)
		}
	}
	if f.Cluster != nil {
		for _, t := range f.Cluster.Trackers {
			if what := "tracker " + t.Name; t.Check != nil {
				check(what, t.Check.TLS.Key, true)
				check(what, t.Check.TLS.Cert, false)
				check(what, t.Check.TLS.CA, false)
			}
		}
	}
	return out
}

func missingInterfaces(f *spec.File) (out []string) {
	links, err := net.Interfaces()
	if err != nil {
		return []string{"the interfaces cannot be listed: " + err.Error()}
	}
	var names, wanted []string
	for _, l := range links {
		names = append(names, l.Name)
	}
	wanted = append(wanted, f.Director.Interface)
	for i := range f.Spec.VIPs {
		wanted = append(wanted, f.Spec.VIPs[i].Interface)
	}
	if f.Cluster != nil {
		wanted = append(wanted, f.Cluster.Sync.Interface)
	}
	if f.BGP != nil {
		for _, p := range f.BGP.Peers {
			wanted = append(wanted, p.Address.Zone())
		}
	}
	slices.Sort(wanted)
	for _, name := range slices.Compact(wanted) {
		if name == "" || slices.Contains(names, name) {
			continue
		}
		text := fmt.Sprintf("interface %s: does not exist on this host", name)
		if near := spelling.Nearest(name, names); near != "" {
			text += ", did you mean " + near + "?"
		} else {
			text += ": it has " + strings.Join(names, ", ")
		}
		out = append(out, text)
	}
	return out
}

// unreachableServers returns the real servers behind a router: with direct routing, the router would send the packets back.
func unreachableServers(s *spec.Spec) (out []string) {
	asked := make(map[netip.Addr]bool)
	for i := range s.Services {
		for j := range s.Services[i].RealServers {
			r := &s.Services[i].RealServers[j]
			if r.Forward != ipvs.DirectRoute || asked[r.Addr] || len(asked) == maxRoutes {
				continue
			}
			asked[r.Addr] = true
			why := ""
			route, err := hostaddr.RouteTo(nil, r.Addr)
			switch {
			case err != nil:
				why = "this host has no route to it"
			case route.Router().IsValid():
				why = fmt.Sprintf("it is behind the router %s", route.Router())
			default:
				continue
			}
			if len(out) == maxUnreachable {
				return append(out, "and more real servers")
			}
			out = append(out, fmt.Sprintf("service %q: real server %s: %s, but direct routing works only within this host's own networks", s.Services[i].Name, r.Addr, why))
		}
	}
	return out
}

// missingPrograms returns the programs for checks, notifications, trackers and role hooks that this host cannot run.
func missingPrograms(f *spec.File) (out []string) {
	for _, p := range f.Programs() {
		if obstacle := program.FindObstacle(p.Argv, p.User); obstacle != nil && !slices.Contains(out, p.Of+": "+obstacle.Error()) {
			out = append(out, p.Of+": "+obstacle.Error())
		}
	}
	return out
}
