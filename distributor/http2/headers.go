package http2

import (
	"encoding/binary"
	"strconv"
	"strings"

	"golang.org/x/net/http2/hpack"

	"github.com/drover-lb/drover/distributor/internal/message"
)

// block is a header block that is being received, in a HEADERS frame and any number of CONTINUATION frames.
type block struct {
	id     uint32 // 0: no block is being received
	stream *Stream
	end    bool
	code   ErrCode // the stream is reset with this code after the block, which must be decoded in any case
	fields []hpack.HeaderField
	size   int  // of the header list
	raw    int  // bytes of the block
	late   bool // it was in flight when we reset its stream

	frames  int
	encoded []byte // the fragments so far, if there are several
}

// blockEnds reports whether b has the remaining frames of a header block, or enough of them to reject it. Until then, the block stays in
// the buffer of the caller, who limits the memory of all connections.
func blockEnds(b []byte, id uint32) bool {
	for frames, total := 0, 0; frames < maxFragments && total <= maxBlock; frames++ {
		if len(b) < 9 {
			return false
		}
		size := int(b[0])<<16 | int(b[1])<<8 | int(b[2])
		switch {
		case b[3] != frameContinuation || binary.BigEndian.Uint32(b[5:])&(1<<31-1) != id || size > maxFrame:
			return true
		case len(b) < 9+size:
			return false
		case b[4]&flagEndHeaders != 0:
			return true
		}
		b, total = b[9+size:], total+9+size
	}
	return true
}

// BeginsHeader reports whether b, for which [Conn.Next] needs more bytes, is an incomplete header block.
func (c *Conn) BeginsHeader(b []byte) bool { return c.ready && len(b) > 3 && b[3] == frameHeaders }

func (c *Conn) headers(flags byte, id uint32, b []byte) (Event, error) {
	if id == 0 {
		return Event{}, &Error{ProtocolError, "HEADERS without a stream"}
	}
	padding := 0
	if flags&flagPadded != 0 {
		if len(b) == 0 {
			return Event{}, &Error{FrameSizeError, "a padded frame is empty"}
		}
		padding, b = int(b[0]), b[1:]
	}
	own := false
	if flags&flagPriority != 0 {
		if len(b) < 5 {
			return Event{}, &Error{FrameSizeError, "HEADERS is shorter than its priority"}
		}
		own, b = binary.BigEndian.Uint32(b)&(1<<31-1) == id, b[5:]
	}
	if padding > len(b) {
		return Event{}, &Error{ProtocolError, "the padding is longer than its frame"}
	}
	c.block = block{id: id, end: flags&flagEndStream != 0, fields: c.block.fields[:0]}
	if id <= c.last {
		c.block.stream = c.streams[id]
	}
	if c.block.stream == nil {
		if err := c.checkNewStream(id); err != nil {
			return Event{}, err
		}
	} else if c.block.stream.remoteEnded {
		c.block.code = StreamClosed
	}
	if own {
		c.block.code = ProtocolError
	}
	return c.fragment(flags, b[:len(b)-padding])
}

// checkNewStream checks the ID of a HEADERS frame whose stream is not open.
func (c *Conn) checkNewStream(id uint32) error {
	switch {
	case c.client && c.idle(id):
		return &Error{ProtocolError, "a response without a request"}
	case c.client: // the request was cancelled
	case id%2 == 0:
		return &Error{ProtocolError, "a client opened a stream with an even ID"}
	case c.abandoned.contains(id):
		c.block.late = true
	case id <= c.last && c.recentlyClosed(id):
		return &Error{StreamClosed, "HEADERS for a stream that has ended"}
	case id <= c.last:
		return &Error{ProtocolError, "the ID of a new stream is lower than the ID of an older stream"}
	default:
		c.last = id
		if len(c.streams) >= MaxStreams {
			c.block.code = RefusedStream
		}
	}
	return nil
}

