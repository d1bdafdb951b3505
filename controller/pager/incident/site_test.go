package incident

import (
	"cmp"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/controller/pager/plannedwork"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	interval    = 2 * time.Second
	forgetAfter = 3 * time.Hour
	webVIP      = "10.0.0.100"
)

// director is a desk with one sink, whose queue is retried at each evaluation.
type director struct {
	*desk
	name      string
	level     slog.Level
	sink      string
	queue     []notify.Event
	cutOff    bool // from its sink
	rejected  bool // its sink drops events
	doubtful  bool // its sink passes events on, and reports a failure
	once      bool
	mayWork   time.Time
	published *gossip.Incidents
	started   time.Time
}

func (d *director) IncidentSinks() map[string]notify.Subscription {
	if d.sink == "" {
		return nil
	}
	return map[string]notify.Subscription{d.sink: {Level: d.level, Once: d.once, MayWork: d.mayWork}}
}

func (d *director) SendIncident(_ string, e notify.Event) { d.queue = append(d.queue, e) }

func (d *director) RetainIncidents(_ string, keep func(*notify.Event) bool) {
	d.queue = slices.DeleteFunc(d.queue, func(e notify.Event) bool { return !keep(&e) })
}

// site has the machines of the quick start, and passes the same problems to its two directors.
type site struct {
	t         *testing.T
	now       time.Time
	d1, d2    *director
	active    string
	since     time.Time           // of active; zero if unknown
	failed    []string            // nodes
	left      []string            // members of pools whose agents were stopped
	forgotten []string            // likewise, after 5 minutes
	drained   []string            // real servers
	services  map[string][]string // the real servers of each; all are members of its pool
	vips      []string
	planned   bool                         // all degraded problems are
	idle      bool                         // no client or echo arrives
	unserved  []string                     // the same for some VIPs
	isolated  map[string][]problem.Problem // the problems of a director that is cut off from the others
	rivals    []api.Rival                  // directors that still claim the group
	sent      []notify.Event

	inMaintenance bool // an unavailable standby is
}

func newSite(t *testing.T) *site {
	s := &site{t: t, now: time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC), active: "d1", vips: []string{webVIP, "10.0.0.101", "10.0.0.102"},
		d1: &director{name: "d1", sink: "pager"}, d2: &director{name: "d2", sink: "pager"},
		services: map[string][]string{"web": {"web1", "web2", "web3"}, "mail": {"mx1", "mx2"}, "db": {"db1"}}}
	s.d1.desk, s.d2.desk = newDesk("d1", s.d1), newDesk("d2", s.d2)
	s.run(2)
	return s
}

// restart replaces a director by a process that reads its file.
func (s *site) restart(d *director) { s.start(d, encodeFile(d.stored())) }

func (s *site) start(d *director, file []byte) {
	stored, err := decodeFile(file)
	if err != nil {
		s.t.Fatal(err)
	}
	d.desk, d.queue, d.started = newDesk(d.name, d), nil, s.now
	d.restore(stored, s.now)
}

func (s *site) cluster(node string) *api.Cluster {
	c := &api.Cluster{Node: node, Directors: []string{"d1", "d2"}, Groups: []api.Group{{Name: "default", Active: s.active, Rivals: s.rivals}}}
	c.Members = []api.Member{
		{Name: "d1", Role: "director", Address: "10.0.0.1:7946", Voter: true},
		{Name: "d2", Role: "director", Address: "10.0.0.2:7946", Voter: true},
		{Name: "web1", Role: "realserver", Address: "10.0.0.1:7947"},
		{Name: "web2", Role: "realserver", Address: "10.0.0.2:7947"},
		{Name: "web3", Role: "realserver", Address: "10.0.0.3:7946", Voter: true},
		{Name: "mx1", Role: "realserver"},
		{Name: "mx2", Role: "realserver"},
	}
	_, isolated := s.isolated[node]
	if isolated {
		c.Groups[0].Active = ""
	} else {
		c.Groups[0].ActiveSince = s.since
	}
	c.Members = slices.DeleteFunc(c.Members, func(m api.Member) bool { return slices.Contains(s.forgotten, m.Name) })
	for i := range c.Members {
		switch m := &c.Members[i]; {
		case slices.Contains(s.left, m.Name):
			m.State = "left"
		case slices.Contains(s.failed, m.Name), isolated && m.Name != node:
			m.State = "failed"
		default:
			m.State = "alive"
		}
	}
	return c
}

