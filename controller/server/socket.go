package server

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/drover-lb/drover/api/apisocket"
)

// socket serves the API on a Unix socket.
type socket struct {
	path    string // "" for none
	handler http.Handler
	log     *slog.Logger

	serve func() // until the context of listen ends
}

// listen opens the socket, so that it exists when the director reports that it is ready.
func (s *socket) listen(ctx context.Context) {
	s.serve = func() {}
	if s.path != "" {
		s.serve = apisocket.ServeSocket(ctx, s.path, s.log, s.handler)
	}
}

// run serves requests until the context of listen ends.
func (s *socket) run(context.Context) { s.serve() }
