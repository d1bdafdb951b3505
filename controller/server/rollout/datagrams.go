package rollout

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

// datagrams watches the changed services that have no TCP handshakes. Their replies only pass a director with NAT.
type datagrams struct {
	services []*spec.Service
	paths    []path
}

// path is a real server with masquerading, or a new one without checks.
type path struct {
	service   *spec.Service
	server    string
	unchecked netip.Addr // its address if it is new and has no checks
	// required is set if the path is new, and a check or the former path shows that its clients get replies.
	required       bool
	first          *api.Traffic // since the kernel uses the path; nil before
	flows, replies uint64       // since first
}

func newDatagrams(changed *difference, before counters) (w datagrams) {
	for _, p := range changed.services {
		if p.Now == nil || p.Now.Transport() == ipvs.TCP {
			continue
		}
		w.services = append(w.services, p.Now)
		expects := before.of(p.Now.Endpoint()).Traffic.OutPackets > 0 || slices.ContainsFunc(p.Now.Checks, expectsDatagram)
		for i := range p.Now.RealServers {
			d := &p.Now.RealServers[i]
			same := func(o spec.RealServer) bool { return o.DestKey == d.DestKey && o.Forward == d.Forward }
			added, nat := p.Was == nil || !slices.ContainsFunc(p.Was.RealServers, same), d.Forward == ipvs.Masq
			x := path{service: p.Now, server: d.Name, required: nat && expects && added}
			if added && len(p.Now.Checks) == 0 {
				x.unchecked = d.Addr
			}
			if nat || x.unchecked.IsValid() {
				w.paths = append(w.paths, x)
			}
		}
	}
	return w
}

func expectsDatagram(c spec.Check) bool {
	return c.Kind == checks.DNS || (c.Kind == checks.UDP && !c.ReplyOptional)
}

// evaluate returns the new paths that have had clients, but no reply.
func (w *datagrams) evaluate(now counters) (out []problem.Problem) {
	for i := range w.paths {
		p := &w.paths[i]
		servers := now.of(p.service.Endpoint()).Servers
		j := slices.IndexFunc(servers, func(d api.Server) bool { return d.Name == p.server })
		if j < 0 || slices.ContainsFunc(servers[j].Reasons, func(r api.Reason) bool { return r.Code == api.ReasonOldPath }) {
			continue
		}
		t := servers[j].Traffic
		if p.first == nil || t.Connections < p.first.Connections || t.OutPackets < p.first.OutPackets {
			p.first = &t
		}
		p.flows, p.replies = t.Connections-p.first.Connections, t.OutPackets-p.first.OutPackets
		if p.required && p.flows > 0 && p.replies == 0 {
			out = append(out, problem.NoReplies.New(problem.Details{Service: p.service.Name, Server: p.server,
				Text:  fmt.Sprintf("clients of %s get no reply from %s", p.service.Name, p.server),
				Cause: "no reply has passed the director on the new NAT path", Fix: "make the director the gateway of that real server"}))
		}
	}
	return out
}

// findAbsent returns the new, unchecked servers that have had clients, although no host has their address.
func (w *datagrams) findAbsent(ctx context.Context, absent func(context.Context, []netip.Addr) []netip.Addr) (out []problem.Problem) {
	used := make(map[netip.Addr]path)
	for _, p := range w.paths {
		if p.unchecked.IsValid() && p.first != nil && p.first.Connections+p.flows > 0 {
			used[p.unchecked] = p
		}
	}
	for _, a := range absent(ctx, slices.Collect(maps.Keys(used))) {
		p := used[a]
		out = append(out, problem.ClientsFailing.New(problem.Details{Service: p.service.Name, Server: p.server,
			Text: fmt.Sprintf("clients of %s do not reach %s", p.service.Name, p.server), Cause: "no host has the address " + a.String()}))
	}
	return out
}

// unobserved describes the services for which no reply was seen.
func (w *datagrams) unobserved() (out []string) {
	for _, s := range w.services {
		if !slices.ContainsFunc(w.paths, func(p path) bool { return p.service == s && p.replies > 0 }) {
			out = append(out, "replies of service "+s.Name)
		}
	}
	return out
}
