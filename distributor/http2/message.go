package http2

import (
	"net/http"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/net/http2/hpack"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/internal/message"
)

// errLargeHeader is for a header or trailers above [MaxHeaderList].
var errLargeHeader = &http1.Error{Status: http.StatusRequestHeaderFieldsTooLarge, Reason: "the header exceeds 64 KiB"}

// Request sets r to the request of a Headers event, and applies the rules of HTTP/1.1 to it. A Cookie field that the client has split is
// joined in *space (RFC 9113, 8.2.3).
func (e *Event) Request(r *message.Request, space *[]byte) *http1.Error {
	if e.TooLarge {
		return errLargeHeader
	}
	*r = message.Request{Header: message.Header{Fields: r.Fields[:0]}, Length: message.Unknown, Body: !e.End}
	cookie := -1 // index in r.Fields
	*space = (*space)[:0]
	for i := range e.Fields {
		f := &e.Fields[i]
		value := message.Bytes(f.Value)
		switch f.Name {
		case ":method":
			r.Method = value
		case ":path":
			r.Target = value
		case ":scheme":
		case ":authority":
			r.Host = message.TrimSpace(value)
			r.Add(message.Bytes("Host"), r.Host, 0)
		case "host":
			if !strings.EqualFold(f.Value, text(r.Host)) || r.Host == nil { // a second one is an error (RFC 9113, 8.3.1)
				r.Host = addField(&r.Header, f).Value
			}
		case "content-length":
			r.Length, _ = strconv.ParseInt(f.Value, 10, 64) // validated on arrival
			addField(&r.Header, f)
		case "cookie":
			if cookie >= 0 {
				joinCookie(&r.Fields[cookie], f, space)
				continue
			}
			cookie = len(r.Fields)
			addField(&r.Header, f)
		default:
			addField(&r.Header, f)
		}
	}
	if e.End && r.Length < 0 && expectsBody(r.Method) { // some servers respond with 411 otherwise
		r.Length = 0
		r.Add(message.Bytes("Content-Length"), message.Bytes("0"), 0)
	}
	return http1.CheckRequest(r)
}

func expectsBody(method []byte) bool {
	return string(method) == "POST" || string(method) == "PUT" || string(method) == "PATCH"
}

func joinCookie(to *message.Field, f *hpack.HeaderField, space *[]byte) {
	if len(*space) == 0 {
		*space = append(*space, to.Value...)
	}
	*space = append(append(*space, "; "...), f.Value...)
	to.Value = message.TrimSpace(*space)
	if f.Sensitive {
		to.Flags |= message.Sensitive
	}
}

func addField(h *message.Header, f *hpack.HeaderField) *message.Field {
	var flags message.Flags
	if f.Sensitive {
		flags = message.Sensitive
	}
	if f.Name == "te" {
		flags |= message.Hop
	}
	h.Add(message.Bytes(f.Name), message.TrimSpace(message.Bytes(f.Value)), flags)
	return &h.Fields[len(h.Fields)-1]
}

// Response sets r to the response of a Headers event, and applies the rules of HTTP/1.1 to it. If lenient is true, values may contain
// control characters other than those that end a line.
func (e *Event) Response(r *message.Response, lenient bool) *http1.Error {
	if e.TooLarge {
		return errLargeHeader
	}
	*r = message.Response{Header: message.Header{Fields: r.Fields[:0]}, Status: e.Status, Length: message.Unknown}
	r.Body = !e.End && e.Status >= 200
	for i := 1; i < len(e.Fields); i++ { // after :status
		f := &e.Fields[i]
		if f.Name == "content-length" {
			r.Length, _ = strconv.ParseInt(f.Value, 10, 64) // validated on arrival
		}
		added := addField(&r.Header, f)
		if lenient {
			added.Value = message.TrimSpace(http1.Clean(added.Value))
		}
	}
	return http1.CheckFields(&r.Header)
}

// Part returns the part of the body that a Data or Trailers event contains. Its trailers are stored in space.
func (e *Event) Part(space *message.Header) (message.Part, *http1.Error) {
	p := message.Part{Data: e.Data, End: e.End}
	if e.TooLarge {
		return p, errLargeHeader
	}
	if len(e.Fields) == 0 {
		return p, nil
	}
	space.Fields = space.Fields[:0]
	for i := range e.Fields {
		addField(space, &e.Fields[i])
	}
	p.Trailers = space
	return p, http1.CheckTrailers(space)
}

// WriteRequest sends the header of a request. Its Host field becomes :authority.
func (c *Conn) WriteRequest(s *Stream, r *message.Request, scheme string) {
	s.head = string(r.Method) == "HEAD"
	c.Field(":method", text(r.Method))
	c.Field(":scheme", scheme)
	if host := r.Get("host"); len(host) > 0 {
		c.Field(":authority", text(host))
	}
	c.Field(":path", pathOf(r.Target))
	for i := range r.Fields {
		if f := &r.Fields[i]; !f.Is("host") {
			c.writeField(f)
		}
	}
	c.Field("te", "trailers") // trailers are forwarded, and gRPC servers require this field
	c.SendHeaders(s, !r.Body)
}

// RequestSize returns an upper limit for the size of the header list that WriteRequest sends (RFC 9113, 6.5.2), and for its largest field.
func RequestSize(r *message.Request) (total, largest int) {
	const fixed = 4*32 + len(":method:schemehttps:pathtetrailers:authority") - len("host")
	total, largest = r.Size()
	return total + fixed + len(r.Method) + len(r.Target), max(largest, len(r.Target))
}

// WriteResponse sends the header of a final or an interim response.
func (c *Conn) WriteResponse(s *Stream, r *message.Response) {
	c.enc.add(statusName, status(r.Status))
	for i := range r.Fields {
		c.writeField(&r.Fields[i])
	}
	c.SendHeaders(s, r.Status >= 200 && !r.Body)
}

// WriteTrailers sends trailers, which end our side of the stream.
func (c *Conn) WriteTrailers(s *Stream, h *message.Header) {
	for i := range h.Fields {
		c.writeField(&h.Fields[i])
	}
	c.SendHeaders(s, true)
}

func (c *Conn) writeField(f *message.Field) {
	switch {
	case !f.Forwarded():
	case f.Flags&message.Sensitive != 0:
		n := nameOf(f.Name)
		n.neverIndexed = true
		c.enc.add(n, text(f.Value))
	default:
		c.enc.addHTTP1(f.Name, f.Value)
	}
}

// pathOf returns the path and query of a request target, which may be in absolute form (RFC 9112, 3.2.2). The result is only valid until
// target changes.
func pathOf(target []byte) string {
	if target[0] == '/' || len(target) == 1 {
		return text(target)
	}
	_, rest, _ := strings.Cut(text(target), "://")
	i := strings.IndexAny(rest, "/?")
	switch {
	case i < 0:
		return "/"
	case rest[i] == '?':
		return "/" + rest[i:]
	}
	return rest[i:]
}

var statusName = nameOfLower(":status")

func status(n int) string {
	switch n {
	case 200:
		return "200"
	case 304:
		return "304"
	}
	return strconv.Itoa(n)
}

// text returns b as a string without copying it. The string is only valid until b changes.
func text(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
