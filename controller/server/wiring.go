package server

import (
	"context"
	"log/slog"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/admission/flood"
	"github.com/drover-lb/drover/controller/bans"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/nexthop"
	"github.com/drover-lb/drover/controller/observe/clienttable"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/pager/incident"
	"github.com/drover-lb/drover/controller/pager/rolehook"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/controller/server/configcheck"
	"github.com/drover-lb/drover/controller/server/hostfiles"
	"github.com/drover-lb/drover/controller/server/page"
	"github.com/drover-lb/drover/controller/server/rollout"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/controller/server/timeouts"
	"github.com/drover-lb/drover/controller/shortcut"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

// wiring has the parts of a director, in the order in which they are built.
type wiring struct {
	Options
	collector *collector
	signature process.Signature // of the file, from before it was read
	loader    *spec.Loader
	file      *spec.File // at the start
	kernel    hostKernel
	shortcut  *shortcut.Shortcut // nil without IPVS

	registry  *prometheus.Registry
	events    *events.Log
	announcer *announcer
	banStore  *bans.Store
	filters   *filters
	prober    *prober

	cluster  *director.Cluster
	planned  *siteview.PlannedWork
	health   *health.Engine
	director *director.Director

	bans      *bans.Service
	connected *clienttable.Finder
	served    *flood.Served
	flood     *flood.Guard

	clients       *clientwatch.Monitor
	notifications *events.Notifications
	pager         *incident.Pager
	hooks         *rolehook.Runner

	view     *siteview.Reader
	api      *apiserver.Server
	page     *web.Site
	socket   *socket
	watcher  *siteview.Watcher
	reloader *reloader
}

// build builds the parts, and opens the sockets of the gossip. Each part only uses those above it, also in the functions that it gets. The
// graceful shutdown begins when ctx ends.
func (d *wiring) build(ctx context.Context) error {
	if err := d.buildHost(); err != nil {
		return err
	}
	if err := d.buildDirector(); err != nil {
		return err
	}
	d.buildClients()
	if err := d.buildPager(ctx); err != nil {
		return err
	}
	d.buildAPI()
	if err := d.cluster.Node.Listen(); err != nil {
		return err
	}
	if d.filters.fence == nil {
		removeStaleFence(d.Log)
	}
	return nil
}

// buildHost builds the parts that know no cluster.
func (d *wiring) buildHost() (err error) {
	d.registry = prometheus.NewRegistry()
	d.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	d.events = events.Open(d.Log, d.DataDir)
	d.announcer, err = newAnnouncer(d.Log)
	if err != nil {
		return err
	}
	if d.file.Cluster != nil {
		if err := process.RaisePriority(); err != nil {
			d.Log.Warn("failed to raise the priority of this process: on a busy CPU it may lose its lease", "error", err)
		}
	}
	d.banStore = d.openBans()
	d.filters = openFilters(d.file, d.banStore, d.Log)
	d.registry.MustRegister(d.filters.clients.Collector())
	d.prober = newProber(d.file.Director.CheckMark, &d.filters.nat, d.Log)
	return nil
}

// buildDirector builds the member of the cluster, with its health checks and its controller.
func (d *wiring) buildDirector() (err error) {
	d.cluster, err = director.OpenCluster(director.ClusterOptions{File: d.file, Path: d.Config, DataDir: d.DataDir, StateDir: d.StateDir,
		Kernel: d.kernel, Event: d.events.Send, Log: d.Log, Registry: d.registry})
	if err != nil {
		return err
	}
	d.planned = siteview.NewPlannedWork(d.cluster.Node, d.cluster.Served)
	d.health = health.New(health.Options{Prober: guardedProber{d.prober, d.cluster.Own}, Poller: newPoller(d.prober.Prober, d.Log),
		Marks: d.file.Director.CheckMark, Routed: nexthop.Routed, Log: d.Log.With("component", "health"),
		Direct: func() bool { return d.prober.NAT.Open() != nil },
		Event:  func(e health.Event) { d.events.Health(e, d.planned.ExpectsDown) }})
	loop, err := d.controllerOptions()
	if err != nil {
		return err
	}
	d.director, err = director.New(d.cluster, director.Options{Controller: loop, Health: d.health, Fence: d.filters.leaseFence(d.shortcut),
		Table: d.kernel.Services, Announce: d.announcer.AnnounceNow, InUse: configcheck.AddressesInUse, Waiting: d.Notifier.Waiting})
	return err
}

// controllerOptions returns the controller options that do not depend on the cluster.
func (d *wiring) controllerOptions() (controller.Options, error) {
	keeper, err := sysctl.New(sysctl.Options{State: filepath.Join(d.StateDir, "sysctl.json"), Holder: "director", Lasting: sysctls.IsLasting})
	o := controller.Options{
		Kernel:    d.kernel,
		Announcer: d.announcer,
		Sysctls:   keeper,
		Guard:     d.filters.sources,
		StateDir:  d.StateDir,
		Log:       d.Log,
		Registry:  d.registry,
		Version:   process.Version(),
		Turn:      d.Notifier.Alive,
		Heartbeat: d.Notifier.Heartbeat(),
		Summary:   d.Notifier.Status,
		Marker:    d.filters.ports,
		Admission: d.filters.clients,
		NextHop:   nexthop.Set,
		Drained:   d.events.Drained,
	}
	if d.shortcut != nil {
		o.Shortcut = d.shortcut
	}
	return o, err
}

// buildPager builds the parts that watch clients, and report to people and programs.
func (d *wiring) buildPager(ctx context.Context) (err error) {
	d.clients = d.newClientMonitor()
	d.notifications, err = events.NewNotifications(d.file, d.events, d.director.Spokesman,
		notify.Options{Log: d.Log.With("component", "notify"), Registry: d.registry, Version: process.Version()})
	if err != nil {
		return err
	}
	d.pager = incident.New(incident.Options{Node: d.cluster.Node, Foreign: d.cluster.Membership.Foreign, Sinks: d.notifications,
		DataDir: d.DataDir, Log: d.Log})
	d.hooks = d.newRoleHooks(ctx)
	return nil
}

// buildAPI builds the view of the site, the API, the web page, and the parts that use those.
func (d *wiring) buildAPI() {
	dir := d.director
	files := hostfiles.New(hostfiles.Options{Node: dir.Node, Membership: dir.Membership, Specification: dir.Specification,
		ProbeLoad: d.health.ProbeLoad, Events: d.events, Log: d.Log})
	keys := d.newTickets()
	d.view = siteview.New(siteview.Options{Director: siteview.PartsOf(dir), Planned: d.planned, Health: d.health, Clients: d.clients,
		Notifications: d.notifications, Pager: d.pager, Hooks: d.hooks, Files: files, Tickets: keys, Fencing: d.filters.fencing,
		Unfenced: d.filters.fence == nil && !dir.Settings.Standalone, Faults: func() []problem.Problem { return problem.Logged(d.Log) }})
	d.registry.MustRegister(d.view.Collectors()...)
	changes := rollout.New(rollout.Options{Node: dir.Node, Specification: dir.Specification, Verdict: d.view.Verdict,
		Services: d.view.Services, Expand: dir.Members.With, Absent: dir.AbsentServers,
		Event: func(level slog.Level, text string) { d.events.Add(level, "spec", "%s", text) }})
	d.api = apiserver.New(apiserver.PartsOf(dir), d.events, apiserver.Options{Config: d.Config, Apply: d.kernel.Apply, View: d.view,
		Files: files, Tickets: keys, Timeouts: timeouts.New(d.kernel, dir.Specification, dir.Node, d.events, d.Log), Rollout: changes,
		Health: d.health, Notifications: d.notifications, Clients: d.clients, Bans: d.bans, Connected: d.connected})
	monitoring := d.api.Monitoring(d.registry)
	d.page = page.New(d.api, monitoring, d.Log)
	d.socket = &socket{path: d.file.Director.Socket, handler: d.api.Handler(monitoring, d.page.LoginLink), log: d.Log}
	d.watcher = siteview.NewWatcher(d.view, d.events, func() siteview.ServiceObserver { return page.ChartObserver(d.page) }, d.Log)
	d.reloader = &reloader{path: d.Config, dataDir: d.DataDir, loader: d.loader, log: d.Log, director: dir, events: d.events,
		notifications: d.notifications, page: d.page, hooks: d.hooks, socket: d.file.Director.Socket, noIPVS: d.file.NoIPVS}
}
