package clientwatch

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/ipvs"
)

// Topic is the topic of the problems that a [Monitor] reports.
const Topic = gossip.ClientsTopic

// maxNames limits the real servers that a message lists.
const maxNames = 4

// findings are the results of the rules for handshakes.
type findings struct {
	problems []problem.Problem
	// silent has the real servers with masquerading whose replies do not return, for drover doctor.
	silent    []directorstatus.Problem
	convicted map[*endpoint][]conviction
}

// evaluate applies the rules for handshakes.
func (l *ledger) evaluate(s *site, now time.Time) findings {
	out := findings{convicted: make(map[*endpoint][]conviction)}
	for _, a := range slices.SortedFunc(maps.Keys(l.endpoints), netip.AddrPort.Compare) {
		e := l.endpoints[a]
		e.followRoute(s.steppedBack(a.Addr()), now)
		for stage := range handshake.Stages {
			if !e.troubled(stage) {
				continue
			}
			convicted := make(map[ipvs.DestKey]bool)
			for _, c := range e.convictions(stage, now) {
				convicted[c.server] = true
				out.convicted[e] = append(out.convicted[e], c)
				out.add(e, &c.failures, stage, s.serverProblem(e, &c))
			}
			if v := e.vote(stage, convicted, now); e.alarm(&v, now) {
				if network := v.blockedNetwork(); network.IsValid() {
					out.add(e, new(failures), stage, s.blockedProblem(e, &v, network))
					continue
				}
				p := s.endpointProblem(e, &v)
				p.Total = p.Total && !l.servesOtherPort(e, stage, v.first)
				out.add(e, &v.failures, stage, p)
			}
		}
		if e.silent(now) {
			out.add(e, new(failures), handshake.Connect, problem.TrafficEnded.New(problem.Details{Since: e.lastSeen.UTC(),
				Text:  e.subject() + " gets no new connections",
				Cause: fmt.Sprintf("they ended abruptly, after at least %d a second", e.lastRate/busyRate),
				Fix:   "if clients are expected, test the service from outside"}))
		}
		if f := e.unserved(now); len(f.connections) >= minConnections {
			out.add(e, &f, handshake.Connect, s.unservedProblem(e, &f))
		}
	}
	return out
}

func (out *findings) add(e *endpoint, f *failures, stage handshake.Stage, p problem.Problem) {
	p.VIP, p.Port, p.Service = e.addr.Addr().String(), e.addr.Port(), e.name()
	out.problems = append(out.problems, p)
	for _, k := range slices.SortedFunc(maps.Keys(f.servers), ipvs.DestKey.Compare) {
		if d := e.serving[k]; d != nil && d.Forward == ipvs.Masq && stage == handshake.Connect && !f.refused(stage) {
			out.silent = append(out.silent, directorstatus.Problem{Code: directorstatus.NoReplies, Service: p.Service, Server: d.Name,
				Text: p.Cause, Fix: p.Fix, Outage: p.Severity == problem.Critical && p.Server == ""})
		}
	}
}

// subject returns how messages call an endpoint.
func (e *endpoint) subject() string {
	switch {
	case e.service == nil:
		return e.addr.String()
	case e.service.Port == 0:
		return fmt.Sprintf("port %d of service %s", e.addr.Port(), e.service.Name)
	}
	return "service " + e.service.Name
}

func symptom(stage handshake.Stage) string {
	if stage == handshake.Connect {
		return "could not complete a handshake"
	}
	return "sent a request and closed without receiving a reply"
}

func (s *site) endpointProblem(e *endpoint, v *votes) problem.Problem {
	p := problem.ClientsFailing.New(problem.Details{Text: "some clients of " + e.subject() + " fail"})
	if v.total {
		p.Text, p.Total = "all clients of "+e.subject()+" fail", len(s.index.byVIP[e.addr.Addr()]) <= 1
		p.AllClients, p.WholePort = e.service != nil && !e.service.MultiPort(), true
	}
	p.Cause, p.Fix = s.explain(e, &v.failures, v.stage,
		fmt.Sprintf("%d of %s %s", len(v.voters), phrase.Plural(v.tried, "recent client"), symptom(v.stage)))
	return p
}

