package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/drains/drain"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// moduleTimeout limits the loading of one kernel module.
	moduleTimeout = 2 * time.Second
	// largeTable is the number of real servers from which on the table is only listed if its fingerprint has changed, and not at every
	// tick. Listing a table of this size takes the kernel and this process about 2 ms.
	largeTable = 1000
	// listEvery is the interval at which a large table is listed regardless of its fingerprint, because that does not reflect thresholds,
	// scheduler flags, persistence engines and tunnel types.
	listEvery = time.Minute
)

// Table is the interface of the reconcile loop to IPVS. [ipvs.Client] implements it.
type Table interface {
	// Services lists the table in key order.
	Services(ctx context.Context) ([]ipvs.ServiceEntry, error)
	// ServicesByKey reads some services; see [ipvs.Client.ServicesByKey].
	ServicesByKey(ctx context.Context, keys []ipvs.Key) ([]ipvs.ServiceEntry, error)
	// Fingerprint usually changes when the table does; see [ipvs.Client.Fingerprint] for the exceptions.
	Fingerprint(ctx context.Context) (uint64, error)
	// Apply executes commands in order. It returns nil if all succeeded, otherwise one entry per command: nil or an error, which wraps a
	// unix.Errno if the kernel rejected the command.
	Apply(ctx context.Context, commands []ipvs.Command) []error
	// Writes counts the commands that were sent to the kernel.
	Writes() uint64
	// OrdinaryWrites counts those of them that were sent one by one, through moby/ipvs.
	OrdinaryWrites() uint64
	// LoadScheduler loads the module of a scheduler. If ctx has ended, it only succeeds if the module is already loaded.
	LoadScheduler(ctx context.Context, name string) error
	LoadPE(ctx context.Context, name string) error
}

// vipState is the part of the VIPs that the table depends on. It can change while the kernel lists or changes the table.
type vipState interface {
	// roleSet returns the current roles of this director.
	roleSet() roleSet
	// leaving reports whether an address is yet to be removed from its interface. Its services stay until then.
	leaving(netip.Addr) bool
	// hostAddresses returns all addresses of this host, as last listed.
	hostAddresses() map[netip.Addr]bool
	// sendsConnections reports whether connections of a released group are yet to be sent to its new holder.
	sendsConnections() bool
}

// table reconciles the kernel's IPVS table with the specification, the health of the real servers and their drains.
type table struct {
	listings chan []ipvs.ServiceEntry // see [Controller.Listings]
	opts     *Options
	log      *slog.Logger
	kernel   Table
	vips     vipState
	metrics  *metrics
	added    addedServers
	// save writes the state file if changed is true or the last attempt failed.
	save func(changed bool)
	// requestPass requests a full reconciliation after a delay.
	requestPass func(after time.Duration)
	// keepPersistent sets whether persistent clients stay on servers with weight 0; it may be nil.
	keepPersistent func(bool)
	// needSettings sets the file from which the kernel settings follow; it may be nil.
	needSettings func(*spec.File)

	// fileWaits has a value while a new file waits for the loop. Its capacity is 1.
	fileWaits chan struct{}
	relist    *time.Timer

	file      *spec.File
	specified int // number of real servers in file
	want      plan.State
	cache     desiredCache
	outdated  bool       // the desired state may have changed since the table was listed
	newFile   bool       // the file has not been applied yet
	sameSpec  bool       // it has the same specification as the one that was applied before
	have      plan.State // as last seen, without private services
	read      bool       // have is known
	private   plan.State // services for health checks, as last seen
	pending   plan.Plan  // changes yet to be made
	failing   failures

	unloaded          map[string]bool // the modules that have failed to load, by their names in services
	schedulersChanged chan struct{}   // capacity 1

	fingerprint uint64
	verified    bool                   // the table with this fingerprint was in the desired state
	listed      time.Time              // when the whole table was last listed
	compared    time.Time              // the same, or when its fingerprint was found unchanged
	reread      map[ipvs.Key]time.Time // when single services were read since then
	heals       uint64                 // passes that reverted changes of other programs
	err         error                  // why the table could not be read or changed

	// published is the state of the table for other goroutines.
	published atomic.Pointer[publishedTable]
	removals  atomic.Uint64 // see [conntable.Summary]
	open      atomic.Uint64 // see countOpen

	shape       Shape                            // the zero value without anycast VIPs, or before the table was listed
	connections *directorstatus.ConnectionStatus // nil before the table was listed
	counts      conntable.Summary                // see summarizeCounts
	reader      *conntable.Reader
	readings    chan func() bool // see readConnections
	drains      drains
	localOnly   localOnly
	lists       clientLists
	absent      absentMembers
	paths       paths
	oldPaths    oldPaths
	nextHops    nextHops
	addresses   map[ipvs.Key]netip.Addr // VIPs of the services with several ports that are in the file or the kernel; never modified
	owned       map[ipvs.Key]struct{}   // services that this director owns
	modules     map[string]bool         // modules that were loaded or could not be loaded
}