func (s *site) Explains(p *problem.Problem) bool { return s.planned && p.Severity == problem.Degraded }

func (s *site) Overdue(p *problem.Problem) (problem.Problem, bool) {
	return *p, p.Is(problem.NoRedundancy) || (s.inMaintenance && p.Is(problem.StandbyUnavailable))
}

// survey returns what a director finds, apart from its cluster.
func (s *site) survey(problems []problem.Problem) Site {
	out := Site{Time: s.now, Spec: new(spec.Spec), Problems: problems, Services: make(Services), Servers: make(plannedwork.Servers), Work: s,
		ForgetAfter: forgetAfter}
	var clients clientwatch.Recovery
	for _, vip := range s.vips {
		address := netip.MustParseAddr(vip)
		out.Spec.VIPs = append(out.Spec.VIPs, spec.VIP{Prefix: netip.PrefixFrom(address, 32)})
		if !s.idle && !slices.Contains(s.unserved, vip) {
			clients.Served = append(clients.Served, clientwatch.Served{VIP: address, Service: "web", Remote: true})
		}
	}
	out.Clients = func() clientwatch.Recovery { return clients }
	down := make(map[[2]string]bool)
	for i := range problems {
		down[[2]string{problems[i].Service, problems[i].Server}] = problems[i].Is(problem.ServerDown)
	}
	for name, servers := range s.services {
		svc, inSpec := api.Service{Name: name, State: admin.In}, spec.Service{Name: name}
		for _, server := range servers {
			d := api.Server{Name: server, State: admin.In}
			switch {
			case slices.Contains(s.forgotten, server):
				continue
			case slices.Contains(s.left, server):
				d.State, d.Reasons = api.Out, []api.Reason{{Code: api.ReasonLeft}}
			case slices.Contains(s.drained, server):
				d.State, d.Drain = admin.Drained, new(api.Drain)
			case down[[2]string{name, server}]:
				d.State, d.Health = api.Out, "down"
			}
			svc.Servers, inSpec.RealServers = append(svc.Servers, d), append(inSpec.RealServers, spec.RealServer{Name: server})
		}
		if s.active == "" {
			svc.State = api.Standby
		}
		out.Services.Add(&svc)
		out.Servers.Add(&svc)
		out.Spec.Services = append(out.Spec.Services, inSpec)
	}
	return out
}

func (s *site) run(seconds int, problems ...problem.Problem) {
	problems = slices.Clone(problems)
	problem.Sort(problems)
	survey := s.survey(problems)
	for end := s.now.Add(time.Duration(seconds) * time.Second); s.now.Before(end); s.now = s.now.Add(interval) {
		s.step(s.d2, s.d1, survey) // so that it learns of a decision of d1 one evaluation later
		s.step(s.d1, s.d2, survey)
	}
}

func (s *site) step(d, other *director, survey Site) {
	if slices.Contains(s.failed, d.name) {
		return
	}
	peers := maps.Clone(d.peers)
	if other.published != nil && len(s.isolated) == 0 {
		peers = map[string]peer{other.name: {Incidents: *other.published, alive: !slices.Contains(s.failed, other.name)}}
	}
	if own, isolated := s.isolated[d.name]; isolated {
		survey.Problems = own
	}
	survey.Time, survey.Cluster, survey.Starting = s.now, s.cluster(d.name), s.now.Sub(d.started) < 6*time.Second
	d.receive(peers, s.now)
	if !d.stalled {
		d.evaluate(&survey)
	}
	d.deliver(s.now)
	for ; len(d.queue) > 0 && !d.cutOff; d.queue = d.queue[1:] {
		e, outcome := d.queue[0], notify.Accepted
		switch {
		case d.rejected:
			outcome = notify.Undelivered
		case d.doubtful:
			outcome = notify.Unconfirmed
		default:
			d.mayWork = s.now
		}
		e.Director = d.name
		if !d.rejected {
			s.sent = append(s.sent, e)
		}
		d.courier.finished(d.sink, e.Mark.(incident), outcome, s.now)
	}
	d.published = new(d.record())
}

