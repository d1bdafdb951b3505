package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"golang.org/x/net/http2/hpack"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/http2"
)

// client is a connection to the proxy.
type client struct {
	peer
	trial *trial
}

// End implements [loop.Handler].
func (c *client) End() { c.Lost(io.EOF) }

// Lost implements [loop.Handler].
func (c *client) Lost(err error) {
	c.trial.end(sample{}, fmt.Errorf("a connection to the proxy has failed: %w", err))
}

type http1Client struct {
	client
	slot     *slot
	response http1.Response
	trailers http1.TrailerSpace
	body     http1.BodyReader
	inBody   bool
}

func (t *trial) openHTTP1() {
	var c *http1Client
	var request []byte
	s := new(slot)
	s.send = func(path string) {
		if c == nil || t.reconnects {
			c = &http1Client{client: client{trial: t}, slot: s}
			if !t.dial(&c.Conn, c, "http/1.1") {
				return
			}
		}
		request = append(append(append(request[:0], "GET "...), path...), " HTTP/1.1\r\nHost: localhost\r\n"...)
		if t.reconnects {
			request = append(request, "Connection: close\r\n"...)
		}
		request = append(request, "\r\n"...)
		c.Write(request)
	}
	t.request(s, time.Now())
}

// Data implements [loop.Handler].
func (c *http1Client) Data(b []byte) {
	if err := c.parse(b, c.next); err != nil {
		c.Lost(err)
	}
}

func (c *http1Client) next(b []byte) (int, error) {
	if !c.inBody {
		switch err := c.response.Parse(b, false); {
		case errors.Is(err, http1.ErrIncomplete):
			return 0, nil
		case err != nil:
			return 0, err
		case c.response.Status != http.StatusOK:
			return 0, fmt.Errorf("got status %d", c.response.Status)
		}
		c.body, c.inBody = c.response.Body(false), true
		return c.response.Size, nil
	}
	n, part, err := c.body.Next(b, &c.trailers)
	c.trial.receive(c.slot, len(part.Data))
	if part.End {
		c.inBody = false
		if c.trial.reconnects {
			delete(c.trial.open, &c.Conn)
			c.Linger() // the proxy closes first, so that the clients do not run out of ports
		}
		c.trial.complete(c.slot)
	}
	return n, err
}

// http2Peer is the HTTP/2 state of a client or a server.
type http2Peer struct {
	*peer
	core *http2.Conn
}

// frames parses b, and calls handle for each event.
func (p http2Peer) frames(b []byte, handle func(*http2.Event) error) error {
	defer p.flush()
	p.core.Forgive()
	var e http2.Event
	return p.parse(b, func(b []byte) (n int, err error) {
		n, e, err = p.core.Next(b)
		if err != nil || n == 0 {
			return 0, err
		}
		if e.Kind == http2.Data {
			p.core.Consumed(e.Stream, len(e.Data))
		}
		return n, handle(&e)
	})
}

// sendMessage sends a gRPC message. They are far smaller than the windows, so nothing waits for those.
func (p http2Peer) sendMessage(s *http2.Stream, end bool) error {
	if p.core.Send(s, grpcMessage, end) < len(grpcMessage) {
		return errors.New("the proxy has not reopened its flow control window")
	}
	return nil
}

func (p http2Peer) flush() {
	p.Write(p.core.Out)
	p.core.Out = p.core.Out[:0]
}

var grpcMessage = append([]byte{0, 0, 0, 0, 100}, make([]byte, 100)...)

type http2Client struct {
	client
	h2 http2Peer
}

func (t *trial) openHTTP2() {
	c := &http2Client{client: client{trial: t}}
	c.h2 = http2Peer{&c.peer, http2.NewClient()}
	if !t.dial(&c.Conn, c, "h2") {
		return
	}
	for range t.streams {
		var stream *http2.Stream
		s := new(slot)
		s.send = func(path string) {
			if stream == nil || !t.streaming {
				stream = c.sendHeader(s, path)
			}
			if t.grpc {
				if err := c.h2.sendMessage(stream, !t.streaming); err != nil {
					c.Lost(err)
				}
			}
			c.h2.flush()
		}
		t.request(s, time.Now())
	}
}

func (c *http2Client) sendHeader(s *slot, path string) *http2.Stream {
	core, method := c.h2.core, http.MethodGet
	if c.trial.grpc {
		method = http.MethodPost
	}
	stream := core.Open(s)
	core.Field(":method", method)
	core.Field(":scheme", "https")
	core.Field(":authority", "localhost")
	core.Field(":path", path)
	for _, f := range c.trial.fields {
		core.Field(f[0], f[1])
	}
	core.SendHeaders(stream, !c.trial.grpc)
	return stream
}

// Data implements [loop.Handler].
func (c *http2Client) Data(b []byte) {
	if err := c.h2.frames(b, c.event); err != nil {
		c.Lost(err)
	}
}

func (c *http2Client) event(e *http2.Event) error {
	switch e.Kind {
	case http2.Headers, http2.Data, http2.Trailers:
	case http2.Reset, http2.GoingAway:
		return fmt.Errorf("the proxy has ended a stream or the connection with code %d", e.Code)
	default:
		return nil
	}
	t, s := c.trial, e.Stream.Owner.(*slot)
	if e.Kind == http2.Headers {
		if e.Status != http.StatusOK {
			return fmt.Errorf("got status %d", e.Status)
		}
		s.encoded = slices.ContainsFunc(e.Fields, func(f hpack.HeaderField) bool { return f.Name == "content-encoding" })
	}
	t.receive(s, len(e.Data))
	if e.End || t.streaming && len(e.Data) > 0 && s.received == t.size {
		t.complete(s)
	}
	return nil
}
