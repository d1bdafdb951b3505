package proxy

import (
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"

	"time"

	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/proxyproto"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/exhausted"
	"github.com/drover-lb/drover/internal/unixsocket"
)

// Limits of connections to real servers.
const (
	maxIdle  = 1024 // per event loop and server; each stream of an HTTP/2 client needs one
	idleTime = 30 * time.Second
	attempts = 3 // maximum number of servers that one request is sent to

	logInterval = 10 * time.Second // minimum time between two log messages about the same server
)

// upstream is a connection to a real server. It serves one client at a time, or is idle.
type upstream struct {
	loop.Conn
	w      *worker
	server *server
	client *client // nil while idle
	input  input
	body   body // of the response

	pool    *balance.Pool // counts the request
	config  *config.Pool
	site    *site
	index   int // of the pool
	member  int // index of the server in the pool
	attempt uint8

	lastSent     uint32        // bytes that the client, or the server of a large request, had received when the timeout was set
	lastProgress time.Duration // time of the last progress while data is spliced; before that, the time of the connection attempt
	dialing      bool          // not known yet whether the connection is established

	began    bool // a part of the response was sent to the client
	inBody   bool
	last     bool      // the connection is closed after the response
	encoding *encoding // nil: the body is not compressed
	used     bool      // it has served another request before

	since time.Duration // when it became idle
}

// dispatch performs the action of the request's route.
func (c *client) dispatch(s *site, index int, r *http1.Request) {
	rt := &s.file.Routes[index]
	c.changes.set(1, c, rt.ResponseHeaders)
	if (rt.Policy != nil || c.listener.config().Policy != nil) && !c.admit(s, rt, r) {
		return
	}
	switch {
	case rt.Redirect != nil:
		to, ok := c.w.query.AppendLocation(nil, rt.Redirect)
		if !ok {
			c.answer(400, stats.BadHost, "the request has no host for the redirect")
			return
		}
		c.respond(rt.Redirect.Status, to, "", "")
		return
	case rt.Answer != nil:
		if page, content := c.errorPage(rt.Answer.Status, false); page != nil && rt.Answer.Body == "" {
			c.replyPage(rt.Answer.Status, nil, page, content)
			return
		}
		c.respond(rt.Answer.Status, nil, rt.Answer.ContentType, rt.Answer.Body)
		return
	}
	p := &s.file.Pools[rt.Pool]
	if p.Balance == config.Hashed {
		c.key = c.w.query.Key(&p.Hash)
	}
	if rt.Rewrites != nil {
		var ok bool
		if c.w.target, _, ok = c.w.query.AppendTarget(c.w.target[:0], rt); !ok {
			c.answer(400, stats.OfRoute(route.AmbiguousPath), route.AmbiguousPath.String())
			return
		}
	}
	c.negotiate(r, rt)
	c.session(s, rt.Pool)
	if u := c.connect(s, rt.Pool, -1, 1); u != nil {
		u.send(c.message(r, p, rt))
	} else if c.ticket != nil {
		c.ticket.request = c.w.Hold(nil, c.message(r, p, rt))
	}
	if rt.Mirror != nil && (c.server != nil || c.ticket != nil) {
		c.copyRequest(s, rt, r)
	}
}

// reuse returns an idle connection, or nil. A request that must not be repeated only gets a connection that the server has not closed, and
// is not about to close.
func (srv *server) reuse(safe bool, now time.Duration) *upstream {
	for n := len(srv.idle); n > 0; n = len(srv.idle) {
		u := srv.idle[n-1]
		if !safe && now < srv.closesUntil && now-u.since >= srv.closesAfter/2 {
			return nil // the others have been idle for longer
		}
		srv.idle = srv.idle[:n-1]
		if safe || u.Quiet() {
			u.used = true
			return u
		}
		u.Close()
	}
	return nil
}

// closed records after what idle time a server closes connections. A request that arrives at the same time would be lost.
func (srv *server) closed(idle, now time.Duration) {
	if now >= srv.closesUntil || idle < srv.closesAfter {
		srv.closesAfter = idle
	}
	srv.closesUntil = now + time.Minute // a restart closes connections at any time, and must not have a permanent effect
}

// failure is the way in which a server failed a request.
type failure uint8

const (
	unreachable failure = iota
	brokenOff
	slow
	failures
)

