package incident

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

// version returns an incident that has begun at its revision. state has an o if it is open, and a t if it is tentative.
func version(revision int64, state string) *incident {
	in := &incident{Key: "k", Revision: revision, Opened: time.Unix(revision, 0), Tentative: strings.Contains(state, "t")}
	if strings.Contains(state, "o") {
		in.Problems = []watch{{ID: "shared"}, {ID: fmt.Sprint(revision)}}
	} else {
		in.Ended = in.Opened
	}
	return in
}

func TestWhichVersionPrevails(t *testing.T) {
	for _, c := range []struct {
		older, newer string
		want         bool // the newer one prevails
	}{
		{"o", "o", true},
		{"ot", "ot", true},
		{"ot", "o", true},
		{"ot", "", true},
		{"", "ot", true},
		{"o", "ot", false},
		{"o", "t", false},
	} {
		older, newer := version(1, c.older), version(2, c.newer)
		if prevails(newer, older) != c.want || prevails(older, newer) == c.want {
			t.Errorf("%+v: got %t, and in reverse %t", c, prevails(newer, older), prevails(older, newer))
		}
	}
	if prevails(version(1, "ot"), version(2, "")) {
		t.Error("an old tentative incident replaces an end")
	}
}

func TestMergeOfTwoIncidentsWithOneKey(t *testing.T) {
	for _, c := range []struct {
		mine, theirs string
		problems     int
		audience     []string
	}{
		{"o", "o", 3, []string{"pager"}},
		{"ot", "o", 2, []string{"pager"}},
		{"o", "", 0, []string{"pager"}},
		{"", "o", 2, nil},
	} {
		l := newLedger("d1")
		l.incidents["k"] = version(1, c.mine)
		l.incidents["k"].Delivered = []string{"pager"}
		l.merge(*version(2, c.theirs), time.Now())
		if got := l.incidents["k"]; len(got.Problems) != c.problems || !slices.Equal(got.Audience, c.audience) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestDeliveredIncidentIsNeverTentativeAgain(t *testing.T) {
	l := newLedger("d1")
	l.merge(*version(1, "o"), time.Now())
	l.merge(*version(1, "ot"), time.Now())
	if l.incidents["k"].Tentative {
		t.Error("a stale copy has made it tentative")
	}
}

func TestFailoverRepeatsNoOwnMessage(t *testing.T) {
	l := newLedger("d1")
	l.incidents["k"] = &incident{Key: "k", Author: "d1", Message: 1}
	l.repeat(time.Now())
	if l.incidents["k"].Message != 1 {
		t.Error("it is sent again")
	}
}

func TestNumberOfEndsThatAreKept(t *testing.T) {
	const many = maxEnds + 10
	for _, c := range []struct {
		age         time.Duration
		undelivered []string
		want        int
	}{
		{recentEnds, nil, many},
		{time.Hour, nil, maxEnds},
		{maxEndAge, []string{"pager"}, many},
		{maxEndAge + time.Second, []string{"pager"}, maxEnds},
		{keepEnds + time.Second, nil, 0},
	} {
		l, now := newLedger("d1"), time.Now()
		for i := range many {
			l.merge(incident{Key: fmt.Sprint(i), Ended: now.Add(-c.age), Audience: c.undelivered}, now)
		}
		l.trim(now)
		if got := len(l.incidents); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestWhatADeletionEnds(t *testing.T) {
	l := newLedger("d1")
	l.incidents["k"] = &incident{Key: "k", Problems: []watch{
		{ID: "member", Server: "a", PoolSize: 2}, {ID: "listed", Server: "a"},
		{ID: "other", Server: "b", PoolSize: 2}, {ID: "node", Reporter: "a"},
	}}
	var got []string
	for _, w := range l.deleteServer("a", false, time.Now()) {
		got = append(got, w.ID)
	}
	if want := []string{"member", "node"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRemovedSinkDoesNotOccupyAKeyForever(t *testing.T) {
	s := newSite(t)
	s.run(60, allDown...)
	s.d1.sink, s.d2.sink = "renamed", "renamed"
	s.run(60)
	s.now = s.now.Add(maxEndAge)
	for range 2 {
		s.sent = nil
		s.run(60, allDown...)
		s.run(600)
		s.expect(webFails, webRecovers)
	}
}

func TestEndsThatOccupyTheirKey(t *testing.T) {
	now := time.Now()
	for name, tc := range map[string]struct {
		age        time.Duration
		open, want bool
	}{
		"in this evaluation":      {0, false, true},
		"a sink has it open":      {time.Minute, true, true},
		"a sink has never got it": {time.Minute, false, false},
	} {
		in := &incident{Ended: now.Add(-tc.age), Audience: []string{"a"}, Receipts: []receipt{{Sink: "a", Open: tc.open}}}
		if got := occupiesKey(in, now); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestDirectorOwesNoEndToTheRecipientsOfOthers(t *testing.T) {
	if newLedger("d1").owesEnd(&incident{Receipts: []receipt{{Director: "d2", Open: true}}}) {
		t.Error("d1 owes the end")
	}
}

func TestEachFailoverRepeatsTheOutagesOfOthersOnce(t *testing.T) {
	tr, now := newTracker(newLedger("d1")), time.Now()
	for i, step := range []struct {
		subject, author string
		since           time.Duration
		want            bool
	}{
		{"", "d2", 0, false},
		{problem.ByFailover, "d2", 0, true},
		{problem.ByFailover, "d2", 0, false},
		{problem.ByFailover, "d1", time.Minute, false},
	} {
		in := &incident{Key: "a", Author: step.author, Severity: problem.Critical}
		tr.ledger.incidents[in.Key] = in
		tr.repeatAfterFailover(&Site{Time: now, Problems: []problem.Problem{{Subject: step.subject, Since: now.Add(step.since)}}})
		if got := in.Message != 0; got != step.want {
			t.Errorf("step %d: repeated: %t", i, got)
		}
	}
}

func TestOneConfirmedCopyConfirmsAnIncident(t *testing.T) {
	l, now := newLedger("d1"), time.Now()
	l.merge(incident{Key: "a", Opened: now, Revision: 2, Tentative: true}, now)
	l.merge(incident{Key: "a", Opened: now, Revision: 1}, now)
	if l.incidents["a"].Tentative {
		t.Error("it is still tentative")
	}
}

func TestEndsThatARecipientNeedsExceedTheUsualLimit(t *testing.T) {
	l, now := newLedger("d1"), time.Now()
	for i := range maxEnds + 1 {
		l.merge(incident{Key: fmt.Sprint(i), Ended: now.Add(-time.Hour), Receipts: []receipt{{Sink: "a", Open: true}}}, now)
	}
	l.trim(now)
	if len(l.incidents) != maxEnds+1 {
		t.Errorf("%d ends stay", len(l.incidents))
	}
}
