package proxy

import (
	"net/http"

	"github.com/drover-lb/drover/distributor/requestwatch"
	"github.com/drover-lb/drover/distributor/stats"
)

const fixServer = requestwatch.FixServer

var (
	serversBusy = &requestwatch.Cause{Text: "no further connection to a real server was possible",
		Fix: "add real servers, or raise their connection limits or the distributor's limit of file descriptors"}
	overloaded = &requestwatch.Cause{Text: "the distributor lacks CPU time for passwords or routes", Fix: "add CPUs or distributors"}
)

// faults are the refusals that are neither the client's fault nor a limit on that client.
var faults = map[stats.Reason]*requestwatch.Cause{
	stats.NoServer:     {Text: "no real server was available", Fix: fixServer},
	stats.Unreachable:  {Text: "a real server accepted no connection", Fix: fixServer},
	stats.BrokenOff:    {Text: "a real server closed the connection early", Fix: fixServer},
	stats.BadResponse:  {Text: "a real server sent an invalid response", Fix: "check the protocol and the port of the pool"},
	stats.SlowServer:   {Text: "a real server did not respond in time", Fix: fixServer},
	stats.AuthFailed:   {Text: "the authentication service failed", Fix: "check the pool of forward_auth"},
	stats.MemoryLimit:  {Text: "the distributor is short of memory", Fix: "give it more memory, or add distributors"},
	stats.QueueFull:    serversBusy,
	stats.QueueTimeout: serversBusy,
	stats.AuthBusy:     overloaded,
	stats.RoutingBusy:  overloaded,
}

// observeResponse counts the outcome of a request or connection that the distributor has not refused.
func (rec *record) observeResponse() {
	switch status := rec.status; {
	case rec.route < 0, status == 0 && rec.sent+rec.received == 0: // a mirror, no record, or the client has left
	case status/100 == 4, status == http.StatusNotImplemented, status == http.StatusHTTPVersionNotSupported:
		rec.observe(requestwatch.Invalid, nil)
	case status/100 == 5 && rec.site.file.Routes[rec.route].Answer == nil:
		rec.observe(requestwatch.ServerError, nil)
	default:
		rec.observe(requestwatch.Served, nil)
	}
}

func (rec *record) observe(o requestwatch.Outcome, cause *requestwatch.Cause) {
	if rec.seen != nil {
		rec.seen.Routes[rec.route].Outcomes.Add(rec.client, o, cause)
	}
	if rec.targetSeen != nil && (cause == nil || cause != faults[stats.MemoryLimit]) {
		rec.targetSeen.Servers[rec.target.pool][rec.member].Outcomes.Add(rec.client, o, cause)
	}
}
