package proxy

import (
	"time"

	"github.com/drover-lb/drover/distributor/loop"
)

// drainGrace is how long an idle client can still send a request while the worker drains. Otherwise a request that is already on its way
// would be lost.
const drainGrace = time.Second

// drainer is the handler of a client connection that can be asked to end.
type drainer interface{ drain() }

var _ = []drainer{(*http1Downstream)(nil), (*http2Session)(nil), (*tlsDownstream)(nil)}

// drainConnections closes each connection after its current request, and idle ones after drainGrace.
func (w *worker) drainConnections() {
	w.hurries = true
	w.retireConnections()
}

// retireConnections is like drainConnections, but an idle HTTP/1 client keeps its timeout, so that none of its requests meets a connection
// that is being closed. It is for a process that another one has replaced.
func (w *worker) retireConnections() {
	w.draining = true
	w.eachSpliced((*directFlow).leave)
	for _, srv := range w.known {
		srv.closeIdle()
	}
	w.Each(func(h loop.Handler) {
		if d, ok := h.(drainer); ok {
			d.drain()
		}
	})
}
