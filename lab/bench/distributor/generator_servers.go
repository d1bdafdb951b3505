package main

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"net/netip"

	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/loop"
)

// listen opens the servers: small responses over HTTP/1.1, the site's page over HTTP/1.1 with TLS, and gRPC over HTTP/2 without TLS.
func (g *generator) listen(certificate tls.Certificate) error {
	short, page := response("", small), response(pageFields, sitePage())
	secure := &tls.Config{Certificates: []tls.Certificate{certificate}}
	for port, accept := range map[*int]func(fd int){
		&g.plain: func(fd int) {
			s := newHTTP1Server(g, short)
			g.adopt(&s.Conn, fd, s)
		},
		&g.secure: func(fd int) {
			if s := newHTTP1Server(g, page); g.adopt(&s.Conn, fd, s) {
				s.Secure(secure, func(tls.ConnectionState, error) {}) // the proxy reports the error to its client
			}
		},
		&g.h2: func(fd int) {
			s := &grpcServer{server: server{g: g}}
			s.h2 = http2Peer{&s.peer, http2.NewServer()}
			g.adopt(&s.Conn, fd, s)
		},
	} {
		ln, err := loop.Listen(netip.AddrPortFrom(loopback, 0))
		if err != nil {
			return err
		}
		*port = int(ln.Address.Port())
		if err := g.loop.Serve(ln, func(_ *loop.Loop, fd int, _ netip.AddrPort) { accept(fd) }); err != nil {
			return err
		}
	}
	return nil
}

func (g *generator) adopt(c *loop.Conn, fd int, h loop.Handler) bool {
	err := g.loop.Adopt(c, fd, h)
	if err != nil {
		g.fail(err)
	}
	return err == nil
}

func response(fields, body string) []byte {
	const format = "HTTP/1.1 200 OK\r\nDate: Thu, 01 Jan 2026 00:00:00 GMT\r\nContent-Type: application/json\r\n%sContent-Length: %d\r\n\r\n%s"
	return fmt.Appendf(nil, format, fields, len(body), body)
}

// server is a connection from the proxy.
type server struct {
	peer
	g *generator
}

// End implements [loop.Handler].
func (s *server) End() { s.Close() }

// Lost implements [loop.Handler].
func (s *server) Lost(error) {}

// http1Server sends the same response to all requests, which must not have a body.
type http1Server struct {
	server
	respond func()
}

func newHTTP1Server(g *generator, response []byte) *http1Server {
	s := &http1Server{server: server{g: g}}
	s.respond = func() { s.Write(response) }
	return s
}

// Data implements [loop.Handler].
func (s *http1Server) Data(b []byte) {
	_ = s.parse(b, func(b []byte) (int, error) { // never fails
		end := bytes.Index(b, []byte("\r\n\r\n"))
		if end < 0 {
			return 0, nil
		}
		s.g.respond(s.respond)
		return end + 4, nil
	})
}

// grpcServer responds to each message with a message.
type grpcServer struct {
	server
	h2 http2Peer
}

// call is the state of a stream.
type call struct {
	received int  // bytes of the current message
	begun    bool // the header of the response was sent
}

// Data implements [loop.Handler].
func (s *grpcServer) Data(b []byte) {
	if err := s.h2.frames(b, s.event); err != nil {
		s.Abort()
	}
}

func (s *grpcServer) event(e *http2.Event) error {
	if e.Kind == http2.Headers {
		e.Stream.Owner = new(call)
	}
	if e.Kind != http2.Data {
		return nil
	}
	stream, c, end := e.Stream, e.Stream.Owner.(*call), e.End
	c.received += len(e.Data)
	complete := c.received == len(grpcMessage)
	if complete {
		c.received = 0
	}
	s.g.respond(func() { s.respond(stream, complete, end) })
	return nil
}

func (s *grpcServer) respond(stream *http2.Stream, message, end bool) {
	core, c := s.h2.core, stream.Owner.(*call)
	if !c.begun {
		c.begun = true
		core.Field(":status", "200")
		core.Field("content-type", "application/grpc")
		core.SendHeaders(stream, false)
	}
	if message && s.h2.sendMessage(stream, false) != nil {
		core.Reset(stream, http2.FlowControlError)
	}
	if end {
		core.Field("grpc-status", "0")
		core.SendHeaders(stream, true)
	}
	s.h2.flush()
}
