package splice

import (
	"encoding/binary"
	"log/slog"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/host/tcpsockets"
)

// translator is the role of a server's host. It adds the entries that distributors' agents request, and reports their ends.
type translator struct {
	flows[translation]
	network *network // nil while the filters do not run
	peers   *peers
	paths   map[pathKey]*path
	log     *slog.Logger
	send    func(node string, list ...directreturn.Message)
}

type translation struct {
	owner    string // the node that has requested it; "" after a restart, until that node asks
	listed   bool   // its socket has been seen; a container's never is
	missing  int    // consecutive lists without its socket
	abort    bool   // its owner wants it reset
	released bool   // its owner knows of the end
	reported time.Time
	replied  time.Time // about when the server sent its first bytes
}

// reminderInterval is how often an open flow is reported although its owner does not ask. The owner may have released it while this host
// was unreachable.
const reminderInterval = 20 * time.Second

// tickleTime is for how long an aborted socket is prompted. It responds only once in 500 ms (net.ipv4.tcp_invalid_ratelimit), and the
// distributor's host may just have prompted it.
const tickleTime = 3 * time.Second

// missingLimit is the number of lists after which a socket that has sent no FIN or RST is considered closed. A list can miss sockets while
// others are opened and closed.
const missingLimit = 3

func (t *translator) handle(from string, list []directreturn.Message, now time.Time) {
	var replies []directreturn.Message
	for i := range list {
		m := &list[i]
		f := t.byID[m.ID]
		if f != nil && f.role.owner == "" && t.peers.owns(from, f.Upstream.from().Addr()) {
			f.role.owner = from
		}
		switch {
		case m.Kind == directreturn.Offer && f != nil: // repeated; a second answer could contradict the first
		case m.Kind == directreturn.Offer:
			replies = append(replies, directreturn.Message{Kind: directreturn.Answer, ID: m.ID, Reason: t.prepare(from, m, now)})
		case m.Kind == directreturn.Query && f == nil:
			replies = append(replies, directreturn.Message{Kind: directreturn.Broken, ID: m.ID})
		case f == nil || f.role.owner != from:
		case m.Kind == directreturn.Query:
			t.refresh(f)
			f.role.reported = now
			replies = append(replies, report(f))
		case m.Kind == directreturn.Release:
			f.role.released, f.role.abort = true, f.role.abort || f.over.IsZero()
			t.refresh(f)
			if f.State == prepared {
				t.forget(f)
			}
		}
	}
	t.send(from, replies...)
}

// prepare adds an inactive entry.
func (t *translator) prepare(from string, m *directreturn.Message, now time.Time) directreturn.Reason {
	var e entry
	if _, err := binary.Decode(m.Data, binary.BigEndian, &e.splicing); err != nil || e.ID != m.ID {
		return directreturn.Rejected
	}
	if t.network == nil {
		return directreturn.ServerUnfit
	}
	if !t.permits(from, &e.splicing) {
		return directreturn.Rejected
	}
	r, back := t.network.replyRoute(&e.splicing), t.network.routeFrom(e.Upstream.to().Addr(), e.Upstream.from().Addr())
	switch {
	case r.link == 0, !back.adjacent:
		return directreturn.NoRoute
	case min(r.mtu, back.mtu) < int(e.MTU):
		return directreturn.MTU
	}
	p, why := t.admit(&e.splicing, r, now)
	if why != directreturn.None {
		return why
	}
	e.Interface, e.Owed = uint32(r.link), e.DistributorStart
	f := t.add(&e, now)
	if f == nil {
		return directreturn.Full
	}
	f.role.owner, p.waiting = from, append(p.waiting, f)
	return directreturn.None
}

// permits reports whether a node may splice a connection: from one of its addresses to one of this host, for a VIP that it serves.
func (t *translator) permits(node string, s *splicing) bool {
	client, vip, source, server := s.Client.from().Addr(), s.Client.to().Addr(), s.Upstream.from().Addr(), s.Upstream.to().Addr()
	for _, a := range [...]bool{vip.Is4(), source.Is4(), server.Is4()} {
		if a != client.Is4() {
			return false
		}
	}
	p := t.peers.byName[node]
	return p != nil && slices.Contains(p.Servers, server) && slices.Contains(t.network.addresses, server) &&
		slices.Contains(p.Addresses, source) && slices.Contains(p.vips, vip) && client.IsGlobalUnicast()
}

