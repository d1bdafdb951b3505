package proxy

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/distributor/accesslog"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/directreturn"
)

// directNote describes a spliced connection to a later process, which gets it from the agent.
type directNote struct {
	began                    time.Time
	preceding                uint16 // bytes of the PROXY header
	client, listener, server netip.AddrPort
	pool, route, serverName  string
}

func (f *directFlow) note() *directNote {
	a := &f.attempt
	return &directNote{
		began: started.Add(f.record.began), preceding: uint16(f.preceding),
		client: f.from, listener: f.listener.Address, server: a.server.address.Address,
		pool: a.config().Name, route: f.record.site.file.Routes[f.record.route].Name, serverName: f.serverName,
	}
}

// encode returns the time, the length of the header, and the other fields with a zero byte after each. Fields that exceed the limit of a
// note are truncated; the last ones matter least.
func (n *directNote) encode() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 192), uint64(n.began.UnixNano()))
	b = binary.BigEndian.AppendUint16(b, n.preceding)
	for _, at := range [...]netip.AddrPort{n.client, n.listener, n.server} {
		b = append(at.AppendTo(b), 0)
	}
	for _, name := range [...]string{n.pool, n.route, n.serverName} {
		b = append(append(b, name...), 0)
	}
	return b[:min(len(b), directreturn.MaxNote)]
}

func decodeNote(b []byte) (n directNote) {
	const fixed, fields = 10, 6
	if len(b) < fixed {
		return directNote{began: time.Now()}
	}
	n.began, n.preceding = time.Unix(0, int64(binary.BigEndian.Uint64(b))), binary.BigEndian.Uint16(b[8:])
	var text [fields]string
	for i, field := range bytes.SplitN(b[fixed:], []byte{0}, fields+1) {
		if i < fields {
			text[i] = string(field)
		}
	}
	for i, at := range [...]*netip.AddrPort{&n.client, &n.listener, &n.server} {
		*at, _ = netip.ParseAddrPort(text[i]) // an invalid address matches no listener or server
	}
	n.pool, n.route, n.serverName = text[3], text[4], text[5]
	return n
}

// adopt counts a connection of an earlier process like an own one, for the listener, route and server that still exist.
func (w *worker) adopt(id uint64, n *directNote) {
	if w.draining {
		return
	}
	s := w.site
	d := &tcpDownstream{client: &client{w: w, listener: w.listeners[n.listener], from: n.client}, routed: true, record: w.newRecord(s)}
	f := &directFlow{tcpDownstream: d, id: id, preceding: int64(n.preceding), spliced: true, counts: w.agent.countsOf(n.pool)}
	w.directFlows[id] = f
	f.counts.open.Add(1)
	d.record.began -= max(time.Since(n.began), 0)
	d.record.route = int32(slices.IndexFunc(s.file.Routes, func(r distconf.Route) bool { return r.Name == n.route }))
	entry := accesslog.Request{Time: n.began, Client: n.client, Protocol: string(distconf.TLS), ServerName: []byte(n.serverName)}
	if d.listener != nil {
		entry.Listener = d.listener.config().Name
		d.countConnection()
	}
	if w.logsAccess() && accesslog.Format(s.file.Distributor.LogFormat) == accesslog.JSON {
		d.record.line = w.beginLine(&entry)
	}
	a := &d.attempt
	a.client, a.owner, a.record = d.client, d, &d.record
	f.unassigned = n
	f.findServer()
}

// findServer counts an adopted connection for its server, if the current site has it. After a start, the members of a pool appear one by
// one, as the cluster or DNS reports them.
func (f *directFlow) findServer() {
	n, a, s := f.unassigned, &f.attempt, f.w.site
	if n == nil {
		return
	}
	pool, ok := s.poolIndex[n.pool]
	if !ok {
		return
	}
	a.poolRef = poolRef{s, pool}
	if member := a.balancer().Index(distconf.Endpoint{Address: n.server}); member >= 0 {
		a.balancer().Adopt(member)
		a.assign(member)
		f.unassigned = nil
	}
}
