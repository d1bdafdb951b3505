package server

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/nexthop"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/pager/incident"
	"github.com/drover-lb/drover/controller/pager/rolehook"
	"github.com/drover-lb/drover/controller/portmark"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/controller/server/configcheck"
	"github.com/drover-lb/drover/controller/server/hostfiles"
	"github.com/drover-lb/drover/controller/server/page"
	"github.com/drover-lb/drover/controller/server/rollout"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/controller/server/timeouts"
	"github.com/drover-lb/drover/controller/shortcut"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

// Options are the command line options of a director.
type Options struct {
	*daemon.Process
	StateDir string
	DataDir  string
	loader   spec.Loader
}

// Run runs a director until ctx ends, in the network namespace of the process. If the file is invalid at the start,
// it returns an [*process.ConfigError] and does not change the kernel.
func Run(ctx context.Context, opts Options) error {
	log, garbage := opts.Log, newCollector()
	read := process.SignatureOf(opts.Config)
	file, err := configcheck.LoadWith(&opts.loader, opts.Config, opts.DataDir)
	if err != nil {
		return err
	}
	configcheck.Warn(log, file)
	unlock, err := process.Lock(opts.StateDir, "director")
	if err != nil {
		return err
	}
	defer unlock()
	if file.Cluster != nil {
		process.LockProgram(log)
	} else { // its VIPs outlive a freeze, so a failure is not worth a warning
		process.LockProgram(slog.New(slog.DiscardHandler))
	}

	k, fastPath, err := openKernel(ctx, file, log)
	if err != nil {
		return err
	}
	defer k.Close()
	d := &wiring{Options: opts, registry: prometheus.NewRegistry(), events: events.Open(log, opts.DataDir), shortcut: fastPath,
		collector: garbage}
	d.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	d.announcer, err = newAnnouncer(log)
	if err != nil {
		return err
	}
	// After a failure, the kernel keeps its state for the next start.
	release := func(f func()) {
		if ctx.Err() != nil {
			f()
		}
	}
	d.filters.ports = portmark.New()
	defer release(func() { d.filters.leave(log) })
	prober, closeProber := newProber(file.Director.CheckMark, &d.filters.nat, log)
	stopProber := func() { release(closeProber) }
	defer stopProber()
	o := director.Options{Table: k.Services, InUse: configcheck.AddressesInUse}
	fencing := "none: a standalone director needs no lease"
	if file.Cluster != nil {
		if err := process.RaisePriority(); err != nil {
			log.Warn("failed to raise the priority of this process: on a busy CPU it may lose its lease", "error", err)
		}
		guard, how := openFence(file, log)
		if fencing = how; guard != nil {
			defer release(func() { guard.Close() })
			o.Fence, d.filters.fence = guard, guard
			if d.shortcut != nil {
				o.Fence = shortcut.Fence{Fence: guard, Shortcut: d.shortcut}
			}
		}
	}
	c, err := director.OpenCluster(director.ClusterOptions{File: file, Path: d.Config, DataDir: d.DataDir, StateDir: d.StateDir, Kernel: k,
		Event: d.events.Send, Log: log, Registry: d.registry})
	if err != nil {
		return err
	}
	d.planned = siteview.NewPlannedWork(c.Node, c.Served)
	d.health = health.New(health.Options{Prober: guardedProber{prober, c.Own}, Direct: func() bool { return prober.NAT.Open() != nil },
		Marks: file.Director.CheckMark, Log: log.With("component", "health"),
		Event: func(e health.Event) { d.events.Health(e, d.planned.ExpectsDown) }, Poller: newPoller(prober, log), Routed: nexthop.Routed})
	o.Controller, err = d.controllerOptions(k)
	if err != nil {
		return err
	}
	if err := d.join(ctx, c, o, k, fencing); err != nil {
		return err
	}
	if o.Fence == nil {
		removeStaleFence(log)
	}
	d.registry.MustRegister(d.server.View.Collectors()...)
	return d.run(ctx, file, read, stopProber)
}

