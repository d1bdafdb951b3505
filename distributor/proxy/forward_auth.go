package proxy

import (
	"bytes"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/stats"
)

// maxAuthResponse is the size limit for responses of authentication services, including the header.
const maxAuthResponse = 1 << 20

// subrequest is a request that the distributor itself sends.
type subrequest interface {
	// fail reports an error, instead of the error response that a client would get.
	fail(status int, why stats.Reason, reason string)
}

// authRequest sends a request to an authentication service. It is processed like a client's request, with the same retries, timeouts and
// queues, but the response is written to a buffer.
type authRequest struct {
	by        *config.ForwardAuth
	client    client
	of        *client
	admission *admission
	response  []byte
	over      bool // the response is complete, or the request was cancelled

	status int // status of the distributor's own response if the service did not respond
	why    stats.Reason
	reason string
}

// authorize sends the request to the authentication service and evaluates the response.
func (c *client) authorize(a *admission, s *site, f *config.ForwardAuth, r *http1.Request) bool {
	if a.auth == nil || a.auth.by != f {
		a.auth = &authRequest{by: f, of: c, admission: a}
		c.phase = checking
		a.auth.start(s, r)
		return false
	}
	return a.auth.evaluate(r)
}

// start sends the request to the service.
func (q *authRequest) start(s *site, r *http1.Request) {
	c, w := q.of, q.of.w
	q.client = client{w: w, listener: c.listener, from: c.from, secure: c.secure, subrequest: q, phase: waiting, safe: true, last: true, final: true, stream: true}
	q.client.record = record{site: s, began: clock(), route: -1, pool: -1}
	if s == w.site {
		q.client.record.seen = w.seen
	}
	w.Stream(&q.client.Conn, &c.Conn, &q.client, q)
	p := &s.file.Pools[q.by.Pool]
	if p.Balance == config.Hashed {
		q.client.key = w.query.Key(&p.Hash)
	}
	q.client.session(s, q.by.Pool)
	if u := q.client.connect(s, q.by.Pool, -1, 1); u != nil {
		u.send(q.message(r, p))
	} else if t := q.client.ticket; t != nil {
		t.request = w.Hold(nil, q.message(r, p))
	}
}

// ownFields are header fields that are not sent to the authentication service: they describe the body, or make the response partial or
// conditional.
var ownFields = []string{"content-length", "expect", "range", "if-range", "if-match", "if-none-match", "if-modified-since", "if-unmodified-since"}

// clientFields makes authentication services receive the client's address, regardless of the settings of their pool.
var clientFields = &config.Pool{ForwardedFor: true}

// message returns the request header for the service. It is valid until the next message.
func (q *authRequest) message(r *http1.Request, p *config.Pool) []byte {
	c := q.of
	trusted := within(c.listener.config().ForwardedFrom, c.from.Addr())
	if !trusted {
		r.OmitForwarded()
	}
	for _, name := range ownFields {
		r.Omit(name)
	}
	r.OmitAlike("x-forwarded-method")
	r.OmitAlike("x-forwarded-uri")
	for _, name := range append([]string{"x-original-url", "x-original-uri", "x-original-method"}, c.listener.site.identity.ofListener[c.listener.index]...) {
		r.OmitAlike(name)
	}
	var changes headerChanges
	changes.set(0, c, c.listener.config().RequestHeaders)
	b := c.w.scratch[:0]
	if p.SendProxy > 0 && p.TLS == nil {
		b = c.appendProxy(b, p)
	}
	b = append(append(append(b, "GET "...), q.by.URI...), " HTTP/1.1\r\n"...)
	b = r.AppendFields(b)
	if !r.HasHost() {
		b = append(c.listener.Address.AppendTo(append(b, "Host: "...)), "\r\n"...)
	}
	b = c.appendClientFields(b, r, clientFields, trusted, 0)
	b = append(append(append(b, "X-Forwarded-Method: "...), r.Method...), "\r\nX-Forwarded-Uri: "...)
	b = c.w.query.AppendPart(b, &config.Part{Of: config.OfPath})
	b = c.w.query.AppendPart(b, &config.Part{Of: config.OfQuery})
	b = append(b, "\r\n"...)
	for line := range bytes.Lines(changes.lines[0]) {
		if name, _, _ := bytes.Cut(line, []byte{':'}); c.listener.site.identity.ofListener[c.listener.index].contains(name) {
			b = append(b, line...)
		}
	}
	b = append(b, "\r\n"...)
	c.w.scratch = b[:0]
	return b
}

