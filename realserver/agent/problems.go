package agent

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/doctor"
	"github.com/drover-lb/drover/api/doctor/hostwatch"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/realserver"
)

// report replaces the problems of a topic in the verdict of the directors. m is nil outside a cluster.
func (m *member) report(topic string, problems ...problem.Problem) {
	if m == nil {
		return
	}
	if err := gossip.Report(m.node, topic, problems...); err != nil {
		m.log.Warn("failed to report problems to the directors", "topic", topic, "error", err)
	}
}

// reportReload reports the outcome of a reload: the error, or the keys of the new file that wait for a restart. initial was read at the
// start. m is nil outside a cluster.
func (m *member) reportReload(initial, now *agentconf.Config, rejected error) {
	if m == nil {
		return
	}
	name := m.node.Name()
	if rejected != nil {
		m.report("file", problem.Rejected.New(problem.Details{Text: "the agent of " + name + " rejects its new file", Cause: rejected.Error()}))
		return
	}
	m.reportRestrictions(now)
	if err := gossip.ReportPending(m.node, gossip.PendingKeys(initial.Cluster, now.Cluster), "run drover restart on "+name); err != nil {
		m.log.Warn("failed to report the changes that need a restart", "error", err)
	}
}

// reportRestrictions reports the restrictions of the file in force that would not apply. m is nil outside a cluster.
func (m *member) reportRestrictions(c *agentconf.Config) {
	var found []problem.Problem
	for _, e := range c.Unenforceable {
		found = append(found, problem.Unenforceable.New(problem.Details{Text: problem.Unenforceable.Phrase, Cause: e.Error()}))
	}
	m.report("file", found...)
}

// reportSettings reports why kernel settings cannot be applied; "" if they can.
func (m *member) reportSettings(why string) {
	if why == "" {
		m.report("settings")
		return
	}
	m.report("settings", problem.Host.New(problem.Details{
		Text: "the agent of " + m.node.Name() + " cannot apply kernel settings", Cause: why}))
}

// reported returns the problems of this node.
func (m *member) reported() []gossip.Reported {
	return slices.DeleteFunc(gossip.AllProblems(m.node), func(r gossip.Reported) bool { return r.Node != m.node.Name() })
}

// faultsInterval is how often an agent reports the faults that it has logged.
const faultsInterval = 5 * time.Second

// reportFaults reports the lasting faults of this process, until ctx ends.
func (m *member) reportFaults(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-wakeup.After(faultsInterval):
			list := problem.Logged(m.log)
			if n := m.unreported.Load(); n > 0 {
				list = append(list, problem.DaemonFault.Newf("%d VIPs exceed what an agent can report, so it does not join their pools", n))
			}
			m.report("faults", problem.OnNode(m.node.Name(), list)...)
		}
	}
}

// joinTime is how long an agent may take to join its cluster, and to learn the VIPs of its pools.
const joinTime = time.Minute

// watchMembership reports an agent that has no effect, until ctx ends.
func (m *member) watchMembership(ctx context.Context, record func() gossip.Agent) {
	for pause := joinTime; ; pause = time.Second {
		select {
		case <-ctx.Done():
			return
		case <-wakeup.After(pause):
			m.report("membership", membershipProblems(m.node.Name(), record(), m.node)...)
		}
	}
}

func membershipProblems(name string, a gossip.Agent, n *cluster.Node) []problem.Problem {
	usesPool := func(r cluster.Record) bool {
		d, err := gossip.DistributorRecord.Decode(n, &r)
		return err != nil || d.Pools > len(d.PoolStates) ||
			slices.ContainsFunc(d.PoolStates, func(p gossip.PoolState) bool { return slices.Contains(a.AllPools(), p.Name) })
	}
	switch err := lacksVIP(a); {
	case len(n.Records(gossip.DirectorRecord.Key(), gossip.DistributorRecord.Key())) == 0:
		return []problem.Problem{problem.NotJoined.New(problem.Details{
			Text: "the agent of " + name + " has not joined its cluster", Cause: "it has reached no director",
			Fix: "run drover doctor, which checks the cluster key, the addresses and the firewall"})}
	case err == nil, a.Draining, slices.ContainsFunc(gossip.DistributorRecord.Raw(n), usesPool), servesDirectReturn(name, &a, n):
		return nil
	default: // a distributor may still relay clients to the host's address
		return []problem.Problem{problem.PoolUnused.New(problem.Details{
			Text: "the pool of real server " + name + " is not used", Cause: err.Error() + ", and no distributor has it",
			Fix: "correct the pool in the agent's file, or name it in a service"})}
	}
}

// servesDirectReturn reports whether a distributor lists an address of this host in a pool with direct return, which needs its agent.
func servesDirectReturn(name string, a *gossip.Agent, n *cluster.Node) bool {
	own, requested := a.Addresses(), []netip.Addr(nil)
	for r, d := range gossip.DirectReturnRecord.All(n) {
		if r.Node == name {
			own = append(own, d.Addresses...)
		}
		requested = append(requested, d.Servers...)
	}
	return slices.ContainsFunc(own, func(x netip.Addr) bool { return slices.Contains(requested, x) })
}

// watchHost reports the findings of the doctor for the VIPs of this host, and the problems of its membership, until ctx ends.
func (m *member) watchHost(ctx context.Context, a *realserver.Agent, cfg func() *agentconf.Config) {
	var membership sync.WaitGroup
	defer membership.Wait()
	membership.Go(func() { m.watchMembership(ctx, func() gossip.Agent { return agentRecord(m, cfg(), a.Status()) }) })
	membership.Go(func() { m.reportFaults(ctx) })
	hostwatch.Run(ctx, m.node, m.log, func() *doctor.Facts {
		c := *cfg()
		c.VIPs, c.Learn = a.VIPs(), false
		if len(c.VIPs) == 0 {
			return nil
		}
		f := &doctor.Facts{RealServer: &c}
		if t := a.Status().Tunnels; t != nil {
			f.Tunnels = t.List
		}
		return f
	})
}
