// Package agent runs the agent of a real server. In a cluster, it reports services, load and connections to the directors.
package agent

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/realserver"
	"github.com/drover-lb/drover/realserver/agent/configcheck"
	"github.com/drover-lb/drover/realserver/arpproof"
	"github.com/drover-lb/drover/realserver/kernel"
	"github.com/drover-lb/drover/realserver/splice"
	"github.com/drover-lb/drover/realserver/tunnel"
)

// Options are the command line options of an agent.
type Options struct {
	*daemon.Process
	State   string
	DataDir string
}

// Run runs an agent until ctx ends, in the network namespace of the process. If the file is invalid at the start,
// it returns an [*process.ConfigError] and does not change the kernel.
//
// Before a restart, Run returns after the drain while the agent is still working, and the process must exit. As after a crash, the
// host then keeps its VIPs and its place in the cluster for the next process.
func Run(ctx context.Context, o Options) error {
	restarts, result := watchRestart(), make(chan error, 2)
	go func() { result <- run(ctx, o, restarts, func() { result <- nil }) }()
	return <-result
}

// run is like [Run]. If restarts reports true once ctx has ended, it calls exit instead of returning.
func run(ctx context.Context, o Options, restarts func() bool, exit func()) error {
	cfg, err := configcheck.Load(o.Config)
	if err != nil {
		return err
	}
	dir := filepath.Dir(o.State)
	unlock, err := process.Lock(dir, "realserver")
	if err != nil {
		return err
	}
	defer unlock()
	unread := filepath.Join(dir, "tickets.unread")
	writeTemporaryKeys(cfg.Tickets, unread, o.Log) // before anything else that can fail or wait
	k, err := kernel.Open()
	if err != nil {
		return err
	}
	defer k.Close()
	keeper, err := sysctl.New(sysctl.Options{State: filepath.Join(dir, "sysctl.json"), Holder: "realserver"})
	if err != nil {
		return err
	}
	var m *member
	changed := func() {}
	var addressTimeout <-chan struct{}
	if cfg.Cluster != nil {
		prioritiseVoter(cfg, o.Log)
		m, err = newMember(cfg.Cluster, cfg, o.DataDir, o.Log)
		if err != nil {
			return err
		}
		m.unread = unread
		m.splice = splice.New(splice.Options{Node: m.node, Dir: dir, Log: o.Log})
		changed = func() { wakeup.Signal(m.changed) }
		addressTimeout = gossip.Stranded(m.node, o.Notifier.Waiting)
	}
	tunnels := tunnel.New(filepath.Join(dir, "gue-ports.json"))
	prover := arpproof.New(o.Log)
	defer prover.Close()
	a, err := realserver.New(realserver.Options{
		Kernel:    k,
		Sysctls:   keeper,
		Prover:    prover,
		State:     o.State,
		Log:       o.Log,
		Turn:      o.Notifier.Alive,
		Heartbeat: o.Notifier.Heartbeat(),
		Summary:   o.Notifier.Status,
		Changed:   changed,
		Tunnels:   tunnels,

		EachConnection: m.eachConnection,
	}, cfg)
	if err != nil {
		return err
	}

	settings, err := settingPaths()
	if err != nil {
		return err
	}
	var helpers sync.WaitGroup
	defer helpers.Wait()
	// The host keeps its state until it is drained.
	helpersCtx, stopHelpers := context.WithCancel(context.WithoutCancel(ctx))
	defer stopHelpers()
	helpers.Go(func() { k.Watch(helpersCtx, o.Log, settings...) })
	helpers.Go(func() { tunnels.MeasurePaths(helpersCtx, o.Log) })
	current := atomic.Pointer[agentconf.Config]{}
	current.Store(cfg)
	helpers.Go(apisocket.ServeSocket(helpersCtx, filepath.Join(dir, filepath.Base(api.AgentSocket)), o.Log, handler(m, a, current.Load)))
	drain := sync.OnceFunc(func() { m.announceAndDrain(helpersCtx, current.Load(), a, o.Log) })
	helpers.Go(func() {
		drainBeforeShutdown(helpersCtx, dir, func() {
			a.KeepAtStop()
			drain()
		}, o.Log)
	})
	if m != nil {
		if err := m.adoptVIPs(ctx, a, cfg); err != nil {
			return err
		}
		// Do not change this host before the gossip listens: if it cannot, the next start tries again. A host without its address
		// may already have clients, so the agent serves them while it waits.
		failed := make(chan error, 1)
		helpers.Go(func() {
			if err := m.run(helpersCtx, a, current.Load); err != nil {
				o.Log.Error("the cluster member has failed", "error", err)
				failed <- err
			}
		})
		select {
		case <-m.node.Ready():
		case <-addressTimeout:
		case err := <-failed:
			return err
		case <-ctx.Done():
			if !restarts() {
				return nil
			}
		}
	}
	ready := make(chan struct{})
	helpers.Go(func() { closeWhenReady(helpersCtx, ready, a, m) })
	helpers.Go(func() {
		m.reportRestrictions(cfg)
		o.Follow(helpersCtx, ready, func(why string, err error) {
			if err == nil {
				err = reload(a, &current, changed, o, why)
			}
			if err != nil {
				o.Log.Error("configuration rejected, the previous one stays in effect", "why", why, "error", err)
			}
			m.reportReload(cfg, current.Load(), err)
		})
	})
	helpers.Go(func() {
		select {
		case <-ctx.Done():
		case <-helpersCtx.Done():
			return
		}
		drainForStop(helpersCtx, m, o.Notifier, drain, restarts())
		if restarts() {
			o.Log.Info("restarting; VIPs and settings are kept for the next process")
			exit()
			return
		}
		stopHelpers()
	})
	return a.Run(helpersCtx)
}

