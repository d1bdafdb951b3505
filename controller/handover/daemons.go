package handover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// OverlapFor is how long both daemons run after a change of role. The kernel of the last active director holds the
	// newest connection for at least IPVS_SYNC_FLUSH_TIME (2 s), and its thread checks once per
	// IPVS_SYNC_CHECK_PERIOD (1 s). Stopping the master daemon drops the connection, and a new active director without
	// a backup daemon would not receive it.
	OverlapFor = 3500 * time.Millisecond

	// HeardEvery is the interval in which the connections received by a new backup daemon are counted for some time: an operator waits for
	// the number, and the active director sends more if necessary.
	HeardEvery = time.Second
	hearingFor = 15 * time.Second

	// backupMaxLen is the limit up to which the kernel chooses the packet length of a backup daemon. It uses the interface's MTU, but at least 1,500
	// bytes including headers.
	backupMaxLen = 1400
)

// wanted returns the daemons that should run, the master first.
func (h *Handover) wanted(f *Facts) (out []ipvs.Daemon) {
	d := f.Daemon
	both := f.Both || time.Now().Before(h.lingerUntil)
	if len(f.Active) > 0 || both {
		out = append(out, d)
	}
	all := len(f.Groups) > 0 && len(f.Active) == len(f.Groups)
	if (!all || both || time.Now().Before(h.receiveUntil)) && !h.relaysAndSends() {
		d.Role = ipvs.Backup
		if d.MaxLen <= backupMaxLen {
			d.MaxLen = 0
		}
		out = append(out, d)
	}
	return out
}

// same reports whether a running daemon matches a wanted one.
func same(want, have ipvs.Daemon) bool {
	if want.MaxLen == 0 {
		have.MaxLen = 0
	}
	return want == have
}

// ErrNoBackup is returned if the kernel does not accept connections from other directors.
var ErrNoBackup = errors.New("no backup sync daemon runs")

// Listens reports whether the kernel accepts connections from other directors.
func (h *Handover) Listens() bool { return h.runs(ipvs.Backup) }

// Receive makes the backup daemon run for [OverlapFor] from now, whatever the role, once [Handover.Follow] is called.
func (h *Handover) Receive() {
	h.receiveUntil = time.Now().Add(OverlapFor)
	h.Linger.Reset(OverlapFor)
}

// runs reports whether a sync daemon with that role was running when last checked.
func (h *Handover) runs(r ipvs.DaemonRole) bool {
	return slices.ContainsFunc(h.daemons, func(d ipvs.Daemon) bool { return d.Role == r })
}

// Follow starts and stops sync daemons to match the role. Failures are retried with the next call, and do not block other work. moved
// reports that daemons were started on another interface or address, which a successor must know. counting reports that a backup daemon is
// new, and its connections should be counted every [HeardEvery].
func (h *Handover) Follow(ctx context.Context) (moved, counting bool) {
	f := h.o.Loop.Facts()
	want := h.wanted(&f)
	at, lost := h.place(ctx, want, &f)
	var elsewhere []ipvs.DaemonRole
	if lost == nil {
		elsewhere = h.places.moved(at)
	}
	if slices.ContainsFunc(elsewhere, h.runs) {
		h.o.Log.Info("the interface of the sync daemons was replaced or has a new address: restarting them", "interface", want[0].Interface, "index", at.Index)
	}
	var have []ipvs.Daemon
	var err, kept error
	h.o.Loop.Await(ctx, func() {
		kept = stopDaemons(ctx, h.o.Kernel, elsewhere...)
		have, err = syncDaemons(ctx, h.o.Kernel, want)
	})
	if ctx.Err() != nil {
		return false, false
	}
	h.daemons = have
	moved = lost == nil && kept == nil && h.places.found(have, elsewhere, at)
	err = errors.Join(kept, err)
	if err == nil && errors.Is(lost, fs.ErrNotExist) {
		err = lost
	}
	return moved, h.report(errors.Join(h.blocked, err))
}

// report logs changes of the daemons, and reports whether a backup daemon is new.
func (h *Handover) report(err error) (counting bool) {
	roles := Roles(h.daemons)
	switch news := fmt.Sprint(err) != fmt.Sprint(h.err) || roles != h.roles; {
	case news && err != nil:
		h.o.Log.Error("connection synchronisation has failed", "error", err, "role", roles)
	case news:
		h.o.Log.Info("connection synchronisation is running", "role", roles)
	}
	if roles != h.roles && roles != ipvs.Master.String() {
		h.hearingUntil = time.Now().Add(hearingFor)
		counting = true
	}
	h.err, h.roles = err, roles
	return counting
}

