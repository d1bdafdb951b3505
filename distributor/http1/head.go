// Package http1 parses HTTP/1.1 messages for a proxy (RFC 9112, RFC 9110): strictly, incrementally and without allocating. It rejects
// ambiguous messages, which different parsers could interpret differently, instead of guessing.
package http1

import (
	"bytes"
	"errors"
)

// Limits of the header section, including the first line.
const (
	MaxHead       = 64 << 10 // bytes
	MaxFields     = 256
	maxNominated  = 32 // options in Connection, except common ones
	maxSizeDigits = 18 // digits in Content-Length, including leading zeros
)

// ErrIncomplete means that the data is valid so far, but more is needed.
var ErrIncomplete = errors.New("incomplete message")

// Error is why a message was rejected. Status is the status code of the response to an invalid request: 400 or 431.
type Error struct {
	Status int
	Reason string
}

func (e *Error) Error() string { return e.Reason }

func refuse(reason string) *Error { return &Error{Status: 400, Reason: reason} }

// Parse errors. They are allocated once, so that invalid requests cost no memory.
var (
	errLine          = refuse("a line does not end with CR LF")
	errMethod        = refuse("the method is not a token")
	errConnect       = refuse("CONNECT is only supported by forward proxies")
	errTargetByte    = refuse("the request target contains a byte that must be percent-encoded")
	errVersion       = refuse("the version is neither HTTP/1.1 nor HTTP/1.0")
	errStatus        = refuse("the status is not a number from 100 to 999")
	errFieldName     = refuse("a field name is not a token, or is not immediately followed by a colon")
	errUnderscore    = refuse("a field name is Content_Length or Transfer_Encoding, in which some servers replace the underscore with a hyphen")
	errFold          = refuse("a field continues on the next line")
	errFieldValue    = refuse("a field value contains a control character")
	errTooLarge      = &Error{Status: 431, Reason: "the header exceeds 64 KiB"}
	errTooMany       = &Error{Status: 431, Reason: "the header has more than 256 fields"}
	errNoHost        = refuse("the Host field is missing")
	errHosts         = refuse("duplicate Host field")
	errLength        = refuse("Content-Length is not a decimal number")
	errLengths       = refuse("duplicate Content-Length field")
	errLengthCoding  = refuse("the message has both Content-Length and Transfer-Encoding")
	errCoding        = refuse("Transfer-Encoding must be chunked")
	errCodingVersion = refuse("Transfer-Encoding in an HTTP/1.0 message")
	errConnection    = refuse("Connection is not a list of tokens")
	errNominated     = refuse("Connection lists an end-to-end field")
	errManyNominated = refuse("Connection lists more than 32 fields")
)

// Field is a field line.
type Field struct {
	Name, Value []byte // Value has no surrounding whitespace
	start, end  int32  // position of the whole line, including CR LF
	kind        kind
	hop         bool // hop-by-hop: only for this connection
}

// Framing is how the length of a body is determined.
type Framing uint8

// Framing of bodies (RFC 9112, section 6.3).
const (
	NoBody     Framing = iota
	Sized              // Length bytes
	Chunked            // up to the last chunk and the trailer section
	UntilClose         // until the connection is closed; only for responses
)

// Head is the common part of request and response headers. Its slices refer to the parsed buffer.
type Head struct {
	Fields    []Field
	Minor     int // minor version
	Framing   Framing
	Length    int64 // body length, if Framing is Sized
	Close     bool  // Connection: close
	KeepAlive bool  // Connection: keep-alive
	Upgrade   bool  // Connection: upgrade, with an Upgrade field
	Size      int   // length of the header in bytes, including the empty line

	raw     []byte
	coded   bool // there is a Transfer-Encoding field
	lengths int
	hosts   int
	host    []byte
}

// kind identifies a field that a proxy must interpret.
type kind uint8

const (
	other kind = iota
	connection
	keepAlive
	proxyConnection
	te
	upgrade
	transferEncoding
	contentLength
	host
	expect
	forwardedFor
)

var kinds = [...]struct {
	name string
	kind kind
	hop  bool
}{
	{"connection", connection, true},
	{"keep-alive", keepAlive, true},
	{"proxy-connection", proxyConnection, true},
	{"te", te, true},
	{"upgrade", upgrade, true},
	{"transfer-encoding", transferEncoding, true},
	{"content-length", contentLength, false},
	{"host", host, false},
	{"expect", expect, false},
}

