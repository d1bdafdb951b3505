package controller

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/wakeup"
)

// tableState is the part of the IPVS table that the VIPs depend on. Its methods return at once, even while the kernel lists or changes the
// table.
type tableState interface {
	// serves reports whether traffic for an address has a destination.
	serves(netip.Addr) bool
	// desired returns the table that results from the specification and the health of the real servers, as a holder has it.
	desired() plan.State
	// connectionCount returns the number of connections in the kernel, as of the last listing.
	connectionCount() uint64
	// switchServices changes the services of VIPs that depend on the role, unless the table is busy. It waits for at most switchTimeout.
	switchServices(ctx context.Context, vips []vipKey, active bool)
	// followsRoles reports whether a role change may require a change of the table; see [localOnly].
	followsRoles() bool
	// rebalances reports whether the table would forward the packets that another director sends to this host's real server of a VIP.
	rebalances(netip.Addr) bool
}

// vipGroups implements the roles of this director: it adds, renews, announces and removes the VIPs of each group, guards them with the
// fence, and hands over their connections.
//
// Role changes and renewals must not wait for the IPVS table, because the kernel may take seconds to list or change it. Therefore they run
// in their own goroutine, serve, which shares the fields below lock with the goroutine of [Controller.Run]. The methods in this file
// acquire the lock. All others expect the caller to hold it, and call await to release it while they wait for the kernel.
type vipGroups struct {
	opts   *Options
	log    *slog.Logger
	kernel Kernel
	table  tableState
	// requestPass requests a full reconciliation after a delay.
	requestPass func(after time.Duration)
	// writeState writes the state file. Only the goroutine of Run may call it.
	writeState func(owned.State)
	// summarize reports the state of the VIPs and roles, and the reason if IPVS may not forward anything.
	summarize func(vips string, blocked error)

	// blindSince is when this director last took over with an incomplete table; nil if that no longer matters.
	blindSince atomic.Pointer[time.Time]

	roleChanges chan roleChange
	renewNow    chan struct{} // capacity 1
	unsaved     chan struct{} // capacity 1: the state file must be written
	quit        chan struct{} // closed to end serve
	served      chan struct{} // closed when serve has ended

	// lock guards the following fields. It is a channel of capacity 1 instead of a mutex, because channels serve waiting goroutines in
	// order: a role change is next even if the other goroutine has more to do.
	lock chan struct{}

	file     *spec.File
	keys     []vipKey         // VIPs of the file, sorted
	groups   []string         // groups of the file, sorted
	roles    map[string]*role // by group
	deferred []roleChange     // calls of SetRole that wait for the end of a pass
	renewal  *wakeup.Ticker
	started  time.Time
	stopping bool
	ended    bool // serve must not change anything from now on

	vips     *vips
	claims   []Claim
	handover *handover.Handover
	busy     bool // see [syncLoad]
	moves    vipMoves
	settled  time.Time // when the VIPs were last reconciled

	fenced           bool             // the fence knows the addresses of this file
	blocked          []vipKey         // the result of leavingVIPs that the fence knows
	resetsSuppressed bool             // resets were suppressed at startup
	lifted           map[string]bool  // by group: whether the fence accepts all packets; missing if unknown
	awaitsBackup     map[string]bool  // by group: it was released, and stays blocked until the backup daemon has been started
	released         time.Time        // when this director last gave up a group
	fenceErr         error            // why the fence is not attached to all interfaces
	dropErrs         map[string]error // by group: why it could not be blocked or unblocked
}

// newVIPGroups returns a vipGroups without VIPs. The fields with the names of the functions describe them.
func newVIPGroups(opts *Options, m *metrics, t tableState, requestPass func(time.Duration), writeState func(owned.State), summarize func(string, error)) *vipGroups {
	g := &vipGroups{
		opts:        opts,
		log:         opts.Log,
		kernel:      opts.Kernel,
		table:       t,
		requestPass: requestPass,
		writeState:  writeState,
		summarize:   summarize,
		roleChanges: make(chan roleChange),
		renewNow:    make(chan struct{}, 1),
		unsaved:     make(chan struct{}, 1),
		quit:        make(chan struct{}),
		served:      make(chan struct{}),
		lock:        make(chan struct{}, 1),
		roles:       make(map[string]*role),
		vips:        newVIPs(opts.Kernel, opts.Log),
		lifted:      make(map[string]bool),
		dropErrs:    make(map[string]error),

		awaitsBackup: make(map[string]bool),
	}
	g.handover = handover.New(handover.Options{Sync: opts.Sync != nil,
		Kernel: opts.Kernel, Fence: g.handoverFence(), Loop: loop{g}, Log: opts.Log, Successor: opts.Witnesses})
	g.vips.save, g.vips.renewed, g.vips.added = g.save, m.renewed, g.announce
	g.vips.saveLater, g.vips.clustered = opts.clustered(), opts.clustered()
	g.vips.active, g.vips.leased, g.vips.hides = g.active, g.leased, g.hides
	for group, r := range opts.Roles {
		g.roles[group] = &role{Role: r, since: time.Now()}
	}
	opts.Health.SetPath(opts.Sync == nil) // or once backup_only is 0
	return g
}

