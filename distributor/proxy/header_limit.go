package proxy

import (
	"net/http"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// checkHeaderLimit is the step that applies header_limit.
func (x *exchange) checkHeaderLimit() verdict {
	if limit := x.listener.HeaderLimit; limit != nil && !headerFits(x.request, limit) {
		return x.refuse(http.StatusRequestHeaderFieldsTooLarge, stats.TooLarge, "the header exceeds the limit of the listener")
	}
	return proceed
}

// headerFits reports whether the HTTP/1.1 form of a request's header is within a limit.
func headerFits(r *message.Request, limit *distconf.HeaderLimit) bool {
	buffers, used := 1, 0
	add := func(line int) bool {
		if used += line; used > limit.Size {
			buffers, used = buffers+1, line
		}
		return line <= limit.Size && buffers <= limit.Buffers
	}
	if len(r.Fields) > limit.Fields || !add(len(r.Method)+len(r.Target)+len("  HTTP/1.1\r\n")) {
		return false
	}
	for i := range r.Fields {
		f := &r.Fields[i]
		if !add(max(len(f.Line), len(f.Name)+len(f.Value)+len(": \r\n"))) {
			return false
		}
	}
	return add(len("\r\n"))
}
