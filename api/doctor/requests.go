package doctor

import (
	"context"

	"github.com/drover-lb/drover/api"
)

// ExamineHost has a director examine the host of a node.
var ExamineHost = api.Route[*Examination]{Operation: api.Operation{ID: "examineHost", Pattern: "GET /v1/doctor"}}

// getSpeaker is the route for the state of drover-speaker.
var getSpeaker = api.Route[Speaker]{Operation: api.Operation{Pattern: "GET /v1/bgp"}}

// askFunc is the type of [Options.Ask].
type askFunc = func(ctx context.Context, socket, path string, out any) error

// request calls a route of the daemon at a socket.
func request[Out any](ctx context.Context, ask askFunc, socket string, route api.Route[Out], p ...api.Parameter) (out Out, err error) {
	err = ask(ctx, socket, route.Path(p...), &out)
	return out, err
}

// askDirector calls a route of the director. The result is the zero value unless one runs with a socket.
func askDirector[Out any](ctx context.Context, f *Facts, ask askFunc, route api.Route[*Out], p ...api.Parameter) (out Out, err error) {
	d := f.daemon(Director)
	runs := d != nil && d.PID != 0
	if ask == nil || !runs || f.Director.Director.Socket == "" {
		return out, nil
	}
	return request(ctx, ask, f.Director.Director.Socket, api.Route[Out](route), p...)
}
