package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/quoting"
)

// restoreServers is the fix for a service or a pool whose real servers are out of service for any reason.
func restoreServers(name string) string {
	return "restore its real servers; drover explain " + quoting.Shell(name) + " shows why they are out"
}

// FixOf returns what to do about a problem; "" if that is unknown. It completes the fixes that only say where to look, or are missing.
func FixOf(p *problem.Problem) string {
	switch vague := p.Fix == "" || p.Fix == api.SeeChecks; {
	case vague && p.Is(problem.PoolImpaired) && p.Server != "":
		return fmt.Sprintf("repair %s (see drover explain %s), or run drover server drain %s", p.Server, quoting.Shell(p.Pool),
			quoting.Shell(p.Server))
	case vague && p.Is(problem.ServerDown):
		return fmt.Sprintf("repair %s (see drover checks), or run drover server drain %[1]s", p.Server)
	case p.Fix != "":
		return p.Fix
	case p.Is(problem.ServiceDown, problem.NoRedundancy) && p.Service != "":
		return restoreServers(p.Service)
	case p.Is(problem.RouterDown):
		return "check the link to the router, and the BGP settings on both sides"
	case p.Is(problem.VIPNotReady):
		return "run drover doctor"
	case p.Is(problem.StandbyUnavailable, problem.TrackerFails) && p.Node != "":
		return "remove the cause on " + p.Node + "; drover doctor there checks the host"
	}
	return ""
}

// generalFixes has the advice for problems without a fix of their own, by code.
var generalFixes = map[string]string{
	problem.Handover.Code:        "wait a few seconds; drover events shows the progress",
	problem.HookFailed.Code:      "run the command of the hook on that director, and fix what it reports",
	problem.Rejected.Code:        "correct the configuration; the previous one stays in effect until then",
	problem.Unenforceable.Code:   "correct the line that the cause names",
	problem.Empty.Code:           "add listeners, pools and routes to the configuration",
	problem.Routing.Code:         "remove the cause on that director; drover status -o wide there shows its BGP sessions",
	problem.Storage.Code:         "free space on the disk with the data directory of that director, or repair the disk",
	problem.DaemonFault.Code:     "remove the cause, which the log of the daemon describes; the daemon keeps retrying",
	problem.SourceFailing.Code:   "remove the cause, which the log of the source's program describes",
	problem.SourceNotServed.Code: "make the program of the source write it again",
	problem.CheckUnproven.Code:   "correct the check or tracker, or undo its change",
	problem.Warning.Code:         "correct what the warning names, and reload the distributor",
}

// WithFixes returns a copy of v in which each problem that affects the verdict has a fix, for readers without the manual at hand.
func WithFixes(v *admin.Verdict) *admin.Verdict {
	out := *v
	out.Problems = slices.Clone(v.Problems)
	for i := range out.Problems {
		if p := &out.Problems[i]; p.Severity != problem.Notice {
			diagnose := fmt.Sprintf("run drover doctor on %s; docs/reference/problems.md explains %s", cmp.Or(p.Node, "this host"), p.Code)
			p.Fix = cmp.Or(FixOf(p), generalFixes[p.Code], diagnose)
		}
	}
	return &out
}
