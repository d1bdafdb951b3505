// Package hostwatch reports the findings of the doctor that mean an outage to the verdict. A standby has no traffic that would show them.
package hostwatch

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/doctor"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// interval is the pause between two examinations, unless they would take more than 1/share of the time.
	interval    = 10 * time.Second
	share       = 20
	maxInterval = time.Minute
	// confirmation is the pause before a new finding is examined again. A firewall drops everything while it is being reloaded.
	confirmation = 2 * time.Second
)

// Run examines this host regularly, until ctx ends. subject returns the argument for [doctor.Outages], or nil if there is nothing to serve.
func Run(ctx context.Context, node *cluster.Node, log *slog.Logger, subject func() *doctor.Facts) {
	var watcher doctor.Watcher
	var before []doctor.Outage
	for pause := interval; ; {
		select {
		case <-ctx.Done():
			return
		case <-wakeup.After(pause):
		}
		began := time.Now()
		var now []doctor.Outage
		if f := subject(); f != nil {
			now = watcher.Outages(ctx, f)
		}
		pause = min(max(interval, share*time.Since(began)), maxInterval)
		var problems []problem.Problem
		for i := range now {
			if slices.ContainsFunc(before, func(o doctor.Outage) bool { return o.ID == now[i].ID && o.Command == now[i].Command }) {
				problems = append(problems, problemOf(node.Name(), &now[i], hasRoutedClients(node)))
			} else {
				pause = confirmation
			}
		}
		before = now
		if err := gossip.Report(node, "doctor", problems...); err != nil {
			log.Warn("failed to report the findings of the doctor", "error", err)
		}
	}
}

// hasRoutedClients reports whether a live director has seen clients outside its subnets.
func hasRoutedClients(node *cluster.Node) bool {
	for _, report := range echo.Record.Alive(node) {
		if report.Routed {
			return true
		}
	}
	return false
}

// problemOf returns the problem for a finding on a node. routed is set if the site has clients behind a router.
func problemOf(node string, x *doctor.Outage, routed bool) problem.Problem {
	p := problem.PacketsDropped.New(problem.Details{
		Text: node + " does not accept all packets of clients", Cause: x.What + "; " + x.Breaks, Fix: "run on " + node + ": " + x.Command})
	switch {
	case x.ID == doctor.VIPSubnet:
		p = problem.WrongInterface.New(problem.Details{Text: node + " has the wrong interface for a VIP", Cause: p.Cause, Fix: p.Fix})
	case x.Certain:
		p.Severity = problem.CriticalIfActive
	case x.Routed && !routed:
		p.Severity, p.Text = problem.Notice, node+" would drop clients behind a router; no director has seen any"
	}
	if x.VIP.IsValid() {
		p.VIP = x.VIP.String()
	}
	return p
}
