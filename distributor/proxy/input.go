package proxy

import (
	"time"

	"github.com/drover-lb/drover/distributor/loop"
)

// consumer processes received data, and returns the part that must wait.
type consumer interface{ consume(b []byte) []byte }

// input buffers received data that cannot be processed yet: an incomplete header or frame, or pipelined requests.
type input struct {
	held []byte
	seen int  // length of the header that is known to be incomplete
	busy bool // the consumer is running
	drop bool // forget was called meanwhile
}

// feed processes the buffered data followed by b, which may be empty, and buffers what remains.
func (in *input) feed(l *loop.Loop, b []byte, to consumer) {
	in.busy = true
	defer in.leave(l)
	if len(in.held) == 0 {
		if rest := to.consume(b); len(rest) > 0 && !in.drop {
			in.held = l.Hold(nil, rest)
		}
		return
	}
	in.held = l.Hold(in.held, b)
	if rest := to.consume(in.held); len(rest) < len(in.held) {
		in.held = in.held[:copy(in.held, rest)]
		in.drop = in.drop || len(rest) == 0
	}
}

func (in *input) leave(l *loop.Loop) {
	in.busy = false
	if in.drop {
		in.forget(l)
	}
}

// forget discards the buffered data. During feed, that happens when the consumer has returned.
func (in *input) forget(l *loop.Loop) {
	if in.busy {
		in.drop = true
		return
	}
	l.Free(in.held)
	*in = input{}
}

// maxShare is how long a connection's input is processed at once. Then the other connections have their turn.
const maxShare = 250 * time.Microsecond

// Costs for a [share].
const (
	costOfPiece   = 1 // a frame or a chunk
	costOfRequest = 64
)

// share measures the time that one call of a consumer takes. The zero value is ready to use.
type share struct {
	began time.Duration
	cost  int // since the clock was last read
}

// spend records some work, and reports whether the share is used up. It reads the clock about once per request.
func (s *share) spend(cost int) bool {
	s.cost += cost
	if s.cost < costOfRequest {
		return false
	}
	s.cost = 0
	now := clock()
	if s.began == 0 {
		s.began = now
	}
	return now-s.began >= maxShare
}
