package server

import (
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/internal/admin"
)

// publishState updates the warnings, and adds events for the real servers whose state has changed.
func (s *site) publishState() {
	s.reporter.warnings.Store(new(s.problems()))
	states := map[[2]string]string{}
	for _, p := range s.reporter.pools() {
		for i := range p.Servers {
			x, key := &p.Servers[i], [2]string{p.Name, p.Servers[i].Name}
			states[key] = x.State
			if x.OtherRole && x.State == "down" {
				states[key] = verdict.OtherRoleInPool
			}
			if x.Drained && x.Active == 0 {
				states[key] = admin.Drained
			}
			if e, ok := eventOf(x, s.states[key], states[key]); ok {
				e.Service, e.Server, e.Text = p.Name, x.Name, p.Name+"/"+x.Name+e.Text
				s.events.Add(e)
			}
		}
	}
	s.states = states
}

// eventOf returns the event for a change of a server's state. before is "" for a new server. The text lacks its subject.
func eventOf(x *admin.BalanceServerStatus, before, now string) (admin.Event, bool) {
	switch {
	case before == now:
	case now == "down":
		return admin.Event{Kind: "health", Level: "warn", State: "down", Text: " is down: " + x.Reason}, true
	case now == verdict.OtherRoleInPool:
		return admin.Event{Kind: "health", Level: "info", State: "down", Text: " gets no requests: " + x.Reason}, true
	case now == "failed":
		return admin.Event{Kind: "health", Level: "warn", State: "down", Text: " is ejected after failed requests"}, true
	case now == "up" && (before == "down" || before == "failed" || before == verdict.OtherRoleInPool):
		return admin.Event{Kind: "health", Level: "info", State: "up", Text: " is up"}, true
	case now == admin.Drained && before != "":
		return admin.Event{Kind: "drain", Level: "info", State: admin.Drained, Text: " is drained"}, true
	}
	return admin.Event{}, false
}
