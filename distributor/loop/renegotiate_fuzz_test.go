package loop

import (
	"slices"
	"testing"
)

// handshakeStarts returns the offsets at which a server begins another handshake, if its records arrive in pieces of a size.
func handshakeStarts(records []byte, size int) (offsets []int) {
	var r renegotiation
	offset := 0
	for b := range slices.Chunk(records, size) {
		for len(b) > 0 {
			n := r.scan(b)
			b, offset = b[n:], offset+n
			if len(b) > 0 && r.established && b[0] == recordHandshake {
				r.established = false
				offsets = append(offsets, offset)
			}
		}
	}
	return offsets
}

// The boundaries of handshakes do not depend on how the records are split.
func FuzzRecordScanner(f *testing.F) {
	const finished, data = "\x14\x03\x03\x00\x01\x01\x16\x03\x03\x00\x02ab", "\x17\x03\x03\x00\x02\x16\x16"
	f.Add([]byte(finished+data+"\x16\x03\x03\x00\x00"+finished+data), uint8(0))
	f.Add([]byte(finished+"\x16\x03"), uint8(6))
	f.Fuzz(func(t *testing.T, records []byte, size uint8) {
		whole, split := handshakeStarts(records, len(records)+1), handshakeStarts(records, int(size)+1)
		if !slices.Equal(whole, split) {
			t.Errorf("handshakes begin at %v, but at %v in pieces of %d bytes", whole, split, int(size)+1)
		}
	})
}
