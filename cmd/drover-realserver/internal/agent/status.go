package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/app"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/realserver"
)

// agentRecord returns the state of an agent as announced to directors. m is nil outside a cluster.
func agentRecord(m *member, c *realserver.Config, st realserver.Status) api.Agent {
	out := api.Agent{Pool: c.Pool, Pools: c.Pools, Address: c.Address, Weight: c.Weight, VIPs: []api.AgentVIP{}}
	for _, x := range st.Repairs {
		out.Repairs = append(out.Repairs, api.Repair{When: x.When.UTC(), What: x.What, VIP: x.VIP})
	}
	if m != nil {
		out.SecondAddress = m.second()
		if down := m.down.Load(); down != nil {
			out.Down = *down
		}
		if t := m.drainStart.Load(); t != nil {
			out.Draining, out.DrainingSince, out.Drain = true, t.UTC(), c.Drain.Seconds()
		}
	}
	for _, v := range st.VIPs {
		ready := v.Bound && (v.Phase == realserver.Silent || v.Phase == realserver.Unproven || v.Phase == realserver.Held)
		out.VIPs = append(out.VIPs, api.AgentVIP{Address: v.Address, Phase: v.Phase.String(), Ready: ready, Reason: v.Reason})
	}
	return out
}

// readiness returns why an agent in this state cannot serve clients.
func readiness(a api.Agent) error {
	if a.Draining {
		return errors.New("the host is draining")
	}
	if a.Pool != "" && len(a.VIPs) == 0 {
		return fmt.Errorf("no director has announced a VIP for the pool %s", strings.Join(a.AllPools(), " or "))
	}
	for _, v := range a.VIPs {
		if !v.Ready {
			return errors.New(v.Problem("this host"))
		}
	}
	return nil
}

// handler serves the requests on the agent's socket. m is nil outside a cluster.
func handler(m *member, a *realserver.Agent, cfg func() *realserver.Config) http.Handler {
	started := time.Now()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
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
	})
	mux.HandleFunc("GET /v1/tunnels", func(w http.ResponseWriter, _ *http.Request) {
		app.WriteJSON(w, http.StatusOK, cmp.Or(a.Status().Tunnels, &realserver.Tunnels{}))
	})
	app.HandleProbes(mux, nil, func(context.Context) error { return readiness(agentRecord(m, cfg(), a.Status())) })
	if m != nil && m.keeper != nil { // only voters take part in a rolling restart
		voters := cfg().Cluster.Names()
		mux.HandleFunc("POST /v1/restart", func(w http.ResponseWriter, r *http.Request) {
			turn, err := gossip.AwaitRestart(r.Context(), m.node, voters)
			if err != nil {
				app.WriteJSON(w, http.StatusInternalServerError, api.Error{Text: err.Error()})
				return
			}
			app.WriteJSON(w, http.StatusOK, turn)
		})
	}
	return mux
}
