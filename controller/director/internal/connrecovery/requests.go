package connrecovery

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/stream"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/ipvs"
)

// node is a node that can be asked for connections.
type node struct {
	name     string
	agent    *gossip.Agent    // nil for a director
	director *gossip.Director // nil for an agent
	absent   bool             // gossip does not report it as alive
}

// agentNodes returns the live agents of all real servers.
func (r *Recall) agentNodes() []node {
	return slices.DeleteFunc(r.knownAgents(), func(n node) bool { return n.absent })
}

// mayLackAgents reports whether agents may exist that gossip has not reported as alive yet. Directors only have each other as seeds, so
// after a failure of all of them, they learn of agents when one of these reconnects. That exchange brings all members, unless the agent has
// restarted with a director on its host. It does not revive those that the director has found unreachable: each must refute that itself.
func (r *Recall) mayLackAgents() bool {
	if time.Since(r.started) > moveLimit {
		return false
	}
	mayReturn := func(n node) bool { return n.absent && r.o.Node.Absence(n.name) < 2*moveLimit }
	if slices.ContainsFunc(r.knownAgents(), mayReturn) {
		return true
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

// knownAgents returns the agents of all real servers, including those that have failed or left.
func (r *Recall) knownAgents() (out []node) {
	for x, a := range gossip.AgentRecord.All(r.o.Node) {
		if len(a.VIPs) > 0 {
			out = append(out, node{name: x.Node, agent: a, absent: x.State != cluster.Alive})
		}
	}
	return out
}

// directorNodes returns the other directors that serve their tables.
func (r *Recall) directorNodes(directors map[string]gossip.Director) (out []node) {
	for name, d := range directors {
		if name != r.o.Name && d.Releases != nil {
			out = append(out, node{name: name, director: &d})
		}
	}
	return out
}

// request sends a request in JSON.
func (r *Recall) request(ctx context.Context, to string, kind byte, request any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, stream.RequestTimeout)
	defer cancel()
	return gossip.Call[any, []byte](kind).Ask(ctx, r.o.Node, to, request)
}

// receiver gets the chunks of a list, which it must not keep; nil if the node only shows that it is still working.
type receiver func(chunk *conntable.Evidence, more bool) error

// agentBuffer has the decoded forms of a chunk, which are ten times as large.
type agentBuffer struct {
	response            gossip.Recalled
	sockets, translated []conntable.Socket
}

var agentBuffers = sync.Pool{New: func() any { return new(agentBuffer) }}

// askAgent fetches the sockets of a real server.
func (r *Recall) askAgent(ctx context.Context, n node, need conntable.Need, receive receiver) error {
	q, vips := r.questionFor(n.agent)
	seen, t := make(map[uint16]bool), turn{turns: r.turns}
	list := conntable.ServerList{Part: conntable.Part{Need: need}, Addresses: n.agent.Addresses(), Asked: time.Now()}
	defer t.end()
	return stream.Fetch(ctx, func(ctx context.Context, c *stream.Cursor) (b []byte, err error) {
		q := q
		q.Stream = c
		if c.Cancel {
			return r.request(ctx, n.name, gossip.KindRecall, q)
		}
		t.during(func() { b, err = r.request(ctx, n.name, gossip.KindRecall, q) })
		return b, err
	}, func(chunk []byte, more bool) error {
		if len(chunk) == 0 && more {
			return receive(nil, more)
		}
		t.begin()
		buffer, _ := agentBuffers.Get().(*agentBuffer)
		defer agentBuffers.Put(buffer)
		a, l := &buffer.response, list
		if err := a.SetChunk(chunk); err != nil {
			return err
		}
		for _, port := range a.Ports {
			seen[port] = true
		}
		for _, c := range a.Connections { // they may outlast their listener
			seen[c.Virtual.Port()] = true
		}
		buffer.sockets, buffer.translated = sockets(buffer.sockets[:0], a.Connections), sockets(buffer.translated[:0], a.Translated)
		complete := a.More == 0 && !more
		l.Sockets, l.Translated, l.More, list.Continued = buffer.sockets, buffer.translated, more, true
		l.Sees = func(at netip.AddrPort) bool { return complete && seen[at.Port()] && vips[at.Addr()] }
		return receive(&conntable.Evidence{Servers: []conntable.ServerList{l}}, more)
	})
}

// questionFor returns the request for an agent, and the set of its VIPs.
func (r *Recall) questionFor(a *gossip.Agent) (q gossip.Recall, vips map[netip.Addr]bool) {
	vips = make(map[netip.Addr]bool, len(a.VIPs))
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
	return q, vips
}

func sockets(out []conntable.Socket, list []gossip.Connection) []conntable.Socket {
	out = slices.Grow(out, len(list))
	for _, c := range list {
		idle := time.Duration(c.HeardMS) * time.Millisecond
		out = append(out, conntable.Socket{Client: c.Client, Local: c.Virtual, Closed: c.Closed, Idle: idle})
	}
	return out
}

// askDirector fetches the table of another director, and sets held, whole and inexact in x.
func (s *survey) askDirector(n node, need conntable.Need, x *source, receive receiver) error {
	r := s.r
	q := gossip.TableRequest{Urgent: need != conntable.Routine, WithoutTCP: s.withoutTCP}
	q.WithoutCopies = !q.Urgent || !r.needsCopies()
	if !x.asked.IsZero() {
		q.Received = slices.Collect(maps.Keys(r.held()))
	}
	var a gossip.TableResponse
	var count uint64
	l := conntable.DirectorList{Part: conntable.Part{Need: need}, Asked: time.Now(), Held: make(map[netip.Addr]time.Time),
		WithoutTCP: q.WithoutTCP}
	maps.Copy(l.Held, x.held)
	noNews := s.hasFinalList(x)
	return stream.Fetch(s.ctx, func(ctx context.Context, c *stream.Cursor) ([]byte, error) {
		q := q
		q.Stream = c
		return r.request(ctx, n.name, gossip.KindConnections, q)
	}, func(chunk []byte, more bool) error {
		if len(chunk) == 0 && more {
			return receive(nil, more)
		}
		if err := a.SetChunk(chunk); err != nil {
			return err
		}
		l.Entries, l.Continued, l.More = slices.Grow(l.Entries[:0], len(a.Entries)), l.Ignored != nil, more
		l.Inexact = a.Inexact && x.lists+1 < inexactLists
		x.inexact = l.Inexact
		if !l.Continued {
			if s.onlyStandby && q.Urgent && !q.WithoutTCP {
				a.HeldMS = n.withRecovering(a.HeldMS)
			}
			l.Ignored, x.held = s.addHeld(&l, a.HeldMS), l.Held
			x.whole = !slices.ContainsFunc(n.director.Active, func(group string) bool { _, ok := a.HeldMS[group]; return !ok })
		}
		received := time.Now()
		for _, e := range a.Entries {
			if e.Client.IsValid() && e.Virtual.IsValid() && e.Destination.IsValid() {
				l.Entries = append(l.Entries, conntable.Entry{Protocol: ipvs.Protocol(e.Protocol), Client: e.Client, Virtual: e.Virtual,
					Destination: e.Destination, State: e.State, Last: received.Add(-time.Duration(e.IdleMS) * time.Millisecond),
					Echo: noNews || e.Copied && s.hasCopies})
			}
		}
		count += uint64(len(a.Entries))
		if s.onlyStandby && q.Urgent {
			r.copy.update(func(c *completeness) { c.received = max(c.received, count) })
		}
		return receive(&conntable.Evidence{Directors: []conntable.DirectorList{l}}, more)
	})
}

// hasFinalList reports whether a whole list from after the relay of the last holder has gone to the kernel. Until then, that director has
// news about the connections that it has scheduled itself.
func (s *survey) hasFinalList(x *source) bool {
	return !s.relayEnd.IsZero() && !x.asked.Before(s.relayEnd) && !x.waiting && !x.inexact
}

// withRecovering adds the groups to heldMS that a complete standby has taken over, and still compares with agents. A director that has just
// started needs no second list of them: routine comparisons bring the few corrections. Their age keeps this list from ending any entry.
func (n node) withRecovering(heldMS map[string]int64) map[string]int64 {
	out := make(map[string]int64)
	if t := n.director.TableReport(); t != nil && t.Complete {
		for _, group := range n.director.Active {
			out[group] = spec.MaxTimeout.Milliseconds()
		}
	}
	maps.Copy(out, heldMS)
	return out
}

// needsCopies reports whether an anycast connection may be open although neither this director nor the one that scheduled it can list it.
func (r *Recall) needsCopies() bool {
	c := r.copy.load()
	return !c.lost.IsZero() || len(c.silent) > 0 || slices.ContainsFunc(r.o.Node.Members(), func(m cluster.Member) bool {
		return m.Role == cluster.Director && m.State != cluster.Alive
	})
}

// addHeld adds the VIPs of the groups in [gossip.TableResponse].HeldMS to a list. With onlyStandby, it returns those that this director
// holds instead.
func (s *survey) addHeld(l *conntable.DirectorList, heldMS map[string]int64) (omitted map[netip.Addr]bool) {
	r := s.r
	omitted, own := make(map[netip.Addr]bool), r.held()
	for _, v := range r.o.Spec().VIPs {
		if v.IsAnycast() {
			continue
		}
		since, holds := own[v.Group]
		omitted[v.Prefix.Addr()] = holds && s.onlyStandby
		if ms, ok := heldMS[v.Group]; ok && !omitted[v.Prefix.Addr()] {
			until := l.Asked.Add(-time.Duration(ms) * time.Millisecond)
			if holds && since.Before(until) { // a split brain, or the other director has noticed the takeover late
				until = since
			}
			l.Held[v.Prefix.Addr()] = until
			if len(heldMS) == len(r.o.Groups) {
				l.Held[netip.Addr{}] = until
			}
		}
	}
	return omitted
}
