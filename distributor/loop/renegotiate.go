package loop

import (
	"cmp"
	"errors"
	"io"
	"iter"
)

// renegotiation lets a server repeat the TLS 1.2 handshake, as Apache and IIS do to request a client certificate. crypto/tls performs it
// within Read, which must then block. The types of the server's records show when that begins and ends, and Read runs in a coroutine in
// between.
type renegotiation struct {
	recordCursor
	previous    byte                    // type of the last complete record
	established bool                    // no handshake is in progress
	resume      func() (struct{}, bool) // nil unless the server has begun another handshake
	stop        func()
	yield       func(struct{}) bool
	err         error // result of Read
}

// scan returns how many bytes of b precede the beginning or the end of a handshake. It sets established at the end of one.
func (r *renegotiation) scan(b []byte) (n int) {
	for n < len(b) {
		if r.have == 0 && r.established && b[n] == recordHandshake {
			return n
		}
		taken, complete := r.advance(b[n:])
		n += taken
		if !complete {
			return n
		}
		finished := r.previous == recordChangeCipherSpec && r.header[0] == recordHandshake
		r.previous = r.header[0]
		if finished {
			r.established = true
			return n
		}
	}
	return n
}

// active reports whether a repeated handshake is in progress. Writes must wait for its end.
func (r *renegotiation) active() bool { return r.resume != nil }

// await is called when crypto/tls needs more data. It returns nil when there may be some.
func (r *renegotiation) await() error {
	switch {
	case !r.active() || r.established:
		return errNoData
	case !r.yield(struct{}{}):
		return io.ErrClosedPipe
	}
	return nil
}

// abandon ends the coroutine of a closed connection.
func (r *renegotiation) abandon() {
	if r.active() {
		r.stop()
	}
}

// decryptFromServer is like decrypt, but also handles repeated handshakes.
func (s *security) decryptFromServer(b []byte) {
	r := &s.again
	for s.c.flags&(closing|closed) == 0 {
		n := r.scan(b)
		if r.active() {
			s.renegotiate(b[:n])
		} else {
			s.decrypt(b[:n])
		}
		if b = b[n:]; len(b) == 0 {
			return
		}
		if r.established && b[0] == recordHandshake && s.c.flags&(closing|closed) == 0 {
			s.beginRenegotiation()
		}
	}
}

func (s *security) beginRenegotiation() {
	r := &s.again
	if r.established = false; s.shaking || r.active() { // TLS 1.3 has such records, too, after a HelloRetryRequest
		return
	}
	s.c.seal()
	r.resume, r.stop = iter.Pull(func(yield func(struct{}) bool) {
		r.yield = yield
		_, r.err = s.tls.Read(make([]byte, 1))
	})
}

var errDataInHandshake = errors.New("the server has sent data during a TLS renegotiation")

// renegotiate continues a repeated handshake.
func (s *security) renegotiate(b []byte) {
	r := &s.again
	s.in = b
	if _, waits := r.resume(); waits {
		return
	}
	r.resume = nil
	if r.err != errNoData {
		s.c.lose(cmp.Or(r.err, errDataInHandshake))
		return
	}
	s.sendEarly()
}
