package replica

import (
	"errors"
	"testing"
	"time"
)

// history returns a log with the changes that are not hidden. Each change is based on the one that its parent names.
func history(t *testing.T, acked string, changes [][2]string, hidden ...int) Log {
	t.Helper()
	var l Log
	for _, c := range changes {
		v, parent := mustParse(t, c[0]), mustParse(t, c[1])
		e := Entry{Version: v, Change: v, Parent: parent}
		l = l.with(item{e.Ref(), e})
	}
	for _, i := range hidden {
		l.items = append(l.items[:i:i], l.items[i+1:]...)
	}
	return l.Acknowledge(mustParse(t, acked))
}

func mustParse(t *testing.T, text string) Version {
	t.Helper()
	v, err := ParseVersion(text)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestOutcome(t *testing.T) {
	// The director of epoch 1 ordered 1.2, and that of epoch 2 continued without it.
	fork := [][2]string{{"1.1", "0.0"}, {"1.2", "1.1"}, {"2.2", "1.1"}, {"3.3", "2.2"}}
	for name, test := range map[string]struct {
		log  Log
		want map[string]Outcome
		gap  bool
	}{
		"the fork is open":     {log: history(t, "1.1", fork), want: map[string]Outcome{"1.1": Committed, "1.2": Pending, "2.2": Pending}},
		"the fork is decided":  {log: history(t, "2.2", fork), want: map[string]Outcome{"1.2": Discarded, "2.2": Committed, "3.3": Pending}},
		"a link is missing":    {log: history(t, "3.3", fork, 1), want: map[string]Outcome{"1.1": Pending, "1.2": Discarded}, gap: true},
		"the log is behind":    {log: history(t, "4.4", fork[:2]), want: map[string]Outcome{"1.1": Pending, "1.2": Pending}},
		"behind in its epoch":  {log: history(t, "1.4", fork[:2]), want: map[string]Outcome{"1.1": Committed, "1.2": Committed}},
		"absent from the log":  {log: history(t, "3.3", fork), want: map[string]Outcome{"1.3": Discarded, "2.9": Discarded, "4.4": Pending}},
		"an empty log":         {log: history(t, "3.3", nil), want: map[string]Outcome{"1.1": Pending}},
		"a new first version":  {log: history(t, "2.1", [][2]string{{"1.1", "0.0"}, {"2.1", "0.0"}}), want: map[string]Outcome{"1.1": Discarded}},
		"after a forced start": {log: history(t, "1.9", fork[:3]), want: map[string]Outcome{"1.1": Committed, "1.2": Discarded, "2.2": Pending}},
	} {
		for v, want := range test.want {
			if got := test.log.Outcome(mustParse(t, v)); got != want {
				t.Errorf("%s: the outcome of %s is %d, want %d", name, v, got, want)
			}
		}
		if test.log.HasGap() != test.gap {
			t.Errorf("%s: HasGap is not %t", name, test.gap)
		}
	}
}

// A restatement discards the changes that its director lacks, and keeps the name of the restated one.
func TestOutcomeAfterRestatement(t *testing.T) {
	both := history(t, "1.1", [][2]string{{"1.1", "0.0"}, {"1.2", "1.1"}})
	next, e, _, err := history(t, "1.1", [][2]string{{"1.1", "0.0"}}).Restate(2)
	if err != nil {
		t.Fatal(err)
	}
	l := both.Merge(next.Acknowledge(e.Version))
	if first, second := l.Outcome(Version{1, 1}), l.Outcome(Version{1, 2}); first != Committed || second != Discarded {
		t.Errorf("outcomes %d and %d", first, second)
	}
}

func TestEmptyBase(t *testing.T) {
	l, _, err := Log{}.Propose(1, Empty(), []byte("a"), Meta{When: time.Now()})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := l.Propose(1, Empty(), []byte("b"), Meta{When: time.Now()}); !errors.Is(err, ErrConflict) {
		t.Errorf("a second first change: %v", err)
	}
}