func (s *site) serverProblem(e *endpoint, c *conviction) problem.Problem {
	name := e.serving[c.server].Name
	p := problem.ServerFails.New(problem.Details{Server: name,
		Text: fmt.Sprintf("real server %s of %s fails its clients", name, e.subject())})
	switch {
	case e.service.MultiPort() && c.refused(c.stage):
		p = problem.PortClosed.New(problem.Details{Server: name, Text: p.Text})
	case c.avoided:
		p.Severity = problem.Degraded
		p.Text = fmt.Sprintf("real server %s of %s has failed its clients, and currently gets none", name, e.subject())
	}
	p.Cause, p.Fix = s.explain(e, &c.failures, c.stage,
		fmt.Sprintf("its last %s %s, while other servers served %d", phrase.Plural(len(c.voters), "client"), symptom(c.stage), c.others))
	p.Fix += "; to take it out, run drover server drain " + quoting.Shell(name)
	return p
}

// unservedProblem describes an endpoint without known clients. Unknown clients may be blocked on purpose, so they only raise an alarm if no
// real server has a route to them.
func (s *site) unservedProblem(e *endpoint, f *failures) problem.Problem {
	p := problem.NeverServed.New(problem.Details{Text: e.subject() + " has not served any client recently"})
	p.Cause, p.Fix = s.explain(e, f, handshake.Connect, phrase.Plural(len(f.voters), "client")+" "+symptom(handshake.Connect))
	unrouted := 0
	for k := range e.serving {
		if r := s.agentResult(k.Addr, e.addr.Addr()); r != nil && !r.Gateway.IsValid() {
			unrouted++
		}
	}
	if f.remote && unrouted > 0 && unrouted == len(e.serving) {
		p.Severity = problem.Critical
	}
	return p
}

// explain adds to the evidence where the connections were lost, as far as observed.
func (s *site) explain(e *endpoint, f *failures, stage handshake.Stage, evidence string) (cause, fix string) {
	names, masquerading, lostEcho := s.describeServers(e, f)
	switch {
	case stage == handshake.Reply && names != "":
		return fmt.Sprintf("%s; %s forwarded them to %s", evidence, s.name, names),
			"check whether the program responds to clients, and whether large packets reach them (MTU)"
	case stage == handshake.Reply:
		return evidence, "check whether the program responds to clients, and whether large packets reach them (MTU)"
	case f.refused(stage) && (e.service == nil || names != ""):
		where := cmp.Or(names, s.name)
		return fmt.Sprintf("%s at %s; they did not repeat their SYN, so it was probably rejected", evidence, where),
			"check that the program listens on " + where + ", and that no firewall there rejects clients; " +
				"if clients give up within a second, also check the gateway there"
	case e.service == nil:
		return fmt.Sprintf("%s, although their SYNs arrive at %s", evidence, s.name),
			"check the program, the firewall and the route to clients on " + s.name + "; run drover doctor there"
	case 2*f.missing > len(f.connections) && isLimited(e.service):
		return evidence + "; IPVS has not forwarded their SYNs, as happens at upper_threshold", fixThreshold + "; run drover doctor on " + s.name
	case f.missing > 0 && 2*f.missing > len(f.connections):
		return fmt.Sprintf("%s; their SYNs arrive at %s, but IPVS has not forwarded them", evidence, s.name),
			"check the firewall, the routes and rp_filter on " + s.name + "; run drover doctor there"
	case names == "":
		return fmt.Sprintf("%s, although their SYNs arrive at %s", evidence, s.name), "run drover doctor on " + s.name + " and the real servers"
	}
	cause = fmt.Sprintf("%s; %s forwarded their SYNs, but no replies of %s return to them%s", evidence, s.name, names, lostEcho)
	if masquerading {
		return cause, "masquerading requires that the director is the server's gateway, that its FORWARD rules accept the replies, " +
			"and that clients are outside the servers' subnet; run drover doctor on " + s.name
	}
	return cause, "check the firewall and the route to clients there, and the filters of the gateway"
}

// describeServers returns the names of the real servers of some failures, whether any uses masquerading, and what an agent has observed.
func (s *site) describeServers(e *endpoint, f *failures) (names string, masquerading bool, lostEcho string) {
	var list []string
	for _, k := range slices.SortedFunc(maps.Keys(f.servers), ipvs.DestKey.Compare) {
		d := e.serving[k]
		if d == nil {
			continue
		}
		list, masquerading = append(list, d.Name), masquerading || d.Forward == ipvs.Masq
		if r := s.agentResult(k.Addr, e.addr.Addr()); r != nil && lostEcho == "" && (r.State == echo.Lost || !r.Gateway.IsValid()) {
			lostEcho = "; " + describeLoss(d.Name, r)
		}
	}
	return joinNames(list), masquerading, lostEcho
}

func joinNames(list []string) string { return phrase.List(list, maxNames) }
