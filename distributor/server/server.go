// Package server runs a distributor: the proxy with its configuration, health checks, certificates, log, web page and cluster membership.
package server

import (
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/distributor/accesslog"
	health "github.com/drover-lb/drover/distributor/check"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/distributor/resolve"
	"github.com/drover-lb/drover/distributor/server/configcheck"
	"github.com/drover-lb/drover/distributor/server/upgrade"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Upgrades connects a process to its predecessor and its successors. The zero value is a process without either.
type Upgrades struct {
	Previous *upgrade.Predecessor // the process that this one replaces
	Next     *upgrade.Command
	Requests <-chan os.Signal
}

// group is goroutines that end together.
type group struct {
	ctx    context.Context
	cancel context.CancelFunc
	all    sync.WaitGroup
}

func newGroup(ctx context.Context) *group {
	g := new(group)
	g.ctx, g.cancel = context.WithCancel(ctx)
	return g
}

func (g *group) start(f func(context.Context)) { g.all.Go(func() { f(g.ctx) }) }

func (g *group) stop() {
	g.cancel()
	g.all.Wait()
}

// Run serves until ctx ends or a new process has replaced this one, and then until active requests and connections are complete.
func Run(ctx context.Context, o *daemon.Process, u Upgrades) error {
	since := process.SignatureOf(o.Config)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	s, err := newSite(ctx, o, u)
	if err != nil {
		return err
	}
	s.stop = stop
	defer s.close()
	s.loaded.Store(&since)
	if err := s.load(); err != nil {
		return err
	}
	if err := s.openProxy(); err != nil {
		return err
	}
	logging := newGroup(context.Background())
	logging.start(s.lines.Run)
	defer logging.stop()
	s.lines.Open(s.own.AccessLogPath())
	s.proxy.Log(s.lines)
	defer s.proxy.FlushLog(true)
	s.lasting.start(func(ctx context.Context) { flushLog(ctx, s.proxy) })
	s.lasting.start(s.useAgent)
	s.logListeners()
	s.publishState()
	if u.Previous == nil {
		s.startServices(since)
	} else {
		u.Previous.Ready(ctx, process.Version())
		s.cooperate()
		s.exclusive.start(func(ctx context.Context) {
			u.Previous.AwaitRelease(ctx)
			s.joinCluster()
			s.startServices(since)
		})
	}
	s.lasting.start(func(serving context.Context) { // active requests may take longer than the stop timeout of the systemd unit
		select {
		case <-serving.Done():
		case <-ctx.Done():
			if !s.replaced.Load() {
				o.Notifier.Stopping()
				o.Notifier.Extend(serving)
			}
		}
	})
	replacedEnded := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		defer close(replacedEnded)
		if !s.replaced.Load() {
			s.stopReplaced(s.reporter.view.Load().file.Timeouts.Drain)
		}
	})
	err = s.proxy.Run(ctx)
	if !cancel() {
		<-replacedEnded
	}
	return err
}

// newSite reads the configuration file. Call close afterwards.
func newSite(ctx context.Context, o *daemon.Process, u Upgrades) (*site, error) {
	f, err := configcheck.LoadFile(o.Config)
	if err != nil {
		return nil, err
	}
	configcheck.Warn(o.Log, f)
	s := &site{
		Process: o, upgrades: u, own: f, lines: accesslog.New(o.Log), events: routes.NewEventLog(),
		monitor: access.NewMonitor("distributor", o.Log),
		tasks:   make(chan func()), renamed: make(chan struct{}, 1), learned: make(chan struct{}, 1), checked: make(chan struct{}, 1),
		lapsed: make(chan struct{}, 1),
	}
	s.distribution.Store(new(gossip.Distribution))
	if f.Cluster != nil {
		if s.member, err = newMember(f.Cluster, o.Log); err != nil {
			return nil, &process.ConfigError{Err: err}
		}
		gossip.PreviewCall.Serve(s.member.node, s.servePreview)
		gossip.ClientsCall.Serve(s.member.node, s.serveClients)
	}
	if u.Previous != nil {
		s.reports, s.handovers = u.Previous.Reports, u.Previous.Handovers
	} else {
		s.reports, err = upgrade.NewReports()
		if err != nil {
			return nil, err
		}
		s.handovers, err = upgrade.NewHandovers()
		if err != nil {
			return nil, err
		}
	}
	s.lasting, s.exclusive = newGroup(context.WithoutCancel(ctx)), newGroup(ctx)
	s.names = resolve.New(nameServer, o.Log, func() { wakeup.Signal(s.renamed) })
	s.checks = health.New(s.lasting.ctx, probe, o.Log)
	return s, nil
}

