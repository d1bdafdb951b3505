package proxy

import (
	"bytes"
	"cmp"
	"math"
	"net/http"
	"net/url"
	"strings"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// maxAuthResponse is the size limit for responses of authentication services, including the header.
const maxAuthResponse = 1 << 20

// authRequest is the round trip to an authentication service. It collects the response, and then resumes its step.
type authRequest struct {
	trip       roundTrip
	record     record
	suspension *suspension

	status int
	header []byte // packed
	body   []byte
}

// askAuthService is the step that has an authentication service approve the request.
func (x *exchange) askAuthService() verdict {
	f := setting(x, func(p *distconf.Policy) *distconf.ForwardAuth { return p.ForwardAuth })
	if f == nil || f.Pool < 0 {
		return proceed
	}
	switch result := x.result.(type) {
	case *authRequest:
		return x.applyAuthResponse(f, result)
	case *refusal:
		return x.refuse(result.status, result.why, result.text)
	}
	w, q := x.client.w, &authRequest{suspension: x.newSuspension(), record: x.client.w.newRecord(x.site)}
	q.trip.endsAtLength, q.suspension.trip = true, &q.trip
	q.trip.prepare(x, f.Pool, q, &q.record)
	q.trip.start(x.requestForAuthService(f))
	return x.wait(q.suspension, func() { q.trip.close(w, message.Cancel) })
}

var (
	// withheldFromAuth are fields of the client that the service does not get: they describe the body, make the response partial or
	// conditional, or name another request to approve.
	withheldFromAuth = fieldNames{
		"content-length", "expect", "range", "if-range", "if-match", "if-none-match", "if-modified-since", "if-unmodified-since",
		"x-forwarded-method", "x-forwarded-uri", "x-original-url", "x-original-uri", "x-original-method", "x-original-host",
		"x-rewrite-url",
	}
	// unchangedForAuth are fields that header rules do not change for the service. It decides by them, and the rules describe what the
	// real server needs.
	unchangedForAuth = fieldNames{
		"authorization", "cookie", "host",
		"x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-forwarded-port", "x-forwarded-method", "x-forwarded-uri",
	}
)

// requestForAuthService returns the request for the service. It is valid until the worker builds the next message.
func (x *exchange) requestForAuthService(f *distconf.ForwardAuth) *message.Request {
	w, r := x.client.w, &x.client.w.outgoing
	r.CopyFrom(x.request)
	r.Method, r.Target = message.Bytes(http.MethodGet), message.Bytes(f.URI)
	r.Length, r.Body, r.Upgrade = message.Unknown, false, false
	changes, lines := x.requestChanges(w.added[:0])
	r.RemoveFunc(func(f *message.Field) bool {
		return withheldFromAuth.contains(f.Name) || changes.removesFromRequest(f) && !unchangedForAuth.contains(f.Name)
	})
	begin := len(lines)
	for line := range bytes.Lines(changes.appendAdded(nil, 0)) {
		if !unchangedForAuth.contains(nameOfLine(line)) {
			lines = append(lines, line...)
		}
	}
	lines = x.appendMissingHost(lines)
	lines = x.appendForwardedFields(lines, r, 0)
	lines = message.AppendLine(lines, "X-Forwarded-Method", x.request.Method)
	lines = append(x.appendPathAndQuery(append(lines, "X-Forwarded-Uri: "...)), "\r\n"...)
	w.added = lines
	r.AddLines(lines[begin:])
	return r
}

func (x *exchange) appendPathAndQuery(b []byte) []byte {
	q := &x.client.w.query
	return q.AppendPart(q.AppendPart(b, &distconf.Part{Of: distconf.OfPath}), &distconf.Part{Of: distconf.OfQuery})
}

// responseHeader implements [requester].
func (q *authRequest) responseHeader(r *message.Response) {
	if r.Status >= 200 {
		q.status, q.header = r.Status, r.Pack(nil)
		q.responseBody(message.Part{End: !r.Body})
	}
}

// responseBody implements [requester].
func (q *authRequest) responseBody(p message.Part) {
	w := q.trip.client.w
	q.body = append(q.body, p.Data...)
	switch {
	case len(q.header)+len(q.body) > maxAuthResponse:
		q.trip.close(w, message.Cancel)
		const text = "the response of the authentication service exceeds 1 MiB"
		q.suspension.resume(w, &refusal{http.StatusBadGateway, stats.AuthFailed, text})
	case p.End:
		q.record.status = int16(q.status)
		w.answered(&q.record)
		q.suspension.resume(w, q)
	}
}

// roundTripFailed implements [requester].
func (q *authRequest) roundTripFailed(f failure) {
	r := &refusal{f.refusal().status, stats.AuthFailed, "authentication service: " + f.refusal().text}
	if q.status != 0 {
		r.status, r.text = http.StatusBadGateway, "the response of the authentication service is incomplete"
	}
	q.suspension.resume(q.trip.client.w, r)
}

func (q *authRequest) responseRoom() int       { return math.MaxInt }
func (q *authRequest) requestDrained()         {}
func (q *authRequest) clientBacklog() progress { return progress{} }

// applyAuthResponse continues an approved request, and otherwise sends the response of the service to the client.
func (x *exchange) applyAuthResponse(f *distconf.ForwardAuth, q *authRequest) verdict {
	var h message.Header
	h.Unpack(q.header)
	if q.status < 300 {
		x.adoptIdentity(f, &h)
		return proceed
	}
	if q.status < 500 && x.refuseFor(x.countDenial()) == stop {
		return stop
	}
	x.client.w.counts.Refuse(stats.Unauthorized)
	r := ownResponse{status: q.status, content: string(q.body)}
	if x.grpc && r.status < 400 { // a redirect to a login form
		r.status = http.StatusUnauthorized
	}
	if r.status == http.StatusUnauthorized && f.SignIn != "" && !x.grpc {
		to := strings.ReplaceAll(f.SignIn, "{url}", url.QueryEscape(x.requestedURL()))
		to = strings.ReplaceAll(to, "{uri}", url.QueryEscape(string(x.appendPathAndQuery(nil))))
		x.reply(&ownResponse{status: http.StatusFound, location: []byte(to), fields: appendCopies(nil, &h, "Set-Cookie", "Set-Cookie")})
		return stop
	}
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Forwarded() && !f.Is("content-length") && !f.Is("date") && !f.Is("trailer") {
			r.fields = message.AppendLine(r.fields, f.Name, f.Value)
		}
	}
	x.reply(&r)
	return stop
}