// String returns the log message.
func (f failure) String() string {
	return [...]string{"server unreachable", "server closed the connection before the response was complete", "server did not respond in time"}[f]
}

// logFailure logs that a server failed a request, at most once per [logInterval] for each kind of failure.
func (srv *server) logFailure(w *worker, kind failure, pool string, err error) {
	if now := w.Now(); srv.logged[kind] == 0 || now-srv.logged[kind] >= logInterval {
		srv.logged[kind] = now
		if path := srv.address.Socket; path != "" {
			err = unixsocket.Explain(path, err)
		}
		w.log.Warn(kind.String(), "pool", pool, "server", srv.address.String(), "error", err)
	}
}

// connect assigns a connection to the request of c. If it returns nil, the request waits in the queue, or an error response was sent. avoid
// is the server that failed last, or -1.
func (c *client) connect(s *site, pool, avoid int, attempt uint8) *upstream {
	w := c.w
	for {
		member, outcome := c.choose(s, pool, avoid)
		switch outcome {
		case balance.Down:
			c.answer(503, stats.NoServer, "no server is available")
			return nil
		case balance.Full:
			if c.wait(s, pool, avoid, attempt) {
				return nil
			}
			c.answer(503, stats.QueueFull, "all servers are busy")
			return nil
		}
		c.record.sentTo(pool, member)
		srv := w.serverOf(s, pool, member)
		var u *upstream
		if b := c.bound; b != nil && b.server == srv && !b.Closed() {
			u, c.bound = b, nil
		} else if attempt == 1 && s.file.Pools[pool].SendProxy == 0 {
			u = srv.reuse(c.safe, w.Now())
		}
		if u != nil {
			w.counts.Reused.Add(1)
		} else {
			u = &upstream{w: w, server: srv}
			fresh, err := u.startConnection(c, &s.file.Pools[pool])
			if w.postponed(s, pool, member, err) {
				c.record.tries--
				if attempt++; attempt <= attempts && c.keep != member { // other servers may still be reachable: local ports are counted per server
					avoid = member
					continue
				}
				if !c.wait(s, pool, -1, 1) {
					c.answer(503, stats.QueueFull, "the proxy cannot open more connections")
				}
				return nil
			}
			if err != nil {
				srv.logFailure(w, unreachable, s.file.Pools[pool].Name, err)
				s.pools[pool].Done(member, balance.Failed, w.Now())
				if attempt++; attempt > attempts {
					c.answer(502, stats.Unreachable, "no server is reachable")
					return nil
				}
				avoid = member
				c.failed = append(c.failed, member)
				continue
			}
			if fresh {
				w.counts.Opened.Add(1)
				w.host.available(w.Now())
			} else {
				w.counts.Reused.Add(1)
			}
		}
		u.client, c.server = c, u
		u.site, u.index, u.member, u.attempt = s, pool, member, attempt
		u.pool, u.config = s.pools[pool], &s.file.Pools[pool]
		u.began, u.inBody, u.last = false, false, false
		if u.dialing = !u.Connected(); u.dialing {
			u.lastProgress = w.Now()
			u.Expire(min(u.config.ConnectTimeout, u.config.Timeout))
		} else {
			u.Expire(u.idleTimeout())
		}
		return u
	}
}

// pick selects a server of a pool. avoid is the server that failed last, or -1, and failed are all servers that have failed the request.
func (w *worker) pick(s *site, pool int, key uint64, avoid int, failed []int) (int, balance.Outcome) {
	picker := w.picker(s, pool)
	if len(failed) == attempts-1 {
		return picker.Last(w.Now(), rand.Uint64(), key, failed)
	}
	return picker.Pick(w.Now(), rand.Uint64(), key, avoid)
}

func (w *worker) picker(s *site, pool int) *balance.Picker {
	if s == w.site {
		return w.pickers[pool]
	}
	return s.pools[pool].Picker() // of a listener that a reload has removed
}

func (w *worker) serverOf(s *site, pool, member int) *server {
	if s == w.site {
		return w.servers[pool][member]
	}
	return &server{endpoint: endpointOf(&s.file.Pools[pool], member), secure: s.upstreamTLS(pool, member)}
}

