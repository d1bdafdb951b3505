package controller

import (
	"cmp"
	"context"
	"net/netip"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/drains/drain"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

// Syncer is the interface of the loop to the kernel's connection synchronisation.
type Syncer interface {
	handover.Syncer
	// SyncCounters returns the counters of a sync daemon; [errors.ErrUnsupported] without IPVS.
	SyncCounters(ipvs.Daemon) (ipvs.SyncCounters, error)
	// ScheduledConnections returns only the cheapest of these counters.
	ScheduledConnections() (uint64, error)
	// ProbeSync waits for a sync datagram of another host; see [ipvs.Client.ProbeSync]. The error is [errors.ErrUnsupported] without IPVS.
	ProbeSync(ctx context.Context, d ipvs.Daemon, heartbeat bool) (received bool, err error)
}

// Defaults of Sync. All except the length equal the defaults of the kernel.
const (
	DefaultSyncPort = 8848 // IP_VS_SYNC_PORT in net/netfilter/ipvs/ip_vs_sync.c
	DefaultSyncTTL  = 1

	// DefaultSyncMaxLen has room for one IPv4 connection (8 bytes of struct ip_vs_sync_mesg and 36 of struct ip_vs_sync_v4) but not for
	// two. The kernel sends a message when the next connection does not fit, and otherwise only after IPVS_SYNC_FLUSH_TIME, 2 s, and up to
	// 1 s more until the daemon checks. Connections in an unsent message are lost if the host fails or the daemon is stopped. With this
	// length, all but the newest connection reach the standby within 20 ms (IPVS_SYNC_SEND_DELAY). With the kernel's default of 1,472
	// bytes, the newest 40 would be missing.
	//
	// The cost is one datagram of 72 bytes for each new or changed connection, which makes about four for a short connection. A busy site
	// therefore uses long messages, unless Sync.MaxLen is set.
	DefaultSyncMaxLen = 64
)

// defaultSyncGroup is IP_VS_SYNC_GROUP of net/netfilter/ipvs/ip_vs_sync.c.
var defaultSyncGroup = netip.AddrFrom4([4]byte{224, 0, 0, 81})

// Sync configures the kernel's connection synchronisation. All settings except the interface must be the same on all directors.
type Sync struct {
	Interface string     // "": the default interface in the director's file, or the interface of its first VIP
	ID        uint8      // messages with another id are ignored; a backup with 0 accepts all
	Group     netip.Addr // multicast; default 224.0.0.81
	Port      uint16     // default DefaultSyncPort
	TTL       uint8      // default DefaultSyncTTL
	MaxLen    uint16     // bytes of a message; default DefaultSyncMaxLen, and more while the site is busy
}

// syncDaemon returns the configuration of the master daemon.
func (g *vipGroups) syncDaemon() ipvs.Daemon {
	s := g.opts.Sync
	if s == nil {
		return ipvs.Daemon{}
	}
	d := ipvs.Daemon{
		Role:      ipvs.Master,
		Interface: cmp.Or(s.Interface, g.file.Director.Interface),
		SyncID:    s.ID,
		Group:     s.Group,
		Port:      cmp.Or(s.Port, DefaultSyncPort),
		TTL:       cmp.Or(s.TTL, DefaultSyncTTL),
		MaxLen:    cmp.Or(s.MaxLen, DefaultSyncMaxLen),
	}
	if g.busy {
		d.MaxLen = busySyncMaxLen
	}
	if !d.Group.IsValid() {
		d.Group = defaultSyncGroup
	}
	for _, k := range g.keys {
		if d.Interface == "" && g.vips.groups[k] != AnycastGroup {
			d.Interface = k.Interface
		}
	}
	return d
}

// syncStatus returns nil if connections are not synchronised.
func (g *vipGroups) syncStatus() *directorstatus.SyncStatus {
	if g.opts.Sync == nil {
		return nil
	}
	have, want := g.handover.Daemons()
	s := &directorstatus.SyncStatus{Role: handover.Roles(have), Want: handover.Roles(want), Daemons: []directorstatus.DaemonStatus{},
		Error: errorText(g.handover.Err())}
	for _, d := range have {
		s.Daemons = append(s.Daemons, directorstatus.DaemonStatus{Role: d.Role.String(), Interface: d.Interface, ID: d.SyncID, Group: d.Group,
			Port: d.Port, TTL: d.TTL, MaxLen: d.MaxLen})
	}
	return s
}

// loop is the groups as a [handover.Loop].
type loop struct{ g *vipGroups }

var _ handover.Loop = loop{}

// Await implements [handover.Loop].
func (l loop) Await(_ context.Context, f func()) { l.g.await(f) }

// Facts implements [handover.Loop].
func (l loop) Facts() handover.Facts { return l.g.facts() }

// facts returns the state that a handover depends on.
func (g *vipGroups) facts() handover.Facts {
	f := handover.Facts{Daemon: g.syncDaemon(), Groups: g.groups, Active: g.activeGroups(), Both: g.file.HasAnycast(),
		VIPs: make([]handover.VIP, len(g.keys)), Table: g.table.desired(), Connections: g.table.connectionCount()}
	f.Ports, f.Drained = make(map[ipvs.Key]spec.Ports), make(map[owned.Server]bool)
	for i := range g.file.Spec.Services {
		s := &g.file.Spec.Services[i]
		if s.MultiPort() {
			f.Ports[s.Key] = s.Ports
		}
		if s.Flags&ipvs.Persistent == 0 || keepsTemplates(&g.file.Director) {
			continue
		}
		for j := range s.RealServers {
			if r := &s.RealServers[j]; drain.Requested(r).On {
				f.Drained[owned.Server{Service: s.Key, Server: r.DestKey}] = true
			}
		}
	}
	for i, k := range g.keys {
		f.VIPs[i] = handover.VIP{VIP: k, Group: g.vips.groups[k]}
		if v := g.vips.known[k]; v != nil && v.held {
			f.VIPs[i].Index = v.index
		}
	}
	return f
}

// followSync starts and stops the kernel's sync daemons to match the role.
func (g *vipGroups) followSync(ctx context.Context) {
	if g.opts.Sync == nil || g.stopping || ctx.Err() != nil {
		return
	}
	g.backupOnly()
	released := len(g.awaitsBackup) > 0 // a group that is released during Follow waits for the next call
	moved, hears := g.handover.Follow(ctx)
	if released {
		g.unblockReleased() // even after a failure: a real server on this host must not stay unreachable
	}
	g.vips.unsaved = g.vips.unsaved || moved
	if hears {
		g.requestPass(handover.HeardEvery)
	}
}

// unblockReleased lets the fence accept packets for the groups that waited for the backup daemon.
func (g *vipGroups) unblockReleased() {
	if len(g.awaitsBackup) > 0 {
		clear(g.awaitsBackup)
		g.updateFence()
	}
}

// backupOnly enables or disables forwarding by IPVS to match the role; see [handover.Handover.BackupOnly].
//
// While the desired state is unknown, the setting stays unchanged, like the table. Clients may be served with the state that another
// program has left, or this director before it lost its disk.
//
// Without VIPs, every director forwards: another program moves the addresses, regardless of the roles.
func (g *vipGroups) backupOnly() {
	if g.opts.Sync == nil || g.stopping || g.file.Unknown {
		return
	}
	forwards := g.anyActive() || len(g.groups) == 0
	if !forwards {
		g.opts.Health.SetPath(false)
	}
	if err := g.handover.BackupOnly(!forwards); forwards && err == nil {
		g.opts.Health.SetPath(true)
	}
}

// keepSync leaves the sync daemons running for a successor during shutdown. On a host that also has a VIP on another interface, like a real
// server with the VIP on its loopback interface, it leaves backup_only unchanged: the table would otherwise forward again what the active
// director sends to the real server.
func (g *vipGroups) keepSync(ctx context.Context) error {
	if g.opts.Sync == nil {
		return nil
	}
	vip, err := g.vipOnOtherInterface(ctx)
	if err != nil {
		return err
	}
	if vip.IsValid() {
		g.log.Info("net.ipv4.vs.backup_only stays as it is: this host is a real server", "vip", vip)
		return nil
	}
	return g.handover.Leave()
}

// Introduce sends all connections to a director that has just joined, if this director is active. The kernel would only send each
// connection with its next packet, after sync_refresh_period at the earliest, and idle ones never. Introduce returns at once.
func (c *Controller) Introduce() {
	wakeup.Signal(c.introduce)
}
