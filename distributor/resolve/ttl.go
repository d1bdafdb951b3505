package resolve

import (
	"context"
	"net"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// ttls extracts the TTL of address records from the DNS responses that a [net.Resolver] receives, because the resolver does not return it.
type ttls struct {
	server string // DNS server to query instead of the system's; may be empty

	mu    sync.Mutex // the resolver may still read after a timeout
	least time.Duration
	known bool
	gone  bool // a response had the code NXDOMAIN
}

func (t *ttls) get() (least time.Duration, gone bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.least, t.gone
}

// dial is the Dial function of the [net.Resolver].
func (t *ttls) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if t.server != "" {
		address = t.server
	}
	var d net.Dialer
	c, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if u, ok := c.(*net.UDPConn); ok { // the resolver chooses the message framing by the type of the connection
		return &packets{u, t}, nil
	}
	return &stream{c, t}, nil
}

type packets struct {
	*net.UDPConn
	ttls *ttls
}

func (p *packets) Read(b []byte) (int, error) {
	n, err := p.UDPConn.Read(b)
	p.ttls.read(b[:max(n, 0)])
	return n, err
}

type stream struct {
	net.Conn
	ttls *ttls
}

func (s *stream) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	s.ttls.read(b[:max(n, 0)])
	return n, err
}

// read records the lowest TTL of a response. Other messages and incomplete ones contain no answer records.
func (t *ttls) read(b []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var p dnsmessage.Parser
	header, err := p.Start(b)
	if err != nil {
		return
	}
	t.gone = header.RCode == dnsmessage.RCodeNameError
	if err := p.SkipAllQuestions(); err != nil {
		return
	}
	for {
		h, err := p.AnswerHeader()
		if err != nil {
			return
		}
		if ttl := time.Duration(h.TTL) * time.Second; !t.known || ttl < t.least {
			t.known, t.least = true, ttl
		}
		if p.SkipAnswer() != nil {
			return
		}
	}
}
