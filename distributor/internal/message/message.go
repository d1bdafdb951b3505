// Package message has HTTP messages in a form that does not depend on the protocol version: a header, the parts of a body, trailers, and
// the reason for a reset. Packages http1 and http2 convert them from and to their wire formats.
//
// Messages refer to the memory of their source, such as the read buffer of an event loop, and are only valid during the call that receives
// them. [Request.Pack] copies a request that must wait.
package message

import "unsafe"

// Lengths of bodies that have no Content-Length.
const (
	Unknown    = -1
	UntilClose = -2 // the sender marks the end by closing its connection; only for responses
)

// Request is the header of a request.
type Request struct {
	Header
	Method []byte
	Target []byte // as received; the router validates it
	Host   []byte // as the client sent it, in the Host field or as :authority

	Length  int64 // value of Content-Length, or Unknown
	Body    bool  // parts follow, even if they are empty
	Upgrade bool  // the client asks for the protocol in the Upgrade field
}

// Safe reports whether the method only reads, so that the request may be repeated (RFC 9110, section 9.2.1).
func (r *Request) Safe() bool {
	switch string(r.Method) {
	case "GET", "HEAD", "OPTIONS", "TRACE":
		return true
	}
	return false
}

// CopyFrom makes r equal to other. The two share their bytes, but not their lists of fields.
func (r *Request) CopyFrom(other *Request) {
	fields := append(r.Fields[:0], other.Fields...)
	*r = *other
	r.Fields = fields
}

// Response is the header of a response. Any number of interim responses, with a status below 200, precede the final one.
type Response struct {
	Header
	Status int
	Line   []byte // status and reason phrase as an HTTP/1 server sent them, such as " 200 OK"; empty for other sources

	Length  int64 // value of Content-Length, Unknown or UntilClose
	Body    bool  // parts follow, even if they are empty
	Upgrade bool  // the server has switched to the protocol in the Upgrade field
}

// Part is a part of a body.
type Part struct {
	Data []byte
	// Following is the number of further bytes that the sender has announced as one chunk with Data. It preserves the boundaries of chunks.
	Following int64
	// Spliced is the number of bytes that the kernel has moved from one socket to the other, instead of Data.
	Spliced int64
	// End marks the last part. Only that one can have Trailers, which are nil if there are none.
	End      bool
	Trailers *Header
}

// ResetCode is the reason why a message ends early. The values are the codes of HTTP/2 (RFC 9113, section 7); unknown ones are passed on
// unchanged. HTTP/1 cannot express them.
type ResetCode uint32

// Codes that the distributor uses or interprets.
const (
	NoError       ResetCode = 0x0
	ProtocolError ResetCode = 0x1
	InternalError ResetCode = 0x2
	Refused       ResetCode = 0x7
	Cancel        ResetCode = 0x8
	Overload      ResetCode = 0xb // ENHANCE_YOUR_CALM
	Insecure      ResetCode = 0xc // INADEQUATE_SECURITY
)

// Bytes returns s as part of a message, without copying it. No code modifies the bytes of a message.
func Bytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