// Send implements [loop.Transport].
func (q *authRequest) Send(b []byte) {
	if q.over || q.status != 0 {
		return
	}
	if len(q.response)+len(b) > maxAuthResponse {
		q.invalid("the response of the authentication service exceeds 1 MiB")
		q.client.w.FlushLater(q)
		return
	}
	q.response = append(q.response, b...)
}

// Resumed implements [loop.Transport].
func (q *authRequest) Resumed() {}

// Finish implements [loop.Transport]. The client's request continues after the handler of the response has returned.
func (q *authRequest) Finish(reset bool) {
	if q.over {
		return
	}
	if q.over = true; reset && q.status == 0 {
		q.invalid(incomplete)
	}
	q.client.w.FlushLater(q)
}

const incomplete = "the response of the authentication service is incomplete"

func (q *authRequest) invalid(why string) {
	q.status, q.why, q.reason = http.StatusBadGateway, stats.AuthFailed, why
}

// fail implements [subrequest].
func (q *authRequest) fail(status int, _ stats.Reason, reason string) {
	q.status, q.why, q.reason = status, stats.AuthFailed, "authentication service: "+reason
	q.client.done()
}

// Flush implements [loop.Flusher].
func (q *authRequest) Flush() {
	if !q.over { // the response was too large
		q.over = true
		q.client.Lose(errLargeResponse)
	}
	q.admission.resume(q.of)
}

// cancel cancels the request.
func (q *authRequest) cancel() {
	if !q.over {
		q.over = true
		q.client.Lose(errCancelled)
	}
}

var errLargeResponse = errors.New("response too large")

// evaluate reports whether the authentication service allows the request. If not, the response is sent to the client.
func (q *authRequest) evaluate(request *http1.Request) bool {
	c := q.of
	defer func() { q.response = nil }() // the connection may be idle for a long time
	var r http1.Response
	if q.status == 0 {
		if err := r.Parse(q.response, false); err != nil || r.Framing == http1.Sized && int64(len(q.response)-r.Size) != r.Length {
			q.invalid(incomplete)
		}
	}
	if q.status != 0 {
		c.answer(q.status, q.why, q.reason)
		return false
	}
	if r.Status >= 200 && r.Status < 300 {
		q.admission.fields = nil
		for _, f := range q.by.Copy {
			q.admission.fields = appendCopies(q.admission.fields, &r.Head, f.From, f.To)
		}
		if q.by.Cookies {
			c.changes.add(appendCopies(nil, &r.Head, "Set-Cookie", "Set-Cookie"))
		}
		for _, name := range []string{"Remote-User", "X-Auth-Request-User", "X-Authentik-Username"} {
			if user, ok := r.Field(name, 0); ok {
				c.record.user = string(user)
			}
		}
		return true
	}
	status := r.Status
	if c.grpc && status < 400 { // a redirect to a login form
		status = http.StatusUnauthorized
	}
	if status == http.StatusUnauthorized && q.by.SignIn != "" && !c.grpc {
		c.w.counts.Refuse(stats.Unauthorized)
		to := strings.ReplaceAll(q.by.SignIn, "{url}", url.QueryEscape(c.requested(request)))
		c.reply(http.StatusFound, appendCopies(nil, &r.Head, "Set-Cookie", "Set-Cookie"), []byte(to), "", "")
		return false
	}
	for _, name := range []string{"content-length", "date", "trailer"} {
		r.Omit(name)
	}
	c.w.counts.Refuse(stats.Unauthorized)
	c.reply(status, r.AppendFields(nil), nil, "", string(q.response[r.Size:]))
	return false
}

// requested returns the URL that the client has requested, as far as trusted proxies report it.
func (c *client) requested(r *http1.Request) string {
	scheme := c.scheme()
	if within(c.listener.config().ForwardedFrom, c.from.Addr()) {
		if v, ok := r.Field("X-Forwarded-Proto", 0); ok && string(v) == "https" {
			scheme = "https"
		}
	}
	b := append(append([]byte(scheme), "://"...), r.Host...)
	b = c.w.query.AppendPart(b, &config.Part{Of: config.OfPath})
	return string(c.w.query.AppendPart(b, &config.Part{Of: config.OfQuery}))
}

// appendCopies appends all fields with the name from under the name to.
func appendCopies(b []byte, h *http1.Head, from, to string) []byte {
	for i := 0; ; i++ {
		v, ok := h.Field(from, i)
		if !ok {
			return b
		}
		b = append(append(append(append(b, to...), ": "...), v...), "\r\n"...)
	}
}

// omit removes header fields that only the authentication service may set from the client's request.
func (a *admission) omit(h *http1.Head) {
	if a.auth == nil {
		return
	}
	for _, f := range a.auth.by.Copy {
		h.OmitAlike(f.To)
	}
}
