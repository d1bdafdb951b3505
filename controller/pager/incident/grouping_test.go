package incident

import (
	"slices"
	"testing"

	"github.com/drover-lb/drover/internal/problem"
)

func TestWavesThatContinue(t *testing.T) {
	s := newSite(t)
	three := with(nil, certificate, dropped, noDirector)
	for _, c := range []struct {
		problems []problem.Problem
		growing  string
		want     []string
	}{
		{with(nil, down("web3")), "", []string{"host/web3"}},
		{with(nil, down("web3")), "service/web", []string{"service/web"}},
		{three, "", []string{"certificate/a.pem", "packets_dropped", "host/d1"}},
		{three, floodKey, []string{floodKey}},
	} {
		var entries []*entry
		for _, p := range c.problems {
			entries = append(entries, s.entryOf(p, 0))
		}
		var got []string
		for _, g := range mergeWaves(groupByKey(entries), func(key string) bool { return key == c.growing }) {
			got = append(got, g.key)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("while %q grows: got %q, want %q", c.growing, got, c.want)
		}
	}
}

func TestWaveGrowsFor30Seconds(t *testing.T) {
	for _, c := range []struct {
		key  string
		p    problem.Problem
		age  int
		want bool
	}{
		{"service/web", down("web3"), 30, true},
		{"service/web", down("web3"), 31, false},
		{"service/web", shortage, 0, false},
		{floodKey, certificate, 0, true},
	} {
		s := newSite(t)
		e := s.entryOf(c.p, c.age)
		s.d1.tracker.entries[e.id], s.d1.ledger.incidents[c.key] = e, &incident{Problems: []watch{{ID: e.id}}}
		if got := s.d1.tracker.growingWave(c.key, s.now) != nil; got != c.want {
			t.Errorf("%s with %s after %d s: got %t", c.key, e.id, c.age, got)
		}
	}
}

func TestServerCountsOnceForAllOfItsServices(t *testing.T) {
	if first, further := oncePerServer([]*entry{failedServer("web"), failedServer("mail")}); len(first) != 1 || len(further) != 1 {
		t.Errorf("%d are first, and %d repeat one", len(first), len(further))
	}
}
