package recall

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/internal/controller/conntable"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/ipvs"
)

// node is a node that can be asked for connections.
type node struct {
	name   string
	agent  *gossip.Agent // nil for a director
	absent bool          // gossip does not report it as alive
}

// agentNodes returns the live agents of all real servers.
func (r *Recall) agentNodes() []node {
	return slices.DeleteFunc(r.knownAgents(nil), func(n node) bool { return n.absent })
}

// mayLackAgents reports whether agents may exist that gossip has not reported yet. Directors only have each other as seeds, so after a
// failure of all of them, they learn of agents when one of these reconnects. That exchange brings all members, unless the agent has
// restarted with a director on its host.
func (r *Recall) mayLackAgents() bool {
	if time.Since(r.started) > moveLimit {
		return false
	}
	members, directorHosts := r.o.Node.Members(), make(map[netip.Addr]bool)
	for i := range members {
		if members[i].Role == cluster.Director {
			directorHosts[members[i].Address.Addr()] = true
		}
	}
	return !slices.ContainsFunc(r.agentNodes(), func(n node) bool {
		m, ok := r.o.Node.Member(n.name)
		return ok && !directorHosts[m.Address.Addr()]
	})
}

// knownAgents returns the agents of some real servers, or with nil of all, including those that have failed or left.
func (r *Recall) knownAgents(servers map[netip.Addr]bool) (out []node) {
	known := make(map[string]bool)
	for _, x := range r.o.Node.Records(gossip.AgentRecord) {
		known[x.Node] = true
		a, ok := r.agents.Get(&x)
		if ok && len(a.VIPs) > 0 && (servers == nil || servers[a.Address] || servers[a.SecondAddress]) {
			out = append(out, node{x.Node, &a, x.State != cluster.Alive})
		}
	}
	r.agents.Keep(func(name string) bool { return known[name] })
	return out
}

// directorNodes returns the other live directors that serve their tables and satisfy selected, which may be nil.
func (r *Recall) directorNodes(selected func(*gossip.Director) bool) (out []node) {
	for name, d := range r.o.Directors() {
		if name != r.o.Name && d.Releases != nil && (selected == nil || selected(&d)) {
			out = append(out, node{name: name})
		}
	}
	return out
}

// request sends a request in JSON, and decodes the response.
func (r *Recall) request(ctx context.Context, to string, kind byte, request, response any) error {
	b, err := json.Marshal(request)
	if err != nil {
		return err
	}
	b, err = r.o.Node.Request(ctx, to, kind, b)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, response)
}

// askAgent returns the sockets of a real server.
func (r *Recall) askAgent(ctx context.Context, n node, now time.Time) (*conntable.ServerList, error) {
	q := r.questionFor(n.agent)
	var a gossip.Recalled
	if err := r.request(ctx, n.name, gossip.KindRecall, q, &a); err != nil {
		return nil, err
	}
	if a.More > 0 {
		r.o.Log.Debug("a real server has not reported all its connections", "server", n.name, "left_out", a.More)
	}
	seen := make(map[uint16]bool)
	for _, port := range a.Ports {
		seen[port] = true
	}
	for _, c := range a.Connections { // all that an agent of an earlier version reveals
		seen[c.Virtual.Port()] = true
	}
	complete := a.More == 0
	return &conntable.ServerList{Addresses: n.agent.Addresses(), Asked: now, Sockets: sockets(a.Connections),
		Translated: sockets(a.Translated),
		Sees:       func(at netip.AddrPort) bool { return complete && seen[at.Port()] && slices.Contains(q.VIPs, at.Addr()) }}, nil
}

// questionFor returns the request for an agent.
func (r *Recall) questionFor(a *gossip.Agent) (q gossip.Recall) {
	vips := make(map[netip.Addr]bool, len(a.VIPs))
	for _, v := range a.VIPs {
		q.VIPs, vips[v.Address] = append(q.VIPs, v.Address), true
	}
	services := r.o.Spec().Services
	for i := range services {
		s := &services[i]
		for _, own := range a.Addresses() {
			if at := netip.AddrPortFrom(own, s.Port); s.Protocol == ipvs.TCP && vips[s.Addr] && !slices.Contains(q.Translated, at) {
				q.Translated = append(q.Translated, at)
			}
		}
	}
	return q
}

func sockets(list []gossip.Connection) []conntable.Socket {
	out := make([]conntable.Socket, len(list))
	for i, c := range list {
		out[i] = conntable.Socket{Client: c.Client, Local: c.Virtual, Closed: c.Closed, Idle: time.Duration(c.HeardMS) * time.Millisecond}
	}
	return out
}

// askDirector returns the table of another director. again is set if it has responded before. With onlyStandby, the entries of the groups
// that this director holds are omitted.
func (r *Recall) askDirector(ctx context.Context, name string, now time.Time, again, onlyStandby bool) (*conntable.DirectorList, error) {
	var q gossip.TableRequest
	if again {
		q.Received = slices.Collect(maps.Keys(r.held()))
	}
	var a gossip.TableResponse
	if err := r.request(ctx, name, gossip.KindConnections, q, &a); err != nil {
		return nil, err
	}
	out, received, own := &conntable.DirectorList{Asked: now, Held: make(map[netip.Addr]time.Time)}, time.Now(), r.held()
	omitted := make(map[netip.Addr]bool)
	for _, v := range r.o.Spec().VIPs {
		if v.IsAnycast() {
			continue
		}
		since, holds := own[v.Group]
		omitted[v.Prefix.Addr()] = holds && onlyStandby
		if ms, ok := a.HeldMS[v.Group]; ok && !omitted[v.Prefix.Addr()] {
			until := now.Add(-time.Duration(ms) * time.Millisecond)
			if holds && since.Before(until) { // a split brain, or the other director has noticed the takeover late
				until = since
			}
			out.Held[v.Prefix.Addr()] = until
		}
	}
	for _, e := range a.Entries {
		if !omitted[e.Virtual.Addr()] && e.Client.IsValid() && e.Virtual.IsValid() && e.Destination.IsValid() {
			out.Entries = append(out.Entries, conntable.Entry{Protocol: ipvs.Protocol(e.Protocol), Client: e.Client, Virtual: e.Virtual,
				Destination: e.Destination, State: e.State, Last: received.Add(-time.Duration(e.IdleMS) * time.Millisecond)})
		}
	}
	return out, nil
}
