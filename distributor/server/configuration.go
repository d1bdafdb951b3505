package server

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/distributor/accesslog"
	"github.com/drover-lb/drover/distributor/acme"
	"github.com/drover-lb/drover/distributor/balance"
	health "github.com/drover-lb/drover/distributor/check"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/distributor/requestwatch"
	"github.com/drover-lb/drover/distributor/resolve"
	"github.com/drover-lb/drover/distributor/server/configcheck"
	"github.com/drover-lb/drover/distributor/server/upgrade"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

// pollInterval is how often a distributor checks for a newer specification, in addition to announcements, and reports its state.
const pollInterval = time.Second

// site is the configuration in effect: the file, and the additions from the cluster. Its mutable fields belong to the goroutine of
// [site.follow], except for those that are safe for concurrent use.
type site struct {
	*daemon.Process
	own             *distconf.File
	member          *member                             // nil: not in a cluster
	shared          *distconf.File                      // from the cluster's specification, if own has none; nil: not received yet
	distribution    atomic.Pointer[gossip.Distribution] // the source of shared; never nil
	rejected        string                              // why a newer specification was rejected
	rejectedVersion string
	working         lastWorking
	invalid         string // why the changed file was rejected
	proxy           *proxy.Proxy
	checks          *health.Checker
	lines           *accesslog.Log
	page            *web.Site
	monitor         *access.Monitor
	rates           rates
	requests        requestwatch.Watcher
	keys            process.Signature // of the file with session ticket keys

	acme     *acme.Manager
	reporter *reporter

	names              *resolve.Resolver        // resolves the host names of real servers
	inheritedAddresses map[string][]poolAddress // see addressesInUse; of the previous process

	incomplete *incompleteFile // nil unless that is the reason for invalid

	drains      drainList
	drainsError string // why they could not be read or stored
	events      *routes.EventLog
	states      map[[2]string]string // of the real servers at the last events, by pool and name

	upgrades            Upgrades
	reports             *upgrade.Reports
	handovers           *upgrade.Handovers
	health              map[string]balance.Health         // of the previous process
	loaded              atomic.Pointer[process.Signature] // of the file in effect
	upgrading, replaced atomic.Bool
	stop                func() // begins the drain, like SIGTERM

	// lasting runs until the last connection has ended. exclusive has what a successor needs for itself, such as sockets, and ends when the
	// process starts to stop.
	lasting, exclusive *group
	deferredReload     string // the reason for a reload that waits for the result of an upgrade

	tasks                     chan func()   // see [site.do]
	renamed, learned, checked chan struct{} // signal changes of names, of the cluster, and of health checks
	lapsed                    chan struct{} // signals the failure of a server whose name is missing
}

// awaitNames waits until the names of real servers have been looked up, for up to maxStartDelay.
func (s *site) awaitNames() {
	ctx, cancel := context.WithTimeout(s.exclusive.ctx, maxStartDelay)
	defer cancel()
	s.merged() // starts the lookups
	s.names.Await(ctx)
}

const staleServers = "failed to update the real servers of the pools; the previous ones stay in effect"

// updateAddresses applies new addresses of host names.
func (s *site) updateAddresses() {
	if err := s.apply(); err != nil {
		problem.DaemonFault.Log(s.Log, staleServers, err)
	}
}

// merged returns the file with everything that the cluster and the resolver add to it.
func (s *site) merged() *distconf.File {
	f := s.own
	if f.Replicated && s.shared != nil {
		f = f.With(s.shared)
	}
	s.names.LimitTTLs(f.MaxTTLs())
	s.names.Use(s.exclusive.ctx, f.ServerNames())
	f = s.withAddresses(f)
	if s.member != nil {
		f = f.WithMembers(s.member.known)
	}
	f = s.drains.apply(f)
	s.neededReserves(f).apply(f)
	return f
}

// apply puts the merged configuration into effect for new requests.
func (s *site) apply() error {
	f := s.merged()
	if err := s.proxy.Reload(f); err != nil {
		return err
	}
	s.applied(f)
	return nil
}

