package proxy

import (
	"net/http"
	"strconv"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/stats"
)

var (
	errSlowHeader = &http1.Error{Status: 408, Reason: "timeout while receiving the request header"}
	errCrowded    = &http1.Error{Status: 431, Reason: "the header is too large while the client has many incomplete requests"}
	errLargeBody  = &http1.Error{Status: 413, Reason: "the request body is too large"}
)

// refusal is an error response of the distributor.
type refusal struct {
	status int
	why    stats.Reason
	text   string // a readable explanation
}

// ownResponse is a complete response that the distributor generates.
type ownResponse struct {
	status      int
	fields      []byte // header lines
	location    []byte
	contentType string
	content     string

	grpcStatus int      // for gRPC clients; 0: derived from status
	refusal    *refusal // non-nil if the response counts as one
}

// reject ends an invalid or incomplete request, whether or not it has started.
func (x *exchange) reject(err *http1.Error) {
	if x.site == nil {
		x.attach()
		x.startRecord()
	}
	why := stats.BadRequest
	switch err.Status {
	case http.StatusRequestTimeout:
		why = stats.SlowClient
	case http.StatusRequestHeaderFieldsTooLarge, http.StatusRequestEntityTooLarge:
		why = stats.TooLarge
	}
	if x.responding {
		x.finish(conclusion{kind: broken, code: message.Cancel, refused: true, why: why})
		return
	}
	x.refuse(err.Status, why, err.Reason)
}

// refuse sends an error response, and returns the verdict for the step that calls it.
func (x *exchange) refuse(status int, why stats.Reason, text string) verdict {
	return x.refuseWith(nil, status, why, text)
}

// refuseWith is like refuse, with additional header lines.
func (x *exchange) refuseWith(fields []byte, status int, why stats.Reason, text string) verdict {
	r := ownResponse{status: status, fields: fields, refusal: &refusal{status, why, text}}
	if !x.useErrorPage(&r, false) {
		r.contentType, r.content = "text/plain; charset=utf-8", strconv.Itoa(status)+" "+http.StatusText(status)+": "+text+"\n"
	}
	x.reply(&r)
	return stop
}

// reply sends a complete response, and ends the exchange.
func (x *exchange) reply(own *ownResponse) {
	w := x.client.w
	x.record.status = int16(own.status)
	x.trip.finishesUpload = false // the body may be invalid or too large, so no request must follow it
	if x.grpc && own.status != http.StatusOK {
		own.convertToGRPC()
	}
	r := &w.reply
	*r = message.Response{Header: message.Header{Fields: r.Fields[:0]}, Status: own.status, Length: message.Unknown}
	lines := message.AppendLine(w.added[:0], "Date", w.currentDate())
	if len(own.location) > 0 && !x.changes.removes("location") {
		lines = message.AppendLine(lines, "Location", own.location)
	}
	if own.contentType != "" && !x.changes.removes("content-type") {
		lines = message.AppendLine(lines, "Content-Type", own.contentType)
	}
	if own.status != http.StatusNoContent && own.status != http.StatusNotModified {
		r.Length, r.Body = int64(len(own.content)), own.content != "" && !x.toHead
		lines = append(strconv.AppendInt(append(lines, "Content-Length: "...), r.Length, 10), "\r\n"...)
	}
	w.added = x.changes.appendAdded(append(lines, own.fields...), own.status)
	r.AddLines(w.added)
	x.responding = true
	x.down.sendHeader(r)
	if r.Body {
		x.record.sent = r.Length
		x.down.sendBody(message.Part{Data: message.Bytes(own.content), End: true})
	}
	c := conclusion{kind: completed}
	if own.refusal != nil {
		c.refused, c.why = true, own.refusal.why
	}
	x.finish(c)
}