// closed reports whether the client has been notified of the end. Two FINs are not enough: the server may still repeat earlier segments.
func (e *entry) closed() bool {
	return e.Reset != 0 || e.ClientFIN != 0 && e.ServerFIN != 0 && e.Delivered >= e.Sent
}

// report returns the state of a flow. Until its end, the numbers include FINs.
func report(f *flow[translation]) directreturn.Message {
	m := directreturn.Message{Kind: directreturn.Progress, ID: f.ID, Received: f.Received, Sent: f.Sent}
	if f.Sent > 0 && f.Delivered == 0 {
		m.Reason = directreturn.RepliesLost
	}
	if f.over.IsZero() {
		return m
	}
	m.Kind = directreturn.Broken
	if f.closed() {
		m.Kind = directreturn.Closed
	}
	m.Received -= min(uint64(f.ClientFIN), m.Received)
	m.Sent -= min(uint64(f.ServerFIN), m.Sent)
	return m
}

// sweep compares the flows with the sockets that existed at a time, and returns those that must be reset. Not every kernel can do that,
// nor for containers. In the next sweeps, they are therefore prompted to send a segment, which the distributor's host answers with a reset.
func (t *translator) sweep(sockets []tcpsockets.Socket, listed, now time.Time) (reset []tcpsockets.Socket, tickle []tcpsockets.Flow) {
	open := make(map[*flow[translation]]*tcpsockets.Socket, len(sockets))
	for i := range sockets {
		if f := t.byTuple[tupleOf(sockets[i].Peer, sockets[i].Local)]; f != nil {
			open[f] = &sockets[i]
		}
	}
	t.reviewPaths(now)
	reports := map[string][]directreturn.Message{}
	for _, f := range t.byID {
		if f.over.IsZero() && f.added.Before(listed) {
			s := open[f]
			if t.check(f, s != nil, now) && s != nil {
				reset = append(reset, *s)
			}
		}
		switch age := now.Sub(f.over); {
		case f.role.abort && age > 0 && age < tickleTime:
			t.removeEntry(f)
			tickle = append(tickle, tcpsockets.Flow{From: f.Upstream.from(), To: f.Upstream.to()})
		case !f.over.IsZero() && (age > reportLimit || f.role.released && age > linger):
			t.forget(f)
		case t.reportDue(f, now):
			t.refresh(f)
			f.role.reported = now
			reports[f.role.owner] = append(reports[f.role.owner], report(f))
		}
	}
	for node, list := range reports {
		t.send(node, list...)
	}
	return reset, tickle
}

// reportDue reports whether to send an unrequested report. After a restart, it finds the owner by its address.
func (t *translator) reportDue(f *flow[translation], now time.Time) bool {
	r := &f.role
	if r.owner == "" {
		p := t.peers.byAddress[f.Upstream.from().Addr()]
		if p == nil {
			return false
		}
		r.owner = p.name
	}
	if f.over.IsZero() {
		quiet := min(now.Sub(f.added), now.Sub(r.reported))
		return f.State == active && quiet > reminderInterval || f.State == prepared && now.Sub(f.added) > directreturn.CommitLimit
	}
	return !r.released && (r.reported.Before(f.over) || now.Sub(r.reported) >= min(now.Sub(f.over)/2, linger))
}

// check ends a flow whose socket has disappeared, or that has not been spliced. It reports whether the socket must be reset.
func (t *translator) check(f *flow[translation], listed bool, now time.Time) (reset bool) {
	r := &f.role
	if listed && r.listed && !r.abort && f.State == active {
		r.missing = 0
		return false
	}
	t.refresh(f)
	r.missing++
	if listed {
		r.listed, r.missing = true, 0
	}
	switch {
	case f.State == void && f.Received > 0: // a new connection has one of its ports
		r.abort = false
		t.end(f, now)
	case f.State == void, f.State == prepared && (r.abort || now.Sub(f.added) > 2*decisionLimit):
		t.forget(f)
	case f.State == prepared:
	case r.abort, !listed && f.closed(), r.listed && r.missing >= missingLimit:
		t.end(f, now)
		return r.abort
	}
	return false
}
