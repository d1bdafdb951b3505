package api

import (
	"net/netip"
	"time"
)

// The routes about the clients of a director.
var (
	GetBans       = route[[]Ban]("getBans", "GET /v1/bans")
	AddBans       = withBody[BanRequest, *BansChanged]("addBans", "POST /v1/bans")
	LiftBans      = withBody[UnbanRequest, *BansChanged]("liftBans", "POST /v1/bans/lift")
	GetClient     = route[*ClientReport]("getClient", "GET /v1/clients/{address}")
	GetTopClients = route[*TopClients]("getTopClients", "GET /v1/clients")
)

// Limits of bans.
const (
	MaxBannedPrefixes = 250_000 // including those of block lists
	MaxSingleBans     = 100_000
	MaxBanReason      = 200 // bytes
	MaxBanDuration    = 10 * 365 * 24 * time.Hour
)

// Ban is a banned prefix, or a block list.
type Ban struct {
	Prefix   netip.Prefix `json:"prefix,omitzero" doc:"For a list, only the entry that a query is about. Viewers get at least a /24 or /48."`
	List     string       `json:"list,omitempty" doc:"The name of a block list."`
	Prefixes int          `json:"prefixes,omitempty" doc:"The size of the list."`
	Service  string       `json:"service,omitempty" doc:"Without it, the ban covers every VIP."`
	Reason   string       `json:"reason,omitempty" doc:"Omitted for viewers, because it may name a client."`
	By       string       `json:"by"`
	Since    time.Time    `json:"since"`
	Until    time.Time    `json:"until,omitzero" doc:"Without it, the ban lasts until it is lifted."`
}

// BanRequest bans prefixes, or replaces a block list.
type BanRequest struct {
	Prefixes []string `json:"prefixes" doc:"Addresses, prefixes, or ranges FIRST-LAST."`
	List     string   `json:"list,omitempty" doc:"Replace the block list of this name. Private ranges are skipped."`
	Service  string   `json:"service,omitempty" doc:"Without it, the ban covers every VIP."`
	Seconds  int64    `json:"seconds,omitempty" doc:"Without it, the ban lasts until it is lifted. An earlier ban is never shortened."`
	Reason   string   `json:"reason,omitempty" doc:"At most 200 bytes."`
	Force    bool     `json:"force,omitempty" doc:"Accept prefixes wider than /8 or IPv6 /16, and absent directors that may be too old."`
	Who      string   `json:"who,omitempty" doc:"Ignored over HTTPS, where the ban names the authenticated user."`
}

// UnbanRequest lifts bans.
type UnbanRequest struct {
	Prefixes []string `json:"prefixes,omitempty" doc:"Lift the bans within these. The entries of block lists stay."`
	List     string   `json:"list,omitempty" doc:"Remove this block list instead."`
	Service  string   `json:"service,omitempty" doc:"Only lift the bans for this service."`
	Reason   string   `json:"reason,omitempty" doc:"Only lift the bans with this reason."`
	Who      string   `json:"who,omitempty" doc:"Ignored over HTTPS, where the event names the authenticated user."`
}

// BansChanged is the result of a [BanRequest] or an [UnbanRequest].
type BansChanged struct {
	Changed int `json:"changed" doc:"The number of prefixes that were banned, extended or lifted."`
	// Remaining has at most a few.
	Remaining []Ban    `json:"remaining,omitempty" doc:"Other bans that still apply to the prefixes of a request to lift bans."`
	Notes     []string `json:"notes,omitempty"`
}

// Reading describes how the connection tables were read.
type Reading struct {
	Sampled bool              `json:"sampled,omitempty" doc:"A table took too long to read, so only a part of its entries was seen."`
	Failed  map[string]string `json:"failed,omitempty" doc:"The directors whose tables are missing, with the reasons."`
}

// ClientReport describes one client.
type ClientReport struct {
	Reading
	Address     netip.Addr      `json:"address"`
	Servers     []ClientServer  `json:"servers"`
	Refusals    []ClientRefusal `json:"refusals,omitempty" doc:"The services whose lists refuse the client."`
	Bans        []Ban           `json:"bans,omitempty"`
	NeverBanned bool            `json:"never_banned,omitempty" doc:"The client is in never_ban, so none of the bans applies."`
}

// ClientServer is a real server that a client uses.
type ClientServer struct {
	Service string         `json:"service"`
	Server  string         `json:"server"`
	Address netip.AddrPort `json:"address"`
	// Persistent is set if the client's next connection also goes there.
	Persistent  bool   `json:"persistent" doc:"The client is there by persistence. Otherwise the scheduler has selected the server."`
	Scheduler   string `json:"scheduler"`
	Open        int    `json:"open" doc:"Established connections, and UDP flows."`
	HalfOpen    int    `json:"half_open"`
	Closed      int    `json:"closed" doc:"Connections that have ended recently."`
	SecondsLeft int    `json:"seconds_left" doc:"Of the persistence, or otherwise of the last entry if no packet arrives."`
}

// ClientRefusal is a list that refuses a client.
type ClientRefusal struct {
	Service string       `json:"service"`
	Denied  netip.Prefix `json:"denied,omitzero" doc:"The entry of deny. Without it, allow lacks the client."`
}

// TopClients has the busiest clients.
type TopClients struct {
	Reading
	Services []ServiceClients `json:"services" doc:"Those with entries, the busiest first. The numbers of a sample are extrapolated."`
}

// ServiceClients has the busiest clients of a service.
type ServiceClients struct {
	Name string `json:"name"`
	Entries
	Addresses []ClientEntries `json:"addresses,omitempty" doc:"Omitted for viewers."`
	Networks  []ClientEntries `json:"networks" doc:"By /24, or IPv6 /48."`
}

// Entries counts entries of the connection table, including those of connections that have ended recently.
type Entries struct {
	Connections int64 `json:"connections"`
	HalfOpen    int64 `json:"half_open" doc:"Those whose client has not completed the handshake."`
}

// ClientEntries has the entries of an address or a network.
type ClientEntries struct {
	Prefix netip.Prefix `json:"prefix"`
	Entries
}
