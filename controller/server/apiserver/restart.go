package apiserver

import (
	"context"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
)

func (s *Server) restartRoute() routes.Route {
	route := routes.Restart(s.director.AwaitRestart)
	route.Query = map[string]string{"drained_members": "Has no effect."}
	return route
}

func (s *Server) speakerRestartRoute() routes.Route {
	return routes.Route{Roles: routes.SocketOnly,
		Handler: routes.WithoutBody(api.AwaitSpeakerRestart, s.director.AwaitSpeakerRestart),
		Doc:     "Wait until the speaker of this host may restart"}
}

func (s *Server) releaseRoute() routes.Route {
	release := func(ctx context.Context) (struct{}, error) {
		if err := s.needsCluster("it has no lease"); err != nil {
			return struct{}{}, err
		}
		return struct{}{}, s.director.ReleaseForRestart(ctx)
	}
	return routes.Route{Roles: routes.SocketOnly,
		Handler: routes.WithoutBody(api.ReleaseForRestart, release),
		Doc: "Remove the VIPs and release their leases for the next process\n" +
			"The director stops voting, and exits after two seconds unless it is killed first. It keeps its IPVS table."}
}
