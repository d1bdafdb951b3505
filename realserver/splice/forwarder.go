package splice

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/directreturn"
)

// forwarder is the role of a distributor's host. It prepares the connections that distributors offer, and follows them until their end.
type forwarder struct {
	flows[forwarding]
	notes     *notes
	inspector *inspector
	send      func(node string, list ...directreturn.Message)

	network *network // nil while the filters do not run, or would lose merged packets
	host    Host
	peers   *peers
	servers map[netip.Addr]*serverState
}

type forwarding struct {
	distributor uint64
	timeout     time.Duration
	session     *session // nil while no distributor knows the flow
	port        int      // socket that keeps the upstream tuple in use, also while the distributor restarts; -1: none
	confirmed   bool     // the server's agent has its entry

	latest                      directreturn.Message // report
	pending                     bool                 // the distributor has not received that
	queried, reported, advanced time.Time
	unacknowledged              time.Time // of the first report with [directreturn.RepliesLost]
	acknowledged                bool      // a report has shown that the client gets the replies
	resets                      int       // remaining rounds of [tcpsockets.Tickle]
}

// serverState has the recent failures of a server.
type serverState struct {
	unanswered int // offers since the last message
	heard      time.Time
}

// failureLimit is the number of consecutive failures after which the connections of a server or a path are relayed at once.
const failureLimit = 3

// newForwarder adopts the entries of a table. path is the file with their notes.
func newForwarder(t *table, path string, now time.Time) (_ *forwarder, err error) {
	w := &forwarder{servers: map[netip.Addr]*serverState{}}
	w.flows, err = loadFlows[forwarding](t, now)
	if err != nil {
		return nil, err
	}
	used := map[uint32]bool{}
	for _, f := range w.byID {
		used[f.Slot] = true
	}
	w.notes, err = openNotes(path, used)
	if err != nil {
		return nil, err
	}
	w.inspector, err = newInspector()
	if err != nil {
		return nil, errors.Join(err, w.notes.file.Close())
	}
	for _, f := range w.byID {
		n, ok := w.notes.read(&f.entry)
		f.role = forwarding{distributor: n.distributor, timeout: n.timeout, port: -1, confirmed: true, reported: now, advanced: now}
		if !ok {
			f.role.timeout = time.Hour // no distributor will adopt it
		}
		if f.over.IsZero() {
			f.role.port = reservePort(f.Upstream.from())
		} else {
			f.role.latest.Kind = directreturn.Broken // the last report may have been lost with the earlier process
		}
	}
	return w, nil
}

func (w *forwarder) close() {
	for _, f := range w.byID {
		f.role.releasePort()
	}
	_ = w.notes.file.Close()
	_ = w.inspector.program.Close()
}

func (r *forwarding) releasePort() {
	if r.port >= 0 {
		closeAll(r.port)
		r.port = -1
	}
}

func (w *forwarder) forget(f *flow[forwarding]) {
	w.flows.forget(f)
	f.role.releasePort()
	w.notes.release(f.Slot)
}

func (w *forwarder) server(a netip.Addr) *serverState {
	if w.servers[a] == nil {
		w.servers[a] = new(serverState)
	}
	return w.servers[a]
}

// nodeOf returns the name of the server's agent, or "".
func (w *forwarder) nodeOf(f *flow[forwarding]) string {
	if p := w.peers.byAddress[f.Upstream.to().Addr()]; p != nil {
		return p.name
	}
	return ""
}

// offer adds an inactive entry, and asks the server's agent for the same. It keeps the upstream socket unless it returns a reason.
func (w *forwarder) offer(s *session, m *directreturn.Message, downstream, upstream int, now time.Time) directreturn.Reason {
	if w.network == nil {
		return directreturn.HostUnfit
	}
	if len(m.Data) > directreturn.MaxNote || m.Timeout <= 0 {
		return directreturn.Rejected
	}
	e, why := w.inspector.inspect(m, downstream, upstream)
	if why == directreturn.None {
		why = w.checkPath(&e, now)
	}
	if why != directreturn.None {
		return why
	}
	return w.propose(s, m, e, upstream, now)
}

