package api

import (
	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/notify"
)

// The routes of every daemon.
var (
	GetDaemon  = route[*admin.Daemon]("getDaemon", "GET /v1/daemon")
	GetOpenAPI = route[map[string]any]("getOpenAPI", "GET /v1/openapi.json")
	GetVerdict = route[*admin.Verdict]("getVerdict", "GET /v1/verdict")
)

// The state of each kind of daemon, at the same path.
var (
	GetDirectorStatus    = route[*directorstatus.Status]("getStatus", "GET /v1/status")
	GetDistributorStatus = route[Distributor]("getStatus", "GET /v1/status")
	GetAgentStatus       = route[RealServer]("getStatus", "GET /v1/status")
)

// The routes of directors and distributors. An agent has those for services and drains, limited to its own host.
var (
	GetServices      = route[*Services]("getServices", "GET /v1/services")
	GetChecks        = route[[]healthcheck.Report]("getChecks", "GET /v1/checks")
	GetEvents        = route[[]admin.Event]("getEvents", "GET /v1/events")
	CreatePageLink   = route[*PageLink]("createPageLink", "POST /v1/page")
	DrainServer      = withBody[admin.ServerDrain, *admin.Changed](admin.OpDrain, "POST /v1/servers/drain")
	UndrainServer    = withBody[admin.ServerDrain, *admin.Changed](admin.OpUndrain, "POST /v1/servers/undrain")
	GetDrainProgress = route[*admin.DrainProgress]("getDrainProgress", "GET /v1/servers/drain")
)

// The specification of a director.
var (
	GetSpecification   = route[*Document]("getSpecification", "GET /v1/spec")
	ApplySpecification = withBody[admin.Change, *admin.Changed]("applySpecification", "PUT /v1/spec")
	GetDiff            = route[*Diff]("getDiff", "GET /v1/diff")
	PlanFile           = withBody[Plan, *Planned]("plan", "POST /v1/plan")
	GetHistory         = route[[]Entry]("getHistory", "GET /v1/history")
	GetVersion         = route[*Entry]("getVersion", "GET /v1/history/{version}")
	RestoreVersion     = withBody[Rollback, *admin.Changed]("rollBack", "POST /v1/history/{version}/rollback")
	RollBackChange     = withBody[admin.Revert, *admin.Changed]("rollBackChange", "POST /v1/rollback")
	ShiftShares        = withBody[Shift, *admin.Changed]("shiftShares", "POST /v1/services/shares")
	GetVerifications   = route[[]admin.Verification]("getVerifications", "GET /v1/verifications")
)

// The sources of a director.
var (
	GetSource        = route[*Source]("getSource", "GET /v1/sources/{name}")
	ApplySource      = withBody[admin.Change, *admin.Changed]("applySource", "PUT /v1/sources/{name}")
	ReportSource     = withBody[admin.SourceReport, *admin.SourceFeedback]("reportSource", "POST /v1/sources/{name}/report")
	GetSourceHistory = route[[]Entry]("getSourceHistory", "GET /v1/sources/{name}/history")
	GetSourceVersion = route[*Entry]("getSourceVersion", "GET /v1/sources/{name}/history/{version}")
	RollBackSource   = withBody[Rollback, *admin.Changed]("rollBackSource", "POST /v1/sources/{name}/history/{version}/rollback")
)

// The kernel, routers and notifications of a director.
var (
	GetTimeouts   = route[[]NodeTimeouts]("getTimeouts", "GET /v1/timeouts")
	SetTimeouts   = withBody[Timeouts, []NodeTimeouts]("setTimeouts", "PUT /v1/timeouts")
	ResetCounters = withBody[Zero, *Zeroed]("resetCounters", "POST /v1/zero")
	GetRouting    = route[*gossip.Routing]("getRouting", "GET /v1/routing")
	GetSinks      = route[[]notify.Status]("getSinks", "GET /v1/notify")
	TestSinks     = withBody[SinkTest, []SinkTested]("testSinks", "POST /v1/notify/test")
)

// The cluster of a director. Package doctor has the route that examines a host.
var (
	GetCluster       = route[*Cluster]("getCluster", "GET /v1/cluster")
	GetClusterEvents = route[*ClusterEvents]("getClusterEvents", "GET /v1/cluster/events")
	HandOver         = withBody[gossip.Handover, *Cluster]("handOver", "POST /v1/handover")
	SetMaintenance   = withBody[Maintenance, Maintenance]("setMaintenance", "POST /v1/maintenance")
	ForgetMember     = withBody[Forget, *Forgotten]("forgetMember", "POST /v1/members/forget")
	PromoteAlone     = withBody[Alone, *PromotedAlone]("promoteAlone", "POST /v1/alone")
	ForceVoters      = route[Voters]("forceVoters", "POST /v1/voters/force")
	ChangeKeys       = withBody[Key, []KeyAnswer]("changeKeys", "POST /v1/keys")
	GetTickets       = route[[]admin.TicketPool]("getTickets", "GET /v1/tickets")
	ChangeTickets    = withBody[admin.TicketChange, []admin.TicketPool]("changeTickets", "POST /v1/tickets")
)

// Restarts. Agents only have the first route.
var (
	AwaitRestart        = route[gossip.RestartTurn]("awaitRestart", "POST /v1/restart")
	AwaitSpeakerRestart = route[gossip.RestartTurn]("awaitSpeakerRestart", "POST /v1/restart/speaker")
	ReleaseForRestart   = route[struct{}]("releaseForRestart", "POST /v1/restart/release")
)

// The routes of a distributor.
var (
	GetDistribution   = route[*gossip.Distribution]("getDistribution", "GET /v1/distribution")
	GetCertificates   = route[Certificates]("getCertificates", "GET /v1/certificates")
	RetryCertificates = withBody[RetryOrders, *Retried]("retryOrders", "POST /v1/certificates/retry")
	ReplaceAccounts   = withBody[struct{}, *ReplacedAccounts]("replaceAccounts", "POST /v1/certificates/account")
	GetDrains         = route[[]PoolDrain]("getDrains", "GET /v1/drains")
	ChangeDrains      = withBody[DrainRequest, *DrainResult]("changeDrains", "POST /v1/drains")
	Upgrade           = route[Upgraded]("upgrade", "POST /v1/upgrade")
)

// The routes of an agent.
var (
	GetTunnels = route[agentconf.Tunnels]("getTunnels", "GET /v1/tunnels")
)

func route[Out any](id, pattern string) Route[Out] { return Route[Out]{Operation{id, pattern}} }

func withBody[In, Out any](id, pattern string) RouteWithBody[In, Out] {
	return RouteWithBody[In, Out]{Operation{id, pattern}}
}
