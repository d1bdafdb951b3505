package notify

import (
	"crypto/tls"
	"net"
	"sync/atomic"
)

// pending is the connection of an attempt that the sink has not answered yet. Closing it discards what has not arrived. Otherwise the
// kernel would retransmit that for minutes, and after a partition, the beginning of an incident could arrive after its end.
type pending struct{ conn atomic.Pointer[net.TCPConn] }

// begin must be called before the events are written to conn.
func (p *pending) begin(conn net.Conn) {
	switch c := conn.(type) {
	case *tls.Conn:
		p.begin(c.NetConn())
	case *net.TCPConn:
		_ = c.SetLinger(0) // fails only if the connection is closed
		p.conn.Store(c)
	}
}

// answered restores the orderly close, because servers log a reset as an error.
func (p *pending) answered() {
	if c := p.conn.Swap(nil); c != nil {
		_ = c.SetLinger(-1)
	}
}

// abort closes the connection unless the sink has answered. HTTP/2 would only cancel the stream, behind the request.
func (p *pending) abort() {
	if c := p.conn.Swap(nil); c != nil {
		c.Close()
	}
}