// applied passes the configuration of the proxy to the other components.
func (s *site) applied(f *distconf.File) {
	problem.DaemonFault.Log(s.Log, staleServers, nil)
	set := s.proxy.SetUp()
	s.checks.Use(f, func(pool, server int, up bool) {
		set(pool, server, up)
		wakeup.Signal(s.checked)
	})
	s.acme.Serve(f)
	s.reporter.view.Store(&view{f, s.drains})
}

// awaitCluster waits until the specification has been received and each pool has a server, for up to maxStartDelay.
func (s *site) awaitCluster(ctx context.Context, changed <-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, maxStartDelay)
	defer cancel()
	for {
		s.member.learn()
		if f, d := s.newer(ctx); f != nil {
			s.shared = f
			s.accept(d)
		}
		if s.shared == nil && s.rejected != "" {
			s.useLastWorking()
		}
		f := s.merged()
		if !slices.ContainsFunc(f.Pools, func(p distconf.Pool) bool { return len(p.Servers) == 0 && p.Port != 0 }) && (s.shared != nil || !s.own.Replicated) {
			return
		}
		select {
		case <-changed:
		case <-time.After(pollInterval):
		case <-ctx.Done():
			s.Log.Warn("the cluster has not provided the complete configuration yet; starting with the available part")
			if s.shared == nil {
				s.useLastWorking()
			}
			return
		}
	}
}

// newer returns a newer valid configuration from the cluster and the message that contained it, or nil if there is none.
func (s *site) newer(ctx context.Context) (*distconf.File, *gossip.Distribution) {
	if !s.own.Replicated || s.upgrading.Load() { // see reload
		return nil, nil
	}
	have := s.distribution.Load().Version
	if s.working.restored {
		have = ""
	}
	d, err := s.member.fetch(ctx, have)
	if err != nil {
		s.Log.Debug("failed to fetch the specification from a director", "error", err)
		return nil, nil
	} else if d == nil {
		return nil, nil
	}
	f, err := s.parseShared(s.own, d.Content)
	if err == nil && (s.shared != nil && !s.working.restored || s.working.differsFrom(d)) { // otherwise it is served as far as possible
		err = configcheck.Damage(s.own.With(f))
	}
	if err != nil {
		s.reject(d.Version, err)
		return nil, nil
	}
	return f, d
}

// reject records why a specification was rejected, and logs each reason once.
func (s *site) reject(version string, err error) {
	why := "version " + version + ": " + err.Error()
	if why != s.rejected {
		s.Log.Error("specification rejected, the previous one stays in effect", "version", version, "error", err)
	}
	s.rejected, s.rejectedVersion = why, version
}

// accept records that a specification of the cluster is in effect.
func (s *site) accept(d *gossip.Distribution) {
	s.distribution.Store(d)
	s.rejected, s.rejectedVersion, s.working.restored = "", "", false
	wakeup.Signal(s.working.changed)
}

