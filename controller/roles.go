package controller

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/owned"
)

// Role is the role of a director for one group of VIPs.
type Role struct {
	Active bool
	Epoch  uint64 // of the activation that caused this role; increases throughout the cluster
	Relay  bool   // standby only: another director is taking over, so this one briefly forwards packets that still arrive
	// Over is how long the lease of a standby had already expired when this role was set, for example after the process was suspended; 0 if
	// the lease was still valid.
	Over time.Duration
	Why  string // for display
}

// role is the current role for a group.
type role struct {
	Role
	since time.Time
}

// roleSet contains the roles of a director by group. It is nil for a standalone director, which is active for all groups.
type roleSet map[string]role

// active reports whether the director is active for a group.
func (r roleSet) active(group string) bool { return r == nil || r[group].Active }

// anyActive reports whether the director is active for any group.
func (r roleSet) anyActive() bool {
	if r == nil {
		return true
	}
	for _, x := range r {
		if x.Active {
			return true
		}
	}
	return false
}

// Fence blocks the VIPs of a group in the kernel; package fence implements it. The holder of the lease extends the deadline of a group, not
// the controller. Every call has a timeout. Drop and Lift can be called while Set or Repair runs.
type Fence interface {
	// Set replaces the interfaces, and the guarded addresses with their groups. New groups are blocked.
	Set(interfaces []string, groups map[netip.Addr]string) error
	// Repair attaches the fence again where it is missing, for example on an interface that was recreated.
	Repair() error
	// Err returns why the fence is not known to run on all interfaces; nil if it is. It does not block.
	Err() error
	// Drop blocks a group until its lease is extended.
	Drop(group string) error
	// Hush suppresses for d the TCP resets that this host itself sends from the VIPs of a group for connections that it does not know.
	Hush(group string, d time.Duration) error
	// Relay stops answering ARP and neighbour solicitations for a group, but accepts packets to its VIPs for d.
	Relay(group string, d time.Duration) error
	// Lift accepts all packets for a group. Its VIPs are on no interface of the director, so packets that arrive for them are meant for a
	// real server on this host.
	Lift(group string) error
}

// roleChange is a pending call of SetRole.
type roleChange struct {
	group string
	role  Role
	reply chan error // capacity 1
}

// ErrStandalone is returned by SetRole on a standalone director.
var ErrStandalone = errors.New("a standalone director is always active")

// errSuperseded is returned to a call of SetRole if the role changes again before the call is complete.
var errSuperseded = errors.New("the role was changed again")

// SetRole makes this director active or standby for a group. It returns when the addresses of the group are on their interfaces and have
// been passed to the announcer, or when they are removed. If services of the group are not in the kernel yet, it waits for the
// reconciliation that adds them. The error lists the addresses that could not be changed, with reasons. The role applies even then, and
// each reconciliation retries these changes.
//
// If ctx ends first, SetRole returns its cause, and the role may already apply.
func (c *Controller) SetRole(ctx context.Context, group string, r Role) error {
	if !c.opts.clustered() {
		return ErrStandalone
	}
	return c.groups.setRole(ctx, group, r)
}

// active reports whether this director is active for a group.
func (g *vipGroups) active(group string) bool {
	if !g.opts.clustered() {
		return true
	}
	r := g.roles[group]
	return r != nil && r.Active
}

// anyActive reports whether this director is active for any group.
func (g *vipGroups) anyActive() bool {
	return slices.ContainsFunc(g.groups, g.active)
}

func (g *vipGroups) activeGroups() (active []string) {
	for _, group := range g.groups {
		if g.active(group) {
			active = append(active, group)
		}
	}
	return active
}

// leased reports whether the VIPs of a group may be on interfaces right now.
func (g *vipGroups) leased(group string) bool {
	return g.active(group) && (g.opts.Leased == nil || g.opts.Leased(group))
}