// fragment handles a part of a header block. The decoder gets the block as a whole, because it would keep its own buffer forever.
func (c *Conn) fragment(flags byte, b []byte) (Event, error) {
	if c.block.raw += len(b) + 9; c.block.raw > maxBlock {
		return Event{}, &Error{EnhanceYourCalm, "a header block is larger than 256 KiB"}
	}
	if c.block.frames++; c.block.frames > maxFragments {
		return Event{}, &Error{EnhanceYourCalm, "a header block has more than 1,000 frames"}
	}
	if flags&flagEndHeaders == 0 {
		c.block.encoded = append(c.block.encoded, b...)
		return Event{}, c.countOverhead()
	}
	joined := c.block.encoded != nil
	if joined {
		b, c.block.encoded = append(c.block.encoded, b...), nil
	}
	if _, err := c.dec.Write(b); err != nil {
		return Event{}, &Error{CompressionError, err.Error()}
	}
	if err := c.dec.Close(); err != nil {
		return Event{}, &Error{CompressionError, err.Error()}
	}
	if joined {
		c.releaseInput()
	}
	return c.finishBlock()
}

// releaseInput makes the decoder drop its reference to the last block. It decodes another one, which does not change the table.
func (c *Conn) releaseInput() {
	c.dec.SetEmitEnabled(false)
	_, _ = c.dec.Write([]byte{0x82})
	_ = c.dec.Close()
	c.dec.SetEmitEnabled(true)
}

// emit receives a field from the decoder.
func (c *Conn) emit(f hpack.HeaderField) {
	if c.block.size += int(f.Size()); c.block.size <= MaxHeaderList {
		c.block.fields = append(c.block.fields, f)
	}
}

// finishBlock returns the event of a complete header block.
func (c *Conn) finishBlock() (Event, error) {
	k := &c.block
	id, s := k.id, k.stream
	k.id, k.stream = 0, nil
	e := Event{Kind: Headers, Stream: s, Fields: k.fields, End: k.end, TooLarge: k.size > MaxHeaderList}
	if k.size > maxKept {
		k.fields = nil
	}
	e, err := c.blockEvent(id, s, e)
	if s == nil && e.Stream == nil && !c.client && !k.late && !k.end { // the request was rejected or ignored, but its body follows
		c.abandoned.add(id, initialWindow)
	}
	return e, err
}

func (c *Conn) blockEvent(id uint32, s *Stream, e Event) (Event, error) {
	switch k := &c.block; {
	case s == nil && (c.client || k.late || id > c.limit):
		return Event{}, c.countOverhead() // the request was cancelled, or came after GOAWAY
	case k.code != NoError:
		return c.resetByID(id, k.code)
	case s == nil:
		return c.request(id, e)
	case s.headerReceived:
		return c.trailers(s, e)
	}
	return c.response(s, e)
}

func (c *Conn) request(id uint32, e Event) (Event, error) {
	length, ok := int64(-1), true
	if !e.TooLarge {
		length, ok = checkRequest(e.Fields)
	}
	if !ok || e.End && length > 0 {
		c.reset(id, ProtocolError)
		return Event{Kind: Malformed, Code: ProtocolError}, c.countOverhead()
	}
	s := c.open(id, nil)
	s.headerReceived, s.length, e.Stream = true, length, s
	if e.End {
		c.peerEnded(s)
	}
	return e, nil
}

func (c *Conn) trailers(s *Stream, e Event) (Event, error) {
	e.Kind = Trailers
	if !e.End || s.length > 0 || !checkFields(e.Fields) {
		return c.streamError(s, ProtocolError), nil
	}
	c.peerEnded(s)
	return e, nil
}

func (c *Conn) response(s *Stream, e Event) (Event, error) {
	if !e.TooLarge {
		var ok bool
		var length int64
		if e.Status, length, ok = checkResponse(e.Fields); !ok || e.Status < 200 && e.End {
			return c.streamError(s, ProtocolError), nil
		}
		if e.Status < 200 {
			return e, c.countOverhead()
		}
		bodiless := s.head || e.Status == 204 || e.Status == 304
		if s.headerReceived = true; !bodiless {
			s.length = length
		}
		if e.End && length > 0 && !bodiless {
			return c.streamError(s, ProtocolError), nil
		}
	}
	if e.End {
		c.peerEnded(s)
	}
	return e, nil
}

