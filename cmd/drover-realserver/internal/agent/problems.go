package agent

import (
	"context"

	"github.com/drover-lb/drover/doctor"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/observe/hostwatch"
	"github.com/drover-lb/drover/realserver"
)

// report replaces the problems of a topic in the verdict of the directors. m is nil outside a cluster.
func (m *member) report(topic string, problems ...gossip.Problem) {
	if m == nil {
		return
	}
	if err := gossip.Report(m.node, topic, problems...); err != nil {
		m.log.Warn("failed to report problems to the directors", "topic", topic, "error", err)
	}
}

// reportReload reports the outcome of a reload: the error, or the keys of the new file that wait for a restart. initial was read at the
// start. m is nil outside a cluster.
func (m *member) reportReload(initial, now *realserver.Config, rejected error) {
	if m == nil {
		return
	}
	name := m.node.Name()
	if rejected != nil {
		m.report("file", gossip.Problem{Code: "configuration_rejected", Severity: gossip.Degraded, Summary: "new configuration rejected",
			Text: "the agent of " + name + " rejects its new file", Cause: rejected.Error()})
		return
	}
	m.report("file")
	if err := gossip.ReportPending(m.node, gossip.PendingKeys(initial.Cluster, now.Cluster), "run drover restart on "+name); err != nil {
		m.log.Warn("failed to report the changes that need a restart", "error", err)
	}
}

// reportSettings reports why kernel settings cannot be applied; "" if they can.
func (m *member) reportSettings(why string) {
	if why == "" {
		m.report("settings")
		return
	}
	m.report("settings", gossip.Problem{Code: "host", Severity: gossip.Degraded, Summary: "kernel not in the desired state",
		Text: "the agent of " + m.node.Name() + " cannot apply kernel settings", Cause: why})
}

// watchHost reports the findings of the doctor for the VIPs of this host, until ctx ends.
func (m *member) watchHost(ctx context.Context, a *realserver.Agent, cfg func() *realserver.Config) {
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
