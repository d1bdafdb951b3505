package spec

import (
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/ipvs"
)

// Spec is the desired state that all directors of a cluster share.
type Spec struct {
	VIPs     []VIP
	Services []Service
	Tickets  []PoolTickets // pools that do not use the defaults
	Timeouts ipvs.Timeouts // of connections in the kernel
	Sources  []Source
	NeverBan []netip.Prefix // clients to which no ban applies

	Distribution Distribution
}

// VIP is a virtual IP. The active director adds it to an interface.
type VIP struct {
	Prefix    netip.Prefix // address with prefix length, including host bits; default /32 or /128
	Interface string       // "": the director's default interface
	// Group is the group to which the VIP belongs, by default DefaultGroup. One director at a time is active for all VIPs of a group. A
	// standalone director is active for all groups.
	Group string
	// Announce is how clients reach the VIP.
	Announce Announcement
	// Closed is set if directors refuse new connections to the ports that have no service or listener.
	Closed bool
}

// Announcement is the method by which a VIP is announced.
type Announcement string

const (
	// ByARP: the active director has the VIP and answers ARP requests for it.
	ByARP Announcement = ""
	// ByBGP: all directors have the VIP and advertise it to routers, which distribute connections among them.
	ByBGP Announcement = "bgp"
	// ByOthers: all directors have the VIP, and another program, such as BIRD or FRR, advertises it.
	ByOthers Announcement = "none"
)

// IsAnycast reports whether all directors serve this VIP at once. The active director of its group selects the available real servers for
// all of them.
func (v *VIP) IsAnycast() bool { return v.Announce != ByARP }

// Loopback is the interface of anycast VIPs, which are not announced by ARP.
const Loopback = "lo"

// DefaultGroup is the group of VIPs without an explicit group.
const DefaultGroup = "default"

