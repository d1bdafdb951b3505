package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/ipvs"
)

// Table is the state of IPVS on a director.
type Table struct {
	Buckets, Connections uint64
	Used                 []ipvs.Key // services by firewall mark that have connections
	// Unanswered has TCP connections to real servers with masquerading whose handshake has stalled.
	Unanswered []ipvs.Connection
}

// TunnelPath is the path to the other end of a tunnel.
type TunnelPath struct {
	Role    Role // of this host
	To      netip.Addr
	Gateway netip.Addr // invalid for a neighbour
	Ping    *Ping      // nil without a route

	fitted int // the MTU to which the real server's agent has fitted the MSS; 0 if unknown
}

// narrow reports whether the path has a smaller MTU than the tunnel assumes.
func (p *TunnelPath) narrow() bool {
	return p.Ping != nil && p.Ping.Answered && p.Ping.Largest < p.Ping.Sent
}

const (
	maxUnanswered = 1000
	maxScanned    = 200_000 // connections; the kernel lists large tables slowly
	agentSocket   = "/run/drover/realserver.sock"
	// stalledBelow is the remaining time of a handshake that began over a second ago: the kernel waits a minute for it.
	stalledBelow = 59 * time.Second
)

// readTable reads the size of the connection table, and the connections that reveal problems with masquerading.
func readTable(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(context.Context) (func(*Facts), error) {
		text, err := os.ReadFile("/proc/net/ip_vs")
		if f.Director == nil || errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		t := parseTable(string(text))
		if err == nil {
			t.Unanswered, err = unanswered(f.serversWith(ipvs.Masq))
		}
		return func(f *Facts) { f.Table = t }, err
	}
}

// serversWith returns the addresses of the listed real servers with a forwarding method.
func (f *Facts) serversWith(forward ipvs.Forward) (out []netip.Addr) {
	for _, s := range f.services() {
		for i := range s.RealServers {
			if s.RealServers[i].Forward == forward {
				out = append(out, s.RealServers[i].Addr)
			}
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

// parseTable parses /proc/net/ip_vs, which does not show the family of a service by mark.
func parseTable(text string) (t Table) {
	_, size, _ := strings.Cut(text, "(size=")
	size, _, _ = strings.Cut(size, ")")
	t.Buckets, _ = strconv.ParseUint(size, 10, 64)
	var mark uint64
	for line := range strings.Lines(text) {
		switch fields := strings.Fields(line); {
		case len(fields) < 3:
		case fields[0] == "FWM":
			mark, _ = strconv.ParseUint(fields[1], 16, 32)
		case fields[0] != "->":
			mark = 0
		default: // -> 0A00000B:0050 Route 1 ACTIVE INACTIVE
			active, _ := strconv.ParseUint(fields[len(fields)-2], 10, 64)
			inactive, _ := strconv.ParseUint(fields[len(fields)-1], 10, 64)
			t.Connections += active + inactive
			if mark != 0 && active+inactive > 0 {
				t.Used = append(t.Used, ipvs.Key{Family: ipvs.IPv4, FWMark: uint32(mark)}, ipvs.Key{Family: ipvs.IPv6, FWMark: uint32(mark)})
			}
		}
	}
	return t
}

// unanswered lists the stalled handshakes with some real servers.
func unanswered(servers []netip.Addr) (out []ipvs.Connection, err error) {
	if len(servers) == 0 {
		return nil, nil
	}
	file, err := os.Open("/proc/net/ip_vs_conn")
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	scanned := 0
	for c, err := range ipvs.Connections(file) {
		if scanned++; err != nil || scanned > maxScanned || len(out) == maxUnanswered {
			return out, err
		}
		if c.State == "SYN_RECV" && c.Expires < stalledBelow && slices.Contains(servers, c.Destination.Addr()) {
			out = append(out, c)
		}
	}
	return out, nil
}

// readProblems requests what the director has concluded from the counters of real servers with masquerading.
func readProblems(f *Facts, ask askFunc) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		if len(f.serversWith(ipvs.Masq)) == 0 {
			return nil, nil
		}
		status, err := askDirector(ctx, f, ask, api.GetDirectorStatus)
		return func(f *Facts) { f.Problems = status.Problems }, err
	}
}

// readTunnels finds the tunnels of this host, and pings their other ends with the largest packets that the tunnels carry.
func readTunnels(f *Facts, ask askFunc) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		accepted, errAgent := f.acceptedTunnels(ctx, ask)
		servers, errDirector := f.tunnelledServers(ctx, ask)
		var paths []TunnelPath
		add := func(role Role, to netip.Addr) {
			if len(paths) < atOnce && !f.local(to) && !slices.ContainsFunc(paths, func(p TunnelPath) bool { return p.To == to }) {
				paths = append(paths, TunnelPath{Role: role, To: to})
			}
		}
		for _, t := range accepted.List {
			for _, director := range t.Directors {
				add(RealServer, director)
			}
		}
		for _, server := range servers {
			add(Director, server)
		}
		errs := make([]error, len(paths))
		forEach(len(paths), func(i int) {
			p, limit := &paths[i], accepted.MTU
			if p.Role == Director {
				route, _ := hostaddr.RouteTo(nil, p.To) // another check reports a missing route
				pinged, _ := hostaddr.NextHop(nil, p.To, netip.Addr{})
				p.Gateway, limit = pinged.Gateway, route.Entry.MTU
			}
			p.Ping, errs[i] = f.ping(ctx, p.To, limit)
		})
		f.readFittedMTUs(ctx, ask, paths)
		return func(f *Facts) { f.Tunnels, f.TunnelPaths = accepted.List, paths }, errors.Join(append(errs, errAgent, errDirector)...)
	}
}

