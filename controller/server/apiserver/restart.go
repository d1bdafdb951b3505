package apiserver

import (
	"context"

	"github.com/drover-lb/drover/api/routes"
)

func (s *Server) restartRoute() routes.Route {
	route := routes.Restart(s.director.AwaitRestart)
	route.Query = map[string]string{"drained_members": "Has no effect. Version 0.7 requires `true` while a member of a pool is drained."}
	return route
}

func (s *Server) speakerRestartRoute() routes.Route {
	return routes.Route{Pattern: "POST /v1/restart/speaker", ID: "awaitSpeakerRestart", Roles: routes.SocketOnly,
		Handler: routes.WithoutBody(s.director.AwaitSpeakerRestart), Doc: "Wait until the speaker of this host may restart"}
}

func (s *Server) releaseRoute() routes.Route {
	release := func(ctx context.Context) (struct{}, error) {
		if err := s.needsCluster("it has no lease"); err != nil {
			return struct{}{}, err
		}
		return struct{}{}, s.director.ReleaseForRestart(ctx)
	}
	return routes.Route{Pattern: "POST /v1/restart/release", ID: "releaseForRestart", Roles: routes.SocketOnly,
		Handler: routes.WithoutBody(release),
		Doc: "Remove the VIPs and release their leases for the next process\n" +
			"The director stops voting, and exits after two seconds unless it is killed first. It keeps its IPVS table."}
}
