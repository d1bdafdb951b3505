package incident

import (
	"maps"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

func TestKeysThatASenderOf09HasOpened(t *testing.T) {
	s := newSite(t)
	server, lost := s.entryOf(down("mx1"), 10), s.entryOf(outage, 10)
	ended := func(e entry) *entry { e.present = false; return &e }
	replicated := *server
	replicated.incident = new(incident)
	type keys map[string]problem.Severity
	for name, c := range map[string]struct {
		evaluations [][]*entry
		want        keys
	}{
		"a server":              {[][]*entry{{server}}, keys{"host/mx1": problem.Degraded}},
		"with an outage":        {[][]*entry{{server, lost}}, keys{"host/mx1": problem.Critical}},
		"with a later outage":   {[][]*entry{{server}, {server, lost}, {server}}, keys{"host/mx1": problem.Critical}},
		"after an outage":       {[][]*entry{{server, ended(*lost)}}, keys{"host/mx1": problem.Degraded}},
		"a problem has ended":   {[][]*entry{{ended(*server)}}, nil},
		"it has not lasted":     {[][]*entry{{s.entryOf(noDirector, 10)}}, nil},
		"its incident is known": {[][]*entry{{&replicated}}, nil},
	} {
		noted, got := make(legacyKeys), make(keys)
		for _, list := range c.evaluations {
			entries := make(map[string]*entry)
			for _, e := range list {
				entries[e.id] = e
			}
			noted.note("d1", entries, s.now)
		}
		for key, x := range noted {
			got[key] = x.Severity
		}
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// In each row, d1 has opened host/mx1 and is lost. d2 has not seen a problem with that key for a minute.
func TestEndOfALegacyKey(t *testing.T) {
	has := func(s *site, problems ...problem.Problem) {
		for _, p := range problems {
			s.d2.tracker.entries[p.Text] = s.entryOf(p, 0)
		}
	}
	known := func(s *site, ended time.Time) { s.d2.ledger.incidents["host/mx1"] = &incident{Ended: ended} }
	for name, c := range map[string]struct {
		change func(s *site)
		want   string
	}{
		"nothing else":           {func(*site) {}, "ended"},
		"an earlier one is over": {func(s *site) { known(s, s.now) }, "ended"},
		"d2 has opened it too":   {func(s *site) { known(s, time.Time{}) }, "forgotten"},
		"d1 was upgraded":        {func(s *site) { s.d2.peers = map[string]peer{"d1": {}} }, "forgotten"},
		"the problem is back":    {func(s *site) { has(s, down("mx1")) }, "kept"},
		"an outage lasts":        {func(s *site) { has(s, outage, certificate, dropped) }, "kept"},
		"no director is active":  {func(s *site) { s.d2.tracker.vacant = true }, "kept"},
		"d3 is the sender":       {func(s *site) { s.d2.sender = "d3" }, "kept"},
	} {
		for range 10 { // in any order of the entries
			s := newSite(t)
			d := s.d2
			s.failed, d.sender, d.peers = []string{"d1"}, "d2", nil
			d.desk.legacy["host/mx1"] = &legacyKey{incident: incident{Key: "host/mx1"}, sender: "d1", seen: s.now.Add(-time.Minute)}
			c.change(s)
			d.endLegacyKeys(s.inventory().Site)
			got := "forgotten"
			if in := d.ledger.incidents["host/mx1"]; in != nil && in.Message > 0 {
				got = "ended"
			} else if len(d.desk.legacy) > 0 {
				got = "kept"
			}
			if got != c.want {
				t.Fatalf("%s: it is %s, want %s", name, got, c.want)
			}
		}
	}
}

func TestLostSenderOf09OpensNoKey(t *testing.T) {
	s := newSite(t)
	s.d1.legacy, s.d1.published, s.failed = true, nil, []string{"d1"}
	s.start(s.d2, []byte("[]"))
	s.run(20, down("mx1"))
	s.active = "d2"
	s.run(60)
	s.expect()
}

func TestOnlyTheFirstStandbyEndsIncidentsForASenderOf09(t *testing.T) {
	for other, want := range map[string][]string{"d0": nil, "d3": {"d2 resolved certificate/a.pem"}} {
		t.Run(other, func(t *testing.T) {
			s := newSite(t)
			s.run(10, certificate)
			s.sent, s.d1.legacy, s.d1.published = nil, true, nil
			s.d2.peers = map[string]peer{other: {alive: true}}
			s.run(30)
			s.expect(want...)
		})
	}
}
