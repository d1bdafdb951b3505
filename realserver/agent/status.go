package agent

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/realserver"
)

// agentRecord returns the state of an agent as announced to directors. m is nil outside a cluster.
func agentRecord(m *member, c *agentconf.Config, st realserver.Status) gossip.Agent {
	out := gossip.Agent{Pool: c.Pool, Pools: c.Pools, Address: c.Address, Weight: c.Weight, VIPs: []gossip.AgentVIP{}}
	for _, x := range st.Repairs {
		out.Repairs = append(out.Repairs, admin.Repair{When: x.When.UTC(), What: x.What, VIP: x.VIP})
	}
	out.FittedMTU = st.FittedMTU
	if m != nil {
		out.SecondAddress = m.second()
		if down := m.down.Load(); down != nil {
			out.Down = *down
		}
		if closed := m.closed.Load(); closed != nil {
			out.Closed = slices.Sorted(maps.Keys(*closed))
		}
		if t := m.drainStart.Load(); t != nil {
			out.Draining, out.DrainingSince, out.Drain = true, t.UTC(), c.Drain.Seconds()
		}
		if m.restarts.Load() {
			out.Drain = 0 // at a deadline, directors could remove this server with its connections
		}
	}
	for _, v := range st.VIPs {
		ready := v.Bound && (v.Phase == realserver.Silent || v.Phase == realserver.Unproven || v.Phase == realserver.Held)
		out.VIPs = append(out.VIPs, gossip.AgentVIP{Address: v.Address, Phase: v.Phase.String(), Ready: ready, Reason: v.Reason})
	}
	return out
}

// allDown returns the reasons why services are down, with and without checks.
func (m *member) allDown() map[string]string {
	out := make(map[string]string)
	for _, reasons := range []*map[string]string{m.down.Load(), m.closed.Load()} {
		if reasons != nil {
			maps.Copy(out, *reasons)
		}
	}
	return out
}

// readiness returns why an agent in this state cannot serve clients.
func readiness(a gossip.Agent) error {
	if a.Draining {
		return errors.New("the host is draining")
	}
	for _, v := range a.VIPs {
		if !v.Ready {
			return errors.New(v.Problem("this host"))
		}
	}
	return lacksVIP(a)
}

// lacksVIP returns an error for a member of a pool without a VIP.
func lacksVIP(a gossip.Agent) error {
	if a.Pool != "" && len(a.VIPs) == 0 {
		return fmt.Errorf("no director has announced a VIP for the pool %s", strings.Join(a.AllPools(), " or "))
	}
	return nil
}