// Groups returns the groups of the VIPs, sorted.
func (s *Spec) Groups() []string {
	groups := make([]string, len(s.VIPs))
	for i := range s.VIPs {
		groups[i] = s.VIPs[i].Group
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// Service is a virtual service with its real servers. The kernel's fields are in ipvs.Service; Name is for users.
type Service struct {
	Name string // unique; by default the key, such as "TCP 192.0.2.10:80"
	ipvs.Service
	// Ports is set for a service with several ports, whose key is a firewall mark. [Service.VIP] returns the address of both kinds.
	Ports Ports
	// Clients selects who may connect.
	Clients Clients
	// Tunnel is the encapsulation for the members of Pool.
	Tunnel Tunnel
	// Pool is a pool whose members are added to RealServers; "" for none. With Shares, it is the first of them.
	Pool        string
	Checks      []Check // all must pass; without checks, every real server counts as up
	Health      Health
	Drain       DrainPolicy // default for drains of its real servers
	Adaptive    Adaptive    // load-based weights
	RealServers []RealServer
	// Everywhere is set for anycast services, whose VIP all directors serve at once; see [VIP.IsAnycast]. Some defaults differ for them.
	Everywhere bool
	// MinServers is the number of serving real servers below which no change may take the service; 0 for no limit.
	MinServers int
	// DrainedMembers has the members of Pool that an operator has drained, whether or not they are running.
	DrainedMembers []MemberDrain
	// Shares has the pools if there are several. Their percentages add up to 100. Use [Service.SetShares] to change them.
	Shares []Share
	// Members has the settings of members of its pools, whether or not they are running.
	Members []MemberSettings
	// OneBackup is set if only the first available backup server gets clients.
	OneBackup bool
	// TimingOmitted is set if the file has checks, but none of interval, fast_interval and fall. It only matters for a persistent
	// service; see [Service.ToleratesShortFaults].
	TimingOmitted bool
}

// Hashes reports whether the scheduler selects a server by the client's address alone, so that it needs no entry to find it again.
func (s *Service) Hashes() bool { return s.Scheduler == "sh" || s.Scheduler == "mh" }

// RealServer is a destination of a service.
type RealServer struct {
	Name string // for users, unique in its service; by default the address, with the port if it differs
	ipvs.Destination
	Remembered bool // see [Member]; files cannot contain it
	Closed     bool // see [Spec.ExpandClosed]; files cannot contain it
	// Backup is set if it only gets clients while no other server is healthy.
	Backup bool
	// PoolNumber is the position of a member's pool in [Service].Shares, from 1; 0 without shares. Files cannot contain it.
	PoolNumber uint8
	// ZeroShare is set if it only has weight 0 because its pool has no share. Files cannot contain it.
	ZeroShare bool
	Drain     Drain
}

// Ownership defines which services in the kernel's table a director may delete.
type Ownership string

const (
	OwnAll    Ownership = "all"    // the director owns the whole table and deletes unmanaged services
	OwnListed Ownership = "listed" // the director only changes services that the specification lists, or has listed before
)

// OnStop defines what a director does on a clean stop.
type OnStop string

const (
	Release OnStop = "release" // remove VIPs and managed services, and restore sysctls
	Keep    OnStop = "keep"    // leave everything in place, with VIPs without a lifetime
)

// Options are the settings of a director, the mapping `director:` in its file.
type Options struct {
	Interface         string        // default interface of VIPs; required if a VIP has none
	Ownership         Ownership     // default listed
	OnStop            OnStop        // default release
	ReconcileInterval time.Duration // 100 ms .. 1 h, default 5 s
	VIPLifetime       time.Duration // whole seconds, 2 s .. 1 h, default 4 s: the kernel removes a VIP that is not renewed in this time
	Sysctls           bool          // set the director's sysctls; default true
	// CheckMark is the first of CheckMarks firewall marks that are reserved for checks; default DefaultCheckMark.
	CheckMark uint32
	Scripts   bool   // allow checks to run programs on this host; default false
	Socket    string // path of the status socket; default /run/drover/director.sock, "" disables it
	// ScriptUsers are the users as which checks may run programs; "" allows any user, including root.
	ScriptUsers Users
	// KeepPersistent lets persistent clients open new connections to their real server while it is draining.
	KeepPersistent bool
	// DefaultLifetimeSet means that the file sets VIPLifetime, although to its default.
	DefaultLifetimeSet bool
	// NoEchoes keeps this director and the agents of its cluster from testing paths with echoes.
	NoEchoes bool
	// ScriptCommands are the only commands that checks may run; "" allows any. See [Options.Permit].
	ScriptCommands Commands
	// Gateway makes NAT enable forwarding for the whole host. GatewaySet means that the file states it, even as false.
	Gateway, GatewaySet bool
	// Shortcut lets a BPF program forward the packets of established flows without IPVS.
	Shortcut bool
	// ShortcutAlways is set, in addition, if it may skip firewall rules and tc filters that need each packet.
	ShortcutAlways bool
	// ShortcutDeclined is set if the file has "shortcut: false".
	ShortcutDeclined bool
}

// FenceHold returns how long the kernel drops the packets of a VIP after its lease has ended: until its address has surely expired.
func (o *Options) FenceHold() time.Duration { return o.VIPLifetime + time.Second }

// SetsLifetime reports whether VIPLifetime is explicit. Otherwise it does not apply to a standalone director.
func (o *Options) SetsLifetime() bool {
	return o.VIPLifetime != DefaultVIPLifetime || o.DefaultLifetimeSet
}

// File is the configuration file of a director.
type File struct {
	Director Options
	// HTTP configures the web page and metrics.
	HTTP httpconf.Options
	// Notify has the recipients of notifications.
	Notify []notifyconf.Sink
	// RoleHooks has the programs that act on the role of this director.
	RoleHooks []notifyconf.Hook
	// NoIPVS is the reason why this host cannot use IPVS, so that the file must not have services; nil if it can. The daemon sets it.
	NoIPVS error
	// BGP configures the routers to which VIPs are advertised; nil for none.
	BGP *bgpconf.Options
	// Cluster is nil for a standalone director.
	Cluster *clusterconf.Options
	// Replicated is set if the file has no VIPs and services, because the directors of the cluster replicate them.
	Replicated bool
	// FromCluster is set if a standalone director continues with the specification of its former cluster, as its file has none.
	FromCluster bool
	// Unknown is set if the replicated specification has not been received yet. The kernel's table is not changed until then.
	Unknown bool
	Spec    Spec
	// Withheld has the VIPs that Spec omits because another director may hold them. This director is standby for their services. If Unknown
	// is set, they are the VIPs of the pools that other directors announce.
	Withheld []netip.Addr
	// Warnings are about values that are allowed but probably unintended. They have the same format as errors.
	Warnings conf.Errors

	reserved map[netip.Addr]bool // after [File.WithSources], the addresses of the specification itself
}

// HasVIPsOn reports whether packets for VIPs arrive on an interface, which may have no address while this director is a standby.
func (f *File) HasVIPsOn(name string) bool {
	isThere := func(v VIP) bool { return v.Interface == name }
	return name != Loopback && (name == f.Director.Interface || slices.ContainsFunc(f.Spec.VIPs, isThere))
}