// byLength maps a name length to the indexes in kinds.
var byLength [32][]int

func init() {
	for i, k := range kinds {
		byLength[len(k.name)] = append(byLength[len(k.name)], i)
	}
}

func kindOf(name []byte) (kind, bool) {
	if len(name) >= len(byLength) {
		return other, false
	}
	for _, i := range byLength[len(name)] {
		if equalFold(name, kinds[i].name) {
			return kinds[i].kind, kinds[i].hop
		}
	}
	return other, false
}

// is compares b with s, ignoring upper and lower case.
func is(b []byte, s string) bool { return len(b) == len(s) && equalFold(b, s) }

// Character classes.
const (
	tokenByte  = 1 << iota // RFC 9110, section 5.6.2
	valueByte              // RFC 9110, section 5.5: field-vchar, SP and HTAB
	targetByte             // allowed in a request target
)

var classes = func() (t [256]uint8) {
	for c := range t {
		switch {
		case c == '\t' || c >= 0x20 && c != 0x7f:
			t[c] |= valueByte
		}
		// RFC 3986 does not allow several of these characters, but browsers send them, and all servers interpret them in the same way.
		// Fragments are rejected: some servers remove them, others treat them as part of the path.
		if c > 0x20 && c < 0x7f && c != '#' {
			t[c] |= targetByte
		}
		if c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c < 0x80 && bytes.IndexByte([]byte("!#$%&'*+-.^_`|~"), byte(c)) >= 0 {
			t[c] |= tokenByte
		}
	}
	return t
}()

// span returns the end of the bytes of a class that start at i.
func span(b []byte, i int, class uint8) int {
	for i < len(b) && classes[b[i]]&class != 0 {
		i++
	}
	return i
}

// lineEnd expects CR LF at i and returns the position after it.
func lineEnd(b []byte, i int, otherwise *Error) (int, error) {
	switch {
	case i >= len(b) || b[i] == '\r' && i+1 == len(b):
		return 0, ErrIncomplete
	case b[i] == '\r' && b[i+1] == '\n':
		return i + 2, nil
	case b[i] == '\r' || b[i] == '\n':
		return 0, errLine
	}
	return 0, otherwise
}

// reset prepares for a new message in b. It reuses the memory of the fields.
func (h *Head) reset(b []byte) {
	fields := h.Fields[:0]
	*h = Head{}
	h.Fields, h.raw = fields, b
}

// fields parses field lines from i up to the empty line.
func (h *Head) fields(b []byte, i int) error {
	for {
		if i >= len(b) {
			return ErrIncomplete
		}
		if b[i] == '\r' || b[i] == '\n' {
			end, err := lineEnd(b, i, errLine)
			h.Size = end
			return err
		}
		name := span(b, i, tokenByte)
		if name == len(b) {
			return ErrIncomplete
		}
		if b[name] != ':' || name == i {
			if b[i] == ' ' || b[i] == '\t' {
				return errFold
			}
			return errFieldName
		}
		value := name + 1
		for value < len(b) && (b[value] == ' ' || b[value] == '\t') {
			value++
		}
		stop := valueSpan(b, value)
		end, err := lineEnd(b, stop, errFieldValue)
		if err != nil {
			return err
		}
		for stop > value && (b[stop-1] == ' ' || b[stop-1] == '\t') {
			stop--
		}
		if len(h.Fields) == MaxFields {
			return errTooMany
		}
		f := h.extend()
		f.Name, f.Value, f.start, f.end = b[i:name], b[value:stop], int32(i), int32(end)
		f.kind, f.hop = kindOf(f.Name)
		if f.kind != other {
			if err := h.known(f); err != nil {
				return err
			}
		} else if underscored(f.Name) {
			return errUnderscore
		}
		i = end
	}
}

// extend appends a field that the caller must set completely. Copying a complete field instead would take a quarter of the parsing time.
func (h *Head) extend() *Field {
	n := len(h.Fields)
	if n == cap(h.Fields) {
		h.Fields = append(h.Fields, Field{})
	}
	h.Fields = h.Fields[:n+1]
	return &h.Fields[n]
}

