package api

import (
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

// Cluster is the state of a cluster, as known to a director. Durations are in seconds.
type Cluster struct {
	Node        string               `json:"node"`                 // the reporting director
	ID          string               `json:"cluster_id,omitempty"` // distinguishes it from clusters with the same label and key
	Label       string               `json:"label"`
	Mode        string               `json:"mode"` // lease, priority or Standalone
	Lease       float64              `json:"lease_seconds"`
	Fingerprint string               `json:"fingerprint"` // of voters, mode and lease
	Started     time.Time            `json:"started"`
	Maintenance bool                 `json:"maintenance"`
	Fence       string               `json:"fence"` // how the kernel enforces the lease, or why it does not
	Spec        gossip.Spec          `json:"spec"`
	Groups      []Group              `json:"groups"`
	Members     []Member             `json:"members"`
	Sync        gossip.SyncReport    `json:"sync"`
	Checks      []healthcheck.Report `json:"checks"`
	Drains      []DrainedServer      `json:"drains,omitempty"`
	Notify      []notify.Status      `json:"notify,omitempty"`
	Warnings    []string             `json:"warnings,omitempty"` // the texts of Problems
	Problems    []problem.Problem    `json:"problems,omitempty"` // that the reporting director has found in its cluster

	Directors []string        `json:"directors,omitempty"` // the configured ones
	BGPVIPs   []string        `json:"bgp_vips,omitempty"`  // VIPs with announce: bgp
	Claims    []Claim         `json:"claims,omitempty"`
	Trackers  []admin.Tracker `json:"trackers,omitempty"` // of all live directors
	Hooks     []admin.Hook    `json:"role_hooks,omitempty"`
	// Differences and Access are about the files that each live director keeps itself.
	Differences []Difference    `json:"differences,omitempty"`
	Access      []AccessProblem `json:"access_problems,omitempty"`
	// MaintenancePersists is set if the reporting director stays in maintenance after a restart.
	MaintenancePersists bool `json:"maintenance_persists,omitempty"`
	// Reported has the problems that live nodes report about themselves.
	Reported []gossip.Reported `json:"reported_problems,omitempty"`
	// SpecUnknown is the reason why the reporting director does not know the specification; "" if it does.
	SpecUnknown string `json:"spec_unknown,omitempty"`
	// Withheld has the VIPs that the reporting director does not serve although it has the role for them, with the reasons.
	Withheld map[string]string `json:"withheld,omitempty"`
	// Distributed is set if the specification has listeners for distributors.
	Distributed bool `json:"distributed,omitempty"`
	// Unfenced is set if the kernel does not enforce leases; Fence has the reason.
	Unfenced bool `json:"unfenced,omitempty"`
	// UsedPorts has the TCP ports at which clients were served, for the VIPs without services.
	UsedPorts map[string][]uint16 `json:"used_ports,omitempty"`
	// Shortcuts has the live directors whose file has director.shortcut.
	Shortcuts []Shortcut `json:"shortcuts,omitempty"`
	// Incidents has the open incidents, outages first.
	Incidents []Incident `json:"incidents,omitempty"`

	Reversals []string `json:"reversals,omitempty" doc:"Only in the response to a handover: why it will not last."`
}

// Standalone is the mode of a director that is the only node of its cluster.
const Standalone = "standalone"

// Shortcut is the state of a director's shortcut past IPVS.
type Shortcut struct {
	Node string `json:"node"`
	gossip.Shortcut
}

// DrainedServer is a real server of a service with its drain.
type DrainedServer struct {
	Service string `json:"service"` // names
	Server  string `json:"server"`
	Drain
}

// Group is a group of VIPs, which one director serves at a time.
type Group struct {
	Name   string    `json:"name"`
	VIPs   []string  `json:"vips"`
	Role   string    `json:"role"`             // of the reporting director
	Active string    `json:"active,omitempty"` // the active director, if known
	Since  time.Time `json:"since"`            // of Role
	Epoch  uint64    `json:"epoch"`
	Margin float64   `json:"margin_seconds"` // until the lease ends unless renewed
	// Lease is the current duration of the active director's lease: longer than BaseLease while nodes are starved of CPU.
	Lease float64 `json:"lease_seconds,omitempty"`
	// BaseLease is the lease that this director requests otherwise. It exceeds Cluster.Lease where a needless move would do harm.
	BaseLease float64 `json:"base_lease_seconds,omitempty"`
	// LeaseWhy is why this director requests longer leases, or waits longer in mode priority; empty if it does not.
	LeaseWhy string `json:"lease_because,omitempty"`
	// Cost is the maximum outage if the active director failed now; 0 if unknown, or if no other director could take over.
	Cost     float64 `json:"failure_cost_seconds,omitempty"`
	Why      string  `json:"why"`
	Eligible bool    `json:"eligible"`
	Reason   string  `json:"ineligible_because,omitempty"`
	Code     string  `json:"ineligible_code,omitempty"` // of Reason: maintenance, specification, failed_to_serve, tracker, other_role
	Votes    []Vote  `json:"votes"`
	// Voters are the names of the voters in force. While they are being changed, a director also needs a majority of FormerVoters.
	Voters       []string `json:"voters,omitempty"`
	FormerVoters []string `json:"former_voters,omitempty"`
	Rivals       []Rival  `json:"rivals,omitempty"`
	// Successors are the directors that could take over, the best first. A planned handover chooses the first.
	Successors []string `json:"successors,omitempty"`
	// ActiveSince is when Active became active, on that director's clock; zero if unknown.
	ActiveSince time.Time `json:"active_since,omitzero"`
	// VacantSince is when the reporting director noticed that no director is active; zero if one is.
	VacantSince time.Time `json:"vacant_since,omitzero"`
	// Moving is set for [MoveTime] after the reporting director has become active, or has begun to hand the group over.
	Moving bool `json:"moving,omitempty"`
	// Alone is set while the reporting director serves the group without a majority.
	Alone bool `json:"alone,omitempty"`
	// Keeps is set if its file permits that. Otherwise, AloneLeft is the rest of the time that drover promote --alone has permitted.
	Keeps     bool    `json:"keeps_without_majority,omitempty"`
	AloneLeft float64 `json:"alone_left_seconds,omitempty"`
	// Outdated is set if the reporting director knows of an acknowledged version that it lacks.
	Outdated bool `json:"outdated,omitempty"`
	// Blocked is set in mode priority if the active director answers ARP for the VIPs, but its messages do not arrive.
	Blocked bool `json:"blocked,omitempty"`
}

// MoveTime is how long the VIPs of a group may be on no director during a handover before that counts as an outage.
const MoveTime = 3 * time.Second

// Vote is the last response of a voter for a group.
type Vote struct {
	Voter  string  `json:"voter"`
	For    string  `json:"for,omitempty"`
	Left   float64 `json:"left_seconds,omitempty"` // of its grant, a conservative estimate
	Reason string  `json:"reason,omitempty"`       // why it does not vote for the reporting director
	Code   string  `json:"code,omitempty"`         // of Reason: one of the following, or [election.Reason.Code]
	Holder string  `json:"holder,omitempty"`       // the other director that has its vote
}

// Codes of a [Vote] that is not a refusal.
const (
	VoteFree     = "free"      // the voter would grant the group
	VoteNotAsked = "not_asked" // the reporting director is not eligible
	VoteSilent   = "silent"    // the voter does not respond
)

// Voters is the response to a forced change of the voters.
type Voters struct {
	Voters []string `json:"voters"`
}

// Member is a node of the cluster.
type Member struct {
	Name    string    `json:"name"`
	Role    string    `json:"role"` // director, realserver or witness
	Address string    `json:"address"`
	State   string    `json:"state"` // alive, left or failed
	Since   time.Time `json:"since"`
	Version string    `json:"version"`
	Voter   bool      `json:"voter"`
	Active  []string  `json:"active,omitempty"` // groups
	// Unfit has the groups for which a director cannot be active, with the reasons.
	Unfit map[string]string `json:"unfit,omitempty"`
	// Ineligible has the same reasons with codes, unless the director is of a release without codes.
	Ineligible map[string]gossip.Ineligibility `json:"ineligible,omitempty"`
	// MissingModules has the kernel modules that services need and a director lacks. It then ranks below the directors that have them.
	MissingModules []string `json:"missing_modules,omitempty"`
	// PreemptionWaits has the reasons why a director does not preempt active ones of lower priority yet.
	PreemptionWaits []gossip.PreemptionWait `json:"preemption_waits,omitempty"`
	Spec            *gossip.Spec            `json:"spec,omitempty"`
	Agent           *gossip.Agent           `json:"agent,omitempty"`
	Conns           *gossip.Conns           `json:"connections,omitempty"`
	Sync            *gossip.SyncReport      `json:"sync,omitempty"`
	// Distributor is set only for distributors.
	Distributor *gossip.Distributing `json:"distributor,omitempty"`
	// Behind is set for a standby director that lacks synchronised connections: they would break if it became active now.
	Behind bool `json:"behind,omitempty"`
	// Incomplete is set for a director that is still fetching entries of an active one, even if their counts are close.
	Incomplete *Incomplete `json:"incomplete,omitempty"`
	// Holds has the leased VIPs that a live director has on its host, and Unserved those that it should have, but does not.
	Holds    []string `json:"holds,omitempty"`
	Unserved []string `json:"unserved,omitempty"`
	// Reach has how many real servers responded to a director when it last tried some.
	Reach *gossip.Reach `json:"reach,omitempty"`
	// Leaving is set for a director that is being removed from the voters, or has been.
	Leaving bool `json:"leaving,omitempty"`
	// Routing is set for directors with anycast VIPs.
	Routing *gossip.Routing `json:"routing,omitempty"`
}

// RoleName returns the role as operators know it. In Role, a distributor is a witness.
func (m *Member) RoleName() string {
	if m.Distributor != nil {
		return "distributor"
	}
	return m.Role
}

// Maintenance excludes a director from the election, or includes it again.
type Maintenance struct {
	On      bool `json:"on" doc:"Exclude the director from the election; false includes it again."`
	Force   bool `json:"force,omitempty" doc:"Exclude it even if no other director could serve the VIPs."`
	Persist bool `json:"persist,omitempty" doc:"Exclude it after restarts too, until a request includes it again."`
}

// Entry is a change in the history of the specification.
type Entry struct {
	Version string    `json:"version"`
	When    time.Time `json:"when"`
	Who     string    `json:"who"`
	What    string    `json:"what"`
	Node    string    `json:"node"`
	Hash    string    `json:"hash"`
	Acked   bool      `json:"acknowledged"`
	Content string    `json:"content,omitempty"`
	// Parent is the version on which the change is based; "" for the first one.
	Parent string `json:"parent,omitempty"`
	// Discarded means that the cluster has continued without the change. If neither it nor Acked is set, the outcome is still open.
	Discarded bool `json:"discarded,omitempty"`
	// Summary is what the change has changed, according to the director; "" if an earlier release has stored it. What is the text of the
	// client, and Reason is that text unless it is a command line.
	Summary string `json:"summary,omitempty"`
	Reason  string `json:"reason,omitempty"`
	// Drain means that the change only starts or ends the drains of commands.
	Drain bool `json:"drain,omitempty"`
	// Archived means that drains between the change and the next one in the history may no longer be listed.
	Archived bool `json:"archived,omitempty"`
	// Description has Summary with the reason or the command, for people.
	Description string `json:"description,omitempty"`
}

// SinkTest requests a test event.
type SinkTest struct {
	Sink string `json:"sink,omitempty" doc:"The name of the recipient. Default: all."`
	Who  string `json:"who,omitempty" doc:"Ignored over HTTPS, where the authenticated user is recorded."`
}

// SinkTested is the response of a sink to a test event.
type SinkTested struct {
	Name  string  `json:"name"`
	Kind  string  `json:"kind"`
	Took  float64 `json:"took_seconds"`
	Said  string  `json:"said,omitempty"` // its response if it accepted the event
	Error string  `json:"error,omitempty"`
}

// Key is an operation on the keys of the cluster: list, add, use or remove.
type Key struct {
	Op    string   `json:"op" doc:"The operation." enum:"list,add,use,remove" required:"true"`
	Key   string   `json:"key,omitempty" doc:"The key in base64, or for use and remove its fingerprint. Required except for list."`
	Nodes []string `json:"nodes,omitempty" doc:"The nodes in addition to this director. Default: all live members."`
}

// KeyAnswer is the response of one node to a Key.
type KeyAnswer struct {
	Node  string   `json:"node"`
	Keys  []string `json:"keys,omitempty"` // fingerprints, the primary first
	Error string   `json:"error,omitempty"`
	// Down is set if the node was not asked because it is down. It keeps its keys.
	Down bool `json:"down,omitempty"`
}