// Hears reports whether the connections that a new backup daemon receives should still be counted.
func (h *Handover) Hears() bool { return time.Now().Before(h.hearingUntil) }

// syncDaemons starts wanted daemons and then stops the others, so that a new role begins before the old one ends. It returns the daemons that run afterwards.
func syncDaemons(ctx context.Context, k Syncer, want []ipvs.Daemon) ([]ipvs.Daemon, error) {
	have, err := k.Daemons(ctx)
	if err != nil {
		return nil, err
	}
	var errs []error // one for each change, nil if it has succeeded
	for _, w := range want {
		var err error
		if i := slices.IndexFunc(have, func(d ipvs.Daemon) bool { return d.Role == w.Role }); i >= 0 {
			if same(w, have[i]) {
				continue
			}
			err = stopDaemons(ctx, k, w.Role)
		}
		if err == nil {
			err = k.StartDaemon(ctx, w)
		}
		errs = append(errs, err)
	}
	for _, h := range have {
		if !slices.ContainsFunc(want, func(w ipvs.Daemon) bool { return w.Role == h.Role }) {
			errs = append(errs, stopDaemons(ctx, k, h.Role))
		}
	}
	if len(errs) > 0 {
		have, err = k.Daemons(ctx)
		errs = append(errs, err)
	}
	return have, errors.Join(errs...)
}

// BackupOnly prevents IPVS from forwarding while this director is standby for all groups. Otherwise, on a host that is both director and real server,
// packets from the active director would be forwarded again, back to the active one, and so on. The setting has an effect while a backup daemon runs,
// and must therefore be reset before the first packet to a VIP arrives.
func (h *Handover) BackupOnly(standby bool) error {
	h.blocked = h.o.Kernel.SetBackupOnly(standby && !h.relays())
	return h.blocked
}

// Forward resets the settings of a predecessor that synchronised connections, if this director does not: with net.ipv4.vs.backup_only=1 and the
// predecessor's backup daemon, IPVS would forward nothing until someone changed that. The setting is reset regardless of who made it. The daemons may
// belong to another program, and are harmless without the setting, so they stay. Failures are retried with the next call.
func (h *Handover) Forward() {
	if h.o.Sync || h.forwards {
		return
	}
	on, err := h.o.Kernel.BackupOnly()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.o.Log.Warn("cannot determine whether IPVS forwards while a backup sync daemon runs", "error", err)
	}
	if err != nil || !on {
		h.forwards, h.blocked = true, nil
		return
	}
	err = h.o.Kernel.SetBackupOnly(false)
	switch {
	case err == nil:
		h.forwards = true
		h.o.Log.Warn("net.ipv4.vs.backup_only was 1 and is set to 0: with a backup sync daemon, as an earlier director of a cluster may have left, IPVS would forward nothing, and this director does not synchronise connections")
	case fmt.Sprint(err) != fmt.Sprint(h.blocked):
		h.o.Log.Error("net.ipv4.vs.backup_only is 1: while a backup sync daemon runs, as an earlier director of a cluster may have left, IPVS forwards nothing", "error", err)
	}
	h.blocked = err
}

// Outlast waits, during shutdown, until the kernel has sent the newest connection to the new active director.
func (h *Handover) Outlast(ctx context.Context) {
	if h.o.Sync && h.runs(ipvs.Master) {
		wakeup.Sleep(ctx, time.Until(h.lingerUntil))
	}
}

// End stops the daemons during shutdown.
func (h *Handover) End(ctx context.Context) (err error) {
	if !h.o.Sync {
		return nil
	}
	h.o.Loop.Await(ctx, func() { _, err = syncDaemons(ctx, h.o.Kernel, nil) })
	return errors.Join(err, h.o.Kernel.SetBackupOnly(false))
}

// Leave keeps the daemons running during shutdown, so that a successor misses no connection, and lets IPVS forward packets with the remaining table.
func (h *Handover) Leave() error { return h.o.Kernel.SetBackupOnly(false) }

// Daemons returns the running daemons, as last seen, and the wanted ones.
func (h *Handover) Daemons() (have, want []ipvs.Daemon) {
	f := h.o.Loop.Facts()
	return h.daemons, h.wanted(&f)
}

// Roles names the roles of daemons: master, backup, "master and backup" or none.
func Roles(list []ipvs.Daemon) string {
	var roles []string
	for _, d := range list {
		roles = append(roles, d.Role.String())
	}
	slices.Sort(roles)
	slices.Reverse(roles)
	return cmp.Or(strings.Join(roles, " and "), "none")
}
