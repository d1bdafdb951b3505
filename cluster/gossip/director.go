package gossip

import (
	"net/netip"
	"time"

	"github.com/drover-lb/drover/cluster/election"
)

// Director is the state that a director announces in a replicated record.
type Director struct {
	Spec   Spec                    `json:"spec"`
	Active []string                `json:"active,omitempty"`
	Pools  map[string][]netip.Addr `json:"pools,omitempty"`
	// Services has the services of each pool, such as "TCP 192.0.2.10:80".
	Services map[string][]string `json:"services,omitempty"`
	// Unchecked is like Services for services without checks. Agents report them in [Agent].Closed.
	Unchecked map[string][]string `json:"unchecked,omitempty"`
	// PortLists has, for each pool, its services with several ports. Each is the list of its single ports, in the form of Services.
	PortLists map[string][][]string `json:"port_lists,omitempty"`
	// Listed is the digest of its [ListedRecord]; "" if it has none.
	Listed string `json:"listed,omitempty"`
	// Adaptive has the pools whose agents must report their load.
	Adaptive []string    `json:"adaptive,omitempty"`
	Conns    *Conns      `json:"connections,omitempty"`
	Sync     *SyncReport `json:"sync,omitempty"`
	MACs     []string    `json:"macs,omitempty"`
	// Drained has the members of pools that requested a drain and get no new connections from this director.
	Drained []string `json:"drained,omitempty"`
	// Unfit has the groups that this director cannot serve, with the reason after [UnfitPrefix].
	//
	// Remnant of 0.10: it reads this field instead of Ineligible when it ranks successors.
	Unfit map[string]string `json:"unfit,omitempty"`
	// Sources has the newest versions of the sources, by name.
	Sources map[string]SourceVersion `json:"sources,omitempty"`
	// Ineligible has the same reasons with codes.
	Ineligible map[string]Ineligibility `json:"ineligible,omitempty"`
	Reach      *Reach                   `json:"reach,omitempty"`
	// PreemptionWaits has the reasons why it does not preempt active directors of lower priority yet.
	PreemptionWaits []PreemptionWait `json:"preemption_waits,omitempty"`
	// DrainAges has the durations of the drains that this director counts, in seconds, by the Unix times at which they were requested:
	// the clocks of two hosts may differ or be changed.
	DrainAges map[int64]float64 `json:"drain_ages,omitempty"`
	// Cluster is the ID of its cluster, once that is final.
	Cluster election.ClusterID `json:"cluster,omitzero"`
	// Remnant of 0.10: it reads the supported keys of the specification here and in [KeysRecord], instead of comparing versions.
	Keys []string `json:"keys,omitempty"`
	// StorageError is the reason why the disk does not accept changes of the specification.
	StorageError string `json:"storage_error,omitempty"`
	// TableError is the reason why the IPVS table cannot be read or changed.
	TableError string `json:"table_error,omitempty"`
	// MissingForNAT6 has the sysctls, as KEY=VALUE, that the operator must set before this director can serve NAT for IPv6.
	MissingForNAT6 []string `json:"missing_for_nat6,omitempty"`
	// Routing describes the advertisement of anycast VIPs to routers; nil: this director has none.
	Routing *Routing `json:"routing,omitempty"`
	// Releases counts how often it has given up a group. It is nil if it neither serves nor sends requests of KindConnections.
	Releases *uint64 `json:"releases,omitempty"`
	// Tunnels describes the encapsulated packets that this director sends; nil if no service uses a tunnel.
	Tunnels *Tunnels `json:"tunnels,omitempty"`
	// Activations has the beginning of each group in Active.
	Activations map[string]Activation `json:"activations,omitempty"`
	// UnmanagedVIPs has the addresses of services that are not VIPs of the specification, and that another program has added to its host.
	UnmanagedVIPs []netip.Addr `json:"unmanaged_vips,omitempty"`
}

// Activation is when a director became active for a group, on its own clock.
type Activation struct {
	Epoch uint64    `json:"epoch"`
	Since time.Time `json:"since"`
}

// Routing describes the routes that a director advertises.
type Routing struct {
	VIPs []netip.Addr `json:"vips"` // VIPs that are served and advertised
	// Behind is the reason why the routes have a lower preference than the routes of other directors; "" if they do not.
	Behind string `json:"behind,omitempty"`
	// Demoted has the VIPs for which the director is not the first choice.
	Demoted []Demotion `json:"demoted,omitempty"`
	// Table is equal on directors whose tables assign each client to the same real server.
	Table string `json:"table,omitempty"`
	// Order has the real servers of services in the order in which they were added, if that differs from the order of their addresses.
	Order   map[string][]string `json:"order,omitempty"`
	Routers []Router            `json:"routers,omitempty"`
	// RouterVIPs has the VIPs for routers that do not get all of them.
	RouterVIPs map[netip.Addr][]netip.Addr `json:"router_vips,omitempty"`
	Error      string                      `json:"error,omitempty"` // why the VIPs are not advertised
}