// startConnection starts to connect to a server, and reports whether this requires a new connection.
func (u *upstream) startConnection(c *client, p *config.Pool) (fresh bool, err error) {
	if u.server.h2c {
		return u.server.open(u, p.ConnectTimeout)
	}
	var ahead []byte
	if p.SendProxy > 0 && p.TLS != nil {
		ahead = c.appendProxy(nil, p)
	}
	return true, u.server.connect(u.w, &u.Conn, u, ahead)
}

// appendProxy appends the PROXY protocol header that reports the client to a server.
func (c *client) appendProxy(b []byte, p *config.Pool) []byte {
	return proxyproto.Append(b, int(p.SendProxy), c.from, c.listener.localOf(&c.Conn))
}

// connect opens a connection to the server and starts the TLS handshake, if any. The bytes in ahead are sent before the handshake.
func (srv *server) connect(w *worker, c *loop.Conn, h loop.Handler, ahead []byte) error {
	if err := w.dial(c, srv.address, h); err != nil || srv.secure == nil {
		return err
	}
	c.Write(ahead)
	c.SecureClient(srv.secure, func(tls.ConnectionState, error) {}) // an error closes the connection
	return nil
}

// send sends the request header, and keeps it in case the request must be repeated.
func (u *upstream) send(message []byte) {
	u.Retain()
	u.Write(message)
}

// message returns the request header for a server of the pool. It is valid until the next message.
func (c *client) message(r *http1.Request, p *config.Pool, rt *config.Route) []byte {
	trusted := within(c.listener.config().ForwardedFrom, c.from.Addr())
	if !trusted && (p.ForwardedFor || p.Forwarded) {
		r.OmitForwarded()
	}
	var changes headerChanges
	replaced, host := config.ForwardedFields(0), r.HasHost()
	for i, rules := range [...]*config.HeaderRules{c.listener.config().RequestHeaders, rt.RequestHeaders} {
		if rules != nil {
			changes.set(i, c, rules)
			replaced, host = replaced|rules.Forwarded, host || rules.Host
		}
	}
	changes.apply(&r.Head)
	if c.admission != nil {
		c.admission.omit(&r.Head)
	}
	for _, name := range c.listener.site.identity.ofPool[rt.Pool] {
		r.OmitAlike(name)
	}
	b := c.w.scratch[:0]
	if p.SendProxy > 0 && p.TLS == nil {
		b = c.appendProxy(b, p)
	}
	b = append(b, r.Method...)
	b, stripped := append(b, ' '), false
	if rt.Rewrites != nil {
		b = append(b, c.w.target...)
	} else {
		b, stripped, _ = c.w.query.AppendTarget(b, rt)
	}
	b = append(b, " HTTP/1.1\r\n"...)
	if stripped && p.ForwardedFor {
		b = append(append(append(b, "X-Forwarded-Prefix: "...), rt.StripPrefix...), "\r\n"...)
	}
	b = r.AppendFields(b)
	if !host { // HTTP/1.0 clients may omit it
		b = c.listener.Address.AppendTo(append(b, "Host: "...))
		b = append(b, "\r\n"...)
	}
	if c.upgrade {
		b = append(b, "Connection: Upgrade\r\n"...)
		b = r.AppendUpgrade(b)
	}
	if r.Framing == http1.Chunked {
		b = append(b, "Transfer-Encoding: chunked\r\n"...)
	}
	b = c.appendClientFields(b, r, p, trusted, replaced)
	b = changes.appendAdded(b, 0)
	if c.admission != nil {
		b = append(b, c.admission.fields...)
	}
	b = append(b, "\r\n"...)
	c.w.scratch = b[:0]
	return b
}

// idleTimeout returns how long the server may send nothing.
func (u *upstream) idleTimeout() time.Duration {
	if u.client != nil && u.client.longLived {
		return u.client.timeouts().Tunnel
	}
	return u.config.Timeout
}

// awaited is called when the request is complete.
func (u *upstream) awaited() {
	if u.Connected() {
		u.Expire(u.idleTimeout())
	}
}

// Data implements [loop.Handler].
func (u *upstream) Data(b []byte) {
	if u.client == nil { // data without a request
		u.discard()
		return
	}
	u.Release()
	if u.dialing { // the timeout is still that of the connection
		u.dialing = false
		u.Expire(u.idleTimeout())
	}
	u.input.feed(u.w.Loop, b, u)
	if c := u.client; c != nil && c.Blocked() && !u.Passing() {
		u.Expire(0)
		c.full()
	}
}