// inventory returns what d1 finds.
func (s *site) inventory(problems ...problem.Problem) *inventory {
	survey := s.survey(problems)
	survey.Cluster = s.cluster("d1")
	return inventoryOf(&survey)
}

// entryOf returns the first finding of a problem, which is its outage if it is critical. It has been present for some seconds.
func (s *site) entryOf(p problem.Problem, seconds int) *entry {
	v := s.inventory(p)
	return &entry{finding: v.findings(v.hosts)[0], first: s.now.Add(-time.Duration(seconds) * time.Second), last: s.now, present: true}
}

// untilMessage returns the seconds from the next evaluation to the one that causes a message, at most 100.
func (s *site) untilMessage(problems ...problem.Problem) (seconds int) {
	s.sent = nil
	for s.run(2, problems...); len(s.sent) == 0 && seconds < 100; seconds += 2 {
		s.run(2, problems...)
	}
	return seconds
}

// expect compares the messages since the last call, and returns the text of the last one.
func (s *site) expect(want ...string) (text string) {
	s.t.Helper()
	var got []string
	for _, e := range s.sent {
		got, text = append(got, strings.Join([]string{e.Director, e.State, e.Key}, " ")), e.Text
		if isOutage := strings.Contains(e.Key, "outage/"); e.State != notify.Resolved && isOutage != (e.Level == slog.LevelError) {
			s.t.Errorf("%s has the level %s", e.Key, e.Level)
		}
	}
	if !slices.Equal(got, want) || len(text) > notify.MaxText {
		s.t.Errorf("got  %q\nwant %q", got, want)
	}
	s.sent = nil
	return text
}

// expectText is like expect, and also requires a part of the last text.
func (s *site) expectText(part string, want ...string) {
	s.t.Helper()
	if text := s.expect(want...); !strings.Contains(text, part) {
		s.t.Errorf("got %q, want %q in it", text, part)
	}
}

// failover returns the problem that a successor reports for some seconds.
func (s *site) failover(from string) problem.Problem {
	return problem.StandbyUnavailable.New(problem.Details{Node: from, Subject: problem.ByFailover, Since: s.now, Text: "failover"})
}

func down(server string) problem.Problem {
	service := cmp.Or(map[string]string{"mx": "mail", "db": "db"}[server[:2]], "web")
	return problem.ServerDown.New(problem.Details{Service: service, Server: server, Text: server + " is down", Cause: "refused",
		Fix: api.SeeChecks})
}

func serviceDown(name string) problem.Problem {
	return problem.ServiceDown.New(problem.Details{Service: name, Text: "service " + name + " serves no clients"})
}

func vipDown(vip string) problem.Problem {
	return problem.VIPDown.New(problem.Details{VIP: vip, Text: "no director is active for " + vip})
}

func unreachable(vip string) problem.Problem {
	return problem.VIPUnreachable.New(problem.Details{VIP: vip, Total: true, Text: vip + " cannot be reached"})
}

func clientsFail(service string, all bool) problem.Problem {
	return problem.ClientsFailing.New(problem.Details{Service: service, VIP: webVIP, AllClients: all,
		Text: "clients of service " + service + " fail"})
}

var (
	outage      = serviceDown("web")
	allDown     = []problem.Problem{down("web1"), down("web2"), down("web3"), outage}
	certificate = problem.CertificateExpires.New(problem.Details{Subject: "a.pem", Text: "a.pem expires"})
	noDirector  = problem.StandbyUnavailable.New(problem.Details{Node: "d1", Text: "d1 could not take over", Fix: "start it"})
	noSpareVote = problem.QuorumAtRisk.New(problem.Details{Text: "2 of 3 voters are alive"})
	dropped     = problem.PacketsDropped.New(problem.Details{Node: "d2", Text: "d2 drops packets", Fix: "remove the rule"})
	shortage    = problem.NoRedundancy.New(problem.Details{Service: "web", Subject: problem.ByDrain, Text: "web has only 1 real server"})
)

func with(list []problem.Problem, more ...problem.Problem) []problem.Problem {
	return slices.Concat(list, more)
}