// publishedTable is a snapshot of a table.
type publishedTable struct {
	want, have  plan.State
	read        bool // have is known
	connections uint64
	counts      conntable.Summary // see summarizeCounts
	addresses   map[ipvs.Key]netip.Addr
	spec        *spec.Spec
	paths       []directorstatus.PathStatus
	served      func() map[netip.Addr]bool // servedAddresses, calculated once

	rejected          map[ipvs.Key]error // see rejectedServices
	missingSchedulers map[ipvs.Key]string
	unenforced        []ipvs.Key // see [clientLists.unenforced]
	listsRun          bool
}

var _ tableState = (*table)(nil)

// newTable returns a table without a specification. Call connect before using it. The fields with the names of the functions describe them.
func newTable(opts *Options, m *metrics, requestPass func(time.Duration), save func(changed bool)) *table {
	return &table{
		listings:    make(chan []ipvs.ServiceEntry),
		opts:        opts,
		log:         opts.Log,
		kernel:      opts.Kernel,
		metrics:     m,
		added:       addedServers{changed: make(chan struct{}, 1)},
		requestPass: requestPass,
		save:        save,
		fileWaits:   make(chan struct{}, 1),
		readings:    make(chan func() bool),
		relist:      idleTimer(),
		cache:       make(desiredCache),
		reread:      make(map[ipvs.Key]time.Time),
		failing:     make(failures),
		drains:      drains{records: make(map[owned.Server]drain.Record), timer: idleTimer()},
		oldPaths:    oldPaths{timer: idleTimer()},
		nextHops:    nextHops{opts: opts, needed: make(map[netip.Addr]time.Time), failing: make(map[netip.Addr]bool)},
		owned:       make(map[ipvs.Key]struct{}),
		addresses:   make(map[ipvs.Key]netip.Addr),
		modules:     make(map[string]bool),

		unloaded:          make(map[string]bool),
		schedulersChanged: make(chan struct{}, 1),
	}
}

// connect sets the VIPs that the table depends on, and the reader of its connections.
func (t *table) connect(v vipState, r *conntable.Reader) { t.vips, t.reader = v, r }

// onPersistentDrain sets the function that makes persistent clients stay on servers with weight 0, or not.
func (t *table) onPersistentDrain(f func(keep bool)) { t.keepPersistent = f }

// onSettings sets the function that receives the file from which the kernel settings follow.
func (t *table) onSettings(f func(*spec.File)) { t.needSettings = f }

// setFile makes f the desired state. The next reconciliation retries changes that have failed.
func (t *table) setFile(f *spec.File) {
	t.sameSpec = t.file != nil && (t.sameSpec || !t.newFile) && t.file.Spec.Equal(&f.Spec)
	t.file, t.specified = f, 0
	select {
	case <-t.fileWaits:
	default:
	}
	t.addresses = maps.Clone(t.addresses)
	maps.DeleteFunc(t.addresses, func(k ipvs.Key, _ netip.Addr) bool { return t.have.Find(k) == nil })
	for i := range f.Spec.Services {
		s := &f.Spec.Services[i]
		t.specified += len(s.RealServers)
		if s.MultiPort() {
			t.addresses[s.Key] = s.VIP()
		}
	}
	t.stepPaths(t.have)
	t.sharePaths()
	t.drains.setSpec(&f.Spec)
	t.want = t.desiredFor(t.have)
	t.publish()
	t.newFile = true
	for _, x := range t.failing {
		x.next = time.Time{}
	}
}

