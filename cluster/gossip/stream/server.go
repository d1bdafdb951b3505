package stream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// keepAlive is how long a request waits for a chunk before it gets an empty one.
	keepAlive = time.Second
	// idleTimeout ends a transfer without requests.
	idleTimeout = attempts * RequestTimeout
	// maxTransfers limits the concurrent transfers of a node.
	maxTransfers = 32
)

// Producer passes all chunks of a list to emit, except for the last one, which it returns. emit blocks until the chunk is requested.
type Producer func(ctx context.Context, emit func(chunk []byte) error) ([]byte, error)

// Server is the sending side of transfers. The zero value is ready to use, from any goroutine.
type Server struct {
	mu        sync.Mutex // guards transfers
	transfers map[uint64]*transfer
}

type transfer struct {
	responses chan []byte // closed after the last one, or an error
	err       error       // set before responses is closed
	end       func()
	idle      *time.Timer // calls end

	turn   chan struct{} // capacity 1: guards what follows
	next   int
	latest []byte // the response for chunk next-1, which may have been lost
}

// Respond returns the response to a request. The first one of a transfer starts produce in a goroutine.
func (s *Server) Respond(ctx context.Context, c *Cursor, produce Producer) ([]byte, error) {
	if c == nil {
		return nil, errors.New("the request has no cursor")
	}
	t, err := s.find(c, produce)
	if err != nil {
		return nil, err
	}
	if c.Cancel {
		t.end()
		return nil, nil
	}
	t.idle.Reset(idleTimeout)
	t.turn <- struct{}{}
	defer func() { <-t.turn }()
	switch c.Chunk {
	case t.next - 1:
		return t.latest, nil
	case t.next:
	default:
		return nil, fmt.Errorf("chunk %d was requested, but the next one is %d", c.Chunk, t.next)
	}
	select {
	case b, ok := <-t.responses:
		if !ok {
			t.end()
			return nil, t.err
		}
		t.latest = b
	case <-time.After(keepAlive):
		t.latest = []byte{more}
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	t.next++
	if t.latest[0] == last { // it frees its place, although the list must begin again if this response is lost
		t.end()
	}
	return t.latest, nil
}

var errEnded = errors.New("the transfer has ended")

// find returns the transfer of a cursor, or starts it.
func (s *Server) find(c *Cursor, produce Producer) (*transfer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := c.ID
	switch t := s.transfers[id]; {
	case t != nil:
		return t, nil
	case c.Chunk != 0 || c.Cancel:
		return nil, errEnded
	case len(s.transfers) == maxTransfers:
		return nil, fmt.Errorf("%d transfers are already in progress", maxTransfers)
	case s.transfers == nil:
		s.transfers = make(map[uint64]*transfer)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	t := &transfer{responses: make(chan []byte), turn: make(chan struct{}, 1)}
	t.end = sync.OnceFunc(func() {
		cancel(errEnded)
		s.mu.Lock()
		defer s.mu.Unlock()
		t.idle.Stop()
		delete(s.transfers, id)
	})
	s.transfers[id], t.idle = t, time.AfterFunc(idleTimeout, t.end)
	go t.run(ctx, produce)
	return t, nil
}

// Close ends the transfers in progress.
func (s *Server) Close() {
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.transfers))
	s.mu.Unlock()
	for _, t := range all {
		t.end()
	}
}

func (t *transfer) run(ctx context.Context, produce Producer) {
	defer close(t.responses)
	send := func(status byte, chunk []byte) error {
		select {
		case t.responses <- append([]byte{status}, chunk...):
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	chunk, err := produce(ctx, func(chunk []byte) error { return send(more, chunk) })
	if err == nil {
		err = send(last, chunk)
	}
	t.err = cmp.Or(err, errEnded)
}
