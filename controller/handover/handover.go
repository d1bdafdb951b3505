package handover

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// Syncer is the kernel's connection synchronisation. [ipvs.Client] implements the daemon methods.
type Syncer interface {
	// Daemons returns the running daemons, at most one of each role.
	Daemons(ctx context.Context) ([]ipvs.Daemon, error)
	StartDaemon(ctx context.Context, d ipvs.Daemon) error
	StopDaemon(ctx context.Context, r ipvs.DaemonRole) error
	// BackupOnly reads net.ipv4.vs.backup_only; fs.ErrNotExist if the kernel lacks the setting.
	BackupOnly() (bool, error)
	// SetBackupOnly writes it. If it is set, IPVS forwards nothing while a backup daemon runs.
	SetBackupOnly(on bool) error
	// Connections lists the connections in the kernel.
	Connections(ctx context.Context, f func(ipvs.Connection) error) error
	// ConnectionOrigins is like Connections, and reports which entries a sync message has created.
	ConnectionOrigins(ctx context.Context, f func(c ipvs.Connection, synced bool) error) error
	// Timeouts returns the timeouts of idle connections.
	Timeouts(ctx context.Context) (ipvs.Timeouts, error)
	// Tell sends connections to the backup daemons. If own is set, that includes the backup daemon of this host.
	Tell(ctx context.Context, d ipvs.Daemon, list []ipvs.Synced, own bool) error
}

// Kernel contains the kernel functions that a Handover needs. All calls have a timeout.
type Kernel interface {
	Syncer
	// Link returns an interface by name; fs.ErrNotExist if it does not exist.
	Link(ctx context.Context, name string) (kernel.Link, error)
	Addresses(ctx context.Context) ([]kernel.Address, error)
	// Renew adds addresses or renews their lifetime, and returns an error for each.
	Renew(ctx context.Context, addresses []kernel.Held, lifetime time.Duration) []error
	// DeleteAddresses removes addresses, and returns an error for each; fs.ErrNotExist for one that is already absent.
	DeleteAddresses(ctx context.Context, addresses []kernel.Held) []error
}

// Fence contains the functions of the lease fencing that a Handover needs.
type Fence interface {
	// Hush suppresses, for d from now, resets by this host's own TCP stack from the VIPs of a group for connections that it does not know.
	Hush(group string, d time.Duration) error
	// Relay stops answering ARP and neighbour solicitations for a group, but accepts packets to its VIPs for d.
	Relay(group string, d time.Duration) error
}

// Loop is the owner of a Handover.
type Loop interface {
	// Await runs f, which waits for the kernel. Meanwhile, roles may change and methods of the Handover may be called.
	Await(ctx context.Context, f func())
	// Facts returns the wanted and known state at this moment.
	Facts() Facts
}

// Facts is the wanted and known state of the loop.
type Facts struct {
	Daemon      ipvs.Daemon // the settings of the master sync daemon, which also apply to a backup
	Groups      []string    // of VIPs
	Active      []string    // groups for which this director is active
	Both        bool        // this director has anycast VIPs: all directors send connections to each other
	VIPs        []VIP       // sorted by key
	Table       plan.State
	Connections uint64 // last known number of connections in the kernel
	// Ports has the destinations of the services in Table that have several ports.
	Ports map[ipvs.Key]spec.Ports
	// Drained has the real servers that persistent clients leave because of the specification.
	Drained map[owned.Server]bool
}

// VIP is a virtual address with its group.
type VIP struct {
	owned.VIP
	Group string
	Index int // interface on which this director holds it; 0: none
}

// in returns the addresses of groups.
func (f *Facts) in(groups []string) map[netip.Addr]bool {
	out := make(map[netip.Addr]bool)
	for _, v := range f.VIPs {
		if slices.Contains(groups, v.Group) {
			out[v.Prefix.Addr()] = true
		}
	}
	return out
}

// Options configures a Handover.
type Options struct {
	Sync   bool // synchronise connections; without it there is little to do
	Kernel Kernel
	Fence  Fence // nil: none
	Loop   Loop
	Log    *slog.Logger
	// Successor reports whether the next holder of a group fetches the connections from this director. Otherwise, or if it is nil, this
	// director sends the newest ones. It must not block.
	Successor interface{ Fetched() bool }
}

// Handover preserves the connections of groups that move to another director. Its owner calls one method at a time, except while a method
// waits in [Loop].Await.
type Handover struct {
	o      Options
	reader *conntable.Reader

	// Soon and Linger fire when [Handover.Follow] is due, Step when [Handover.Continue] is.
	Soon, Linger, Step *time.Timer

	hearingUntil time.Time // until then, the connections received by a new backup daemon are counted
	lingerUntil  time.Time // until then, both sync daemons run
	receiveUntil time.Time // until then, the backup daemon runs
	daemons      []ipvs.Daemon
	places       places
	err          error  // why the daemons are not in the wanted state
	roles        string // roles of the running daemons, as last logged
	blocked      error  // why IPVS may forward nothing
	forwards     bool   // no setting of a predecessor prevents IPVS from forwarding
	handoffs     map[string]*handoff
	// sent has the states that were sent to the new holder, whose information is newer since.
	sent map[connection]string
}

// New returns a Handover without pending work.
func New(o Options) *Handover {
	idle := func() *time.Timer {
		t := time.NewTimer(time.Hour)
		t.Stop()
		return t
	}
	return &Handover{o: o, Soon: idle(), Linger: idle(), Step: idle(), handoffs: make(map[string]*handoff), sent: make(map[connection]string),
		places: places{at: make(map[ipvs.DaemonRole]owned.Place)}, reader: conntable.NewReader(o.Kernel)}
}

// Stop stops the timers.
func (h *Handover) Stop() {
	h.Soon.Stop()
	h.Linger.Stop()
	h.Step.Stop()
}

// Places returns where the sync daemons were started, for a successor of this process.
func (h *Handover) Places() map[ipvs.DaemonRole]owned.Place { return h.places.at }

// Inherit sets where a predecessor started the sync daemons.
func (h *Handover) Inherit(at map[ipvs.DaemonRole]owned.Place) { h.places.at = at }

// Err returns why connection synchronisation has failed.
func (h *Handover) Err() error { return h.err }

// Blocked returns why IPVS may forward nothing.
func (h *Handover) Blocked() error { return h.blocked }

// Overlap makes both daemons run for a while after a group has moved, and suppresses resets that this host's own TCP stack would send. On
// the new holder, these are resets for connections that its kernel has not received yet. On the old one, if it is also a real server and
// therefore keeps the VIP, they are resets for packets of clients that do not know the new holder yet. Clients retransmit in the meantime.
func (h *Handover) Overlap(group string) {
	if !h.o.Sync {
		return
	}
	h.lingerUntil = time.Now().Add(OverlapFor)
	h.Linger.Reset(OverlapFor)
	h.Hush(group)
}

// Hush suppresses the resets, without changing the daemons.
func (h *Handover) Hush(group string) {
	if h.o.Fence == nil || !h.o.Sync {
		return
	}
	if err := h.o.Fence.Hush(group, OverlapFor); err != nil {
		h.o.Log.Warn("connections may be reset during the handover", "group", group, "error", err)
	}
}