// inherit adopts the services and drains of a predecessor.
func (t *table) inherit(st *owned.State) {
	t.owned = st.Services
	if len(st.Paths) > 0 {
		t.paths = pathsOf(st.Paths)
		t.sharePaths()
		t.publish()
	}
	for k, r := range st.Drains {
		t.drains.records[k] = drain.Record{Asked: r.Asked, Since: r.Since, Done: r.Done}
	}
}

// record adds the services and drains to the contents of the state file, for a successor.
func (t *table) record(st *owned.State) {
	st.Services, st.CheckMark = t.owned, t.file.Director.CheckMark
	st.Ports = make(map[uint32]owned.Ports)
	for i := range t.file.Spec.Services {
		if s := &t.file.Spec.Services[i]; s.MultiPort() {
			st.Ports[s.FWMark] = owned.Ports{Protocol: s.Ports.Protocol, Addr: s.Ports.Addr, List: s.Ports.List}
		}
	}
	st.Drains = make(map[owned.Server]owned.Drain, len(t.drains.records))
	for k, r := range t.drains.records {
		st.Drains[k] = owned.Drain{Asked: r.Asked, Since: r.Since, Done: r.Done}
	}
	st.Paths = t.paths.saved()
	t.drains.unsaved, t.oldPaths.unsaved = false, false
}

// update reconciles the table even if its fingerprint is unchanged, because the desired state may have changed.
func (t *table) update(ctx context.Context) {
	t.outdated = true
	t.reconcile(ctx)
}

// drainsDue returns the channel that receives a value when the next step of a drain is due.
func (t *table) drainsDue() <-chan time.Time { return t.drains.timer.C }

// stopTimer stops the timers of drains and old paths.
func (t *table) stopTimer() {
	t.drains.timer.Stop()
	t.oldPaths.timer.Stop()
	t.relist.Stop()
}

// summary returns the size of the table, the number of changes that the kernel rejects, and the error if it cannot be read or changed.
func (t *table) summary() (size string, rejected int, err error) {
	return fmt.Sprintf("%d services, %d real servers", len(t.want.Services), t.want.Servers()), len(t.failing), t.err
}

// known reports whether the table has been read.
func (t *table) known() bool { return t.read }

// healthy reports whether the table can be read and the kernel accepts all changes.
func (t *table) healthy() bool { return t.err == nil && len(t.failing) == 0 }

// list reads the table.
func (t *table) list(ctx context.Context) (st plan.State, err error) {
	entries, err := t.kernel.Services(ctx)
	if err != nil {
		return plan.State{}, err
	}
	return t.observe(entries), nil
}

// observe processes a listing, and returns its state without the private services.
func (t *table) observe(entries []ipvs.ServiceEntry) (st plan.State) {
	t.connections = count(entries, t.file.Director.CheckMark)
	t.counts = summarizeCounts(t.asBalancing(entries), t.file.Director.CheckMark)
	t.open.Store(countOpen(entries, &t.file.Spec))
	t.shape = t.shapeOf(entries)
	t.drains.observe(t.paths.withOldPorts(entries))
	st, t.private = plan.Split(sharedState(entries), t.file.Director.CheckMark)
	t.publish()
	return st
}

// unchanged reports whether the table need not be listed, because it was in the desired state and its fingerprint has not changed since.
// The fingerprint is read before the corresponding listing, so that a change between the two is found the next time.
func (t *table) unchanged(ctx context.Context) bool {
	if t.outdated || t.want.Servers() < largeTable {
		return false
	}
	sum, err := t.kernel.Fingerprint(ctx)
	if err != nil {
		t.verified = false
		return false
	}
	due := time.Since(t.listed) >= listEvery-t.file.Director.ReconcileInterval/2 // at the nearest tick
	same := t.verified && t.fingerprint == sum && !t.newFile && t.err == nil && len(t.pending.Ops) == 0 && !due
	t.fingerprint, t.verified = sum, same
	return same
}

// reconcile changes the IPVS table to the desired state.
func (t *table) reconcile(ctx context.Context) {
	t.localOnly.inUse.Lock()
	defer t.localOnly.inUse.Unlock()
	t.followRoles()
	if t.isTick() {
		t.retrySchedulers(ctx)
	}
	t.readAndCorrect(ctx)
}

