package loop

import (
	"crypto/tls"
	"errors"
	"io"
	"iter"
	"net"
	"time"
)

// security is the TLS layer of a connection. crypto/tls reads from and writes to memory: the loop provides the data that it has read from
// the socket, and sends the records that crypto/tls creates.
type security struct {
	c       *Conn
	tls     *tls.Conn
	in      []byte       // read from the socket, but not yet by crypto/tls
	cursor  recordCursor // at the beginning of in
	by      *handshake   // nil after the handshake
	done    func(tls.ConnectionState, error)
	err     error // result of the handshake
	shaking bool  // during the handshake
	lost    bool  // the connection was closed during the handshake
	silent  bool  // send no close_notify: the response is truncated, and must not look complete
	gathers bool  // collect records in the buffer instead of sending each one

	deferred []byte // received part of the handshake that waits for its turn
	unsealed []byte // small writes of this turn, which share one record

	again renegotiation // only for clients
	idle  idleRecords   // only for servers

	client   bool
	notified bool   // the peer has sent close_notify
	early    []byte // written before the end of the handshake
}

const (
	plainSize      = 64 << 10 // maximum size of decrypted data per call of a handler
	maxRecord      = 16 << 10 // plaintext size of a record (RFC 8446, section 5.1)
	maxOverhead    = 128      // maximum size of a record without its plaintext, with any cipher
	keepHandshakes = 64       // maximum number of unused coroutines; a burst of handshakes uses more
)

// Secure starts TLS on c as a server. done is called once after the handshake; until then, the handler gets no data. After an error, the
// connection is lost like any other.
func (c *Conn) Secure(cfg *tls.Config, done func(tls.ConnectionState, error)) {
	s := &security{c: c, shaking: true, done: done}
	s.tls = tls.Server(s, cfg)
	c.start(s)
}

// SecureClient starts TLS on c as a client. Data that is written during the handshake is sent afterwards, and [Conn.Connected] is false
// until then.
func (c *Conn) SecureClient(cfg *tls.Config, done func(tls.ConnectionState, error)) {
	s := &security{c: c, shaking: true, done: done, client: true}
	s.tls = tls.Client(s, cfg)
	c.start(s)
	s.feed(nil) // the client sends first
}

func (c *Conn) start(s *security) {
	c.secure = s
	s.by = c.loop.handshake()
	s.by.of = s
}

// Feed processes bytes as if they had been received from the socket.
func (c *Conn) Feed(b []byte) {
	if c.secure != nil {
		c.secure.feed(b)
	} else {
		c.deliver(b)
	}
}

