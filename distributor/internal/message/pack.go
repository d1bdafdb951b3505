package message

import "encoding/binary"

// Pack appends a copy of the request to b, in a format that only Unpack reads. One buffer thus holds a waiting request.
func (r *Request) Pack(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(r.Length))
	b = append(b, bit(r.Body), bit(r.Upgrade))
	b = packBytes(b, r.Method)
	b = packBytes(b, r.Target)
	b = packBytes(b, r.Host)
	return r.Header.Pack(b)
}

// PackedSize returns an upper limit for the number of bytes that Pack appends.
func (r *Request) PackedSize() int {
	n := 8 + 2 + 3*4 + len(r.Method) + len(r.Target) + len(r.Host)
	for i := range r.Fields {
		f := &r.Fields[i]
		n += 1 + 3*4 + len(f.Line) + len(f.Name) + len(f.Value)
	}
	return n
}

// Unpack sets r to the request that Pack has written. r refers to b afterwards.
func (r *Request) Unpack(b []byte) {
	r.Length, r.Body, r.Upgrade = int64(binary.LittleEndian.Uint64(b)), b[8] != 0, b[9] != 0
	r.Method, b = unpackBytes(b[10:])
	r.Target, b = unpackBytes(b)
	r.Host, b = unpackBytes(b)
	r.Header.Unpack(b)
}

// unusual marks a packed field that has a Line.
const unusual = 1 << 7

// Pack appends a copy of the fields to b, in a format that only Unpack reads.
func (h *Header) Pack(b []byte) []byte {
	for i := range h.Fields {
		f := &h.Fields[i]
		if len(f.Line) > 0 {
			b = packBytes(append(b, byte(f.Flags)|unusual), f.Line)
		} else {
			b = append(b, byte(f.Flags))
		}
		b = packBytes(packBytes(b, f.Name), f.Value)
	}
	return b
}

// Unpack sets h to the fields that Pack has written. h refers to b afterwards.
func (h *Header) Unpack(b []byte) {
	h.Fields = h.Fields[:0]
	for len(b) > 0 {
		f, flags := h.Extend(), b[0]
		f.Flags, f.Line, b = Flags(flags&^unusual), nil, b[1:]
		if flags&unusual != 0 {
			f.Line, b = unpackBytes(b)
		}
		f.Name, b = unpackBytes(b)
		f.Value, b = unpackBytes(b)
	}
}

func packBytes(b, value []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(value))), value...)
}

func unpackBytes(b []byte) (value, rest []byte) {
	end := 4 + int(binary.LittleEndian.Uint32(b))
	return b[4:end:end], b[end:]
}

func bit(set bool) byte {
	if set {
		return 1
	}
	return 0
}