// readAndCorrect reads as much of the table as necessary, and corrects it.
func (t *table) readAndCorrect(ctx context.Context) {
	if have, ok := t.readPartially(ctx); ok {
		verified := t.verified
		t.correct(ctx, have)
		t.verified = t.verified && verified
		return
	}
	var entries []ipvs.ServiceEntry
	var err error
	begin, unchanged := time.Now(), false
	interrupted := t.yieldToChanges(ctx, func(ctx context.Context) {
		unchanged = t.unchanged(ctx)
		if !unchanged {
			entries, err = t.kernel.Services(ctx)
		}
	})
	if interrupted {
		t.relist.Reset(min(t.file.Director.ReconcileInterval/2, maxRelistDelay)) // further changes are likely until then
		if t.outdated {
			t.readAndCorrect(ctx)
		}
		return
	}
	t.compared = begin
	clear(t.reread)
	if unchanged {
		return
	}
	t.listed = begin
	if err != nil {
		t.setError(ctx, fmt.Errorf("failed to read the IPVS table: %w", err))
		return
	}
	t.correct(ctx, t.observe(entries))
	if t.verified {
		select {
		case t.listings <- t.asBalancing(entries):
		default:
		}
	}
}

// offeredListings returns the channel of [Controller.Listings].
func (t *table) offeredListings() <-chan []ipvs.ServiceEntry { return t.listings }

// correct changes the IPVS table from have to the desired state.
func (t *table) correct(ctx context.Context, have plan.State) {
	t.outdated = false
	t.discountProbes(ctx)
	t.stepDrains(time.Now())
	if t.stepPaths(have) {
		t.sharePaths()
		t.requestPass(0) // applies the kernel settings
	}
	t.nextHops.update(t.paths, time.Now())
	requested := t.updateDesired(have)
	if t.keepPersistent != nil { // before a weight becomes 0
		t.keepPersistent(t.file.Director.KeepPersistent && t.drainsPersistent())
	}
	p := plan.Diff(t.want, have, t.ownership())
	checks := t.lists.addRefusal(t.opts.Health.Private(), t.file)
	if t.vips.sendsConnections() {
		checks = t.private // deleting the services of the checks would drop their connections in the kernel, and other directors would not learn that these have ended
	}
	p.Ops = append(p.Ops, plan.Diff(checks, t.private, plan.Owner(spec.OwnAll, nil)).Ops...)

	// Apply the changes that are due.
	t.recordOwned(ctx, have)
	ops := t.dueOps(p.Ops)
	t.loadModules(ctx, ops)
	errs, writes := t.apply(ctx, ops)

	// Record the results.
	outcomes := classify(ops, errs)
	healed, all, err := t.recordResults(ops, outcomes, errs, requested)
	all = all && len(ops) == len(p.Ops)
	t.dropResolved(p.Ops, ops, outcomes)
	t.recallAdded(ops, outcomes)
	t.verified = len(p.Ops) == 0 // the next listing must confirm the changes
	t.logChanges(p, ops, outcomes, healed, writes)
	after := have
	if all {
		t.private = checks
		after = merge(t.want, have, p.Strangers)
	} else if len(ops) > 0 {
		listed, rerr := t.list(ctx)
		if rerr == nil {
			after = listed
		} else if err == nil {
			err = fmt.Errorf("failed to read the IPVS table: %w", rerr)
		}
	}
	if err != nil {
		t.setError(ctx, err)
	} else {
		t.clearError()
	}
	t.opts.Health.Programmed(t.private)
	t.localOnly.commit()
	t.setState(ctx, after, all)
	if all && len(p.Ops) == 0 {
		t.reorderServers(ctx)
	}
}

// recordResults records the results of executed changes. all is true if every one succeeded. healed lists those that reverted changes of
// other programs. err is set if a result is unknown. requested contains the changes that result from a new desired state.
func (t *table) recordResults(ops []plan.Op, outcomes []outcome, errs []error, requested map[opKey]bool) (healed []plan.Op, all bool, err error) {
	all = true
	for i, outcome := range outcomes {
		o := &ops[i]
		k := keyOf(o)
		all = all && outcome == done
		switch outcome {
		case done:
			t.count(o, "done")
			if _, was := t.failing[k]; !was && !t.newFile && !requested[k] && !t.isPrivate(o) {
				healed = append(healed, *o)
			}
		case rejected:
			t.count(o, "failed")
			if t.failing.add(k, errs[i], time.Now(), t.file.Director.ReconcileInterval) {
				t.log.Error("the kernel rejected a change", "change", o.String(), "error", errs[i])
			}
		case dependent:
			t.count(o, "skipped")
		case unknown:
			t.count(o, "unknown")
			if err == nil {
				err = fmt.Errorf("failed to change the IPVS table: %w", errs[i])
			}
		}
	}
	return healed, all, err
}