// propose is the part of offer that follows the checks.
func (w *forwarder) propose(s *session, m *directreturn.Message, e entry, upstream int, now time.Time) directreturn.Reason {
	var f *flow[forwarding]
	e.Slot = w.notes.take()
	data, err := binary.Append(nil, binary.BigEndian, &e.splicing)
	if err == nil && w.notes.write(&e, note{s.distributor, m.Timeout, m.Data}) == nil {
		f = w.add(&e, now)
	}
	if f == nil {
		w.notes.release(e.Slot)
		return directreturn.Full
	}
	f.role = forwarding{distributor: s.distributor, timeout: m.Timeout, session: s, port: upstream, queried: now, reported: now, advanced: now}
	w.send(w.nodeOf(f), directreturn.Message{Kind: directreturn.Offer, ID: f.ID, Data: data})
	return directreturn.None
}

// checkPath checks that the filters see all packets of a connection, and that its server can take them. It sets the interface.
func (w *forwarder) checkPath(e *entry, now time.Time) directreturn.Reason {
	client, server := e.Client.from().Addr(), e.Upstream.to().Addr()
	r, p := w.network.routeTo(server), w.peers.byAddress[server]
	switch {
	case !slices.Contains(w.host.VIPs, e.Client.to().Addr()):
		return directreturn.NotVIP
	case slices.Contains(w.host.VIPs, client), slices.Contains(w.network.addresses, client):
		return directreturn.LocalClient
	case w.host.Tunnels, w.network.others && w.network.routeTo(client).link == 0:
		return directreturn.Tunnel
	case !r.adjacent:
		return directreturn.NotAdjacent
	case r.mtu < int(e.MTU):
		return directreturn.MTU
	case p == nil || !p.alive || !p.Verifies:
		return directreturn.NoServerAgent
	case !p.Translates:
		return directreturn.ServerUnfit
	case w.server(server).silent(now):
		return directreturn.NoServerAgent
	}
	e.Interface = uint32(r.link)
	return directreturn.None
}

func (s *serverState) silent(now time.Time) bool {
	return s.unanswered >= failureLimit && now.Sub(s.heard) > time.Second
}

// release handles a distributor's withdrawal of an offer, or its request to reset a connection.
func (w *forwarder) release(f *flow[forwarding], now time.Time) {
	if !f.over.IsZero() {
		f.role.pending = false
		return
	}
	if !f.role.confirmed {
		w.server(f.Upstream.to().Addr()).unanswered++
	}
	w.abort(f, now)
	f.role.pending = false
}

// abort removes the entry of a flow at once. If it was active, both ends are reset.
func (w *forwarder) abort(f *flow[forwarding], now time.Time) {
	const rounds = 4
	if w.refresh(f); f.State == active {
		f.role.resets = rounds
	}
	w.removeEntry(f)
	w.finish(f, directreturn.Broken, now)
	w.send(w.nodeOf(f), directreturn.Message{Kind: directreturn.Release, ID: f.ID})
}

func (w *forwarder) finish(f *flow[forwarding], how directreturn.Kind, now time.Time) {
	w.end(f, now)
	f.role.releasePort()
	f.role.latest.Kind, f.role.pending = how, true
}

// handle processes the answers and reports of a server's agent.
func (w *forwarder) handle(from string, list []directreturn.Message, now time.Time) {
	if p := w.peers.byName[from]; p != nil {
		for _, a := range p.Addresses {
			if s := w.servers[a]; s != nil {
				s.unanswered, s.heard = 0, now
			}
		}
	}
	var releases []directreturn.Message
	var changed []*flow[forwarding]
	for i := range list {
		m := &list[i]
		f := w.byID[m.ID]
		open := f != nil && f.over.IsZero()
		switch {
		case m.ID == 0, open && w.nodeOf(f) != from:
			continue
		case open && m.Kind == directreturn.Answer:
			w.confirm(f, m.Reason)
		case open && m.Kind.IsReport():
			w.update(f, m, now)
			changed = append(changed, f)
		}
		if f == nil || !f.over.IsZero() { // also after an answer: the first release may have overtaken the offer
			releases = append(releases, directreturn.Message{Kind: directreturn.Release, ID: m.ID})
		}
	}
	w.send(from, releases...)
	w.deliver(changed)
}

func (w *forwarder) confirm(f *flow[forwarding], why directreturn.Reason) {
	if f.role.confirmed {
		return
	}
	f.role.confirmed = true
	if why != directreturn.None {
		w.forget(f)
	}
	if s := f.role.session; s != nil {
		s.conn.Send(directreturn.Message{Kind: directreturn.Answer, ID: f.ID, Reason: why})
	}
}