// work implements [consumer].
func (u *upstream) work(b []byte) []byte {
	for len(b) > 0 && u.client != nil {
		if !u.inBody {
			n := u.head(b)
			if n == 0 {
				return b
			}
			if b = b[n:]; len(b) == 0 && u.client != nil {
				u.Expire(u.idleTimeout()) // the body can begin much later, as that of an event stream
			}
			continue
		}
		c := u.client
		var rest []byte
		var over bool
		var err error
		if u.encoding != nil {
			rest, over, err = u.encode(b)
		} else {
			rest, over, err = u.body.pass(u.w, &u.input, b, &c.Conn)
		}
		switch {
		case err != nil:
			u.broken(err)
			return nil
		case !over && u.encoding != nil:
			if u.Expire(u.idleTimeout()); u.encoding.behind {
				u.Expire(0)
			}
			return rest
		case !over:
			u.Expire(u.idleTimeout())
			if n := u.body.bulk(); n >= large && len(rest) == 0 && !u.body.bare && !c.IsStream() && !u.IsStream() {
				u.lastSent, u.lastProgress = c.Sent(), u.w.Now()
				u.Expire(min(u.config.Timeout, c.timeouts().Client))
				u.Pass(&c.Conn, n)
				u.CountPassed(&c.record.sent)
			}
			return rest
		}
		b = rest
		u.done(len(rest) == 0)
	}
	return nil
}

// head forwards the header of a response and returns its length, or 0 if it is incomplete.
func (u *upstream) head(b []byte) int {
	if u.input.seen > 0 {
		next, ended := http1.Ended(b, u.input.seen)
		if u.input.seen = next; !ended {
			return 0
		}
	}
	c, r := u.client, &u.w.response
	err := r.Parse(b, c.toHead)
	if err != nil && u.config.LenientResponses {
		err = u.repair(b, err)
	}
	if err == http1.ErrIncomplete {
		u.input.seen = len(b)
		return 0
	} else if err != nil {
		u.broken(err)
		return len(b)
	}
	u.input.seen = 0
	if r.Status == 101 {
		if c.upgrade && r.Upgrade {
			u.switched(r, b[r.Size:])
		} else {
			u.broken(errSwitched)
		}
		return len(b)
	}
	if r.Status < 200 {
		if c.minor > 0 {
			out := append(append(u.w.scratch[:0], "HTTP/1.1"...), r.Line...)
			out = r.AppendFields(append(out, "\r\n"...))
			c.Write(append(out, "\r\n"...))
			u.w.scratch = out[:0]
		}
		return r.Size
	}
	c.record.status = int16(r.Status)
	c.negotiates = c.negotiates || authenticatesConnection(r, "WWW-Authenticate")
	if c.record.line != nil {
		c.record.first = clock()
	}
	if t, _ := r.Field("Content-Type", 0); isStream(t) {
		c.longLived = true
	}
	u.body = bodyOf(&r.Head)
	u.body.counter, u.body.chunks.Padded = &c.record.sent, u.config.LenientResponses
	u.last = r.Close || r.Minor == 0 && !r.KeepAlive || r.Framing == http1.UntilClose
	u.body.bare = r.Framing == http1.Chunked && c.minor == 0
	if r.Status >= 400 && u.intercept(r, b) {
		return len(b)
	}
	if c.http2 != nil && c.compression.rules == nil && c.changes.none() && u.site.sessions[u.index] == nil {
		c.http2.respond(r)
	} else {
		u.respond(r)
	}
	u.began, u.inBody = true, true
	if r.Framing == http1.NoBody {
		u.done(r.Size == len(b))
	}
	return r.Size
}

// respond sends the client the header of a response, with all changes.
func (u *upstream) respond(r *http1.Response) {
	c := u.client
	out := append(append(u.w.scratch[:0], "HTTP/1.1"...), r.Line...)
	out = append(out, "\r\n"...)
	if c.compression.rules != nil {
		out = u.appendCompression(out, r)
	}
	// Without a length, or if the request may remain incomplete, the client could not find the beginning of the next response.
	c.last = c.last || c.phase == sending || r.Framing == http1.UntilClose && u.encoding == nil || u.body.bare || c.w.draining
	out = u.appendSession(c.appendResponseFields(out, r))
	if (r.Coded() || u.encoding != nil) && c.minor > 0 {
		out = append(out, "Transfer-Encoding: chunked\r\n"...)
	}
	out = append(c.appendPersistence(out), "\r\n"...)
	c.Write(out)
	u.w.scratch = out[:0]
}

