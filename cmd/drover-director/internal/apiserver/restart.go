package apiserver

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/routes"
	"github.com/drover-lb/drover/controller/spec"
)

// restartRoute is [routes.Restart], but keeps an earlier release from restarting this director while it could not read the drains.
func (s *Server) restartRoute() routes.Route {
	route := routes.Restart(s.director.AwaitRestart)
	route.Query = map[string]string{"drained_members": "`true` if the next program supports that key. Otherwise it waits for these drains."}
	route.Handler = routes.WithRequest[routes.NoBody](func(ctx context.Context, r *http.Request) (api.RestartTurn, error) {
		f, _ := s.director.Specification.InForce()
		obstacle := downgradeObstacle(&f.Spec)
		if obstacle == "" || r.URL.Query().Get("drained_members") == "true" {
			return s.director.AwaitRestart(ctx)
		}
		select { // earlier releases ignore Refusal, and repeat the request at once
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
		return api.RestartTurn{WaitsFor: []string{obstacle}}, nil
	})
	return route
}

// downgradeObstacle describes the drained members of s, for a message that expects the name of a voter; "" if there are none.
func downgradeObstacle(s *spec.Spec) string {
	var names []string
	for i := range s.Services {
		for _, m := range s.Services[i].DrainedMembers {
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ") + " (the installed release cannot read this drain: run drover server undrain or delete)"
}
