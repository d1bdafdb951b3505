package proxy

import (
	"time"

	"github.com/drover-lb/drover/distributor/accesslog"
	"github.com/drover-lb/drover/distributor/requestwatch"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/health/outcome"
)

// record has the data about a request or a TCP connection that is logged and counted when it ends.
type record struct {
	site       *site           // route is an index in this site; nil if there is no request
	seen       *stats.Site     // counters to update; nil if a reload has removed the listener
	tallies    *tallies        // nil unless a change is being verified
	listener   *stats.Listener // nil if seen is
	began      time.Duration
	first      time.Duration // when the response began
	line       []byte        // beginning of the access log line, if any
	route      int32         // -1: none
	target     poolRef       // zero: not sent to a pool. After a reload, it can belong to a later site
	targetSeen *stats.Site   // counters for target; may be nil
	member     int32         // index of the server in the pool
	visitor    outcome.Address
	request    bool // otherwise it is a connection, which has no status
	tries      uint8
	client     requestwatch.Client
	status     int16 // of the response; 0: none has begun

	received, sent int64  // bytes of the bodies, or of a connection
	user           string // authenticated user
}

var started = time.Now()

// clock returns the current time. It is more precise than the time of the loop, which is updated once per iteration.
func clock() time.Duration { return time.Since(started) }

// accepted counts a connection.
func (w *worker) accepted(ln *listener) {
	if ln.site == w.site {
		w.seen.Listeners[ln.index].Accept()
	}
}

// newRecord returns a record that starts now.
func (w *worker) newRecord(s *site) record {
	rec := record{site: s, began: clock(), route: -1}
	if s == w.site {
		rec.seen = w.seen
	}
	return rec
}

func (w *worker) logsAccess() bool { return w.lines != nil && w.site.file.Distributor.AccessLog != "" }

// startRecord starts the record of a request. x.request is nil if the request is invalid.
func (x *exchange) startRecord() {
	w := x.client.w
	x.record = w.newRecord(x.site)
	x.record.tallies = w.talliesOf(x.listener, x.request != nil)
	x.record.setOrigin(x.listenerIndex, x.address, x.request != nil)
	if !w.logsAccess() {
		return
	}
	entry := accesslog.Request{Time: time.Now(), Client: x.client.from, Listener: x.listener.Name, Protocol: string(x.listener.Protocol)}
	if r := x.request; r != nil {
		entry.Protocol, entry.Address = x.version.String(), x.address
		entry.Method, entry.Host, entry.Target = r.Method, r.Host, r.Target
		entry.UserAgent, entry.Referer, entry.RequestID = r.Get("User-Agent"), r.Get("Referer"), x.id
		entry.TraceParent = r.Get("Traceparent")
		if x.id == nil {
			entry.RequestID = r.Get("X-Request-ID")
		}
	}
	x.record.line = w.beginLine(&entry)
}

// startRecord starts the record of the connection, which the worker's query describes.
func (d *tcpDownstream) startRecord() {
	w, l := d.w, d.listener.config()
	d.record = w.newRecord(d.listener.site)
	d.record.tallies = w.talliesOf(l, true)
	d.record.setOrigin(d.listener.index, d.from.Addr(), false)
	if w.logsAccess() && accesslog.Format(w.site.file.Distributor.LogFormat) == accesslog.JSON { // the others support only requests
		entry := accesslog.Request{Time: time.Now(), Client: d.from, Listener: l.Name, Protocol: string(l.Protocol)}
		entry.ServerName = w.query.ServerName
		d.record.line = w.beginLine(&entry)
	}
}

// beginLine returns the beginning of a line of the access log, in memory of the loop.
func (w *worker) beginLine(entry *accesslog.Request) []byte {
	if format := accesslog.Format(w.site.file.Distributor.LogFormat); format == accesslog.JSON {
		w.entry = entry.Append(w.entry[:0])
	} else {
		w.entry = entry.AppendCombined(w.entry[:0], format)
	}
	return w.Hold(nil, w.entry)
}

// sentTo records the server to which a request is sent.
func (rec *record) sentTo(w *worker, p poolRef, member int) {
	rec.target, rec.member, rec.targetSeen = p, int32(member), nil
	switch p.site {
	case w.site:
		rec.targetSeen = w.seen
	case rec.site:
		rec.targetSeen = rec.seen
	}
	rec.tries = min(rec.tries, 254) + 1
}

// answered completes a record, if there is one.
func (w *worker) answered(rec *record) {
	rec.observeResponse()
	w.completeRecord(rec, "")
}

// completeRecord logs and counts a request. refused is the reason if the distributor has rejected it.
func (w *worker) completeRecord(rec *record, refused string) {
	s := rec.site
	if s == nil {
		return
	}
	status, took := int(rec.status), clock()-rec.began
	if rec.seen != nil && rec.route >= 0 {
		rec.seen.Routes[rec.route].Answered(status, took)
	}
	if seen := rec.targetSeen; seen != nil && refused == "" {
		seen.Pools[rec.target.pool].Answered(status, took)
		seen.Servers[rec.target.pool][rec.member].Answered(status, took)
	}
	w.countForVerification(rec, refused)
	if rec.line != nil && (rec.route < 0 || !s.file.Routes[rec.route].Unlogged) {
		o := accesslog.Outcome{Status: status, Refused: refused, Duration: took, Received: rec.received, Sent: rec.sent, User: rec.user}
		if rec.first > 0 {
			o.FirstByte = rec.first - rec.began
		}
		if rec.route >= 0 {
			o.Route = s.file.Routes[rec.route].Name
		}
		if rec.target.site != nil {
			p := rec.target.config()
			o.Pool, o.Server = p.Name, p.Servers[rec.member].Name
		}
		if rec.tries > 1 {
			o.Tries = int(rec.tries)
		}
		w.lines.Add(rec.line, &o)
	}
	if rec.line != nil {
		w.Free(rec.line)
	}
	*rec = record{}
}

// refused completes the record of a rejected request.
func (w *worker) refused(rec *record, why stats.Reason) {
	w.counts.Refuse(why)
	if cause := faults[why]; cause != nil && rec.route >= 0 {
		rec.observe(requestwatch.Failed, cause)
	} else if cause != nil {
		w.counts.Shed.Add(rec.client, requestwatch.Failed, cause)
	}
	w.completeRecord(rec, why.String())
}

// Stats returns the counters of all event loops.
func (p *Proxy) Stats() *stats.Set {
	loops := make([]*stats.Loop, len(p.workers))
	for i, w := range p.workers {
		loops[i] = w.counts
	}
	return stats.Of(loops...)
}

// Log writes the access log to l, if the configuration enables it. Call it before Run.
func (p *Proxy) Log(l *accesslog.Log) {
	for _, w := range p.workers {
		w.lines = l.Buffer()
	}
}

// FlushLog flushes the access log buffers of all event loops. done must be true after Run has returned.
func (p *Proxy) FlushLog(done bool) {
	for _, w := range p.workers {
		if done {
			w.lines.Flush()
		} else {
			w.Do(w.lines.Flush)
		}
	}
}