// keysIn returns the VIPs of a group.
func (g *vipGroups) keysIn(group string) []vipKey {
	keys := make([]vipKey, 0, len(g.keys)/max(len(g.groups), 1))
	for _, k := range g.keys {
		if g.vips.groups[k] == group {
			keys = append(keys, k)
		}
	}
	return keys
}

// changeRole executes a call of SetRole. It does not wait for the IPVS table.
func (g *vipGroups) changeRole(ctx context.Context, rc roleChange) {
	if rc.role.Active && (g.stopping || ctx.Err() != nil) {
		rc.reply <- errStopped
		return
	}
	// Once started, changes are completed, even during a shutdown.
	ctx = context.WithoutCancel(ctx)
	g.deferred = slices.DeleteFunc(g.deferred, func(d roleChange) bool {
		if d.group == rc.group {
			d.reply <- errSuperseded
		}
		return d.group == rc.group
	})
	before := g.roles[rc.group]
	now := &role{Role: rc.role, since: time.Now()}
	if before != nil && before.Active == now.Active {
		now.since = before.since
	}
	g.roles[rc.group] = now
	g.opts.Health.SetLead(g.usesOwnChecks())
	if before == nil || before.Active != rc.role.Active || before.Epoch != rc.role.Epoch {
		g.log.Info("role", "group", rc.group, "role", now.String(), "epoch", now.Epoch, "why", now.Why)
	}
	if !slices.Contains(g.groups, rc.group) && !rc.role.Active {
		delete(g.roles, rc.group) // the group has no VIPs, and standby is the default
	}

	was := before != nil && before.Active
	anew := !was || before.Epoch < rc.role.Epoch // the group was standby before, or had an earlier lease
	if was != rc.role.Active || was && anew {
		g.handover.Overlap(rc.group)
	}
	if !rc.role.Active {
		g.becomeStandby(ctx, rc, was)
	} else if !g.becomeActive(ctx, rc, anew) {
		return // the next pass replies
	}
	g.reportSummary()
	rc.reply <- g.roleErr(rc.group)
}

// becomeActive adds the VIPs of a group to their interfaces. It returns false if one of them still waits for its services to be added to
// the kernel. In this case the next pass completes the call of SetRole.
func (g *vipGroups) becomeActive(ctx context.Context, rc roleChange, anew bool) bool {
	if g.handover.Done(ctx, rc.group) {
		g.updateFence()
	}
	g.handover.Soon.Reset(0)
	g.backupOnly() // before packets may arrive
	if anew && g.noteTakeover(rc.group) {
		g.requestPass(0)
	}
	if rc.group == AnycastGroup {
		g.acceptAnycast()
	}
	keys := g.keysIn(rc.group)
	g.table.switchServices(ctx, keys, true)
	if anew {
		g.vips.announceAgain(keys)
	}
	g.vips.settle(ctx, keys, g.table.serves)
	g.announce()
	if g.vips.waits(keys) {
		g.requestPass(0)
		g.deferred = append(g.deferred, rc)
		return false
	}
	g.requestPass(checkAfter)
	return true
}

// becomeStandby removes the VIPs of a group from their interfaces. was reports whether this director was active for the group.
func (g *vipGroups) becomeStandby(ctx context.Context, rc roleChange, was bool) {
	var held []kernel.Held                     // VIPs on the loopback interface, where packets that still arrive are forwarded
	if was && rc.role.Relay && g.fenceRuns() { // otherwise this host would answer ARP requests for them
		var err error
		if held, err = g.handover.Relay(ctx, rc.group, rc.role.Over); err != nil {
			g.recordFenceResult(rc.group, err)
		}
	}
	if held == nil {
		g.blockGroup(rc.group)
		// IPVS forwards until the backup daemon runs. If this host is also a real server, packets from the next director would loop.
		if was && g.opts.Sync != nil && !g.stopping && !g.handover.Listens() {
			g.awaitsBackup[rc.group] = true
		}
	}
	keys := g.keysIn(rc.group)
	g.vips.stopAnnouncing(keys)
	g.announce()
	g.vips.releaseStandby(ctx, keys)
	g.table.switchServices(ctx, keys, false)
	if was {
		g.released = time.Now()
		g.handover.HandOff(rc.group, rc.role.Over, held)
	}
	g.updateFence()
	g.handover.Soon.Reset(0) // a host that is also a real server must stop forwarding now
	g.backupOnly()
}