// checkRequest reports whether the fields form a valid request (RFC 9113, 8.3.1), and returns its Content-Length, or -1.
func checkRequest(fields []hpack.HeaderField) (length int64, ok bool) {
	var method, scheme, path, authority string
	for i := range fields {
		f := &fields[i]
		if !f.IsPseudo() {
			length, ok = lengthOf(fields[i:])
			if !ok || !checkFields(fields[i:]) {
				return 0, false
			}
			break
		}
		length = -1
		var to *string
		switch f.Name {
		case ":method":
			to = &method
		case ":scheme":
			to = &scheme
		case ":path":
			to = &path
		case ":authority":
			to = &authority
		default:
			return 0, false
		}
		if *to != "" || f.Value == "" || !validValue(f.Value) {
			return 0, false
		}
		*to = f.Value
	}
	if method == "CONNECT" {
		return length, scheme == "" && path == "" && authority != ""
	}
	return length, method != "" && scheme != "" && (strings.HasPrefix(path, "/") || path == "*")
}

// checkResponse reports whether the fields form a valid response, and returns its status and its Content-Length, or -1.
func checkResponse(fields []hpack.HeaderField) (status int, length int64, ok bool) {
	if len(fields) == 0 || fields[0].Name != ":status" || len(fields[0].Value) != 3 {
		return 0, 0, false
	}
	status, err := strconv.Atoi(fields[0].Value)
	if err != nil || status < 100 || status == 101 || !checkFields(fields[1:]) {
		return 0, 0, false
	}
	length, ok = lengthOf(fields[1:])
	return status, length, ok
}

func lengthOf(fields []hpack.HeaderField) (int64, bool) {
	length := int64(-1)
	for i := range fields {
		if fields[i].Name == "content-length" {
			n, err := strconv.ParseUint(fields[i].Value, 10, 62)
			if err != nil || length >= 0 {
				return 0, false
			}
			length = int64(n)
		}
	}
	return length, true
}

// checkFields reports whether the regular fields are valid (RFC 9113, 8.2).
func checkFields(fields []hpack.HeaderField) bool {
	for i := range fields {
		f := &fields[i]
		if !validName(f.Name) || !validValue(f.Value) {
			return false
		}
		switch f.Name {
		case "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade":
			return false
		case "te":
			if !strings.EqualFold(f.Value, "trailers") {
				return false
			}
		}
	}
	return true
}

// lowerToken marks the bytes that a field name may contain.
var lowerToken = func() (t [256]bool) {
	for c := range t {
		t[c] = c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c > ' ' && c < 0x7f && strings.IndexByte("!#$%&'*+-.^_`|~", byte(c)) >= 0
	}
	return t
}()

func validName(s string) bool {
	for i := range len(s) {
		if !lowerToken[s[i]] {
			return false
		}
	}
	return len(s) > 0
}

func validValue(s string) bool {
	// Skip eight bytes at once while none is below 0x20, for which the subtraction sets the top bit.
	const ones = 0x0101010101010101
	for b := message.Bytes(s); len(b) >= 8; b, s = b[8:], s[8:] {
		if x := binary.LittleEndian.Uint64(b); (x-0x20*ones)&^x&(0x80*ones) != 0 {
			break
		}
	}
	for i := range len(s) {
		if c := s[i]; c < ' ' && (c == '\r' || c == '\n' || c == 0) {
			return false
		}
	}
	return true
}

// Field adds a field to the header block that SendHeaders sends next. The name must be in lower case.
func (c *Conn) Field(name, value string) { c.enc.add(nameOfLower(name), value) }

// SendHeaders sends the added fields as a header or as trailers. If end is set, it also ends our side of the stream.
func (c *Conn) SendHeaders(s *Stream, end bool) {
	if s.localEnded {
		c.enc.discard()
		return
	}
	b := c.enc.block
	c.enc.block = b[:0]
	if len(b) > maxKept {
		c.enc.block = nil
	}
	kind, flags := byte(frameHeaders), byte(0)
	if end {
		flags = flagEndStream
	}
	for {
		n := min(len(b), maxFrame)
		if n == len(b) {
			flags |= flagEndHeaders
		}
		c.Out = append(appendFrame(c.Out, n, kind, flags, s.ID), b[:n]...)
		if b = b[n:]; len(b) == 0 {
			break
		}
		kind, flags = frameContinuation, 0
	}
	if end {
		c.discountOverhead()
		c.localEnded(s)
	}
}