func (g *vipGroups) acquire() { g.lock <- struct{}{} }

func (g *vipGroups) release() {
	g.vips.lines.flush()
	<-g.lock
}

// setFile sets the VIPs of f. The next pass applies them.
func (g *vipGroups) setFile(f *spec.File) {
	g.acquire()
	defer g.release()
	g.file = f
	if !f.Director.Shortcut {
		g.opts.Shortcut.SetServed(nil) // announce no longer updates them
	}
	if g.opts.Fence != nil && g.opts.Sync != nil {
		g.moves.follow(f)
	}
	g.keys, g.vips.groups, g.vips.byOthers = keysOf(f), groupsOf(f), advertisedByOthers(f)
	g.vips.inSubnet, g.vips.promotes = balancedInSubnet(f), f.Director.Sysctls
	g.groups, g.fenced = slices.Compact(slices.Sorted(maps.Values(g.vips.groups))), false
	// The fence blocks a lifted group again when the group has lost its last VIP.
	maps.DeleteFunc(g.lifted, func(group string, _ bool) bool { return !slices.Contains(g.groups, group) })
	g.opts.Health.SetLead(g.usesOwnChecks())                                 // the groups of f may be newer than the roles
	if g.renewal != nil && g.vips.lifetimeInFile != f.Director.VIPLifetime { // otherwise frequent changes would postpone the renewal
		g.renewal.Reset(f.Director.VIPLifetime / renewals)
	}
	g.vips.lifetimeInFile = f.Director.VIPLifetime
	g.vips.unrivalled = g.opts.Unrivalled && !f.Director.SetsLifetime()
}

// start adopts or removes the VIPs of a predecessor before anything slow happens, and starts serve.
func (g *vipGroups) start(ctx context.Context, left *owned.State) {
	g.acquire()
	defer g.release()
	g.started = time.Now()
	g.renewal = wakeup.NewTicker(g.file.Director.VIPLifetime / renewals)
	go g.serve(ctx)

	g.vips.owned = left.VIPs
	g.vips.recheck = func() { g.requestPass(250 * time.Millisecond) }
	g.handover.Inherit(left.Sync)
	g.stopAccepting(ctx)
	g.adoptAnycast(ctx)
	g.opts.Health.SetLead(g.usesOwnChecks())
	g.handover.Forward()
	if g.opts.clustered() {
		g.handover.Sweep(ctx)
		g.attachFence()
		g.settle(ctx)
	}
}

// serve changes roles and renews VIPs until end is called. Once ctx has ended, it rejects changes to active.
func (g *vipGroups) serve(ctx context.Context) {
	defer close(g.served)
	var resume <-chan time.Time // ends a pause of the renewals
	for {
		select {
		case <-g.quit:
			return
		case <-g.renewal.C:
			resume = g.renew(context.WithoutCancel(ctx), true)
		case <-resume:
			resume = g.renew(context.WithoutCancel(ctx), true)
		case <-g.renewNow:
			resume = g.renew(context.WithoutCancel(ctx), false)
		case rc := <-g.roleChanges:
			g.acquire()
			if !g.ended {
				g.changeRole(ctx, rc)
			}
			if g.table.followsRoles() {
				g.requestPass(0)
			}
			if g.vips.unsaved {
				wakeup.Signal(g.unsaved)
			}
			g.release()
		}
	}
}

// end stops serve, and rejects calls of SetRole that are not complete.
func (g *vipGroups) end() {
	g.acquire()
	g.ended = true
	g.release()
	close(g.quit)
	<-g.served
	g.renewal.Stop()
	g.handover.Stop()
}

// requestRenewal makes serve renew the VIPs. It does not need the lock.
func (g *vipGroups) requestRenewal() { wakeup.Signal(g.renewNow) }

// renew renews the VIPs of this director, and removes those that it may no longer hold. If it postpones the renewal for a pause, it
// returns a channel that receives a value at its end.
func (g *vipGroups) renew(ctx context.Context, mayPause bool) (resume <-chan time.Time) {
	g.acquire()
	defer g.release()
	if g.ended {
		return nil
	}
	g.vips.removeExpired(ctx)
	if end := g.vips.pauseEnd(); mayPause && !end.IsZero() {
		resume = time.After(time.Until(end))
	} else {
		g.vips.renew(ctx)
	}
	if g.opts.clustered() {
		g.announce()
		g.updateFence()
		g.reportSummary()
	}
	return resume
}