// switched forwards the response to a protocol upgrade, and then all data in both directions without inspecting it.
func (u *upstream) switched(r *http1.Response, early []byte) {
	c := u.client
	out := append(append(u.w.scratch[:0], "HTTP/1.1"...), r.Line...)
	out = r.AppendUpgrade(u.appendSession(c.appendResponseFields(append(out, "\r\n"...), r)))
	out = append(out, "Connection: Upgrade\r\n\r\n"...)
	c.Write(out)
	u.w.scratch = out[:0]
	c.Write(early)
	u.Write(c.input.held)
	c.input.forget(u.w.Loop)
	u.w.answered(&c.record, r.Status, "")
	pool, member := u.pool, u.member
	u.client, c.server = nil, nil
	t := &tunnel{limit: c.timeouts().Tunnel, done: func(how balance.Result) { pool.Done(member, how, u.w.Now()) }}
	t.join(&c.Conn, &u.Conn)
	if c.halfClosed {
		t.sides[0].End()
	}
}

// done ends a request whose response is complete. clean is true if no data followed it.
func (u *upstream) done(clean bool) {
	c := u.client
	u.pool.Done(u.member, balance.Good, u.w.Now())
	u.w.answered(&c.record, int(c.record.status), "")
	u.client = nil
	u.stopEncoding()
	u.retire(c, clean)
	u.w.next(u.pool)
	c.done()
}

// retire keeps the connection for another request, or closes it.
func (u *upstream) retire(c *client, clean bool) {
	u.Resume()
	if c.negotiates && clean && !u.IsStream() && !u.last && c.phase == waiting {
		c.bound = u
		u.Expire(idleTime)
	} else if !c.negotiates && clean && !u.IsStream() && u.config.SendProxy == 0 && !u.last && !u.w.draining && !u.Ending() && c.phase == waiting && len(u.server.idle) < maxIdle && u.w.known[u.server.endpoint] == u.server {
		u.server.idle, u.since = append(u.server.idle, u), u.w.Now()
		u.Expire(idleTime)
	} else {
		u.Close()
	}
}

// discard closes an idle connection.
func (u *upstream) discard() {
	for i, v := range u.server.idle {
		if v == u {
			u.server.idle = append(u.server.idle[:i], u.server.idle[i+1:]...)
			break
		}
	}
	u.Close()
}

// abandon cancels a request because of the client.
func (u *upstream) abandon() {
	u.end(balance.Ended)
	u.Abort()
}

// end releases the connection from its client.
func (u *upstream) end(how balance.Result) {
	u.pool.Done(u.member, how, u.w.Now())
	u.client = nil
	u.stopEncoding()
	u.input.forget(u.w.Loop)
	u.w.next(u.pool)
}

// broken handles an invalid response.
func (u *upstream) broken(err error) {
	u.w.log.Warn("a real server sent an invalid response", "pool", u.config.Name, "server", u.server.address.String(), "error", err)
	u.fail(502, stats.BadResponse, "the server sent an invalid response")
	u.Abort()
}

// fail ends a request that the server failed.
func (u *upstream) fail(status int, why stats.Reason, reason string) {
	c, began := u.client, u.began
	u.end(balance.Failed)
	c.server = nil
	if began {
		u.w.refused(&c.record, int(c.record.status), why)
		if u.body.framing == http1.UntilClose || u.body.bare {
			c.Break() // a regular end would indicate a complete response
		} else {
			c.Linger()
		}
		c.requestProcessed()
		return
	}
	c.answer(status, why, reason)
}

// End implements [loop.Handler].
func (u *upstream) End() {
	u.encodeRest()
	switch {
	case u.Closed():
	case u.client == nil:
		u.server.closed(u.w.Now()-u.since, u.w.Now())
		u.discard()
	case u.inBody && u.body.framing == http1.UntilClose:
		if u.encoding != nil {
			u.finishEncoding()
		}
		u.done(true)
	default:
		u.Lost(errEnded)
	}
}

