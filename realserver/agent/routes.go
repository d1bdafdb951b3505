package agent

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/realserver"
)

// handler serves the requests on the agent's socket. m is nil outside a cluster.
func handler(m *member, a *realserver.Agent, cfg func() *agentconf.Config) http.Handler {
	started, initial := time.Now(), cfg()
	status := func(context.Context) (api.RealServer, error) {
		c, st := cfg(), a.Status()
		out := api.RealServer{Version: process.Version(), Started: started, SettingsError: st.Settings, Agent: agentRecord(m, c, st)}
		if c.Cluster != nil {
			out.Name = c.Cluster.Name
		}
		if m != nil {
			out.Reported, out.Down = m.reported(), m.allDown()
			for r := range gossip.DirectorRecord.All(m.node) {
				out.Directors = append(out.Directors, api.NodeState{Name: r.Node, State: r.State.String()})
			}
		}
		return out, nil
	}
	evaluate := func(ctx context.Context) (*admin.Verdict, error) {
		st, err := status(ctx)
		var seen *api.Services
		var unseen error
		if m != nil {
			seen, unseen = m.Services(ctx)
		}
		return new(verdict.OfRealServer(&st, seen, unseen)), err
	}
	tunnels := func(context.Context) (agentconf.Tunnels, error) {
		return *cmp.Or(a.Status().Tunnels, &agentconf.Tunnels{}), nil
	}
	table := append(routes.Table{
		routes.Status(api.GetAgentStatus, "Get the state of the agent and its VIPs", status),
		routes.Verdict(evaluate),
		routes.Restart(func(ctx context.Context) (gossip.RestartTurn, error) {
			if m == nil || m.keeper == nil {
				return gossip.RestartTurn{}, admin.Refuse(http.StatusNotFound, "this agent does not vote")
			}
			return gossip.AwaitRestart(ctx, m.node, initial.Cluster.Names())
		}),
		{Roles: routes.SocketOnly, Handler: routes.WithoutBody(api.GetTunnels, tunnels),
			Doc: "Get the state of the tunnel devices"},
	}, routes.OfOwnHost(m)...)
	table = table.WithDocument(routes.Info{Kind: admin.Agent, Daemon: "real-server agent", Socket: api.AgentSocket, SocketOnly: true})
	return table.ForSocket(routes.Socket{Ready: func(context.Context) error { return readiness(agentRecord(m, cfg(), a.Status())) }})
}
