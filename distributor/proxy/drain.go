package proxy

import (
	"time"

	"github.com/drover-lb/drover/distributor/loop"
)

// drainGrace is how long an idle client can still send a request while the worker drains. Otherwise a request that is already on its way
// would be lost.
const drainGrace = time.Second

// drainConnections closes each connection after its current request. HTTP/2 clients may still send requests for a short time.
func (w *worker) drainConnections() {
	w.draining = true
	for _, srv := range w.known {
		for len(srv.idle) > 0 {
			srv.idle[len(srv.idle)-1].discard()
		}
		srv.closeIdle()
	}
	w.Each(func(h loop.Handler) {
		switch c := h.(type) {
		case *client:
			if c.phase == idle {
				c.Expire(drainGrace)
			}
		case *http2Session:
			c.drain()
		}
	})
}
