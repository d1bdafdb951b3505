package server

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/app"
	"github.com/drover-lb/drover/cmd/internal/routes"
	"github.com/drover-lb/drover/internal/gossip"
)

const (
	// metricsTimeout is the time limit of a scrape.
	metricsTimeout = 10 * time.Second
	// maxEventWait limits how long a request waits for events.
	maxEventWait = 20 * time.Second
	// maxRequest is the size limit of a request body in bytes.
	maxRequest = 64 << 10
)

var (
	errStopping  = gossip.Refuse(http.StatusServiceUnavailable, "the distributor is stopping")
	errUpgrading = gossip.Refuse(http.StatusServiceUnavailable, "the distributor is being replaced: try again in a few seconds")
)

// handler serves the API on the distributor's socket.
func (s *site) handler() http.Handler {
	reg := prometheus.NewRegistry()
	register(reg, s.reporter, s.lines, s.LogDropped)
	reg.MustRegister(s.monitor)
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{
		ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: 4, Timeout: metricsTimeout,
	}))
	app.HandleProbes(mux, s.proxy.Ping, s.ready)
	s.table().Audited(s.monitor).Register(mux)
	return mux
}

// ready returns why the distributor cannot serve. The state of the pools does not count, because all distributors would share it.
func (s *site) ready(ctx context.Context) error {
	switch {
	case s.exclusive.ctx.Err() != nil:
		return errStopping
	case len(s.reporter.view.Load().file.Listeners) == 0:
		return errors.New("the distributor has received no listeners from the cluster")
	}
	return s.proxy.Ping(ctx)
}

func (s *site) serveEvents(r *http.Request) (any, error) {
	after, err := strconv.ParseUint(r.FormValue("after"), 10, 64)
	if err != nil && r.FormValue("after") != "" {
		return nil, gossip.Refuse(http.StatusBadRequest, "after: %v", err)
	}
	wait, err := time.ParseDuration(r.FormValue("wait"))
	if r.FormValue("wait") != "" && (err != nil || wait < 0 || wait > maxEventWait) {
		return nil, gossip.Refuse(http.StatusBadRequest, "wait (%q) must be between 0s and %s", r.FormValue("wait"), maxEventWait)
	}
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	defer context.AfterFunc(s.exclusive.ctx, cancel)()
	return s.events.await(ctx, after), nil
}

// respond returns a handler that writes the result of f as JSON.
func respond(f func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		out, err := f(r)
		if err == nil {
			app.WriteJSON(w, http.StatusOK, out)
			return
		}
		refused, ok := errors.AsType[*api.Error](err)
		if !ok {
			refused = &api.Error{Status: http.StatusInternalServerError, Text: err.Error()}
		}
		app.WriteJSON(w, refused.Status, refused)
	}
}

// withoutBody responds with the result of f.
func withoutBody[Out any](f func(context.Context) Out) routes.Handler {
	return routes.Typed[routes.NoBody, Out](respond(func(r *http.Request) (any, error) { return f(r.Context()), nil }))
}

// withBody is like respond for requests with a JSON body. Out is the type of the result.
func withBody[Out, T any](f func(context.Context, T) (any, error)) routes.Handler {
	return routes.Typed[T, Out](respond(func(r *http.Request) (any, error) {
		var in T
		d := json.NewDecoder(http.MaxBytesReader(nil, r.Body, maxRequest))
		d.DisallowUnknownFields()
		if err := d.Decode(&in); err != nil {
			return nil, gossip.Refuse(http.StatusBadRequest, "invalid request: %v", err)
		}
		return f(r.Context(), in)
	}))
}
