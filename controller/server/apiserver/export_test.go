package apiserver

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

// Running is used by the tests of packages that import this one.
var Running = running

// Table returns the routes of a server.
func Table(s *Server) routes.Table { return s.table(noLoginLink) }

// HandlerWithoutPage returns the handler for the socket of a director that has no web page.
func (s *Server) HandlerWithoutPage(metrics prometheus.Gatherer) http.Handler {
	return s.Handler(s.Monitoring(metrics), noLoginLink)
}

// wholeKernel is a fake kernel that the controller and the API share.
type wholeKernel struct{ *kerneltest.Kernel }

func (wholeKernel) SetTimeouts(context.Context, ipvs.Timeouts) error { return errors.ErrUnsupported }

// RunningOn returns the API of a running director that uses the kernel k.
func RunningOn(t *testing.T, dir, text string, k *kerneltest.Kernel) *Server {
	s := joinedOn(t, dir, text, slog.New(slog.DiscardHandler), prometheus.NewRegistry(), false, k, wholeKernel{k})
	runtest.Start(t, func(ctx context.Context) error { return s.whole().Run(ctx) })
	return s
}
