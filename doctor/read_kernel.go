package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/config/kernelfeatures"
	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/sysctl"
)

func readSettings(keys []string) func(context.Context) (func(*Facts), error) {
	return func(context.Context) (func(*Facts), error) {
		out := make(map[string]string)
		var errs []error
		for _, key := range keys {
			path, err := sysctl.Path(key)
			if err == nil {
				var b []byte
				if b, err = os.ReadFile(filepath.Join(sysctl.DefaultRoot, path)); err == nil {
					out[key] = strings.Join(strings.Fields(string(b)), " ")
				}
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) { // the setting does not exist in this kernel or namespace
				errs = append(errs, err)
			}
		}
		return func(f *Facts) { f.Settings = out }, errors.Join(errs...)
	}
}

// wanted returns the kernel modules that this host needs.
func (f *Facts) wanted() (out []Module) {
	if f.Director == nil || !f.needsIPVS() {
		return nil
	}
	out = append(out, Module{Name: "ip_vs", Reason: "this director cannot forward anything"})
	seen := make(map[string]bool)
	for i := range f.Director.Spec.Services {
		s := &f.Director.Spec.Services[i]
		if s.Scheduler != "" && !seen[s.Scheduler] {
			seen[s.Scheduler] = true
			out = append(out, Module{Name: "ip_vs_" + s.Scheduler, Reason: fmt.Sprintf("service %q needs scheduler %s, and cannot be created", s.Name, s.Scheduler)})
		}
	}
	return out
}

// needsIPVS reports whether the director has services, or may get some from its cluster. One that only holds VIPs runs without IPVS.
func (f *Facts) needsIPVS() bool { return len(f.Director.Spec.Services) > 0 || f.Director.Unknown }

// inKernel reports whether a module is loaded (/sys/module) or built in (modules.builtin in the kernel package).
func inKernel(name string) bool {
	if _, err := os.Stat("/sys/module/" + name); err == nil {
		return true
	}
	var system unix.Utsname
	if unix.Uname(&system) != nil {
		return false
	}
	builtin, err := os.ReadFile("/lib/modules/" + unix.ByteSliceToString(system.Release[:]) + "/modules.builtin")
	return err == nil && strings.Contains(string(builtin), "/"+name+".ko")
}

// readModules checks for the IPVS modules. Without the kernel package, for example in a container, the IPVS table shows the schedulers in
// use.
func readModules(list []Module) func(context.Context) (func(*Facts), error) {
	return func(context.Context) (func(*Facts), error) {
		var inUse []string
		table, err := os.ReadFile("/proc/net/ip_vs")
		if err == nil {
			inUse = append(inUse, "ip_vs")
		}
		for line := range strings.Lines(string(table)) {
			if fields := strings.Fields(line); len(fields) > 2 { // TCP  0A000064:0050 rr
				inUse = append(inUse, "ip_vs_"+fields[2])
			}
		}
		for i := range list {
			list[i].There = slices.Contains(inUse, list[i].Name) || inKernel(list[i].Name)
		}
		return func(f *Facts) { f.Modules = list }, nil
	}
}

// readFeatures tests the kernel for the features that the daemons use.
func readFeatures(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(context.Context) (func(*Facts), error) {
		k := kernelfeatures.Running()
		gaps := map[Role][]kernelfeatures.Gap{RealServer: k.Agent(f.Tunnels)}
		if f.RealServer != nil {
			gaps[RealServer] = append(gaps[RealServer], k.ARPTest()...)
		}
		if f.Director != nil {
			gaps[Director] = k.Director(f.Director)
		}
		if f.Distributor != nil {
			gaps[Distributor] = k.Distributor(f.Distributor)
		}
		return func(f *Facts) { f.gaps = gaps }, nil
	}
}

func readLinks(context.Context) (func(*Facts), error) {
	links, err := dump.All(netlink.LinkList)
	if err != nil {
		return nil, err
	}
	addrs, err := hostaddr.Details(nil)
	if err != nil {
		return nil, err
	}
	routes, err := dump.All(func() ([]netlink.Route, error) { return netlink.RouteList(nil, netlink.FAMILY_V4) })
	if err != nil {
		return nil, err
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	defer unix.Close(fd)
	var out []Link
	for _, x := range links {
		a := x.Attrs()
		_, ethernet := frame.Ethernet(&net.Interface{HardwareAddr: a.HardwareAddr, Flags: a.Flags})
		if a.NetNsID >= 0 { // the interface below is in another namespace
			a.ParentIndex = 0
		}
		l := Link{Name: a.Name, Index: a.Index, Parent: a.ParentIndex, Master: a.MasterIndex, MTU: a.MTU, Ethernet: ethernet,
			Up: a.Flags&net.FlagUp != 0, Carrier: a.RawFlags&unix.IFF_LOWER_UP != 0, ARP: a.RawFlags&unix.IFF_NOARP == 0, LRO: hasLRO(fd, a.Name)}
		l.kind = x.Type()
		for _, y := range addrs {
			if ip, ok := netip.AddrFromSlice(y.IP); ok && y.LinkIndex == a.Index {
				bits, _ := y.Mask.Size()
				l.Addrs = append(l.Addrs, netip.PrefixFrom(ip.Unmap(), bits))
			}
		}
		for _, r := range routes {
			bits := 0
			if r.Dst != nil {
				bits, _ = r.Dst.Mask.Size()
			}
			for _, hop := range hostaddr.Hops(&r) {
				l.Default = l.Default || hop.Link == a.Index && bits == 0
				l.Routed = l.Routed || hop.Link == a.Index && hop.Gateway.IsValid() && bits > 0
			}
		}
		out = append(out, l)
	}
	return func(f *Facts) { f.Links = out }, nil
}

// maxServers limits the number of real servers whose routes are looked up.
const maxServers = 1000

// readRoutes looks up the routes to real servers with direct routing. It sends no packets.
func readRoutes(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(context.Context) (func(*Facts), error) {
		if f.Director == nil {
			return nil, nil
		}
		var out []Server
		seen := make(map[netip.Addr]bool)
		for i := range f.Director.Spec.Services {
			s := &f.Director.Spec.Services[i]
			for j := range s.RealServers {
				r := &s.RealServers[j]
				if r.Forward != ipvs.DirectRoute || seen[r.Addr] || len(seen) == maxServers {
					continue
				}
				seen[r.Addr] = true
				x := Server{Addr: r.Addr, Service: s.Name}
				route, err := hostaddr.RouteTo(nil, r.Addr)
				switch {
				case errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTUNREACH):
					x.None = true
				case err != nil:
					return nil, fmt.Errorf("%s: %w", r.Addr, err)
				default:
					x.Gateway = route.Router()
					if d := route.Entry.Dst; d != nil {
						a, _ := netip.AddrFromSlice(d.IP)
						bits, _ := d.Mask.Size()
						x.Route = netip.PrefixFrom(a.Unmap(), bits)
					}
				}
				out = append(out, x)
			}
		}
		return func(f *Facts) { f.Servers = out }, nil
	}
}
