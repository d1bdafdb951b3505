package server

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/healthcheck/dnat"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/admission"
	"github.com/drover-lb/drover/controller/antispoof"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/fence"
	"github.com/drover-lb/drover/controller/portmark"
	"github.com/drover-lb/drover/controller/shortcut"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

// filterInterval is how often the director reads the programs of its interfaces. The kernel does not report changes of tcx programs.
const filterInterval = time.Second

// filters are the BPF filters of a director.
type filters struct {
	fence   *fence.Fence // nil for none
	fencing string       // describes how leases are enforced
	ports   *portmark.Marker
	clients *admission.Enforcer
	sources *antispoof.Guard
	nat     atomic.Pointer[dnat.NAT] // nil before the first check of a VIP
}

// openFilters returns the filters for a file. It only opens the fence, which a standalone director does not need.
func openFilters(file *spec.File, bans admission.BanList, log *slog.Logger) *filters {
	f := &filters{ports: portmark.New(), clients: admission.New(bans, log), sources: antispoof.New(),
		fencing: "none: a standalone director needs no lease"}
	if file.Cluster != nil {
		f.fence, f.fencing = openFence(file, log)
	}
	return f
}

// leaseFence returns the fence as the director must use it: with the shortcut s, which may be nil. It returns nil without a fence.
func (f *filters) leaseFence(s *shortcut.Shortcut) director.Fence {
	switch {
	case f.fence == nil:
		return nil
	case s == nil:
		return f.fence
	}
	return shortcut.Fence{Fence: f.fence, Shortcut: s}
}

// closeFence removes the fence, if there is one.
func (f *filters) closeFence() {
	if f.fence != nil {
		_ = f.fence.Close() // the process is about to exit
	}
}

// keepRunning keeps the filters before the programs of other applications, until ctx ends. The controller reports the errors of the fence
// and of the lists of ports and clients; this reports the others.
func (f *filters) keepRunning(ctx context.Context, node *cluster.Node, log *slog.Logger) {
	tick := wakeup.NewTicker(filterInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var problems []problem.Problem
		add := func(kind *problem.Kind, effect string, err error) {
			if err != nil {
				problems = append(problems, kind.New(problem.Details{Text: node.Name() + " " + effect, Cause: err.Error()}))
			}
		}
		if f.fence != nil {
			_ = f.fence.Repair()
			add(problem.ResetFilter, "may reset connections during a handover", f.fence.HushError())
		}
		f.ports.Repair()
		add(problem.SourceFilter, "accepts outside packets with its own addresses as their source", f.sources.Err())
		state := f.clients.State()
		for _, x := range []struct {
			subject, effect string
			err             error
		}{
			{"bans", "serves banned clients", state.Bans},
			{"ports", "may answer at the other ports of closed VIPs", state.Ports},
			{"flood", "cannot limit new flows", state.Flows},
		} {
			if x.err != nil {
				problems = append(problems, problem.ClientFilter.New(problem.Details{Subject: x.subject, Text: node.Name() + " " + x.effect,
					Cause: x.err.Error(), Fix: "run drover doctor there, which checks the kernel's support for BPF filters"}))
			}
		}
		if nat := f.nat.Load(); nat != nil {
			add(problem.CheckFilter, "may miss the replies to its health checks", nat.Repair())
		}
		if err := gossip.Report(node, "filters", problems...); err != nil {
			log.Warn("failed to report filters that do not run", "error", err)
		}
	}
}