// underscored reports whether the name equals Content-Length or Transfer-Encoding on servers that map names to CGI variables (RFC 3875,
// section 4.1.18).
func underscored(name []byte) bool {
	switch len(name) {
	case len("content_length"):
		return name[7] == '_' && is(name, "content_length")
	case len("transfer_encoding"):
		return name[8] == '_' && is(name, "transfer_encoding")
	}
	return false
}

// known processes a field that a proxy must interpret.
func (h *Head) known(f *Field) error {
	switch f.kind {
	case contentLength:
		if h.lengths++; h.lengths > 1 {
			return errLengths
		}
		n, ok := decimal(f.Value)
		if !ok {
			return errLength
		}
		h.Length = n
	case transferEncoding:
		if h.coded || !is(f.Value, "chunked") {
			return errCoding
		}
		h.coded = true
	case host:
		if h.hosts++; h.hosts > 1 {
			return errHosts
		}
		h.host = f.Value
	}
	return nil
}

func decimal(b []byte) (int64, bool) {
	if len(b) == 0 || len(b) > maxSizeDigits {
		return 0, false
	}
	var n int64
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	return n, true
}

// framed validates the combination of fields after all of them have been parsed.
func (h *Head) framed() error {
	switch {
	case h.coded && h.lengths > 0:
		return errLengthCoding
	case h.coded && h.Minor == 0:
		return errCodingVersion
	}
	nominated := 0
	upgrades, toHTTP2 := false, false
	for i := range h.Fields {
		switch h.Fields[i].kind {
		case upgrade:
			upgrades = true
			// A connection upgraded to HTTP/2 would bypass all routes.
			for v := h.Fields[i].Value; len(v) >= 3; v = v[1:] {
				toHTTP2 = toHTTP2 || is(v[:3], "h2c")
			}
		case connection:
			if err := h.options(h.Fields[i].Value, &nominated); err != nil {
				return err
			}
		}
	}
	h.Upgrade = h.Upgrade && upgrades && !toHTTP2
	return nil
}

// options parses a Connection field (RFC 9110, section 7.6.1).
func (h *Head) options(list []byte, nominated *int) error {
	if is(list, "keep-alive") { // the most common value
		h.KeepAlive = true
		return nil
	}
	for len(list) > 0 {
		option, rest, _ := bytes.Cut(list, []byte{','})
		list = rest
		option = bytes.Trim(option, " \t")
		switch {
		case len(option) == 0:
			continue // empty elements are allowed (RFC 9110, section 5.6.1.2)
		case span(option, 0, tokenByte) != len(option):
			return errConnection
		case is(option, "close"):
			h.Close = true
			continue
		case is(option, "keep-alive"):
			h.KeepAlive = true
			continue
		case is(option, "upgrade"):
			h.Upgrade = true
			continue
		}
		if k, hop := kindOf(option); k != other && !hop {
			return errNominated
		}
		if *nominated++; *nominated > maxNominated {
			return errManyNominated
		}
		for i := range h.Fields {
			if f := &h.Fields[i]; !f.hop && len(f.Name) == len(option) && bytes.EqualFold(f.Name, option) {
				f.hop = true
			}
		}
	}
	return nil
}

// AppendFields appends all field lines except hop-by-hop fields to dst, byte for byte as received.
func (h *Head) AppendFields(dst []byte) []byte {
	start, end := int32(0), int32(0)
	for i := range h.Fields {
		f := &h.Fields[i]
		switch {
		case f.hop:
			continue
		case f.start == end:
			end = f.end
			continue
		}
		dst = append(dst, h.raw[start:end]...)
		start, end = f.start, f.end
	}
	return append(dst, h.raw[start:end]...)
}

// Ended searches b for the end of a header. from must be 0, or the result of the previous call; next is the position to continue from with
// more data. Ended also returns true after an invalid line end, for which Parse returns the error.
func Ended(b []byte, from int) (next int, ended bool) {
	for i := from; ; {
		n := bytes.IndexByte(b[i:], '\n')
		if n < 0 {
			return len(b), len(b) > MaxHead
		}
		i += n + 1
		switch {
		case i <= 2 || b[i-2] != '\r', i >= 4 && b[i-3] == '\n', i > MaxHead:
			return i, true
		}
	}
}
