package incident

import (
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

var seeds = flag.Int("seeds", 0, "number of simulated histories; 0: the default")

func seedCount(short, long int) int {
	switch {
	case *seeds > 0:
		return *seeds
	case testing.Short():
		return short
	}
	return long
}

// alert is an open alert of a pager.
type alert struct {
	text     string
	critical bool
	since    int // second of its notification
}

// pagerModel is what a pager makes of the events that the manual's script passes on.
type pagerModel struct {
	name   string
	alerts map[string]alert
	// identities returns the alerts that an event concerns.
	identities func(e *notify.Event) []string
	updates    bool // a message for an open alert replaces its text
}

// pagerModels returns Alertmanager, which identifies an alert by its labels, and PagerDuty, which only logs a trigger with an open
// dedup_key. Both ignore the end of an alert that they do not have.
func pagerModels() []*pagerModel {
	labels := func(e *notify.Event) []string {
		if e.State == notify.Resolved {
			return []string{e.Key + " warn", e.Key + " error"}
		}
		return []string{e.Key + " " + notify.LevelWord(e.Level)}
	}
	return []*pagerModel{
		{name: "Alertmanager", alerts: make(map[string]alert), identities: labels, updates: true},
		{name: "PagerDuty", alerts: make(map[string]alert), identities: func(e *notify.Event) []string { return []string{e.Key} }},
	}
}

func (p *pagerModel) receive(e *notify.Event, second int) {
	for _, id := range p.identities(e) {
		switch a, open := p.alerts[id]; {
		case e.State == notify.Resolved:
			delete(p.alerts, id)
		case !open:
			p.alerts[id] = alert{text: e.Text, critical: e.Level == slog.LevelError, since: second}
		case p.updates:
			a.text = e.Text
			p.alerts[id] = a
		}
	}
}

// lastAlert returns when the latest open critical alert that names an object has notified; -1 if there is none.
func (p *pagerModel) lastAlert(object string) int {
	last := -1
	for _, a := range p.alerts {
		if a.critical && strings.Contains(a.text, object) {
			last = max(last, a.since)
		}
	}
	return last
}

// maxDetection is the time in which directors find all problems of a failure, in seconds.
const maxDetection = 14

// span is a time in seconds.
type span struct{ from, to int }

func (s span) has(second int) bool { return s.from <= second && second < s.to }

// fault is a failure as it happens, with the time at which directors find its problem.
type fault struct {
	span
	found   int
	problem problem.Problem
	loses   string // the object whose clients fail; "" for none, or if that depends on other faults
	symptom bool   // a new process cannot see it
}

// history is a random sequence of faults, and of events at the directors and their sinks.
type history struct {
	faults []fault
	cutOff map[string][]span // from the pager, by director
	events map[int]string    // what happens to the active director
}

// Faults begin within faultTime, and all is repaired at repairTime.
const faultTime, repairTime, endTime = 900, 1400, 1900

func randomHistory(r *rand.Rand) *history {
	h := &history{cutOff: make(map[string][]span), events: make(map[int]string)}
	random := func() span {
		from := 2 * r.IntN(faultTime/2)
		return span{from, from + []int{10, 30, 60, 200, 400}[r.IntN(5)]}
	}
	add := func(s span, p problem.Problem, loses string, symptom bool) {
		h.faults = append(h.faults, fault{span: s, found: s.from + r.IntN(maxDetection+1), problem: p, loses: loses, symptom: symptom})
	}
	servers := func(s span, names ...string) {
		for _, name := range names {
			add(span{s.from, s.to + r.IntN(2)*r.IntN(100)}, down(name), "", false) // some are repaired later
		}
	}
	for range 3 + r.IntN(8) {
		switch s := random(); r.IntN(8) {
		case 0, 1:
			servers(s, "web1", "web2", "web3")
		case 2:
			servers(s, "mx1", "mx2")
		case 3:
			servers(span{s.from, repairTime}, []string{"web1", "web2", "web3", "mx1"}[r.IntN(4)])
		case 4:
			add(s, vipDown("10.0.0.101"), "10.0.0.101", false)
		case 5:
			add(s, unreachable("10.0.0.102"), "10.0.0.102", true)
		case 6:
			add(s, dropped, "", false)
			add(s, clientsFail("web", true), "service web", false)
		case 7:
			add(s, certificate, "", false)
		}
	}
	for range r.IntN(4) {
		s := random()
		for _, name := range [][]string{{"d1"}, {"d2"}, {"d1", "d2"}}[r.IntN(3)] {
			h.cutOff[name] = append(h.cutOff[name], s)
		}
	}
	for second := 2 * r.IntN(150); second < faultTime; second += 120 + 2*r.IntN(200) {
		h.events[second] = []string{"crashes", "hands over", "restarts"}[r.IntN(3)]
	}
	return h
}

// simulation plays a history.
type simulation struct {
	*history
	site      *site
	pagers    []*pagerModel
	second    int
	crashed   *director
	failover  problem.Problem
	changed   int            // when the active director last changed or restarted
	reachable int            // since when a director has reached the pager without interruption; -1 if none does
	outages   map[string]int // since when all clients of an object fail
	repaired  map[string]int // when they last stopped doing so
	alerted   map[string]bool
	log       []string
}

// state returns the objects whose clients fail, and the problems that directors find.
func (m *simulation) state() (lost []string, problems []problem.Problem) {
	actual, found := make(map[string]bool), make(map[string]bool)
	for _, f := range m.faults {
		if !f.has(m.second) {
			continue
		}
		actual[f.problem.Server] = true
		if f.loses != "" {
			lost = append(lost, f.loses)
		}
		hidden := f.symptom && m.changed > f.from+60
		if m.second >= f.found && !hidden {
			problems, found[f.problem.Server] = append(problems, f.problem), true
		}
	}
	for name, servers := range m.site.services {
		if !slices.ContainsFunc(servers, func(server string) bool { return !actual[server] }) {
			lost = append(lost, "service "+name)
		}
		if !slices.ContainsFunc(servers, func(server string) bool { return !found[server] }) {
			problems = append(problems, serviceDown(name))
		}
	}
	if m.crashed != nil {
		problems = append(problems, noDirector)
		problems[len(problems)-1].Node = m.crashed.name
	}
	if m.crashed != nil && m.second < m.changed+20 {
		problems = append(problems, m.failover)
	}
	slices.SortStableFunc(problems, func(a, b problem.Problem) int { return strings.Compare(a.Text, b.Text) })
	return lost, problems
}

// operate applies the events at directors and sinks.
func (m *simulation) operate() {
	s := m.site
	active, standby := s.d1, s.d2
	if s.active == "d2" {
		active, standby = s.d2, s.d1
	}
	if m.crashed != nil && m.second == m.changed+100 {
		s.restart(m.crashed)
		s.failed, m.crashed = nil, nil
	}
	switch m.events[m.second] {
	case "crashes":
		s.active, s.failed, m.crashed, m.failover = standby.name, []string{active.name}, active, s.failover(active.name)
	case "hands over":
		s.active = standby.name
	case "restarts":
		s.restart(active)
	}
	if what := m.events[m.second]; what != "" {
		m.changed, m.log = m.second, append(m.log, fmt.Sprint(m.second, ": ", active.name, " ", what))
	}
	reaches := false
	for _, d := range []*director{s.d1, s.d2} {
		d.cutOff = slices.ContainsFunc(m.cutOff[d.name], func(x span) bool { return x.has(m.second) })
		reaches = reaches || (!d.cutOff && d != m.crashed)
	}
	if !reaches {
		m.reachable = -1
	} else if m.reachable < 0 {
		m.reachable = m.second
	}
}

// step simulates one evaluation, and returns the objects whose clients fail.
func (m *simulation) step() (lost []string) {
	m.operate()
	lost, problems := m.state()
	m.site.unserved = lost
	m.site.run(2, problems...)
	for i := range m.site.sent {
		e := &m.site.sent[i]
		m.log = append(m.log, fmt.Sprint(m.second, ": ", e.Director, " ", e.State, " ", e.Key, ": ", e.Text))
		for _, p := range m.pagers {
			p.receive(e, m.second)
		}
	}
	m.site.sent = nil
	return lost
}

// check returns an error if a pager misses an outage, or has resolved one that lasts.
func (m *simulation) check(lost []string) error {
	for object := range m.outages {
		if !slices.Contains(lost, object) {
			m.repaired[object] = m.second
			delete(m.outages, object)
		}
	}
	for _, object := range lost {
		if _, known := m.outages[object]; !known {
			m.outages[object] = m.second
		}
	}
	for _, object := range slices.Sorted(maps.Keys(m.outages)) {
		since := m.outages[object]
		for _, p := range m.pagers {
			id, last := fmt.Sprint(p.name, object, since), p.lastAlert(object)
			due := m.reachable >= 0 && m.second >= max(since, m.reachable)+60
			// The last incident stays open while it flaps, and until its end is delivered.
			repaired, failedBefore := m.repaired[object]
			mustNotify := !failedBefore || since-max(repaired, m.reachable) > 400
			missed := last < 0 || (mustNotify && last < since)
			switch {
			case last < 0 && m.alerted[id]:
				return fmt.Errorf("%s has resolved the outage of %s while it lasts", p.name, object)
			case due && missed:
				return fmt.Errorf("%s has not notified of the outage of %s since %d", p.name, object, since)
			}
			notified := last >= since && m.reachable <= since && m.second > since+maxDetection+4
			m.alerted[id] = m.alerted[id] || due || notified
		}
	}
	return nil
}

// checkShort returns an error if an outage of at least 30 s has ended a minute after its beginning without any alert.
func (m *simulation) checkShort(began map[string]span) error {
	for object, since := range m.outages {
		began[object] = span{since, m.second + 2}
	}
	for object, x := range began {
		for _, p := range m.pagers {
			id := fmt.Sprint("short", p.name, object, x.from)
			m.alerted[id] = m.alerted[id] || p.lastAlert(object) >= 0
			works := m.reachable >= 0 && m.reachable <= x.from
			if isDue := x.to-x.from >= 30 && m.second == x.from+60; isDue && works && !m.alerted[id] {
				return fmt.Errorf("%s has had no alert for the outage of %s from %d to %d", p.name, object, x.from, x.to)
			}
		}
	}
	return nil
}

func (m *simulation) run() error {
	began := make(map[string]span)
	for ; m.second < endTime; m.second += 2 {
		if err := m.check(m.step()); err != nil {
			return err
		}
		if err := m.checkShort(began); err != nil {
			return err
		}
	}
	for _, p := range m.pagers {
		if len(p.alerts) > 0 {
			return fmt.Errorf("after the repair, %s still has %v", p.name, p.alerts)
		}
	}
	return nil
}

// TestSimulation plays overlapping failures, partial repairs, takeovers and failing sinks against the pagers.
func TestSimulation(t *testing.T) {
	for seed := range seedCount(5, 60) {
		m := &simulation{history: randomHistory(rand.New(rand.NewPCG(uint64(seed), 0))), site: newSite(t), pagers: pagerModels(),
			outages: make(map[string]int), repaired: make(map[string]int), alerted: make(map[string]bool)}
		if err := m.run(); err != nil {
			var faults []string
			for _, f := range m.faults {
				faults = append(faults, fmt.Sprint(f.span, " found at ", f.found, ": ", f.problem.Text))
			}
			t.Fatalf("seed %d, second %d: %v\ncut off: %v\n%s", seed, m.second, err, m.cutOff, strings.Join(append(faults, m.log...), "\n"))
		}
	}
}

// TestOrdersOfOneFailure plays a cause, failing clients, three failed servers and their outage, which are found in any order.
func TestOrdersOfOneFailure(t *testing.T) {
	for _, checksFailTogether := range []bool{true, false} {
		r, orders := rand.New(rand.NewPCG(1, 2)), seedCount(50, 500)
		var byIncidents [8]int
		for range orders {
			at := func() int { return r.IntN(maxDetection + 1) }
			checks := at()
			h := new(history)
			add := func(p problem.Problem, found, to int) {
				h.faults = append(h.faults, fault{span: span{0, to}, found: found, problem: p})
			}
			for _, name := range []string{"web1", "web2", "web3"} {
				if !checksFailTogether {
					checks = at()
				}
				add(down(name), checks, 70)
			}
			add(dropped, at(), 70)
			add(clientsFail("web", r.IntN(2) == 0), at(), 70)
			m := &simulation{history: h, site: newSite(t), pagers: pagerModels()}
			for ; m.second < 110; m.second += 2 {
				m.step()
			}
			byIncidents[strings.Count(strings.Join(m.log, "\n"), " open ")]++
			if len(m.pagers[0].alerts) > 0 {
				t.Fatalf("alerts stay open:\n%s", strings.Join(m.log, "\n"))
			}
		}
		t.Logf("checks fail together: %t; orders by their number of incidents: %v", checksFailTogether, byIncidents)
		if byIncidents[0] > 0 || 10*(byIncidents[1]+byIncidents[2]) < 9*orders {
			t.Error("fewer than 90 % of the orders open one or two incidents")
		}
	}
}
