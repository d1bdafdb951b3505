package apiserver

import "github.com/drover-lb/drover/cmd/internal/routes"

func (s *Server) restartRoute() routes.Route {
	route := routes.Restart(s.director.AwaitRestart)
	route.Query = map[string]string{"drained_members": "Has no effect. Version 0.7 requires `true` while a member of a pool is drained."}
	return route
}

func (s *Server) speakerRestartRoute() routes.Route {
	return routes.Route{Pattern: "POST /v1/restart/speaker", ID: "awaitSpeakerRestart", Roles: routes.SocketOnly,
		Handler: routes.WithoutBody(s.director.AwaitSpeakerRestart), Doc: "Wait until the speaker of this host may restart"}
}
