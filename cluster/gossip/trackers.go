package gossip

import "slices"

// ipvsModule is the entry of [Trackers.Modules] for IPVS itself.
const ipvsModule = "ip_vs"

// Penalties for missing kernel modules. They exceed the weights of trackers, because the services that need a module are certainly down.
const (
	schedulerPenalty = 1 << 16
	ipvsPenalty      = 1 << 24
)

// Trackers has the state of the trackers in a director's file.
type Trackers struct {
	Priority uint8     `json:"priority"` // of the director; breaks ties between directors that could take over
	Preempts bool      `json:"preempts,omitempty"`
	List     []Tracker `json:"list,omitempty"`
	// Blind has the groups with a service whose checks all fail on this director, and the directors on which they have last passed.
	Blind map[string][]string `json:"blind,omitempty"`
	// Modules has, by group, the kernel modules that its services need and this director lacks: ip_vs, scheduler modules, or bpf if it
	// cannot enforce lists of clients.
	Modules map[string][]string `json:"missing_modules,omitempty"`
}

// ModulePenalty returns the part of [Trackers.Penalty] that is due to missing kernel modules.
func (t Trackers) ModulePenalty(group string) int {
	missing := t.Modules[group]
	if slices.Contains(missing, ipvsModule) {
		return ipvsPenalty
	}
	return schedulerPenalty * len(missing)
}

// BlindPenalty returns the part of [Trackers.Penalty] that is due to blindness, which counts like a tracker of weight 1.
func (t Trackers) BlindPenalty(group string) int {
	if _, blind := t.Blind[group]; blind {
		return 1
	}
	return 0
}

// TrackerState is the result of a tracker, after rise and fall.
type TrackerState string

// States of a tracker.
const (
	TrackerPending TrackerState = "pending" // the first run has not ended; counts as failing
	TrackerPassing TrackerState = "passing"
	TrackerFailing TrackerState = "failing"
)

// Tracker is the state of one tracker.
type Tracker struct {
	Name     string       `json:"name"`
	Groups   []string     `json:"groups,omitempty"` // nil: all
	Required bool         `json:"required"`
	Weight   int          `json:"weight,omitempty"` // 0 if Required is set
	State    TrackerState `json:"state"`
	Reason   string       `json:"reason,omitempty"` // why it fails; in TrackerIdle and TrackerStarting, why it last failed

	// Phase is set while the tracker has no result by design. State is then TrackerPassing.
	Phase TrackerPhase `json:"phase,omitempty"`
	Port  uint16       `json:"port,omitempty"` // that it checks on its own host; 0 for other trackers
	// OtherRole is set if it selects a role, and only fails because the host has another one.
	OtherRole bool `json:"other_role,omitempty"`
	// Proven is the digest of what it runs, once that has passed. It may be derived from secrets, and must not be shown.
	Proven string `json:"proven,omitempty"`
}

// TrackerPhase is why a tracker for the active director has no result.
type TrackerPhase string

// Phases of a tracker.
const (
	TrackerIdle     TrackerPhase = "idle"     // the director is on standby
	TrackerStarting TrackerPhase = "starting" // the director has become active, and the tracker has not passed yet
)

// Fails reports whether the tracker applies to a group and does not pass.
func (t *Tracker) Fails(group string) bool {
	return t.State != TrackerPassing && (len(t.Groups) == 0 || slices.Contains(t.Groups, group))
}

// Penalty returns the sum of the weights of the trackers that fail for a group. The director with the lowest sum is preferred.
func (t Trackers) Penalty(group string) (sum int) {
	for i := range t.List {
		if t.List[i].Fails(group) {
			sum += t.List[i].Weight
		}
	}
	return sum + t.BlindPenalty(group) + t.ModulePenalty(group)
}
