package proxy

import (
	"time"

	"github.com/drover-lb/drover/distributor/loop"
)

// tunnel forwards data between two connections without inspecting it. It also forwards the end of either side, and resets.
type tunnel struct {
	sides   [2]side        // downstream and upstream
	attempt *attempt       // has the server until the tunnel ends
	owner   *tcpDownstream // nil after an upgrade
	limit   time.Duration  // without data in either direction
	joined  time.Duration
	single  bool // it relays HTTP to another process, which closes the connection after a response
}

// side handles one connection of a tunnel.
type side struct {
	*tunnel
	conn  *loop.Conn
	peer  *side
	ended bool
}

// join starts to forward data between two connections.
func (t *tunnel) join(down, up *loop.Conn) {
	t.sides = [2]side{{tunnel: t, conn: down, peer: &t.sides[1]}, {tunnel: t, conn: up, peer: &t.sides[0]}}
	t.limit, t.joined = t.attempt.tunnelTimeout(), t.attempt.client.w.Now()
	if !t.single { // the current process counts a relayed connection itself
		t.attempt.client.countTunnel()
	}
	down.Handle(&t.sides[0])
	up.Handle(&t.sides[1])
	up.Throttle(nil)
	up.SetKeepAlive(true)
	down.Pass(up, loop.Endless)
	up.Pass(down, loop.Endless)
	down.CountPassed(&t.attempt.sent)
	up.CountPassed(&t.attempt.received)
	down.Expire(t.limit)
}

func (t *tunnel) finish() {
	if t.owner != nil {
		t.owner.finish()
	}
	t.attempt.stop()
}

func (t *tunnel) abort() {
	t.sides[0].conn.Abort()
	t.sides[1].conn.Abort()
	t.finish()
}

// Data implements [loop.Handler]. It discards data that arrives while the other side is being closed.
func (s *side) Data([]byte) {}

// Drained implements [loop.Handler].
func (s *side) Drained() {}

// Passed implements [loop.Handler].
func (s *side) Passed() { s.conn.Pass(s.peer.conn, loop.Endless) }

// End implements [loop.Handler].
func (s *side) End() {
	s.reportEnd()
	s.ended = true
	if s.single && s == &s.sides[1] {
		s.limit = s.attempt.client.timeouts().Client // only the rest of an upload can follow
		s.peer.conn.Expire(s.limit)
	}
	if !s.peer.ended {
		s.peer.conn.CloseWrite()
		return
	}
	s.conn.Close()
	s.peer.conn.Close()
	s.finish()
}

// Lost implements [loop.Handler].
func (s *side) Lost(err error) {
	if s == &s.sides[1] && !s.conn.Connected() && s.owner != nil {
		s.owner.unreachable(err)
		return
	}
	s.reportEnd()
	s.peer.conn.Break()
	s.finish()
}

// Expired implements [loop.Handler].
func (s *side) Expired() {
	active := max(s.joined, s.conn.LastSent(), s.peer.conn.LastSent(), s.conn.LastDelivery(), s.peer.conn.LastDelivery())
	if left := active + s.limit - s.attempt.client.w.Now(); left > 0 {
		s.conn.Expire(left)
		return
	}
	s.abort()
}

// closeIfDown implements [serverUser].
func (s *side) closeIfDown() {
	if s.attempt.mustClose() {
		s.abort()
	}
}