// handshake is a coroutine that performs handshakes one after another, because crypto/tls blocks in Read until a handshake has ended. It is
// reused, because its stack has already grown.
type handshake struct {
	of     *security
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

// handshake returns an idle coroutine. It belongs to the goroutine of the loop.
func (l *Loop) handshake() *handshake {
	if n := len(l.handshakes); n > 0 {
		h := l.handshakes[n-1]
		l.handshakes = l.handshakes[:n-1]
		return h
	}
	h := new(handshake)
	h.resume, h.stop = iter.Pull(func(yield func(struct{}) bool) {
		h.yield = yield
		for next := true; next; next = yield(struct{}{}) {
			s := h.of
			s.err = s.handshake()
			s.shaking = false
		}
	})
	return h
}

// handshake performs the handshake. A panic in a callback fails it, and leaves the coroutine usable.
func (s *security) handshake() (err error) {
	defer func() {
		if v := recover(); v != nil {
			s.c.loop.reportPanic(v)
			err = ErrPanic
		}
	}()
	return s.tls.Handshake()
}

// release returns the coroutine for the next handshake.
func (s *security) release() {
	h, l := s.by, s.c.loop
	s.by, h.of = nil, nil
	if len(l.handshakes) < keepHandshakes {
		l.handshakes = append(l.handshakes, h)
	} else {
		h.stop()
	}
}

// ErrTruncated is for servers that close a connection without close_notify. An attacker could have done this to truncate the response.
var ErrTruncated = errors.New("the TLS connection was closed without close_notify")

var errLostInHandshake = errors.New("the connection was closed during the TLS handshake")

// abandon ends the handshake of a closed connection.
func (s *security) abandon() {
	s.again.abandon()
	if s.by == nil {
		return
	}
	s.lost = true
	if s.client {
		s.c.flags |= connecting // to the handler, the connection was never established
	}
	s.by.resume()
	s.release()
	s.done(tls.ConnectionState{}, errLostInHandshake)
}

// noData is returned by Read if the socket has no more data for now. crypto/tls allows further reads only after errors that are Temporary.
type noData struct{}

func (noData) Error() string   { return "no data yet" }
func (noData) Timeout() bool   { return true }
func (noData) Temporary() bool { return true }

var errNoData net.Error = noData{}

// Read implements [net.Conn] for crypto/tls. It stops at the end of a record: crypto/tls then reuses the beginning of its buffer for the
// next one, instead of moving data and doubling the buffer.
func (s *security) Read(p []byte) (int, error) {
	for len(s.in) == 0 {
		switch {
		case !s.shaking:
			if err := s.again.await(); err != nil {
				return 0, err
			}
		case s.lost || !s.by.yield(struct{}{}) || s.lost:
			return 0, io.ErrClosedPipe
		}
	}
	n, complete := s.cursor.advance(s.in[:min(len(p), len(s.in))])
	if complete {
		s.idle.count++
	}
	copy(p, s.in[:n])
	s.in = s.in[n:]
	return n, nil
}

// Write implements [net.Conn] for crypto/tls. b is one record, or several of a handshake.
func (s *security) Write(b []byte) (int, error) {
	if s.lost {
		return 0, io.ErrClosedPipe
	}
	if s.gathers {
		s.c.out = s.c.loop.pool.add(s.c.out, b)
	} else {
		s.c.write(b)
	}
	return len(b), nil
}

func (s *security) Close() error                     { return nil }
func (s *security) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (s *security) RemoteAddr() net.Addr             { return &net.TCPAddr{} } // the session cache uses it for servers without a name
func (s *security) SetDeadline(time.Time) error      { return nil }
func (s *security) SetReadDeadline(time.Time) error  { return nil }
func (s *security) SetWriteDeadline(time.Time) error { return nil }

// feed decrypts data from the socket and passes it to the handler.
func (s *security) feed(b []byte) {
	if c := s.c; s.shaking && !s.client && len(b) > 0 && c.flags&(closing|closed) == 0 {
		if s.deferred == nil {
			c.flags |= queued
			c.loop.deferredHandshakes.push(s)
		}
		s.deferred = c.loop.pool.add(s.deferred, b)
		return
	}
	if s.client {
		s.decryptFromServer(b)
		return
	}
	s.decrypt(b)
}

// Continue implements [Task]. It performs the next step of a client's handshake.
func (s *security) Continue() {
	c, b := s.c, s.deferred
	s.deferred = nil
	defer c.loop.pool.put(b)
	defer c.Rescue()
	c.flags &^= queued
	s.decrypt(b)
	c.read()
}

func (s *security) decrypt(b []byte) {
	c, l := s.c, s.c.loop
	if c.flags&(closing|closed) != 0 {
		return
	}
	if s.in = b; s.shaking && !s.shake() {
		return
	}
	for c.flags&(closed|closing) == 0 {
		n, err := 0, error(nil)
		for err == nil && n < plainSize {
			var more int
			more, err = s.tls.Read(l.plain[n:])
			n += more
			if s.idle.exceeded(more, l.now) {
				err = errIdleRecords
			}
		}
		if n > 0 {
			c.deliver(l.plain[:n])
		}
		switch {
		case err == nil:
			continue
		case err == errNoData || c.flags&(closed|closing|ended) != 0:
		case err == io.EOF:
			s.notified = true
			c.over()
		default:
			c.lose(err)
		}
		return
	}
}

// shake continues the handshake, and reports whether it has succeeded.
func (s *security) shake() bool {
	if s.by.resume(); s.shaking {
		return false
	}
	s.release()
	if s.err != nil && s.client {
		s.done(tls.ConnectionState{}, s.err)
		s.c.flags |= connecting // to the handler, the connection was never established
		s.c.lose(s.err)
		return false
	}
	if s.err != nil {
		s.done(tls.ConnectionState{}, s.err)
		if s.c.flags&(closed|closing) == 0 {
			s.c.handler.Lost(s.err)
			s.silent = true
			s.c.Linger() // sends the alert to the client
		}
		return false
	}
	state := s.tls.ConnectionState()
	s.idle = idleRecords{limited: !s.client && state.Version == tls.VersionTLS13}
	s.done(state, nil)
	if s.client {
		s.c.establish()
	}
	s.sendEarly()
	return true
}

// sendEarly sends what was written during a handshake.
func (s *security) sendEarly() {
	if early := s.early; len(early) > 0 {
		s.early = nil
		s.encrypt(early)
		s.c.loop.pool.put(early)
		if len(early) >= direct && s.c.flags&(blocked|closed|closing|broken) == 0 {
			s.c.handler.Drained()
		}
	}
}

// free releases all buffers.
func (s *security) free() {
	s.c.loop.pool.put(s.early)
	s.c.loop.pool.put(s.unsealed)
	s.early, s.unsealed = nil, nil
}

// write encrypts and sends b. Before the end of the handshake, only a client can write.
func (s *security) write(b []byte) {
	if len(s.unsealed)+len(b) > maxRecord {
		s.c.seal()
	}
	if s.by != nil || len(b) >= maxRecord/2 && s.unsealed == nil {
		s.encrypt(b)
		return
	}
	s.unsealed = s.c.loop.pool.add(s.unsealed, b)
	s.c.mark()
}

// seal encrypts the small writes that were collected.
func (c *Conn) seal() {
	if s := c.secure; s != nil && s.unsealed != nil {
		b := s.unsealed
		s.unsealed = nil
		s.encrypt(b)
		c.loop.pool.put(b)
	}
}

func (s *security) encrypt(b []byte) {
	if s.by != nil && s.client || s.again.active() {
		s.early = s.c.loop.pool.add(s.early, b)
		return
	}
	if s.by != nil || s.err != nil {
		return
	}
	if len(b) <= maxRecord {
		s.tls.Write(b) // socket errors are reported to the handler in another way
		return
	}
	if s.c.flags&(closed|broken) != 0 {
		return
	}
	s.c.reserve(sealedSize(len(b)))
	s.gathers = true
	s.tls.Write(b)
	s.gathers = false
	s.c.written()
}

// canEncrypt reports whether the handshake has succeeded, and no other one is in progress.
func (s *security) canEncrypt() bool { return s.by == nil && s.err == nil && !s.again.active() }

// closeWrite sends close_notify, which marks the end of the data (RFC 8446, section 6.1).
func (s *security) closeWrite() {
	s.c.seal()
	if s.canEncrypt() && !s.silent {
		s.tls.CloseWrite()
	}
}
