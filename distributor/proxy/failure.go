package proxy

import (
	"errors"
	"net/http"
	"time"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/host/unixsocket"
)

// cause is why an attempt has failed.
type cause uint8

const (
	causeNoServer     cause = iota
	causeQueueFull          // all servers are busy, and so is the queue
	causeQueueTimeout       // no server became free in time
	causeNoResources        // this host cannot open a connection, and the queue is full
	causeUnreachable        // no connection was established
	causeUnprocessed        // the server has declared that it did not process the request
	causeNotKept            // the same, but the body is no longer available for another attempt
	causeBrokenOff          // the connection has ended before the response
	causeReset              // the server has reset the stream
	causeInvalid            // the response violates the protocol
	causeSlowServer
	causeSlowClient // the client does not send its body
	causeSlowReader // the client does not read the response
	causeLargeHeader
	causeTrailers // the request has trailers, but shares its connection to the server
	causeTinyFrames
	causes
)

const textBrokenOff = "the server closed the connection before the response was complete"

// refusals are the responses to clients, by cause.
var refusals = [causes]refusal{
	causeNoServer:     {http.StatusServiceUnavailable, stats.NoServer, "no server is available"},
	causeQueueFull:    {http.StatusServiceUnavailable, stats.QueueFull, "all servers are busy"},
	causeQueueTimeout: {http.StatusServiceUnavailable, stats.QueueTimeout, "all servers are busy"},
	causeNoResources:  {http.StatusServiceUnavailable, stats.QueueFull, "the proxy cannot open more connections"},
	causeUnreachable:  {http.StatusBadGateway, stats.Unreachable, "no server is reachable"},
	causeUnprocessed:  {http.StatusBadGateway, stats.BrokenOff, textBrokenOff},
	causeNotKept:      {http.StatusServiceUnavailable, stats.BrokenOff, "the server did not process the request; send it again"},
	causeBrokenOff:    {http.StatusBadGateway, stats.BrokenOff, textBrokenOff},
	causeReset:        {http.StatusBadGateway, stats.BrokenOff, textBrokenOff},
	causeInvalid:      {http.StatusBadGateway, stats.BadResponse, "the server sent an invalid response"},
	causeSlowServer:   {http.StatusGatewayTimeout, stats.SlowServer, "the server did not respond in time"},
	causeSlowClient:   {http.StatusRequestTimeout, stats.SlowClient, "timeout while receiving the request body"},
	causeSlowReader:   {http.StatusRequestTimeout, stats.SlowReader, "timeout while sending the response"},
	causeLargeHeader:  {http.StatusRequestHeaderFieldsTooLarge, stats.TooLarge, "the header exceeds the limit of the server"},
	causeTrailers:     {http.StatusBadRequest, stats.BadRequest, "the request has trailers, but no Trailer field that announces them"},
	causeTinyFrames:   {http.StatusBadRequest, stats.BadRequest, "the request body arrives in too many parts of one byte"},
}

// logMessages are the messages about a server, by cause. Causes without one are not the server's.
var logMessages = [causes]string{
	causeUnreachable: "server unreachable",
	causeUnprocessed: "server closed the connection before the response was complete",
	causeBrokenOff:   "server closed the connection before the response was complete",
	causeReset:       "server closed the connection before the response was complete",
	causeInvalid:     "a real server sent an invalid response",
	causeSlowServer:  "server did not respond in time",
}

var (
	errEnded       = errors.New("the connection ended before the response was complete")
	errUnreachable = errors.New("connection timeout")
	errSwitched    = errors.New("status 101 without an upgrade request")
	errUnprocessed = errors.New("the server did not process the request")
	errVanished    = errors.New("the host has not acknowledged the request")
	errDown        = errors.New("the server is down")

	errHTTP11Required = errors.New("the server requires HTTP/1.1: set the protocol of the pool to http or https")
)

// failure describes a failed attempt.
type failure struct {
	cause  cause
	err    error             // for the log
	code   message.ResetCode // of causeReset
	status int16             // replaces that of the cause, unless it is 0
	// excused is true if the distributor has caused the failure, or if another request has already reported the same event.
	excused bool
	// doubtful is true if the client may have provoked the failure.
	doubtful bool
	// suspicious is true if the connection has not ended in the routine way of an idle one, so that a retry prefers another server.
	suspicious bool
}

func (f failure) refusal() *refusal {
	r := &refusals[f.cause]
	if f.status != 0 {
		return &refusal{int(f.status), r.why, "one server responded with this status, and another one did not respond"}
	}
	return r
}

// resetCode returns the code for a client whose response remains incomplete.
func (f failure) resetCode() message.ResetCode {
	switch {
	case f.cause == causeReset && f.code != message.NoError && f.code != message.Refused: // these two would claim success, or no effect
		return f.code
	case f.cause == causeSlowClient:
		return message.Cancel
	}
	return message.InternalError
}

// concernsServer reports whether the server may be at fault. retried is true if the request is sent again.
func (f failure) concernsServer(retried bool) bool {
	failed := false
	switch f.cause {
	case causeUnreachable, causeInvalid, causeSlowServer:
		failed = true
	case causeUnprocessed, causeBrokenOff: // servers may close idle connections, and restart gracefully
		failed = !retried || f.suspicious
	case causeReset: // all other codes respond to something about the request: its deadline, its size, its fields
		failed = f.code == message.InternalError
	default:
	}
	return failed && !f.excused
}

// logInterval is the minimum time between two log messages of a loop about the same server and cause.
const logInterval = 10 * time.Second

// logFailure logs that a server has failed a request of a pool.
func (srv *server) logFailure(w *worker, f failure, pool string) {
	last := &srv.logged[f.cause]
	if *last != 0 && w.Now()-*last < logInterval {
		return
	}
	*last = w.Now()
	if path := srv.address.Socket; path != "" {
		f.err = unixsocket.Explain(path, f.err)
	}
	w.log.Warn(logMessages[f.cause], "pool", pool, "server", srv.address.String(), "error", f.err)
}