// wiring connects the parts of a director.
type wiring struct {
	Options
	registry      *prometheus.Registry
	announcer     *announcer
	events        *events.Log
	notifications *events.Notifications
	health        *health.Engine
	filters       filters
	collector     *collector
	planned       *siteview.PlannedWork
	shortcut      *shortcut.Shortcut // nil without IPVS
	server        *apiserver.Server
	watcher       *siteview.Watcher
	pager         *incident.Pager
	page          *web.Site
	answers       http.Handler
	hooks         *rolehook.Runner
	director      *director.Director
	clients       *clientwatch.Monitor
}

// controllerOptions returns the controller options that do not depend on the cluster.
func (d *wiring) controllerOptions(k controller.Kernel) (controller.Options, error) {
	keeper, err := sysctl.New(sysctl.Options{State: filepath.Join(d.StateDir, "sysctl.json"), Holder: "director"})
	o := controller.Options{
		Kernel:    k,
		Announcer: d.announcer,
		Sysctls:   keeper,
		StateDir:  d.StateDir,
		Log:       d.Log,
		Registry:  d.registry,
		Version:   process.Version(),
		Turn:      d.Notifier.Alive,
		Heartbeat: d.Notifier.Heartbeat(),
		Summary:   d.Notifier.Status,
		Marker:    d.filters.ports,
		NextHop:   nexthop.Set,
		Health:    d.health,
		Drained:   d.events.Drained,
	}
	if d.shortcut != nil {
		o.Shortcut = d.shortcut
	}
	return o, err
}

// join creates the director and adds it to its cluster. guard describes how the lease is enforced.
func (d *wiring) join(ctx context.Context, c *director.Cluster, o director.Options, k hostKernel, guard string) error {
	o.Health, o.Announce, o.Waiting = d.health, d.announcer.AnnounceNow, d.Notifier.Waiting
	var err error
	if d.director, err = director.New(c, o); err != nil {
		return err
	}
	d.clients = d.newClientMonitor(k)
	d.notifications, err = events.NewNotifications(c.Own(), d.events, d.director.Spokesman,
		notify.Options{Log: d.Log.With("component", "notify"), Registry: d.registry, Version: process.Version()})
	if err != nil {
		return err
	}
	d.pager = incident.New(incident.Options{Node: c.Node, Foreign: c.Membership.Foreign, Sinks: d.notifications, DataDir: d.DataDir,
		Log: d.Log})
	d.hooks = d.newRoleHooks(ctx)
	d.addAPI(&o, k, guard)
	return d.director.Node.Listen()
}

// addAPI creates the API of the director, and the parts that it uses.
func (d *wiring) addAPI(o *director.Options, k hostKernel, guard string) {
	dir := d.director
	files, keys := hostfiles.New(dir, d.health.ProbeLoad, d.events, d.Log), newTickets(dir, d.events, d.Log)
	view := siteview.New(siteview.Options{Director: dir, Served: dir.Served, Planned: d.planned, Health: d.health,
		Notifications: d.notifications, Clients: d.clients, Files: files, Tickets: keys, Fencing: guard, Pager: d.pager, Hooks: d.hooks,
		Unfenced: o.Fence == nil && !dir.Settings.Standalone, Faults: func() []problem.Problem { return problem.Logged(d.Log) }})
	changes := rollout.New(rollout.Options{Node: dir.Node, Specification: dir.Specification, Verdict: view.Verdict, Services: view.Services,
		Expand: dir.Members.With, Absent: dir.AbsentServers,
		Event: func(level slog.Level, text string) { d.events.Add(level, "spec", "%s", text) }})
	d.server = apiserver.New(dir, d.events, apiserver.Options{Config: d.Config, Apply: k.Apply, View: view, Files: files, Tickets: keys,
		Timeouts: timeouts.New(k, dir.Specification, dir.Node, d.events, d.Log), Rollout: changes, Health: d.health,
		Notifications: d.notifications, Clients: d.clients})
	monitoring := d.server.Monitoring(d.registry)
	d.page = page.New(d.server, monitoring, d.Log)
	d.answers = d.server.Handler(monitoring, d.page.LoginLink)
	d.watcher = siteview.NewWatcher(view, d.events, func() siteview.ServiceObserver { return page.ChartObserver(d.page) }, d.Log)
}