// VIPsOf returns the VIPs that are advertised to a router.
func (r *Routing) VIPsOf(router netip.Addr) []netip.Addr {
	if only, ok := r.RouterVIPs[router]; ok {
		return only
	}
	return r.VIPs
}

// SentToRouters returns the VIPs that are advertised in an established session. One can be listed several times.
func (r *Routing) SentToRouters() (vips []netip.Addr) {
	for i := range r.Routers {
		if r.Routers[i].State == established {
			vips = append(vips, r.VIPsOf(r.Routers[i].Address)...)
		}
	}
	return vips
}

// established is the speaker's name for the state of a session in which routes are exchanged.
const established = "established"

// Router describes the session with a router. The speaker reports the same fields, but in another order, which the API must keep.
type Router struct {
	Address netip.Addr `json:"address"`
	AS      uint32     `json:"as"`
	State   string     `json:"state"` // established, or an earlier BGP state
	Since   time.Time  `json:"since,omitzero"`
	BFD     string     `json:"bfd,omitempty"`
	// Why is the reason why the session is not established, or a problem of an established one.
	Why string `json:"why,omitempty"`
	// Unstable means that the session was lost several times in the last minutes.
	Unstable bool `json:"unstable,omitempty"`
	// Lost counts the sessions lost since the speaker started; Received and Advertised count the routes in each direction.
	Lost       uint64 `json:"lost,omitempty"`
	Received   uint64 `json:"received,omitempty"`
	Advertised uint64 `json:"advertised,omitempty"`
}

// Reach has the number of real servers that responded to a director when it last tried some of them.
type Reach struct {
	Asked   int `json:"asked"`
	Reached int `json:"reached"`
}

// Conns has connection counts from a director's kernel.
type Conns struct {
	Active   uint64 `json:"active"`
	Inactive uint64 `json:"inactive"`
}

// Total returns the number of entries; 0 for nil.
func (c *Conns) Total() uint64 {
	if c == nil {
		return 0
	}
	return c.Active + c.Inactive
}

// Spec identifies the specification in force.
type Spec struct {
	Source  string `json:"source"`  // a file's path, or "replicated"
	Version string `json:"version"` // EPOCH.INDEX if replicated
	Acked   string `json:"acknowledged,omitempty"`
	Hash    string `json:"hash"`            // SHA-256 of its values
	Error   string `json:"error,omitempty"` // why a newer one is not in force
	// SharedHash is like Hash, without the values that may differ between hosts.
	SharedHash string `json:"shared_hash,omitempty"`
	// PortableHash also omits the source addresses, marks, commands and files of checks.
	//
	// Remnant of 0.10: it compares all three hashes with its own, so each must be computed as there.
	PortableHash string `json:"portable_hash,omitempty"`
}

// SyncReport has the running daemons of the kernel's connection synchronization.
type SyncReport struct {
	Enabled bool     `json:"enabled"`
	Roles   []string `json:"roles,omitempty"` // master, backup
	Detail  string   `json:"detail,omitempty"`
	Error   string   `json:"error,omitempty"`
	// Subnets are the subnets of the interface on which the daemons run.
	Subnets []netip.Prefix `json:"subnets,omitempty"`
	// Table is nil without synchronisation.
	Table *TableReport `json:"table,omitempty"`
}

// TableReport describes the connections in the kernel of a director.
type TableReport struct {
	// Complete is set if it has all entries of the directors that get traffic.
	Complete bool `json:"complete"`
	// Lacks is set if connections may be missing, and not only the servers of persistent clients. That ends after LeftSeconds at the latest.
	Lacks       bool   `json:"lacks_connections,omitempty"`
	LeftSeconds int64  `json:"left_seconds,omitempty"`
	Received    uint64 `json:"received,omitempty"` // entries of the transfer in progress
	// WithoutAgent counts the active connections that no agent would restore.
	WithoutAgent uint64 `json:"without_agent,omitempty"`
	Dropped      uint64 `json:"dropped_datagrams,omitempty"` // by its backup daemon, since the director started
	// Heartbeats is set if it sends sync datagrams even while its connections are idle.
	Heartbeats bool `json:"heartbeats,omitempty"`
	// Busy is set if its sync messages are long, because of the rate of new connections or max_len.
	Busy bool `json:"busy,omitempty"`
	// SilentHolders has the directors with connections if no sync datagram has arrived for 30 s. Exposed is set if they have had
	// connections in that time that no agent would restore.
	SilentHolders []string `json:"silent_holders,omitempty"`
	Exposed       bool     `json:"exposed,omitempty"`
}

// TableReport returns Sync.Table, or nil.
func (d *Director) TableReport() *TableReport {
	if d.Sync == nil {
		return nil
	}
	return d.Sync.Table
}

// SourceVersion has the newest version of a source that a director has stored, and the newest acknowledged one.
type SourceVersion struct {
	Version string `json:"version"`
	Acked   string `json:"acked"`
}