// Lost implements [loop.Handler].
func (u *upstream) Lost(err error) {
	u.encodeRest()
	if u.client == nil {
		u.server.closed(u.w.Now()-u.since, u.w.Now())
		u.discard()
		return
	}
	connected := u.Connected()
	if !connected && !exhausted.Is(err) {
		u.server.logFailure(u.w, unreachable, u.config.Name, err)
	}
	request := u.Retained()
	switch {
	case !u.began && len(request) > 0 && len(u.input.held) == 0 && u.attempt < attempts &&
		(!connected || err == errUnprocessed || u.used && u.client.safe && u.client.phase == waiting):
		u.resend(request, err)
	case !connected:
		u.fail(502, stats.Unreachable, "no server is reachable")
	default:
		u.server.logFailure(u.w, brokenOff, u.config.Name, err)
		u.fail(502, stats.BrokenOff, "the server closed the connection before the response was complete")
	}
	u.Abort()
}

// resend repeats a request. This is safe if no server has processed it, or if the request may be repeated and the server had already closed
// the idle connection.
func (u *upstream) resend(request []byte, err error) {
	u.w.counts.Retried.Add(1)
	c, how, avoid := u.client, balance.Ended, -1
	switch {
	case exhausted.Is(err): // the failure does not count against the server
	case !u.Connected():
		how, avoid = balance.Failed, u.member
		c.failed = append(c.failed, u.member)
	case err == errUnprocessed: // the server is shutting down
		avoid = u.member
	}
	u.end(how)
	if next := c.connect(u.site, u.index, avoid, u.attempt+1); next != nil {
		next.send(request)
	} else if c.ticket != nil {
		c.ticket.request = c.w.Hold(nil, request)
	}
	c.requestProcessed() // buffered parts of the body may have waited for the server
}

// Passed implements [loop.Handler].
func (u *upstream) Passed() {
	if u.body.passed(u.body.bulk()); u.body.framing == http1.Sized {
		u.done(u.Quiet())
	} else {
		u.Expire(u.idleTimeout())
	}
}

// Drained implements [loop.Handler].
func (u *upstream) Drained() {
	if u.client != nil {
		if u.client.phase == sending {
			u.client.Expire(u.client.idleTimeout())
		}
		u.client.requestProcessed()
	}
}

// Expired implements [loop.Handler].
func (u *upstream) Expired() {
	switch {
	case u.client == nil:
		u.discard()
		return
	case !u.Connected():
		if left := u.lastProgress + u.config.ConnectTimeout - u.w.Now(); left > 0 {
			u.Expire(left)
		} else {
			u.Lost(errUnreachable)
		}
		return
	case u.client.phase == sending && !u.Blocked(): // the client must send next; its timeout applies from the first byte of the body on
		u.dialing = false
		u.client.Expire(u.client.idleTimeout())
		return
	case u.client.Passing() && !u.Passing() && u.Sent() != u.lastSent: // the server reads a large request slowly
		u.lastSent, u.dialing = u.Sent(), false
		u.Expire(u.idleTimeout())
		return
	case u.dialing: // the connection may have been established without notice, because tracking that would cost too much
		u.dialing = false
		if left := u.lastProgress + u.idleTimeout() - u.w.Now(); left > 0 {
			u.Expire(left)
			return
		}
	case u.Passing():
		c := u.client
		limit := u.idleTimeout()
		if c.Blocked() { // the client is slow
			limit = c.timeouts().Client
		}
		if n := c.Sent(); n != u.lastSent {
			u.lastSent, u.lastProgress = n, u.w.Now()
		}
		if left := u.lastProgress + limit - u.w.Now(); left > 0 {
			u.Expire(min(left, c.timeouts().Client))
			return
		} else if !c.Blocked() {
			break
		}
		u.w.refused(&c.record, int(c.record.status), stats.SlowReader)
		c.cancelRequest()
		c.Abort()
		return
	}
	u.server.logFailure(u.w, slow, u.config.Name, fmt.Errorf("nothing received for %s", u.idleTimeout()))
	u.fail(504, stats.SlowServer, "the server did not respond in time")
	u.Abort()
}

var (
	errEnded       = errors.New("the connection ended before the response was complete")
	errUnreachable = errors.New("connection timeout")
	errNotTaken    = errors.New("the server does not read the request")
	errSwitched    = errors.New("status 101 without an upgrade request")
)
