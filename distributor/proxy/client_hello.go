package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"time"
)

// hello has the parts of a ClientHello that routes can match.
type hello struct {
	name        []byte
	protocols   []string
	certificate *x509.Certificate // verified client certificate; nil: none

	// The result of a handshake that the distributor has completed:
	version   uint16
	requested bool                  // the client was asked for a certificate
	chains    [][]*x509.Certificate // that have verified it
}

// Protocol implements [route.ALPN].
func (h *hello) Protocol(n int) ([]byte, bool) {
	if n >= len(h.protocols) {
		return nil, false
	}
	return []byte(h.protocols[n]), true
}

// maxHello is the size limit of a ClientHello with its record headers. crypto/tls has the same limit.
const maxHello = 64 << 10

var (
	errPartialHello = errors.New("incomplete ClientHello")
	errRead         = errors.New("the ClientHello has been read")
)

// helloEnd returns the end of the TLS records that contain the ClientHello at the beginning of b (RFC 8446, sections 4 and 5.1), or 0 if it
// is incomplete. This is cheaper than parsing the ClientHello again after each received segment.
func helloEnd(b []byte) (int, error) {
	var head [4]byte // of the handshake message: type and 24-bit length
	for at, have := 0, 0; at < len(b); {
		if b[at] != 22 {
			return 0, errors.New("not a TLS handshake")
		}
		if len(b) < at+5 {
			break
		}
		size := int(b[at+3])<<8 + int(b[at+4])
		if len(b) < at+5+size {
			break
		}
		if have < len(head) {
			copy(head[have:], b[at+5:at+5+size])
		}
		at, have = at+5+size, have+size
		if have > 0 && head[0] != 1 {
			return 0, errors.New("the TLS handshake does not begin with a ClientHello")
		}
		if have >= len(head) && have-len(head) >= int(head[1])<<16+int(head[2])<<8+int(head[3]) {
			return at, nil
		}
	}
	return 0, errPartialHello
}

// readHello parses the ClientHello at the beginning of b. It may span several records.
func readHello(b []byte) (*hello, error) {
	end, err := helloEnd(b)
	if err != nil {
		return nil, err
	}
	var h *hello
	source := &recorded{rest: b[:end]}
	err = tls.Server(source, &tls.Config{GetConfigForClient: func(info *tls.ClientHelloInfo) (*tls.Config, error) {
		h = &hello{name: []byte(info.ServerName), protocols: info.SupportedProtos}
		return nil, errRead
	}}).Handshake()
	switch {
	case h != nil:
		return h, nil
	case source.ended:
		return nil, errPartialHello
	}
	return nil, err
}

// recorded is a connection that returns recorded data and discards everything written to it.
type recorded struct {
	rest  []byte
	ended bool
}

func (r *recorded) Read(b []byte) (int, error) {
	if len(r.rest) == 0 {
		r.ended = true
		return 0, io.ErrUnexpectedEOF
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *recorded) Write(b []byte) (int, error)      { return len(b), nil }
func (r *recorded) Close() error                     { return nil }
func (r *recorded) LocalAddr() net.Addr              { return nil }
func (r *recorded) RemoteAddr() net.Addr             { return nil }
func (r *recorded) SetDeadline(time.Time) error      { return nil }
func (r *recorded) SetReadDeadline(time.Time) error  { return nil }
func (r *recorded) SetWriteDeadline(time.Time) error { return nil }