// replyDeferred replies to the calls of SetRole that waited for a pass.
func (g *vipGroups) replyDeferred() {
	for _, rc := range g.deferred {
		rc.reply <- g.roleErr(rc.group)
	}
	g.deferred = nil
}

// roleErr explains which VIPs of a group do not match its role; nil if all do.
func (g *vipGroups) roleErr(group string) error {
	var errs []error
	var vips []netip.Addr
	for _, k := range g.keysIn(group) {
		v := g.vips.known[k]
		switch {
		case v == nil:
			errs = append(errs, fmt.Errorf("VIP %s has not been checked yet", k))
		case g.active(group) && (v.announced() || v.hidden && !v.held), !g.active(group) && v.off():
			continue
		case v.err != nil:
			errs = append(errs, fmt.Errorf("VIP %s: %s: %w", k, v.state, v.err))
		default:
			errs = append(errs, fmt.Errorf("VIP %s: %s", k, v.state))
		}
		vips = append(vips, k.Prefix.Addr())
	}
	if len(errs) == 0 {
		return nil
	}
	const maxListed = 3 // the text becomes a part of events, and of the director's record
	if len(errs) > maxListed {
		errs = append(errs[:maxListed], fmt.Errorf("and %d more", len(errs)-maxListed))
	}
	if err := errors.Join(g.fenceErr, g.dropErrs[group]); err != nil && !g.active(group) {
		errs = append(errs, fmt.Errorf("and the kernel may still answer for it: %w", err))
	}
	return &RoleError{VIPs: vips, Err: errors.Join(errs...)}
}

// RoleError is returned by [Controller.SetRole] if some VIPs do not match the role.
type RoleError struct {
	VIPs []netip.Addr
	Err  error
}

func (e *RoleError) Error() string { return e.Err.Error() }

func (e *RoleError) Unwrap() error { return e.Err }

// String returns active or standby.
func (r *role) String() string {
	if r.Active {
		return "active"
	}
	return "standby"
}

// standbyVIPsOff reports whether all VIPs that this director may not hold are known to be on no interface.
func (g *vipGroups) standbyVIPsOff() bool {
	for _, k := range g.keys {
		v := g.vips.known[k]
		settled := v != nil && (v.off() || v.state == directorstatus.VIPStatic)
		if !g.active(g.vips.groups[k]) && !settled {
			return false
		}
	}
	return true
}

// roleSummary summarises the roles of this director.
func (g *vipGroups) roleSummary() string {
	active := g.activeGroups()
	switch {
	case len(active) == 0:
		return "standby"
	case len(active) == len(g.groups):
		return "active"
	}
	return "active for " + strings.Join(active, ", ")
}

// groupStatus returns the state of each group in the specification.
func (g *vipGroups) groupStatus() []directorstatus.GroupStatus {
	out := make([]directorstatus.GroupStatus, 0, len(g.groups))
	for _, name := range g.groups {
		st := directorstatus.GroupStatus{Group: name, Role: "standby", Since: g.started}
		if !g.opts.clustered() {
			st.Role, st.Why = "active", "standalone director"
		}
		if r := g.roles[name]; r != nil {
			st.Role, st.Epoch, st.Since, st.Why = r.String(), r.Epoch, r.since, r.Why
		}
		out = append(out, st)
	}
	return out
}

// groupsOf returns the group of each VIP in a file.
func groupsOf(f *spec.File) map[vipKey]string {
	groups := make(map[vipKey]string, len(f.Spec.VIPs))
	for i, k := range unsortedKeys(f) {
		groups[k] = GroupOf(&f.Spec.VIPs[i])
	}
	return groups
}