// prioritiseVoter keeps a busy host from delaying the votes of its agent.
func prioritiseVoter(cfg *agentconf.Config, log *slog.Logger) {
	if _, votes := cfg.Cluster.Voter(cfg.Cluster.Name); votes { // otherwise the services of this host take precedence
		process.LockProgram(log)
		if err := process.RaisePriority(); err != nil {
			log.Warn("failed to raise the priority of this process: on a busy CPU it may vote late", "error", err)
		}
	}
}

// settingPaths returns the files of the kernel settings that the agent maintains.
func settingPaths() ([]string, error) {
	var settings []string
	for _, row := range sysctls.OfRealServer {
		path, err := sysctl.Path(row.Key)
		if err != nil {
			return nil, err
		}
		settings = append(settings, path)
	}
	return settings, nil
}

// drainForStop calls drain, and makes the supervisor wait for it. m is nil without a cluster.
func drainForStop(ctx context.Context, m *member, n *process.Notifier, drain func(), restarts bool) {
	n.Stopping()
	if m == nil {
		return
	}
	m.restarts.Store(restarts)
	var extender sync.WaitGroup
	defer extender.Wait()
	draining, drained := context.WithCancel(ctx)
	defer drained()
	extender.Go(func() { n.Extend(draining) })
	drain()
}

// closeWhenReady closes ready once the host is set up and, if it is a voter, votes again. m is nil without a cluster.
func closeWhenReady(ctx context.Context, ready chan<- struct{}, a *realserver.Agent, m *member) {
	parts := []<-chan struct{}{a.Ready()}
	if m != nil && m.keeper != nil {
		parts = append(parts, m.keeper.Ready())
	}
	for _, part := range parts {
		select {
		case <-part:
		case <-ctx.Done():
			return
		}
	}
	close(ready)
}

// reload applies the file after a change. If it is invalid, the old configuration stays in force.
func reload(a *realserver.Agent, current *atomic.Pointer[agentconf.Config], changed func(), o Options, why string) error {
	cfg, err := configcheck.Load(o.Config)
	if err != nil {
		return err
	}
	if err := cfg.Unenforceable.Refusal(); err != nil {
		return err
	}
	before := current.Load()
	if !sameCluster(before, cfg) {
		return errors.New("cluster and pool can be changed only by a restart")
	}
	if cfg.Cluster != nil && len(cfg.Cluster.Voters) == 0 && cfg.Address == cfg.Cluster.Address.Addr() {
		// The routes of this host may have changed, but the node keeps its address until it restarts.
		cfg.Cluster.Address, cfg.Address = before.Cluster.Address, before.Cluster.Address.Addr()
	}
	o.Log.Info("file read", "why", why, "path", o.Config, "vips", len(cfg.VIPs))
	current.Store(cfg)
	if cfg.Tunnels == nil { // completed with what the directors announce
		changed()
	} else {
		a.Set(cfg)
	}
	return nil
}

// sameCluster reports whether two files are for the same node of the same cluster.
func sameCluster(a, b *agentconf.Config) bool {
	if a.Cluster == nil || b.Cluster == nil {
		return a.Cluster == b.Cluster
	}
	return slices.Equal(a.AllPools(), b.AllPools()) && a.Cluster.Name == b.Cluster.Name && a.Cluster.Label == b.Cluster.Label &&
		a.Cluster.Fingerprint() == b.Cluster.Fingerprint()
}
