// Package speaker defines the protocol between a director and drover-speaker: which VIPs to advertise to routers, and the state of the BGP sessions.
//
// The speaker has the BGP sessions and outlives the director: while the director restarts, routers keep sending packets and the kernel
// keeps forwarding them. The director sends its complete [Config] to the speaker's socket after each change, and also every second as a
// heartbeat. If the speaker receives none for longer than [Patience], it asks routers to prefer other hosts, as the real servers are no
// longer checked here. After [Config.Lifetime] it withdraws all routes, because the kernel will soon remove the VIPs.
package speaker

import (
	"net/netip"
	"time"

	"github.com/drover-lb/drover/internal/conf/bgpconf"
)

// Path is where the speaker accepts its configuration (PUT, a [Config]) and reports its state (GET); both return a [Status].
const Path = "/v1/bgp"

// Patience is how long a director may be silent, such as during a restart, before routers should prefer other hosts.
const Patience = 10 * time.Second

// MaxConfig limits the size of a configuration, in bytes.
const MaxConfig = 4 << 20

// Config is everything that a speaker needs to know.
type Config struct {
	AS       uint32     `json:"as"`
	RouterID netip.Addr `json:"router_id"`
	// DerivedRouterID is set if the settings have no router id. A speaker with sessions then keeps theirs, as a new one would end them.
	DerivedRouterID bool     `json:"derived_router_id,omitempty"`
	Communities     []uint32 `json:"communities,omitempty"`
	HoldTime        int      `json:"hold_time"`               // seconds
	ConnectRetry    int      `json:"connect_retry,omitempty"` // seconds; 0: the default
	Restart         int      `json:"graceful_restart"`        // seconds
	BFD             int      `json:"bfd,omitempty"`           // milliseconds between two packets; 0: none
	Lifetime        int      `json:"lifetime"`                // seconds after which the configuration expires unless it is renewed
	Peers           []Peer   `json:"peers"`
	Routes          []Route  `json:"routes"`
	// LargeCommunities are attached to each route, like Communities.
	LargeCommunities bgpconf.Communities     `json:"large_communities,omitempty"`
	Advertisements   []bgpconf.Advertisement `json:"advertisements,omitempty"`
	Aggregates       []bgpconf.Aggregate     `json:"aggregates,omitempty"`

	abandoned bool   // no contact with a director for longer than Patience
	locked    []Peer // peers without a session, because their password is unknown
}

// Abandoned reports whether routers should use this host only as a last resort, after directors that are not preferred.
func (cfg *Config) Abandoned() bool { return cfg.abandoned }

// Peer is a router.
type Peer struct {
	Address  netip.Addr `json:"address"`
	AS       uint32     `json:"as"`
	Port     uint16     `json:"port"`
	Password string     `json:"password,omitempty"`
	// KeepPassword is set if the director cannot read the password: the session keeps its current one. If there is none, no session is opened.
	KeepPassword bool `json:"keep_password,omitempty"`
	Multihop     bool `json:"multihop,omitempty"`
	// The fields below have the meaning of [bgpconf.Peer]. The zero value selects the value in Config, or the default.
	LocalAddress netip.Addr          `json:"local_address,omitzero"`
	HoldTime     int                 `json:"hold_time,omitempty"`     // seconds
	ConnectRetry int                 `json:"connect_retry,omitempty"` // seconds
	BFD          int                 `json:"bfd,omitempty"`           // milliseconds; negative: none
	Communities  bgpconf.Communities `json:"communities,omitempty"`
	TTLSecurity  bool                `json:"ttl_security,omitempty"`
	DualStack    bool                `json:"dual_stack,omitempty"`
	NextHop      netip.Addr          `json:"next_hop,omitzero"`
}

// Route is a VIP that this host serves.
type Route struct {
	Prefix netip.Prefix `json:"prefix"`
	// Behind makes this host the second choice: its path is longer, so that routers use it only if no other host advertises the VIP.
	Behind bool `json:"behind,omitempty"`
	// Leaving ranks a route with Behind after the others that have it. Older speakers ignore it.
	Leaving bool `json:"leaving,omitempty"`
}

// Status is the state of a speaker.
type Status struct {
	Version string    `json:"version"`
	Since   time.Time `json:"since"` // start of the speaker
	// Routes are currently advertised.
	Routes []Route      `json:"routes"`
	Peers  []PeerStatus `json:"peers"`
	// Error explains why parts of the latest configuration are not in effect.
	Error string `json:"error,omitempty"`
}

// PeerStatus is the state of the session with a router.
type PeerStatus struct {
	Address netip.Addr `json:"address"`
	AS      uint32     `json:"as"`
	// State is established, or the state of the connection attempt: idle, connect, active, opensent, openconfirm (RFC 4271, section 8.2.2).
	State string    `json:"state"`
	Since time.Time `json:"since"` // when State was entered; zero: at the start of the speaker
	// Why explains why the session is not established, or what is wrong with an established one: it keeps breaking, BFD is down, or the router sends routes.
	Why string `json:"why,omitempty"`
	// Cause classifies Why, for programs that suggest a fix.
	Cause bgpconf.Cause `json:"cause,omitempty"`
	// Unstable is set if the session was lost several times in the last minutes.
	Unstable bool `json:"unstable,omitempty"`
	// Lost counts the lost sessions with the router since the speaker started.
	Lost uint64 `json:"lost,omitempty"`
	// Received counts the routes from the router, which are all rejected; Advertised counts those sent to it.
	Received   uint64 `json:"received,omitempty"`
	Advertised uint64 `json:"advertised,omitempty"`
	BFD        string `json:"bfd,omitempty"` // up, down, init or admin_down; "" if BFD is not used
	// Restart reports whether the router keeps the routes of a speaker that has disappeared (graceful restart).
	Restart bool `json:"graceful_restart,omitempty"`
}