// groupsByAddress returns the group of each VIP of a file. Those that are withheld have noGroup, for which no director is active.
func groupsByAddress(f *spec.File) map[netip.Addr]string {
	groups := make(map[netip.Addr]string, len(f.Spec.VIPs)+len(f.Withheld))
	for i := range f.Spec.VIPs {
		groups[f.Spec.VIPs[i].Prefix.Addr()] = GroupOf(&f.Spec.VIPs[i])
	}
	for _, a := range f.Withheld {
		groups[a] = noGroup
	}
	return groups
}

// settle reconciles the VIPs without the rest.
func (g *vipGroups) settle(ctx context.Context) {
	g.vips.settle(ctx, g.keys, g.table.serves)
	g.settled = time.Now()
	for _, v := range g.vips.known {
		if v.unanswered() { // the VIP of a predecessor has not been renewed yet, and could expire before the next tick
			g.requestPass(checkAfter)
			break
		}
	}
	g.announce()
	g.updateFence()
	g.saveChanges()
	g.reportSummary()
}

// announce passes the served VIPs to the shortcut, and the claims to the announcer if they have changed.
func (g *vipGroups) announce() {
	if g.file.Director.Shortcut {
		g.opts.Shortcut.SetServed(g.vips.served())
	}
	claims := g.vips.claims()
	if !slices.Equal(claims, g.claims) {
		g.claims = claims
		g.opts.Announcer.Set(slices.Clone(claims))
	}
}

// vipOnOtherInterface returns a VIP that this host has on a different interface than the director uses, as a real server has it on its
// loopback interface. It returns the zero Addr if there is none.
func (g *vipGroups) vipOnOtherInterface(ctx context.Context) (netip.Addr, error) {
	addrs, err := g.kernel.Addresses(ctx)
	if err != nil {
		return netip.Addr{}, err
	}
	keys := slices.Clone(g.keys)
	for _, a := range g.file.Withheld {
		keys = append(keys, vipKey{Prefix: netip.PrefixFrom(a, a.BitLen()), Interface: g.file.Director.Interface})
	}
	links, missing := g.vips.links(ctx, keys)
	entries := byAddress(addrs)
	for _, k := range keys {
		if err := missing[k.Interface]; err != nil && !errors.Is(err, fs.ErrNotExist) {
			return netip.Addr{}, err
		}
		if handover.Besides(entries[k.Prefix.Addr()], k.Prefix.Addr(), links[k.Interface].Index) {
			return k.Prefix.Addr(), nil
		}
	}
	return netip.Addr{}, nil
}

// await releases the lock while f waits for the kernel. Roles and VIPs can change in the meantime, so the caller must not use values that
// it read before.
func (g *vipGroups) await(f func()) {
	g.release()
	defer g.acquire()
	f()
}

// ownedLocked returns the same as owned, for callers that hold the lock.
func (g *vipGroups) ownedLocked() owned.State {
	return owned.State{VIPs: maps.Clone(g.vips.owned), Sync: maps.Clone(g.handover.Places())}
}

// save writes the state file.
func (g *vipGroups) save() {
	g.vips.unsaved = false
	g.writeState(g.ownedLocked())
}

// saveChanges writes the state file if VIPs have been added or removed since it was last written.
func (g *vipGroups) saveChanges() {
	if g.vips.unsaved {
		g.save()
	}
}

// reportSummary updates the summary with the roles and the number of VIPs that are held.
func (g *vipGroups) reportSummary() {
	held := 0
	for _, k := range g.keys {
		if v := g.vips.known[k]; v != nil && v.announced() {
			held++
		}
	}
	s := fmt.Sprintf("%d of %d VIPs held", held, len(g.keys))
	if g.opts.clustered() {
		s = g.roleSummary() + "; " + s
	}
	var blocked error
	if g.opts.Sync == nil {
		blocked = g.handover.Blocked()
	}
	g.summarize(s, blocked)
}
