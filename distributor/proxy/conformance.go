package proxy

import (
	"net/http"
	"strconv"
	"time"

	"github.com/drover-lb/drover/distributor/internal/message"
)

// This file has what RFC 9110 requires of an intermediary in addition to framing.

// limitForwards applies Max-Forwards to the request (section 7.6.2), and reports whether it may be forwarded. If not, it has responded.
func (x *exchange) limitForwards() bool {
	r := x.request
	options := string(r.Method) == http.MethodOptions
	if !options && string(r.Method) != http.MethodTrace {
		return true
	}
	n, err := strconv.ParseUint(string(r.Get("Max-Forwards")), 10, 64)
	switch {
	case err != nil:
	case n > 0:
		r.Remove("max-forwards")
		r.Add(message.Bytes("Max-Forwards"), strconv.AppendUint(nil, n-1, 10), message.Added)
	case options:
		x.reply(&ownResponse{status: http.StatusOK})
	default: // a reflected request would reveal its cookies
		x.reply(&ownResponse{status: http.StatusNotImplemented})
	}
	return !x.done
}

// completeResponse adds a missing Date (section 6.6.1), and removes a length that a 204 cannot have (section 8.6).
func (x *exchange) completeResponse(r *message.Response) {
	if r.Status == http.StatusNoContent && r.Length > 0 {
		r.Remove("content-length")
		r.Length = message.Unknown
	}
	if r.Status >= http.StatusOK && !r.Has("date") && !x.changes.removes("date") {
		r.Add(message.Bytes("Date"), x.client.w.currentDate(), message.Added)
	}
}

// currentDate returns the value of a Date field.
func (w *worker) currentDate() []byte {
	if w.Now() >= w.dateUntil {
		now := time.Now()
		w.date, w.dateUntil = now.UTC().AppendFormat(w.date[:0], http.TimeFormat), w.Now()+time.Second-time.Duration(now.Nanosecond())
	}
	return w.date
}
