package clientwatch

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

// maxPortEchoes limits the echoes to the ports of lists, for all real servers together.
const maxPortEchoes = 96

// probedPorts returns the single ports of a TCP service with a list. Checks only cover one of them.
func probedPorts(svc *spec.Service) []uint16 {
	if !svc.MultiPort() || svc.Transport() != ipvs.TCP {
		return nil
	}
	if ports := listedPorts(svc); len(ports) > 1 {
		return ports
	}
	return nil
}

func toPort(vip netip.Addr, port uint16, server netip.Addr) echo.Target {
	return echo.Target{Kind: echo.ToPort, VIP: netip.AddrPortFrom(vip, port), Server: server}
}

// portProbes returns an echo for each single port of a list and each real server whose agent does not watch it.
func (s *site) portProbes() (out []echo.Probe) {
	for _, vip := range s.heldVIPs() {
		for _, svc := range s.index.byVIP[vip] {
			ports := probedPorts(svc)
			if len(ports) == 0 {
				continue
			}
			serving := servingOf(svc, s.view)
			for i := 0; i < len(svc.RealServers) && len(out)+len(ports) <= maxPortEchoes; i++ {
				d := &svc.RealServers[i]
				if s.hosts[d.Addr] || svc.Pool != "" && s.watchesPorts[d.Addr] || d.Forward != ipvs.Masq && s.schedulesOwnSYN(vip) {
					continue
				}
				for _, port := range ports {
					out = append(out, echo.Probe{Target: toPort(vip, port, d.Addr), Via: d.Destination, InService: serving[d.DestKey] != nil})
				}
			}
		}
	}
	return out
}

// schedulesOwnSYN reports whether IPVS might schedule a SYN that this host sends to a port of a list. It only sees those with IPv6, and
// they lack the mark of the list.
func (s *site) schedulesOwnSYN(vip netip.Addr) bool {
	allPorts := func(svc *spec.Service) bool { return !svc.MultiPort() && svc.Port == 0 }
	return vip.Is6() && (s.index.marked || slices.ContainsFunc(s.index.byVIP[vip], allPorts))
}

// checkPorts reports the real servers in service that reset a port of a list, unless their clients have already shown that.
func (c *pathCheck) checkPorts(vip netip.Addr) {
	for _, svc := range c.index.byVIP[vip] {
		ports := probedPorts(svc)
		if len(ports) == 0 {
			continue
		}
		serving := servingOf(svc, c.view)
		for _, k := range slices.SortedFunc(maps.Keys(serving), ipvs.DestKey.Compare) {
			name := serving[k].Name
			closed, evidence := c.closedPorts(vip, ports, k.Addr)
			known := slices.ContainsFunc(c.problems, func(p problem.Problem) bool {
				return p.Code == problem.PortClosed.Code && p.Service == svc.Name && p.Server == name
			})
			if len(closed) == 0 || known {
				continue
			}
			c.problems = append(c.problems, problem.PortClosed.New(problem.Details{VIP: vip.String(), Service: svc.Name, Server: name,
				Text:  fmt.Sprintf("real server %s of %s does not serve port %s", name, svc.Name, joinNames(closed)),
				Cause: fmt.Sprintf("it resets the SYNs of %s there, although %s", c.name, evidence),
				Fix:   fmt.Sprintf("start the program that serves port %s on %s, and add a check for that port", closed[0], name)}))
		}
	}
}

// closedPorts returns the ports that a real server resets, and why the last of them should be open.
func (c *pathCheck) closedPorts(vip netip.Addr, ports []uint16, server netip.Addr) (closed []string, evidence string) {
	for _, port := range ports {
		r := c.result(toPort(vip, port, server))
		if r == nil || r.State != echo.Closed && r.State != echo.NeverOpen {
			continue
		}
		why := "it used to accept them"
		accepts := func(o echo.Result) bool { return o.Kind == r.Kind && o.VIP == r.VIP && o.State == echo.OK }
		if i := slices.IndexFunc(c.Results, accepts); i >= 0 {
			why = c.Results[i].Server.String() + " accepts them"
		} else if r.State == echo.NeverOpen {
			continue
		}
		key := suspicionKey{c.name, r.Target}
		if c.confirmed(key, pathGrace, func(t time.Time) bool { return c.ledger.portServedSince(t, r.VIP, server) }) {
			closed, evidence = append(closed, strconv.Itoa(int(port))), why
		}
		c.needsServers = c.needsServers || !c.suspicions[key].overruled
	}
	return closed, evidence
}

// portServedSince reports whether a real server has served any client at a port of a VIP since t.
func (l *ledger) portServedSince(t time.Time, at netip.AddrPort, server netip.Addr) bool {
	if e := l.endpoints[at]; e != nil {
		for k, s := range e.servers {
			if k.Addr == server && s[handshake.Connect].served.After(t) {
				return true
			}
		}
	}
	return false
}