// dropResolved removes failures whose changes have succeeded or are no longer needed. wanted are all changes of a plan, ops the executed
// ones.
func (t *table) dropResolved(wanted, ops []plan.Op, outcomes []outcome) {
	if len(t.failing) == 0 {
		return
	}
	open := make(map[opKey]struct{}, len(wanted))
	for i := range wanted {
		open[keyOf(&wanted[i])] = struct{}{}
	}
	for i, outcome := range outcomes {
		if outcome == done {
			delete(open, keyOf(&ops[i]))
		}
	}
	for k, f := range t.failing {
		if _, still := open[k]; !still {
			delete(t.failing, k)
			t.log.Info("recovered: a change that the kernel had rejected is applied, or no longer needed", "change", k.String(), "since", f.since)
		}
	}
}

// setError records that the table could not be read or changed at all.
func (t *table) setError(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	if errors.Is(err, ipvs.ErrTimeout) {
		t.requestPass(checkAfter)
	}
	if t.err == nil || t.err.Error() != err.Error() {
		t.log.Error("the IPVS table cannot be read or changed; VIPs stay assigned", "error", err)
	}
	t.err = err
}

// clearError records that the table could be read or changed.
func (t *table) clearError() {
	if t.err != nil {
		t.log.Info("recovered: the IPVS table can be read and changed")
	}
	t.err, t.newFile = nil, false
}

// ownership returns a function that reports whether this director may change and delete a service. It may change none while the desired state is
// unknown, because the disk was lost or its contents do not match: the table may be serving connections.
func (t *table) ownership() func(ipvs.Key) bool {
	if t.file.Unknown {
		return func(ipvs.Key) bool { return false }
	}
	return plan.Owner(t.file.Director.Ownership, t.owned)
}

// recordOwned adds the desired services to those that this director owns, removes those that are neither desired nor present, and saves the
// result before the kernel is changed.
func (t *table) recordOwned(ctx context.Context, have plan.State) {
	changed := false
	for i := range t.want.Services {
		k := t.want.Services[i].Key
		if _, ok := t.owned[k]; !ok {
			t.owned[k] = struct{}{}
			changed = true
		}
	}
	for k := range t.owned {
		if t.want.Find(k) == nil && have.Find(k) == nil {
			delete(t.owned, k)
			changed = true
		}
	}
	t.save(changed || t.drains.unsaved || t.oldPaths.unsaved || t.newFile && len(t.addresses) > 0) // ports can change without their key
}

// dueOps selects the changes to execute now. It omits changes that failed recently, those that depend on them, and the deletion of services
// whose VIP is still on the interface.
func (t *table) dueOps(ops []plan.Op) []plan.Op {
	now := time.Now()
	wait := func(o *plan.Op) bool {
		f := t.failing[keyOf(o)]
		return f != nil && now.Before(f.next)
	}
	out := ops
	cut := func(i int) {
		if len(out) == len(ops) {
			out = slices.Clone(ops[:i])
		}
	}
	held := make(map[ipvs.Key]bool)
	whole := true
	for i := range ops {
		o := &ops[i]
		skip := held[o.Service.Key] || wait(o)
		if skip && o.Kind == plan.AddService {
			held[o.Service.Key] = true
		}
		if o.Kind == plan.DeleteService && t.vips.leaving(t.vipOf(o.Service.Key)) {
			skip = true
		}
		switch {
		case skip && whole:
			cut(i)
			whole = false
		case !skip && !whole:
			out = append(out, *o)
		}
	}
	return out
}

