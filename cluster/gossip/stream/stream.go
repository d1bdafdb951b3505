// Package stream transfers a list of any length between nodes, in chunks that the receiver requests one after the other. Neither side holds
// more than a few chunks, and a transfer has no deadline as long as both respond.
//
// A request is an ordinary one with a [Cursor] in it. A response is a status byte, followed by the chunk.
package stream

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/drover-lb/drover/cluster"
)

// Status bytes of a response.
const (
	more = 1
	last = 2
)

const (
	// RequestTimeout limits the request for one chunk.
	RequestTimeout = 5 * time.Second
	// attempts limits the requests for a chunk, once a transfer has begun.
	attempts = 3
)

// Cursor identifies a chunk.
type Cursor struct {
	ID     uint64 `json:"id"` // of the transfer; random
	Chunk  int    `json:"chunk,omitempty"`
	Cancel bool   `json:"cancel,omitempty"` // the receiver needs no more chunks
}

// Fetch calls receive for each chunk, which is empty if the sender only shows that it is still working. request sends one request within
// RequestTimeout; the one with Cancel can follow after Fetch has returned.
func Fetch(ctx context.Context, request func(context.Context, *Cursor) ([]byte, error), receive func(chunk []byte, more bool) error) error {
	c := Cursor{ID: rand.Uint64()}
	for failures := 0; ; {
		b, err := request(ctx, &c)
		_, rejected := errors.AsType[*cluster.RemoteError](err)
		switch {
		case err != nil && !rejected && c.Chunk > 0 && failures+1 < attempts && ctx.Err() == nil:
			failures++
			continue
		case err != nil:
		case len(b) == 0 || b[0] > last:
			err = errors.New("the response is not a chunk")
		case b[0] == last:
			return receive(b[1:], false)
		default:
			c.Chunk, failures = c.Chunk+1, 0
			err = receive(b[1:], true)
		}
		if err == nil {
			continue
		}
		if (c.Chunk > 0 || ctx.Err() != nil) && !rejected {
			c.Cancel = true
			go func() { _, _ = request(context.WithoutCancel(ctx), &c) }() // if it is lost, the sender times out
		}
		return err
	}
}
