package verdict

import (
	"slices"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/internal/plaintext"
)

// kind is a kind of problem. Its summary is the number of problems with the noun, followed by the phrase; without a noun, only the phrase.
type kind struct {
	code, severity string
	noun, phrase   string
}

func (k *kind) summarize(n int) string {
	if k.noun == "" {
		return k.phrase
	}
	return plaintext.Plural(n, k.noun) + " " + k.phrase
}

// Kinds of problems. Their codes appear in JSON and in metrics, and must not change.
var (
	vipDown                  = &kind{"vip_not_served", api.Critical, "VIP", "not served"}
	twoActive                = &kind{"two_active", api.Critical, "", "two active directors"}
	serviceDown              = &kind{"service_down", api.Critical, "service", "out"}
	blackHole                = &kind{"server_unreachable", api.Critical, "real server", "in service but unreachable"}
	noListeners              = &kind{"no_distributor", api.Critical, "", "no distributor has a valid configuration"}
	poolDown                 = &kind{"pool_down", api.Critical, "pool", "out"}
	noDistributor            = &kind{"no_distributor", api.Critical, "", "no distributor is running"}
	holderWithoutDistributor = &kind{"no_distributor", api.Critical, "", "no distributor at the VIP"}
	tableUnreachable         = &kind{"table_unreachable", api.Critical, "", "IPVS table unreachable"}
	vipNotReady              = &kind{"vip_not_ready", api.Critical, "VIP", "not ready"}
	clientsDropped           = &kind{"clients_dropped", api.Critical, "", "a director cannot serve clients"}
	portDown                 = &kind{"port_down", api.Critical, "", "a tracked port responds on no host"}
	noActive                 = &kind{"no_active", api.Degraded, "", "no active director"}
	handover                 = &kind{"handover", api.Degraded, "", "handover in progress"}
	vipClaimed               = &kind{"vip_claimed", api.Degraded, "VIP", "claimed by another host"}
	standbyUnavailable       = &kind{"standby_unavailable", api.Degraded, "director", "unable to take over"}
	quorumAtRisk             = &kind{"quorum_at_risk", api.Degraded, "", "no voter to spare"}
	trackerFails             = &kind{"tracker_fails", api.Degraded, "tracker", "failing on the active director"}
	trackerStarting          = &kind{"handover", api.Degraded, "", "a program is starting"}
	standbyTrackerFails      = &kind{"tracker_fails", api.Degraded, "tracker", "failing on the standby"}
	serversUnreachable       = &kind{"servers_unreachable", api.Degraded, "", "no real server replies"}
	hookFailed               = &kind{"hook_failed", api.Degraded, "role hook", "failed"}
	routerDown               = &kind{"router_down", api.Degraded, "BGP session", "down"}
	routing                  = &kind{"routing", api.Degraded, "", "anycast routing impaired"}
	serverDown               = &kind{"server_down", api.Degraded, "real server", "out"}
	noRedundancy             = &kind{"no_redundancy", api.Degraded, "", "too few real servers"}
	checkUnproven            = &kind{"check_unproven", api.Degraded, "", "a changed check has never passed"}
	oldPath                  = &kind{"old_path", api.Degraded, "service", "still on the old path"}
	distributorDown          = &kind{"distributor_down", api.Degraded, "distributor", "down"}
	poolImpaired             = &kind{"pool_impaired", api.Degraded, "real server", "out"}
	repliesLost              = &kind{"replies_lost", api.Degraded, "", "direct replies are lost"}
	rejected                 = &kind{"configuration_rejected", api.Degraded, "", "new configuration rejected"}
	accessProblem            = &kind{"access", api.Degraded, "problem", "in the files of the API"}
	directorsDiffer          = &kind{"directors_differ", api.Degraded, "", "directors differ"}
	networkProblem           = &kind{"network", api.Degraded, "network problem", "found"}
	hostProblem              = &kind{"host", api.Degraded, "", "kernel not in the desired state"}
	draining                 = &kind{"draining", api.Degraded, "", "draining"}
	warning                  = &kind{"warning", api.Degraded, "warning", "to resolve"}
	empty                    = &kind{"empty", api.Degraded, "", "nothing is configured"}
	notice                   = &kind{"notice", api.Notice, "", ""}
)

// InTables reports whether a problem only repeats the state of a VIP or a real server.
func InTables(p *api.Problem) bool {
	return hasKind(p, vipDown, vipNotReady, serverDown, oldPath) || p.Code == notice.code && p.Server != ""
}

// ConcernsElection reports whether epochs, leases and votes can explain a problem.
func ConcernsElection(p api.Problem) bool {
	return hasKind(&p, vipDown, twoActive, noActive, handover, standbyUnavailable, quorumAtRisk)
}

func hasKind(p *api.Problem, kinds ...*kind) bool {
	return slices.ContainsFunc(kinds, func(k *kind) bool { return k.code == p.Code })
}