func (s *site) close() {
	s.exclusive.stop()
	s.lasting.stop()
	s.checks.Wait()
	s.names.Wait()
	s.reports.Close()
	s.handovers.Close()
}

// load obtains everything that is added to the file: drains, the cluster's part, and the addresses of names.
func (s *site) load() error {
	s.loadDrains()
	if s.member != nil {
		s.loadLastWorking()
	}
	if p := s.upgrades.Previous; p != nil {
		if err := s.inherit(p.State); err != nil {
			return err
		}
	} else if s.member != nil {
		s.joinCluster()
		s.awaitCluster(s.exclusive.ctx, s.learned)
	}
	s.awaitNames()
	return nil
}

// joinCluster starts the gossip node, if there is one.
func (s *site) joinCluster() {
	if s.member == nil {
		return
	}
	s.exclusive.start(func(ctx context.Context) {
		if err := s.member.node.Run(ctx); err != nil {
			problem.DaemonFault.Log(s.Log, "cluster connection failed; the members of the pools no longer change", err)
		}
	})
	s.exclusive.start(func(ctx context.Context) { s.member.watch(ctx, func() { wakeup.Signal(s.learned) }) })
}

// openProxy opens the listeners. It first waits for the health checks if clients would otherwise notice that their results are missing.
func (s *site) openProxy() (err error) {
	f := s.merged()
	var inherited []int
	if p := s.upgrades.Previous; p != nil {
		inherited = p.Sockets
	}
	if s.upgrades.Previous != nil || slices.ContainsFunc(f.Pools, func(p distconf.Pool) bool { return p.FailClosed }) {
		ctx, cancel := context.WithTimeout(s.exclusive.ctx, maxStartDelay)
		defer cancel()
		s.checks.Use(f, func(int, int, bool) {})
		s.checks.Await(ctx)
	}
	s.proxy, err = proxy.New(f, inherited, s.Log)
	if d := s.distribution.Load(); err != nil && s.upgrades.Previous == nil && s.working.differsFrom(d) && s.useLastWorking() {
		s.reject(d.Version, err)
		s.awaitNames()
		return s.openProxy()
	}
	if err != nil {
		return err
	}
	s.proxy.OnFailure(s.serverFailed)
	s.acme = s.newACME(s.exclusive.ctx)
	s.reporter = &reporter{proxy: s.proxy, checks: s.checks, monitor: s.monitor, member: s.member, started: time.Now()}
	s.proxy.RestoreHealth(s.health)
	s.applied(f)
	s.shareTickets()
	return nil
}

// startServices starts what only one process can do at a time. since is the signature of the file when it was read.
func (s *site) startServices(since process.Signature) {
	g, own := s.exclusive, s.own
	if s.member != nil {
		g.start(s.member.tickets.Run)
		g.start(s.member.issued.watch)
		g.start(s.keepLastWorking)
	}
	g.start(s.acme.Run)
	metrics := s.newMetrics()
	api := s.handler(metrics)
	s.page = s.newPage(api, metrics)
	if path := own.Distributor.Socket; path != "" {
		g.all.Go(apisocket.ServeSocket(g.ctx, path, s.Log, api))
	}
	g.start(func(ctx context.Context) { s.page.Run(ctx, own.HTTP) })
	g.start(s.follow) // owns s from here on
	g.start(s.awaitUpgradeSignals)
	ready := make(chan struct{})
	close(ready)
	g.start(func(ctx context.Context) {
		s.Follow(ctx, ready, func(why string, refusal error) {
			if refusal != nil {
				_ = s.do(ctx, func() { s.rejectFile(why, refusal) })
			} else {
				_ = s.do(ctx, func() { s.reload(why) })
			}
		}, since)
	})
}

// follow applies all changes until ctx ends.
func (s *site) follow(ctx context.Context) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case task := <-s.tasks:
			task()
		case <-s.renamed:
			s.updateAddresses()
		case <-s.lapsed:
			s.expireAddresses()
		case <-s.learned:
			s.learn(ctx)
		case <-s.checked:
			s.updateReserves()
			s.publishState()
		case <-tick.C:
			s.followTickets()
			s.proxy.ReadChangedFiles()
			s.retryIncompleteFile()
			s.expireAddresses()
			s.refreshEmptyPools()
			s.acme.Serve(s.reporter.view.Load().file) // a certificate file may be about to expire
			s.observe(time.Now())
			s.publishState()
			if s.member != nil {
				s.learn(ctx)
			}
		}
	}
}

// do runs f on the goroutine that owns s. It returns an error if ctx ends first, or if the distributor is stopping.
func (s *site) do(ctx context.Context, f func()) error {
	done := make(chan struct{})
	select {
	case s.tasks <- func() { defer close(done); f() }:
		<-done
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-s.exclusive.ctx.Done():
		return errStopping
	}
}