// learn applies changes from the cluster, and announces the state of this distributor.
func (s *site) learn(ctx context.Context) {
	changed := s.member.learn()
	if f, d := s.newer(ctx); f != nil {
		before := s.shared
		s.shared = f
		if err := s.apply(); err != nil {
			s.shared = before
			s.reject(d.Version, err)
		} else {
			s.accept(d)
			changed = false
			s.Log.Info("specification applied", "version", d.Version, "listeners", len(f.Listeners), "pools", len(f.Pools), "routes", len(f.Routes))
			s.logListeners()
		}
	}
	if changed {
		if err := s.apply(); err != nil {
			problem.DaemonFault.Log(s.Log, staleServers, err)
		} else {
			s.Log.Info("members of pools changed", "members", len(s.member.known))
		}
	}
	s.updateReserves()
	d := gossip.Distributing{Version: s.distribution.Load().Version, Error: s.rejected, Rejected: s.rejectedVersion,
		Engine: string(s.proxy.Engine()), Sessions: map[string]time.Time{}, Failures: map[string]string{}}
	failures, notices := s.reporter.accessProblems()
	d.Certificates = slices.Concat(s.reporter.lastObserved().fileWarnings(), failures, notices)
	d.Requests = s.rates.at(time.Now(), func() []stats.Totals { return s.proxy.Stats().Read().Pools })
	pools := s.reporter.pools()
	d.PoolStates = poolStates(pools, &s.rates, s.reporter.view.Load().file.UnusedPools())
	for _, p := range pools {
		d.Pools++
		for _, x := range p.Servers {
			if x.State != "up" && len(d.Out) < gossip.MaxOut {
				if d.Out == nil {
					d.Out = map[string]string{}
				}
				d.Out[p.Name+"/"+x.Name] = x.State
				if x.OtherRole {
					d.Out[p.Name+"/"+x.Name] = verdict.OtherRoleInPool
				} else if x.Reason != "" && len(d.Failures) < gossip.MaxFailures {
					d.Failures[p.Name+"/"+x.Name] = phrase.Line(x.Reason, gossip.MaxFailureBytes)
				}
			}
			if x.SessionsUntil.After(d.Sessions[x.Name]) {
				d.Sessions[x.Name] = x.SessionsUntil
			}
			if x.Weight == 0 && x.Active > 0 {
				if d.Busy == nil {
					d.Busy = map[string]int{}
				}
				d.Busy[x.Name] += x.Active
			}
		}
	}
	d.Routes = len(s.reporter.view.Load().file.Routes)
	s.reportProblems(failures)
	if err := s.member.announce(d); err != nil {
		s.Log.Warn("failed to report the state of this distributor to the directors", "error", err)
	}
}

// problems lists what an operator must repair although requests are served.
func (s *site) problems() []string {
	var out []string
	if s.invalid != "" {
		out = append(out, "the changed configuration file is rejected, the previous one stays in effect: "+s.invalid)
	}
	if s.rejected != "" {
		out = append(out, "the specification of the cluster is rejected, the previous one stays in effect: "+s.rejected)
	}
	if err := s.acme.StorageError(); err != nil {
		out = append(out, "certificates cannot be read or stored: "+err.Error())
	}
	if s.drainsError != "" {
		out = append(out, s.drainsError)
	}
	return append(out, s.reporter.lastObserved().rejected...)
}

func (s *site) logListeners() {
	for _, l := range s.merged().Listeners {
		for _, at := range l.Addresses() {
			s.Log.Info("serving", "address", at, "protocol", l.Protocol)
		}
	}
}

// reload reads the configuration file again. If it is invalid, the previous configuration stays in effect.
func (s *site) reload(why string) {
	defer func() { s.lines.Open(s.own.AccessLogPath()) }() // logrotate needs this even if the file is rejected
	if s.upgrading.Load() {                                // the new process would not inherit a listener that is opened now
		s.deferredReload = why
		return
	}
	old, signature := s.own, process.SignatureOf(s.Config)
	f, err := s.loadFile(signature)
	if err == nil {
		s.own = f
		err = s.apply()
	}
	if err != nil {
		s.own = old
		s.rejectFile(why, err)
		return
	}
	s.invalid = ""
	defer s.publishState()
	s.loaded.Store(&signature)
	s.events.Add(admin.Event{Kind: "reload", Level: "info", Text: "the file was reloaded (" + why + ")"})
	if !reflect.DeepEqual(old.Cluster, f.Cluster) {
		s.Log.Warn("changes of the cluster section take effect at the next start")
	}
	if left := s.drains.configuredIn(f); len(left) < len(s.drains) {
		s.drains = left
		s.reporter.view.Store(&view{s.reporter.view.Load().file, left})
		s.saveDrains()
	}
	for _, host := range f.ServerNames() {
		s.names.Refresh(host)
	}
	s.shareTickets()
	s.page.Use(f.HTTP)
	configcheck.Warn(s.Log, f)
	s.Log.Info("file read", "why", why, "path", s.Config, "listeners", len(f.Listeners), "pools", len(f.Pools), "routes", len(f.Routes))
}
