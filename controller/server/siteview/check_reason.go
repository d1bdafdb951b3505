package siteview

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// checkResult returns the result of a service's checks for a real server, with the reasons for a state other than up.
func (v *view) checkResult(svc *spec.Service, r *spec.RealServer) (x health.Verdict, out []api.Reason) {
	s := v.health[svc.Key]
	if s == nil || !svc.Checked() {
		return x, nil
	}
	x = s.Servers[r.DestKey]
	reason := api.Reason{Source: "check", Change: api.SeeChecks}
	switch {
	case x.OnTrial():
		reason.Code, reason.Text = api.ReasonUnproven, "is down: "+x.Explanation()
	case x.State == health.Down && !x.Kept && x.Cause == healthcheck.CauseOtherRole:
		reason.Code, reason.Text = api.ReasonOtherRole, "has another role: "+cmp.Or(x.Reason, "its check is about to pass")
		reason.Change = "nothing, unless it should have the role that the check selects"
	case x.State == health.Down && x.Cause == healthcheck.CauseListenerGone:
		reason.Text = "is down: " + x.Explanation()
		reason.Change = fmt.Sprintf("start the program that serves port %d on %s; if it has moved into a container, run there: "+
			"drover restart realserver", cmp.Or(r.Port, svc.FirstPort()), r.Name)
	case x.State == health.Down && x.Kept:
		reason.Text = "is down: " + x.Explanation()
	case x.State == health.Down:
		reason.Text, reason.Change = "is down: "+cmp.Or(x.Reason, "its checks fail"), v.remedy(svc, r, x.Cause)
	case x.State == health.Unknown:
		reason.Text, reason.Change = "has no check result yet and keeps its state", "wait for the first result; drover checks shows the probes"
	case x.Idle():
		reason.Code = api.ReasonIdle
		reason.Text, reason.Change = "is idle, because its check reports weight 0", "make its check report a weight above 0"
	case x.Reason != "": // up, but not at its full weight yet
		reason.Text, reason.Change = x.Reason, "wait; drover checks shows the probes"
	default:
		return x, nil
	}
	if !x.Since.IsZero() && reason.Code != api.ReasonIdle {
		reason.Since = new(x.Since)
	}
	return x, append(out, reason)
}

// remedy returns what would bring back a real server that is down.
func (v *view) remedy(svc *spec.Service, r *spec.RealServer, cause healthcheck.Cause) string {
	closed := cause == healthcheck.CauseRefused || cause == healthcheck.CauseNotListening
	atVIP := cause == healthcheck.CauseNotListening ||
		slices.ContainsFunc(svc.Checks, func(c spec.Check) bool { return c.Path != spec.PathRIP })
	port, last := cmp.Or(r.Port, svc.FirstPort()), cmp.Or(v.local.lastCheck(r.DestKey), &healthcheck.LastCheck{})
	if len(svc.Checks) == 1 && cause == healthcheck.CauseRefused {
		port = cmp.Or(svc.Checks[0].Port, port) // such as the health port of kube-proxy
	}
	switch {
	case closed && atVIP && r.Forward == ipvs.DirectRoute:
		return fmt.Sprintf("start the program that serves port %d on %s, or have it listen on %s too; drover checks shows the probes",
			port, r.Name, svc.VIP())
	case closed:
		return fmt.Sprintf("start the program that serves port %d on %s; drover checks shows the probes", port, r.Name)
	case cause == healthcheck.CauseEjected:
		return fmt.Sprintf("check the firewall of %s and its route to clients; it is tried again after 30 s or more", r.Name)
	case cause == healthcheck.CauseHeldDown:
		return "wait, or lower flap_hold"
	case cause == healthcheck.CauseDirectorHung:
		return "restart drover-director on " + r.Name
	case cause == healthcheck.CauseHostGone:
		return fmt.Sprintf("start %s, or restore its network", r.Name)
	case last.Stalled:
		return fmt.Sprintf("raise the timeout of the check if %s is only slow, for example because it delays its greeting; "+
			"otherwise restart its program", r.Name)
	case slices.ContainsFunc(svc.Checks, func(c spec.Check) bool { return c.SendsBackslash() }):
		return "if the backslash in send begins an escape, write the udp check with steps: [{send: ..., expect: ...}]"
	case cause == healthcheck.CauseTimeoutAtVIP && r.Forward == ipvs.DirectRoute && !v.hasVIP(svc, r):
		return fmt.Sprintf("start %s or restore its network; if it is reachable, it may lack %s on lo or have an ipvlan interface, so "+
			"run there: drover doctor --role realserver", r.Addr, svc.VIP())
	case cause == healthcheck.CauseTimeoutAtVIP && r.Forward == ipvs.DirectRoute:
		return fmt.Sprintf("run drover doctor on %s, which has %s but does not reply there: its firewall may drop the packets, and an "+
			"ipvlan interface never receives them; if it is slow, raise the timeout of the check", r.Name, svc.VIP())
	}
	return checkAdvice(checks.Kind(last.Type), cause, r.Name) + "; drover checks shows the probes"
}

// checkAdvice returns what to change after a wrong response of a server, or none. kind is "" if it is unknown.
func checkAdvice(kind checks.Kind, cause healthcheck.Cause, server string) string {
	switch {
	case kind == checks.ScriptKind:
		return "run the command of the check on this director as its user, and fix what it reports, or raise its timeout"
	case cause == healthcheck.CauseBadReply && kind == checks.UDP:
		return fmt.Sprintf("if the program on %s replies from another address, make it listen on the VIP; otherwise look up the error in "+
			"its log, and if that response is normal, change %s", server, expectations[kind])
	case cause == healthcheck.CauseBadReply:
		return fmt.Sprintf("look up the error in the log of %s; if that response is normal, change %s", server,
			cmp.Or(expectations[kind], "what the check expects"))
	case cause == healthcheck.CauseError:
		return fmt.Sprintf("check that %s is running, and that this director has a route to it, and the files and addresses of the check", server)
	case kind == checks.UDP, kind == checks.DNS:
		return fmt.Sprintf("let the program and the firewall of %s accept the directors; if it limits their rate, raise the interval of "+
			"the check, and if it is slow, the timeout", server)
	}
	return fmt.Sprintf("check that %s is running, and that its firewall accepts the directors; if it is slow, raise the timeout of the check",
		server)
}

// expectations has the keys that decide whether a check accepts a response.
var expectations = map[checks.Kind]string{
	checks.TCP:   "send or expect",
	checks.UDP:   "send or expect",
	checks.TLS:   "server_name, ca or expect",
	checks.HTTP:  "uri, host, status or body",
	checks.HTTPS: "uri, host, status, body, server_name or ca",
	checks.DNS:   "name or record",
	checks.SMTP:  "helo",
}

// hasVIP reports whether the agent of a real server reports that it has the VIP of a service.
func (v *view) hasVIP(svc *spec.Service, r *spec.RealServer) bool {
	a := v.agentAt(r.Addr)
	ready := func(x gossip.AgentVIP) bool { return x.Address == svc.VIP() && x.Ready }
	return a != nil && a.state == "alive" && slices.ContainsFunc(a.agent.VIPs, ready)
}