// loadModules loads the kernel modules that the changes need, because the kernel would otherwise load them while the table is locked.
// Failures are ignored: the module may be built in, and if it is missing, the kernel rejects the change.
func (t *table) loadModules(ctx context.Context, ops []plan.Op) {
	once := func(kind, name string, f func(context.Context, string) error) {
		if name == "" || name == "none" || t.modules[kind+name] {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, moduleTimeout)
		defer cancel()
		if err := f(ctx, name); err != nil {
			t.log.Debug("failed to load a kernel module", kind, name, "error", err)
			t.unloaded[name] = true
		}
		t.modules[kind+name] = true // the kernel itself tries again with each service
	}
	for i := range ops {
		if o := &ops[i]; o.Kind == plan.AddService || o.Kind == plan.EditService {
			once("scheduler", o.Service.Scheduler, t.kernel.LoadScheduler)
			once("persistence engine", o.Service.PE, t.kernel.LoadPE)
		}
	}
}

// apply sends changes to the kernel.
func (t *table) apply(ctx context.Context, ops []plan.Op) (errs []error, writes uint64) {
	if len(ops) == 0 {
		return nil, 0
	}
	// Once started, changes are completed even during a shutdown: a new service may not have its scheduler yet. The wait for responses of
	// the kernel has a timeout.
	ctx = context.WithoutCancel(ctx)
	before := t.kernel.Writes()
	errs = plan.Plan{Ops: ops}.Apply(ctx, t.kernel.Apply)
	return errs, t.kernel.Writes() - before
}

// confirmed returns the changes that the kernel has applied.
func confirmed(ops []plan.Op, outcomes []outcome) plan.Plan {
	if !slices.ContainsFunc(outcomes, func(o outcome) bool { return o != done }) {
		return plan.Plan{Ops: ops} // saves a copy of a large plan
	}
	var p plan.Plan
	for i := range ops {
		if outcomes[i] == done {
			p.Ops = append(p.Ops, ops[i])
		}
	}
	return p
}

// logChanges logs the result of a pass. ops are the changes of p that were due.
func (t *table) logChanges(p plan.Plan, ops []plan.Op, outcomes []outcome, healed []plan.Op, writes uint64) {
	if t.newFile {
		if len(p.Ops) == 0 {
			t.log.Info("IPVS table is up to date, nothing written", "services", len(t.want.Services), "real_servers", t.want.Servers(), "unmanaged", len(p.Strangers))
		} else if applied := confirmed(ops, outcomes); len(applied.Ops) > 0 {
			t.log.Info("IPVS table updated", "plan", applied.Summary(), "pending", len(p.Ops)-len(applied.Ops), "writes", writes,
				"services", len(t.want.Services), "real_servers", t.want.Servers(), "unmanaged", len(p.Strangers))
		}
	}
	if len(healed) > 0 {
		t.heals++
		t.metrics.heal(len(healed))
		t.log.Warn("IPVS table repaired: another program had changed it", describe(healed), "writes", writes)
	}
}

// setState records the state of the table.
func (t *table) setState(ctx context.Context, st plan.State, asWanted bool) {
	t.have, t.read = st, true
	t.publish()
	t.opts.Shortcut.SetTable(t.file, st)
	t.pending = plan.Plan{}
	if !asWanted || len(st.Services) != len(t.want.Services) {
		t.pending = plan.Diff(t.want, st, t.ownership())
	}
	t.recordOwned(ctx, st)
}

// merge returns the desired table plus the unmanaged services of have.
func merge(want, have plan.State, unmanaged []ipvs.Key) plan.State {
	if len(unmanaged) == 0 {
		return want
	}
	all := slices.Clone(want.Services)
	for _, k := range unmanaged {
		if s := have.Find(k); s != nil {
			all = append(all, *s)
		}
	}
	return plan.NewState(all)
}

// clear deletes the services that this director owns.
func (t *table) clear(ctx context.Context) error {
	t.localOnly.inUse.Lock()
	defer t.localOnly.inUse.Unlock()
	have, err := t.list(ctx)
	if err != nil {
		return fmt.Errorf("failed to read the IPVS table: %w", err)
	}
	p := plan.Diff(plan.State{}, have, plan.Owner(t.file.Director.Ownership, t.owned))
	p.Ops = append(p.Ops, plan.Diff(plan.State{}, t.private, plan.Owner(spec.OwnAll, nil)).Ops...)
	errs, _ := t.apply(ctx, p.Ops)
	if err := errors.Join(errs...); err != nil {
		return err
	}
	t.opts.Shortcut.SetTable(t.file, plan.State{})
	clear(t.owned)
	t.nextHops.clear()
	return nil
}

