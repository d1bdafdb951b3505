package proxy

import (
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
)

// maxRequestID is the maximum length of identifiers from trusted proxies.
const maxRequestID = 200

// requestID returns the identifier of the request: the one from a trusted proxy, or a random one.
func (x *exchange) requestID() []byte {
	if x.id != nil {
		return x.id
	}
	if x.trusted {
		if v := x.request.Get("X-Request-Id"); isRequestID(v) {
			x.id = append(x.idSpace[:0], v...)
			return x.id
		}
	}
	var b [16]byte
	binary.NativeEndian.PutUint64(b[:8], rand.Uint64())
	binary.NativeEndian.PutUint64(b[8:], rand.Uint64())
	x.id = hex.AppendEncode(x.idSpace[:0], b[:])
	return x.id
}

// isRequestID reports whether a value consists of printable characters without spaces.
func isRequestID(v []byte) bool {
	for _, c := range v {
		if c <= ' ' || c > '~' {
			return false
		}
	}
	return len(v) > 0 && len(v) <= maxRequestID
}