// readFittedMTUs adds to narrow paths how the agents have adapted. An agent that does not report it has not.
func (f *Facts) readFittedMTUs(ctx context.Context, ask askFunc, paths []TunnelPath) {
	narrow := func(role Role) bool {
		return ask != nil && slices.ContainsFunc(paths, func(p TunnelPath) bool { return p.Role == role && p.narrow() })
	}
	var own api.RealServer
	if narrow(RealServer) {
		own, _ = request(ctx, ask, agentSocket, api.GetAgentStatus)
	}
	var view api.Cluster
	if narrow(Director) {
		view, _ = askDirector(ctx, f, ask, api.GetCluster, api.WithoutTables)
	}
	servers := make(map[netip.Addr]admin.FittedMTU)
	for _, m := range view.Members {
		if a := m.Agent; a != nil && m.State == "alive" {
			servers[a.Address], servers[a.SecondAddress] = a.FittedMTU, a.FittedMTU
		}
	}
	for i := range paths {
		p, fitted := &paths[i], own.FittedMTU
		if p.Role == Director {
			fitted = servers[p.To]
		}
		p.fitted = fitted.IPv4
		if p.To.Is6() {
			p.fitted = fitted.IPv6
		}
	}
}

// acceptedTunnels returns the tunnels of the agent: those in its file, or those that it has learned from the directors.
func (f *Facts) acceptedTunnels(ctx context.Context, ask askFunc) (t agentconf.Tunnels, err error) {
	switch {
	case f.RealServer == nil:
	case f.RealServer.Tunnels != nil:
		t = *f.RealServer.Tunnels
	case ask != nil && slices.ContainsFunc(f.Links, func(l Link) bool { return strings.HasPrefix(l.Name, agentconf.TunnelDevicePrefix) }):
		t, err = request(ctx, ask, agentSocket, api.GetTunnels)
		if err != nil {
			err = fmt.Errorf("the agent does not respond on %s", agentSocket)
		}
	}
	return t, err
}

// tunnelledServers returns the real servers behind tunnels, including the members of pools.
func (f *Facts) tunnelledServers(ctx context.Context, ask askFunc) ([]netip.Addr, error) {
	out := f.serversWith(ipvs.Tunnel)
	if !slices.ContainsFunc(f.services(), func(s *spec.Service) bool { return s.Tunnel.On }) {
		return out, nil
	}
	status, err := askDirector(ctx, f, ask, api.GetDirectorStatus)
	for _, s := range status.Want {
		for _, d := range s.Servers {
			if at, perr := netip.ParseAddrPort(d.Server); perr == nil && d.Forward == ipvs.Tunnel.String() {
				out = append(out, at.Addr())
			}
		}
	}
	return out, err
}
