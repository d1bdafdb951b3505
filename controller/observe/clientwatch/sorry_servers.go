package clientwatch

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

// maxSorryEchoes limits the echoes to sorry servers, for all services together.
const maxSorryEchoes = 32

// sorryTarget returns the echo that tests the sorry server of a service; ok is false if there is none. It is a SYN to a port of the
// service, unless the service has no TCP port, or IPVS would schedule the SYN.
func (s *site) sorryTarget(svc *spec.Service) (t echo.Target, ok bool) {
	d, vip := &svc.Health.Sorry, svc.VIP()
	if !s.held[vip] || d.Addr.IsLoopback() || s.own[d.Addr] {
		return t, false
	}
	t = echo.Target{Kind: echo.ToServer, VIP: netip.AddrPortFrom(vip, discardPort), Server: d.Addr}
	if ports := listedPorts(svc); len(ports) > 0 {
		if svc.Transport() == ipvs.TCP && (vip.Is4() || d.Forward == ipvs.Masq) {
			return toPort(vip, ports[0], d.Addr), true
		}
		if vip.Is4() || !s.sloppy {
			t.VIP = netip.AddrPortFrom(vip, ports[0])
		}
	}
	return t, !s.scheduled(&t)
}

// sorryProbes returns the echoes to sorry servers. These have no checks, and no clients until they are needed.
func (s *site) sorryProbes() (out []echo.Probe) {
	for _, svc := range s.index.withSorry {
		t, ok := s.sorryTarget(svc)
		if ok && len(out) < maxSorryEchoes && !slices.ContainsFunc(out, func(p echo.Probe) bool { return p.Target == t }) {
			out = append(out, echo.Probe{Target: t, Via: svc.Health.Sorry, Required: t.Kind == echo.ToPort})
		}
	}
	return out
}

// checkSorryServers reports the sorry servers that do not accept their echoes.
func (c *pathCheck) checkSorryServers() {
	for _, svc := range c.index.withSorry {
		t, ok := c.sorryTarget(svc)
		r := c.result(t)
		if !ok || r == nil || r.State == echo.OK || r.State == echo.Pending {
			continue
		}
		served := func(since time.Time) bool { return c.ledger.serverServedSince(since, svc.VIP(), t.Server) }
		if c.confirmed(suspicionKey{c.name, t}, pathGrace, served) {
			c.problems = append(c.problems, sorryProblem(c.name, svc, r))
		}
	}
}

// sorryProblem describes a failed echo of a director to the sorry server of a service.
func sorryProblem(director string, svc *spec.Service, r *echo.Result) problem.Problem {
	d, vip, to := &svc.Health.Sorry, svc.VIP(), r.VIP
	p := problem.SorryServer.New(problem.Details{VIP: vip.String(),
		Service: svc.Name, Server: d.Addr.String(), Text: fmt.Sprintf("sorry server %s of %s could not serve clients", d.Addr, svc.Name),
		Fix: fmt.Sprintf("run drover-realserver on %s with vips: [%s], and check its firewall", d.Addr, vip)})
	if d.Forward == ipvs.Masq {
		p.Fix = fmt.Sprintf("check that %s is running, and its firewall", d.Addr)
		if d.Port != 0 {
			to = netip.AddrPortFrom(d.Addr, d.Port)
		}
	}
	p.Cause = fmt.Sprintf("it does not reply to the TCP packets that %s sends it for %s", director, to)
	switch {
	case r.State == echo.Closed || r.State == echo.NeverOpen:
		p.Cause = fmt.Sprintf("it resets the connections that %s opens to %s there", director, to)
		p.Fix = fmt.Sprintf("start a program on %s that listens on %s", d.Addr, to)
	case r.State == echo.Unverified && r.Kind != echo.ToPort:
		// Its firewall may admit only what clients send, which is not a segment without SYN.
		p.Severity, p.Text = problem.Notice, fmt.Sprintf("sorry server %s of %s cannot be verified", d.Addr, svc.Name)
	}
	return p
}
