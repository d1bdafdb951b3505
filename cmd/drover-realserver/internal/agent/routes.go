package agent

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/app"
	"github.com/drover-lb/drover/cmd/internal/routes"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/realserver"
)

// handler serves the requests on the agent's socket. m is nil outside a cluster.
func handler(m *member, a *realserver.Agent, cfg func() *realserver.Config) http.Handler {
	started := time.Now()
	status := func(w http.ResponseWriter, _ *http.Request) {
		c, st := cfg(), a.Status()
		out := api.RealServer{Version: app.Version(), Started: started, SettingsError: st.Settings, Agent: agentRecord(m, c, st)}
		if c.Cluster != nil {
			out.Name = c.Cluster.Name
		}
		if m != nil {
			for r := range m.directors() {
				out.Directors = append(out.Directors, api.NodeState{Name: r.Node, State: r.State.String()})
			}
		}
		app.WriteJSON(w, http.StatusOK, out)
	}
	tunnels := func(w http.ResponseWriter, _ *http.Request) {
		app.WriteJSON(w, http.StatusOK, cmp.Or(a.Status().Tunnels, &realserver.Tunnels{}))
	}
	mux := http.NewServeMux()
	routes.Table{{
		Pattern: "GET /v1/status", ID: "getStatus", Roles: routes.SocketOnly,
		Handler: routes.Typed[routes.NoBody, api.RealServer](http.HandlerFunc(status)),
		Doc:     "Get the state of the agent and its VIPs",
	}, {
		Pattern: "GET /v1/tunnels", ID: "getTunnels", Roles: routes.SocketOnly,
		Handler: routes.Typed[routes.NoBody, realserver.Tunnels](http.HandlerFunc(tunnels)),
		Doc:     "Get the state of the tunnel devices",
	}, {
		Pattern: "POST /v1/restart", ID: "awaitRestart", Roles: routes.SocketOnly,
		Handler: routes.Typed[routes.NoBody, gossip.RestartTurn](awaitRestart(m, cfg())),
		Doc:     "Wait until this voter may restart\nAn agent that does not vote returns 404, and may restart at any time.",
	}}.WithDocument(routes.Info{Daemon: "real-server agent", Socket: api.AgentSocket, SocketOnly: true}).Register(mux)
	app.HandleProbes(mux, nil, func(context.Context) error { return readiness(agentRecord(m, cfg(), a.Status())) })
	return mux
}

// awaitRestart returns the handler that admits one voter at a time to a rolling restart.
func awaitRestart(m *member, c *realserver.Config) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if m == nil || m.keeper == nil {
			app.WriteJSON(w, http.StatusNotFound, api.Error{Text: "this agent does not vote"})
			return
		}
		turn, err := gossip.AwaitRestart(r.Context(), m.node, c.Cluster.Names())
		if err != nil {
			app.WriteJSON(w, http.StatusInternalServerError, api.Error{Text: err.Error()})
			return
		}
		app.WriteJSON(w, http.StatusOK, turn)
	}
}