// updateDesired recalculates t.want from the file and the health of the real servers. have is the table in the kernel. It returns the
// changes compared with the previous t.want. Any other difference between the kernel and the desired table was caused by another program.
func (t *table) updateDesired(have plan.State) map[opKey]bool {
	want := t.desiredFor(have)
	changed := make(map[opKey]bool)
	p := plan.Diff(want, t.want, func(ipvs.Key) bool { return true })
	for i := range p.Ops {
		changed[keyOf(&p.Ops[i])] = true
	}
	t.want = want
	t.publish()
	return changed
}

// desiredFor returns the desired table, given the table in the kernel.
func (t *table) desiredFor(have plan.State) plan.State {
	have = t.localOnly.unrestricted(have)
	want := t.cache.wanted(&t.file.Spec, t.opts.Health.View(), &t.drains, t.paths.asConfigured(have))
	now := time.Now()
	if !t.read {
		t.absent.adopt(&t.file.Spec, have, now)
	}
	return t.localOnly.restrict(t.lists.close(t.absent.addTo(t.paths.apply(want, t.drains.released), &t.file.Spec, now)))
}

// vipOf returns the address of a service; invalid for one by the user's own mark.
func (t *table) vipOf(k ipvs.Key) netip.Addr { return cmp.Or(k.Addr, t.addresses[k]) }

// isPrivate reports whether a change concerns a private service.
func (t *table) isPrivate(o *plan.Op) bool {
	return plan.Private(o.Service.Key, t.file.Director.CheckMark)
}

// count counts a change by its result, unless it concerns a private service.
func (t *table) count(o *plan.Op, result string) {
	if !t.isPrivate(o) {
		t.metrics.op(o.Kind, result)
	}
}

// count returns the number of connections in a table, not counting private services.
func count(entries []ipvs.ServiceEntry, private uint32) *directorstatus.ConnectionStatus {
	n := &directorstatus.ConnectionStatus{At: time.Now()}
	for i := range entries {
		if plan.Private(entries[i].Key, private) {
			continue
		}
		for j := range entries[i].Destinations {
			n.Active += uint64(entries[i].Destinations[j].Counts.Active)
			n.Inactive += uint64(entries[i].Destinations[j].Counts.Inactive)
		}
	}
	return n
}

// publish updates the state for other goroutines.
func (t *table) publish() {
	p := &publishedTable{want: t.want, have: t.have, read: t.read, addresses: t.addresses, spec: &t.file.Spec, paths: t.statusOf(t.paths)}
	if t.connections != nil {
		p.connections, p.counts = t.connections.Active+t.connections.Inactive, t.counts
	}
	p.served = sync.OnceValue(p.servedAddresses)
	p.rejected, p.missingSchedulers = t.rejectedServices()
	p.unenforced, p.listsRun = t.lists.unenforced(), t.lists.state.ListsRun
	old := cmp.Or(t.published.Swap(p), p)
	if !maps.Equal(old.missingSchedulers, p.missingSchedulers) || !slices.Equal(old.unenforced, p.unenforced) {
		wakeup.Signal(t.schedulersChanged)
	}
}

// serves reports whether traffic for an address has a destination. This is the case if one of its services is in the kernel, or if it has
// no services of its own and is used by services that match a firewall mark. The result is false until the table has been read.
func (t *table) serves(a netip.Addr) bool {
	p := t.published.Load()
	if !p.read || t.localOnly.misdirects(a) {
		return false
	}
	served, wanted := p.served()[a]
	return served || !wanted
}

// servedAddresses reports for each address with services whether one of them is in the kernel.
func (p *publishedTable) servedAddresses() map[netip.Addr]bool {
	out := make(map[netip.Addr]bool)
	for i := range p.want.Services {
		w := &p.want.Services[i]
		a := cmp.Or(w.Addr, p.addresses[w.Key])
		out[a] = out[a] || p.has(w)
	}
	return out
}

// desired implements [tableState].
func (t *table) desired() plan.State { return t.localOnly.unrestricted(t.published.Load().want) }

// connectionCount implements [tableState].
func (t *table) connectionCount() uint64 { return t.published.Load().connections }