// run runs all parts of the director until ctx ends.
func (d *wiring) run(ctx context.Context, file *spec.File, read process.Signature, stopProber func()) error {
	// The parts that the controller needs during its shutdown stop after it.
	group, groupCtx := errgroup.WithContext(ctx)
	rest, stopRest := context.WithCancel(context.WithoutCancel(ctx))
	defer stopRest()
	var helpers errgroup.Group
	hooks := d.hooks
	helpers.Go(func() error { hooks.Run(rest); return nil })
	helpers.Go(func() error { d.events.Save(rest); return nil })
	answers, site := d.answers, d.page
	if path := file.Director.Socket; path != "" {
		answer := apisocket.ServeSocket(rest, path, d.Log, answers)
		helpers.Go(func() error { answer(); return nil })
	}
	helpers.Go(func() error { site.Run(rest, file.HTTP); return nil })
	helpers.Go(func() error { return d.announcer.run(rest) })
	helpers.Go(func() error { d.announcer.repeat(rest, d.director); return nil })
	helpers.Go(func() error {
		defer stopProber() // before the fence, which may have created the shared queueing discipline
		return d.health.Run(rest)
	})
	helpers.Go(func() error { return d.notifications.Run(rest) })
	helpers.Go(func() error { d.server.Timeouts.Run(rest); return nil })
	helpers.Go(func() error { d.filters.keepRunning(rest, d.director.Node, d.Log); return nil })
	helpers.Go(func() error { d.runShortcut(rest); return nil })
	helpers.Go(func() error { d.collector.follow(rest, d.director.Served); return nil })
	helpers.Go(func() error { d.pager.Run(rest); return nil })
	helpers.Go(func() error { d.watcher.Run(groupCtx); return nil })
	helpers.Go(func() error { d.server.Rollout.Run(groupCtx); return nil })
	if file.Cluster == nil { // no election delays its first clients
		d.clients.Watch()
	}
	helpers.Go(func() error { d.clients.Run(groupCtx); return nil })

	r := &reloader{path: d.Config, dataDir: d.DataDir, log: d.Log, director: d.director, events: d.events, notifications: d.notifications, page: site,
		loader: &d.loader, hooks: hooks, socket: file.Director.Socket, noIPVS: file.NoIPVS}
	if file.Cluster == nil {
		helpers.Go(func() error { d.reportUsedVIPs(groupCtx, file); return nil })
	}
	if file.NoIPVS != nil {
		group.Go(func() error { return d.awaitIPVS(groupCtx) })
	}
	group.Go(func() error {
		return d.director.Run(groupCtx, d.server.Tickets.Run, d.server.Files.Run)
	})
	group.Go(func() error {
		d.Follow(groupCtx, d.director.Ready(), func(why string) { r.reload(groupCtx, why) }, read)
		return nil
	})

	<-groupCtx.Done()
	d.Notifier.Stopping()
	err := group.Wait()
	d.Notifier.ExtendOnce() // the controller has notified the watchdog, and the last role hooks may take longer than that allows
	stopRest()
	return errors.Join(err, helpers.Wait())
}

// reportUsedVIPs adds an event for each VIP that another host uses when a standalone director starts. The director serves it anyway: the other host may be
// a real server that responds to ARP requests by mistake.
func (d *wiring) reportUsedVIPs(ctx context.Context, f *spec.File) {
	for a, who := range configcheck.AddressesInUse(ctx, configcheck.Claims(f)) {
		d.events.Add(slog.LevelError, notifyconf.Conflict, "%s is a VIP of this director, and is %s", a, who)
	}
}
