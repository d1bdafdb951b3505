package probe

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck"
)

const (
	// readSize is the most that a [Poller] reads at once, in bytes, and maxReads how often it reads for one probe. It parses the response
	// from its start each time.
	readSize = 16 << 10
	maxReads = 3
)

// exchange is the state of an HTTP check in a [Poller].
type exchange struct {
	request  *http.Request
	sent     int    // bytes of the request
	received []byte // the response so far, if it was not enough
	reads    int
	failure  error // of the socket, which reports it only once
}

// httpBuffers is the memory that all HTTP checks of a Poller share.
type httpBuffers struct {
	out    bytes.Buffer
	in     [readSize]byte
	source partialReader
	reader *bufio.Reader
}

// prepareRequest creates the request, and reports whether [http.Transport] would accept it.
func (a *attempt) prepareRequest() bool {
	req, err := newRequest(&a.Target.Check, a.Target.Place.To.String())
	if err != nil || !httpguts.ValidHeaderFieldName(req.Method) {
		return false
	}
	for name, values := range req.Header {
		for _, v := range values {
			if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(v) {
				return false
			}
		}
	}
	a.request = req
	return true
}

// send sends the request. events are those that reported the connection.
func (l *Poller) send(a *attempt, events uint32) {
	out := &l.http.out
	out.Reset()
	if a.request.Write(out) != nil {
		l.handConnection(a)
		return
	}
	var errno unix.Errno
	if a.sent, errno = a.socket.send(out.Bytes()); errno != 0 && errno != unix.EAGAIN {
		a.failure = &net.OpError{Op: "write", Net: "tcp", Err: os.NewSyscallError("write", errno)}
	}
	if a.sent < out.Len() || events != unix.EPOLLOUT { // or the server has not waited for the request
		l.handConnection(a)
	}
}

// receive reads a part of the response, and ends the attempt if that is enough.
func (l *Poller) receive(a *attempt, events uint32) {
	n, errno := a.socket.read(l.http.in[:])
	if errno == unix.EAGAIN {
		return
	}
	if errno != 0 {
		a.failure = &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", errno)}
		l.handConnection(a)
		return
	}
	data := l.http.in[:n]
	if a.reads++; a.reads > 1 {
		data = append(a.received, data...)
	}
	drained := n < readSize && events&(unix.EPOLLERR|unix.EPOLLHUP) == 0 // otherwise, no event may report the rest
	closed := drained && events&unix.EPOLLRDHUP != 0
	parsed, decided := l.decide(a, data, closed)
	if decided {
		return
	}
	a.received = bytes.Clone(data)
	if !parsed || !drained || closed || a.reads == maxReads {
		l.handConnection(a)
	}
}

// decide ends an attempt if data, the start of the response, determines its result. closed is set if nothing follows it. parsed is set
// if data has a valid final header.
func (l *Poller) decide(a *attempt, data []byte, closed bool) (parsed, decided bool) {
	if !bytes.Contains(data, []byte("\r\n\r\n")) {
		return false, false
	}
	b := &l.http
	b.source = partialReader{data: data, closed: closed}
	if b.reader == nil {
		b.reader = bufio.NewReader(nil)
	}
	b.reader.Reset(&b.source)
	resp, err := http.ReadResponse(b.reader, a.request)
	if err != nil || resp.StatusCode < http.StatusOK || b.source.exceeded {
		return false, false
	}
	body := &watchedBody{ReadCloser: resp.Body}
	resp.Body = body
	var weight int
	weight, a.Reply, err = evaluate(&a.Target.Check.HTTP, resp)
	if body.failed {
		return b.source.exceeded, false
	}
	l.finish(a, weight, err)
	return true, true
}

var errIncomplete = errors.New("the rest has not arrived yet")

// partialReader reads the part of a response that has arrived.
type partialReader struct {
	data     []byte
	closed   bool // data is all
	exceeded bool // more was requested
}

func (r *partialReader) Read(b []byte) (int, error) {
	n := copy(b, r.data)
	r.data = r.data[n:]
	switch {
	case n > 0:
		return n, nil
	case r.closed:
		return 0, io.EOF
	}
	r.exceeded = true
	return 0, errIncomplete
}

// watchedBody records whether reading a body has failed.
type watchedBody struct {
	io.ReadCloser
	failed bool
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.failed = b.failed || err != nil && err != io.EOF
	return n, err
}

// handConnection leaves the rest of an attempt to the Prober, which continues on the same connection: the server gets one request.
func (l *Poller) handConnection(a *attempt) {
	delete(l.running, a.serial)
	_ = unix.EpollCtl(l.fd, unix.EPOLL_CTL_DEL, int(a.socket), nil) // events of unknown sockets are ignored
	l.hand(a, func(ctx context.Context) (int, error) {
		if a.freePort != nil {
			defer a.freePort()
		}
		file := os.NewFile(uintptr(a.socket), "check")
		c, err := net.FileConn(file)
		_ = file.Close() // c has a copy
		w, weight := a.wire(), healthcheck.AsConfigured
		if err == nil {
			w.resumed = &resumedConn{Conn: c, exchange: a.exchange, requested: make(chan struct{})}
			weight, err = w.http(ctx)
			_ = w.resumed.Close() // the transport does not get it if ctx has ended
		}
		if err != nil {
			err = w.result(ctx, err, nil)
		}
		return weight, err
	})
}

// resumedConn presents a connection on which an exchange has begun as a new one. It skips what was sent, and repeats what was received.
type resumedConn struct {
	net.Conn
	exchange
	requested chan struct{} // closed by the first Write, or by Close: a transport rejects a response that precedes its request
	once      sync.Once
}

func (c *resumedConn) Write(b []byte) (int, error) {
	c.once.Do(func() { close(c.requested) })
	skipped := min(c.sent, len(b))
	if c.sent -= skipped; skipped == len(b) || c.failure != nil { // Read reports the failure
		return len(b), nil
	}
	n, err := c.Conn.Write(b[skipped:])
	return skipped + n, err
}

func (c *resumedConn) Read(b []byte) (int, error) {
	<-c.requested
	if len(c.received) > 0 {
		n := copy(b, c.received)
		c.received = c.received[n:]
		return n, nil
	}
	if c.failure != nil {
		return 0, c.failure
	}
	return c.Conn.Read(b)
}

func (c *resumedConn) Close() error {
	c.once.Do(func() { close(c.requested) })
	return c.Conn.Close()
}
