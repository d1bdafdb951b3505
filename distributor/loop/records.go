package loop

import "errors"

// Types and framing of TLS records (RFC 5246, section 6.2.1).
const (
	recordChangeCipherSpec = 20
	recordHandshake        = 22
	recordHeaderSize       = 5
)

// recordCursor follows the boundaries of TLS records in a stream of bytes.
type recordCursor struct {
	header [recordHeaderSize]byte // of the current record
	have   uint8                  // bytes of the header so far; 0 between records
	left   uint16                 // bytes missing from the record, once its header is complete
}

// advance returns how many bytes of b belong to the current record, and whether they complete it.
func (r *recordCursor) advance(b []byte) (n int, complete bool) {
	if r.have < recordHeaderSize {
		n = copy(r.header[r.have:], b)
		r.have += uint8(n)
		if r.have < recordHeaderSize {
			return n, false
		}
		r.left = uint16(r.header[3])<<8 | uint16(r.header[4])
	}
	taken := min(int(r.left), len(b)-n)
	r.left -= uint16(taken)
	if r.left == 0 {
		r.have = 0
	}
	return n + taken, r.left == 0
}

// maxIdleRecords is how many records without data, such as key updates, a client may send per second. Each costs CPU time.
const maxIdleRecords = 32

var errIdleRecords = errors.New("too many TLS records without data")

// idleRecords counts the records without data that a client sends.
type idleRecords struct {
	limited bool  // only with TLS 1.3: clients with TLS 1.0 send an empty record before each other one
	count   int32 // includes the current record until it has returned data
	since   int64 // as Loop.now
}

// exceeded is called after crypto/tls has returned n bytes. It reports whether the limit is exceeded.
func (r *idleRecords) exceeded(n int, now int64) bool {
	if n > 0 {
		r.count--
	}
	if !r.limited || r.count <= maxIdleRecords {
		return false
	}
	if now-r.since < 1000 {
		return true
	}
	r.count, r.since = 0, now
	return false
}
