package gossip

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
)

// ChunkSize is the number of connections after which a chunk of a stream is sent.
const ChunkSize = 2048

// A chunk of connections starts with a zero byte. Then follow the other fields of the
// response as a string with JSON, and one record for each connection. Numbers are varints, strings start with their length, and an
// endpoint is its address as a string, and its port.
//
//	Connection: flags | client | virtual | heard
//	TableEntry: protocol and flagCopied | client | virtual | destination | state | idle
const (
	flagClosed = 1 << iota
	flagTranslated

	flagCopied = 1 << 16
)

// minRecord is the size of the shortest record, in bytes.
const minRecord = 14

func appendString[T string | []byte](b []byte, s T) []byte {
	return append(binary.AppendVarint(b, int64(len(s))), s...)
}

func appendEndpoints(b []byte, list ...netip.AddrPort) []byte {
	for _, at := range list {
		a := at.Addr().As16()
		b = binary.AppendVarint(appendString(b, a[16-at.Addr().BitLen()/8:]), int64(at.Port()))
	}
	return b
}

func newChunk(fields any, records int) []byte {
	text, _ := json.Marshal(fields) // of plain values
	return appendString(make([]byte, 1, len(text)+40*records+8), text)
}

// chunkReader decodes a chunk. After an error, nothing is left.
type chunkReader struct {
	rest []byte
	err  error
}

// readChunk decodes the JSON of a chunk into fields, and returns the reader of its records.
func readChunk(b []byte, fields any) (r chunkReader) {
	if len(b) == 0 {
		return r
	}
	r.rest = b[1:]
	if err := json.Unmarshal(r.bytes(), fields); err != nil {
		return chunkReader{err: err}
	}
	return r
}

func (r *chunkReader) check(ok bool) bool {
	if !ok {
		r.rest, r.err = nil, errors.New("malformed list of connections")
	}
	return ok
}

func (r *chunkReader) number() int64 {
	v, n := binary.Varint(r.rest)
	if r.check(n > 0) {
		r.rest = r.rest[n:]
	}
	return v
}

func (r *chunkReader) bytes() (b []byte) {
	if n := r.number(); r.check(n >= 0 && n <= int64(len(r.rest))) {
		b, r.rest = r.rest[:n], r.rest[n:]
	}
	return b
}

func (r *chunkReader) endpoint() netip.AddrPort {
	a, ok := netip.AddrFromSlice(r.bytes())
	r.check(ok)
	return netip.AddrPortFrom(a, uint16(r.number()))
}

// Chunk encodes a response as a chunk.
func (a *Recalled) Chunk() []byte {
	b := newChunk(Recalled{More: a.More, Ports: a.Ports}, len(a.Connections)+len(a.Translated))
	for i, list := range [][]Connection{a.Connections, a.Translated} {
		for _, c := range list {
			flags := int64(i * flagTranslated)
			if c.Closed {
				flags |= flagClosed
			}
			b = binary.AppendVarint(appendEndpoints(binary.AppendVarint(b, flags), c.Client, c.Virtual), c.HeardMS)
		}
	}
	return b
}

// SetChunk replaces a response with a chunk, and reuses its memory.
func (a *Recalled) SetChunk(b []byte) error {
	direct, translated := a.Connections[:0], a.Translated[:0]
	*a = Recalled{}
	r := readChunk(b, a)
	a.Connections, a.Translated = append(direct, a.Connections...), append(translated, a.Translated...)
	a.Connections = slices.Grow(a.Connections, min(len(r.rest)/minRecord, ChunkSize))
	for len(r.rest) > 0 {
		flags := r.number()
		c := Connection{Client: r.endpoint(), Virtual: r.endpoint(), HeardMS: r.number(), Closed: flags&flagClosed != 0}
		if flags&flagTranslated != 0 {
			a.Translated = append(a.Translated, c)
		} else {
			a.Connections = append(a.Connections, c)
		}
	}
	return r.err
}

// Chunk encodes a response as a chunk.
func (a *TableResponse) Chunk() []byte {
	b := newChunk(TableResponse{HeldMS: a.HeldMS, Inexact: a.Inexact}, len(a.Entries))
	for i := range a.Entries {
		e := &a.Entries[i]
		kind := int64(e.Protocol)
		if e.Copied {
			kind |= flagCopied
		}
		b = appendEndpoints(binary.AppendVarint(b, kind), e.Client, e.Virtual, e.Destination)
		b = binary.AppendVarint(appendString(b, e.State), e.IdleMS)
	}
	return b
}

// SetChunk replaces a response with a chunk, and reuses its memory.
func (a *TableResponse) SetChunk(b []byte) error {
	entries, state := a.Entries[:0], ""
	*a = TableResponse{}
	r := readChunk(b, a)
	a.Entries = slices.Grow(append(entries, a.Entries...), min(len(r.rest)/minRecord, ChunkSize))
	for len(r.rest) > 0 {
		kind := r.number()
		e := TableEntry{Protocol: uint16(kind), Client: r.endpoint(), Virtual: r.endpoint(), Destination: r.endpoint()}
		if s := r.bytes(); string(s) != state {
			state = string(s)
		}
		e.State, e.IdleMS, e.Copied = state, r.number(), kind&flagCopied != 0
		a.Entries = append(a.Entries, e)
	}
	return r.err
}