// adoptIdentity adds the fields of an approving response to the request, where all later readers see them.
func (x *exchange) adoptIdentity(f *distconf.ForwardAuth, h *message.Header) {
	var lines []byte
	for _, c := range f.Copy {
		x.request.RemoveFunc(func(f *message.Field) bool { return message.Alike(f.Name, c.To) && !f.Is("content-length") })
		lines = appendCopies(lines, h, c.From, c.To)
	}
	x.request.AddLines(lines)
	for _, name := range [...]string{"Remote-User", "X-Auth-Request-User", "X-Authentik-Username"} {
		if user, ok := h.Field(name, 0); ok {
			x.record.user = string(user)
		}
	}
	x.user = cmp.Or(x.user, x.record.user)
	x.expandResponseRules()
	if f.Cookies {
		x.changes.add(appendCopies(nil, h, "Set-Cookie", "Set-Cookie"))
	}
}

// requestedURL returns the URL that the client has requested, as far as trusted proxies report it.
func (x *exchange) requestedURL() string {
	return string(x.appendPathAndQuery(append([]byte(x.publicScheme()), x.requestedHost()...)))
}

// appendCopies appends all fields with the name from as lines with the name to.
func appendCopies(b []byte, h *message.Header, from, to string) []byte {
	for i := range h.Fields {
		if h.Fields[i].Is(from) {
			b = message.AppendLine(b, to, h.Fields[i].Value)
		}
	}
	return b
}