// setRole executes a call of [Controller.SetRole].
func (g *vipGroups) setRole(ctx context.Context, group string, r Role) error {
	rc := roleChange{group: group, role: r, reply: make(chan error, 1)}
	select {
	case g.roleChanges <- rc:
	case <-g.served:
		return errStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	select {
	case err := <-rc.reply:
		return err
	case <-g.served:
		return errStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// flushDue returns the channel that receives a value when flush is due.
func (g *vipGroups) flushDue() <-chan struct{} { return g.unsaved }

// flush writes the state file if VIPs have been added or removed since it was last written. Role changes do not wait for the disk.
func (g *vipGroups) flush() {
	g.acquire()
	due, st := g.vips.unsaved, g.ownedLocked()
	g.vips.unsaved = false
	g.release()
	if due {
		g.writeState(st)
	}
}

// owned returns the VIPs and sync daemons that a successor must know.
func (g *vipGroups) owned() owned.State {
	g.acquire()
	defer g.release()
	return g.ownedLocked()
}

// handleChanges processes changes of addresses and interfaces. It returns whether the VIPs must be checked, and how long to wait before.
func (g *vipGroups) handleChanges(changes kernel.Changes) (check bool, wait time.Duration) {
	g.acquire()
	defer g.release()
	if g.opts.Sync != nil && (changes.Links || changes.Lost) {
		g.handover.Soon.Reset(settleGap)
	}
	return g.vips.recordChanges(changes), settleGap - time.Since(g.settled)
}

// restore reconciles the fence and the VIPs, without the table.
func (g *vipGroups) restore(ctx context.Context) {
	g.acquire()
	defer g.release()
	g.attachFence()
	g.settle(ctx)
}

// beginPass reconciles the fence.
func (g *vipGroups) beginPass(changes kernel.Changes) {
	g.acquire()
	defer g.release()
	g.vips.recordChanges(changes)
	g.attachFence()
	g.handover.Forward()
}

// removeUnwanted removes VIPs that this director may not hold or that are no longer configured, and then updates the sync daemons.
func (g *vipGroups) removeUnwanted(ctx context.Context) {
	g.acquire()
	defer g.release()
	g.vips.releaseUnwanted(ctx, g.keys)
	g.vips.releaseStandby(ctx, g.keys)
	if len(g.blocked) > 0 {
		g.attachFence()
	}
	// Announcements of a removed address must stop.
	g.announce()
	g.followSync(ctx)
}

// endPass adds the VIPs whose services are in the table, and replies to calls of SetRole that waited for them. It returns whether all VIPs
// that this director may not hold are known to be on no interface.
func (g *vipGroups) endPass(ctx context.Context) (silent bool) {
	g.acquire()
	defer g.release()
	g.settle(ctx)
	clear(g.vips.removedByOthers)
	g.replyDeferred()
	if g.handover.Hears() && !g.anyActive() {
		g.requestPass(handover.HeardEvery)
	}
	return g.standbyVIPsOff()
}

// syncDaemonsDue returns the channels that receive a value when updateSync is due.
func (g *vipGroups) syncDaemonsDue() (soon, linger <-chan time.Time) {
	return g.handover.Soon.C, g.handover.Linger.C
}

// updateSync starts and stops the kernel's sync daemons to match the role.
func (g *vipGroups) updateSync(ctx context.Context) {
	g.acquire()
	defer g.release()
	g.followSync(ctx)
}

// connectionsDue returns the channel that receives a value when sendConnections is due.
func (g *vipGroups) connectionsDue() <-chan time.Time { return g.handover.Step.C }

// sendConnections sends the newest connections of released groups to their new holder, and returns whether it has sent all of them.
func (g *vipGroups) sendConnections(ctx context.Context) (done bool) {
	g.acquire()
	defer g.release()
	if g.handover.Continue(ctx) {
		g.updateFence()
	}
	return !g.handover.Telling()
}

// resend sends connections of active groups to the other directors; see [handover.Handover.Resend].
func (g *vipGroups) resend(ctx context.Context, since time.Time) {
	g.acquire()
	defer g.release()
	g.handover.Resend(ctx, since)
}

// reader returns the reader of the kernel's connections.
func (g *vipGroups) reader() *conntable.Reader { return g.handover.Reader() }

// roleSet implements [vipState].
func (g *vipGroups) roleSet() roleSet {
	if !g.opts.clustered() {
		return nil
	}
	g.acquire()
	defer g.release()
	out := make(roleSet, len(g.roles))
	for group, r := range g.roles {
		out[group] = *r
	}
	return out
}

// leaving implements [vipState].
func (g *vipGroups) leaving(a netip.Addr) bool {
	g.acquire()
	defer g.release()
	return g.vips.leaving(a)
}

// sendsConnections implements [vipState].
func (g *vipGroups) sendsConnections() bool {
	g.acquire()
	defer g.release()
	return g.handover.Telling()
}

// rejectRoles rejects all changes to active from now on, including those that wait for a pass.
func (g *vipGroups) rejectRoles() {
	g.acquire()
	defer g.release()
	g.stopping = true
	g.unblockReleased() // no daemon is started from now on
	for _, rc := range g.deferred {
		rc.reply <- errStopped
	}
	g.deferred = nil
}

// keepVIPs makes the VIPs permanent, so that a successor finds them.
func (g *vipGroups) keepVIPs(ctx context.Context) error {
	g.acquire()
	defer g.release()
	g.ended = true // a renewal would give them a lifetime again
	return g.vips.keep(ctx)
}

// releaseAll releases all VIPs. The error lists those that could not be removed.
func (g *vipGroups) releaseAll(ctx context.Context) error {
	g.acquire()
	defer g.release()
	g.claims = nil
	g.opts.Announcer.Set(nil)
	g.opts.Shortcut.SetServed(nil)
	g.vips.releaseUnwanted(ctx, nil)
	var errs []error
	for _, k := range slices.SortedFunc(maps.Keys(g.vips.known), vipKey.Compare) {
		if v := g.vips.known[k]; v.state == directorstatus.VIPLeaving {
			errs = append(errs, v.err)
		}
	}
	return errors.Join(errs...)
}

// finishHandovers waits until the connections of all released groups have been handed over. If last is set, it also waits until the kernel
// has sent its newest connections.
func (g *vipGroups) finishHandovers(ctx context.Context, last bool) {
	g.acquire()
	defer g.release()
	if g.handover.Finish(ctx) {
		g.updateFence()
	}
	if last {
		g.handover.Outlast(ctx)
	}
}

// outlastLatePackets delays the exit of a director whose host is also a real server, while the fence suppresses resets for a released
// group. The host keeps the VIPs, so without the fence it would reset the connections of clients that do not know the new holder yet.
func (g *vipGroups) outlastLatePackets(ctx context.Context) {
	g.acquire()
	defer g.release()
	left := time.Until(g.released.Add(handover.OverlapFor))
	if left <= 0 || g.opts.Fence == nil || g.opts.Sync == nil {
		return
	}
	if vip, err := g.vipOnOtherInterface(ctx); err == nil && !vip.IsValid() {
		return
	}
	for _, group := range g.groups { // as after the exit: the new holder must reach the real server
		if !g.lifted[group] {
			g.recordFenceResult(group, g.opts.Fence.Lift(group))
		}
	}
	select {
	case <-time.After(left):
	case <-ctx.Done():
	}
}

// stopSync stops the sync daemons.
func (g *vipGroups) stopSync(ctx context.Context) error {
	g.acquire()
	defer g.release()
	return g.handover.End(ctx)
}

// otherInterface returns the same as vipOnOtherInterface, for callers that do not hold the lock.
func (g *vipGroups) otherInterface(ctx context.Context) (netip.Addr, error) {
	g.acquire()
	defer g.release()
	return g.vipOnOtherInterface(ctx)
}

// leaveSync leaves the sync daemons running for a successor; see [vipGroups.keepSync].
func (g *vipGroups) leaveSync(ctx context.Context) error {
	g.acquire()
	defer g.release()
	return g.keepSync(ctx)
}

// addStatus adds the state of the VIPs and of connection synchronisation, and returns whether it is as desired.
func (g *vipGroups) addStatus(st *Status) (healthy bool) {
	g.acquire()
	defer g.release()
	st.Groups, st.Sync, st.FenceError = g.groupStatus(), g.syncStatus(), errorText(g.fenceError())
	st.VIPs = make([]directorstatus.VIPStatus, 0, len(g.vips.known))
	healthy = g.handover.Err() == nil && g.handover.Blocked() == nil && g.fenceError() == nil
	for _, v := range g.vips.inOrder() {
		k := v.key
		st.VIPs = append(st.VIPs, directorstatus.VIPStatus{Address: k.Prefix, Interface: k.Interface, Group: g.vips.groups[k], State: v.state,
			Since: v.since, Carrier: v.carrier, Error: errorText(v.err), Unanswered: v.unanswered()})
		standby := (v.state == directorstatus.VIPStandby && !g.active(g.vips.groups[k])) || v.state == directorstatus.VIPHidden
		healthy = healthy && (v.announced() || standby) && v.err == nil
	}
	return healthy
}
