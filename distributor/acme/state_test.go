package acme

import (
	"crypto/x509"
	"maps"
	"math/rand"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The result of a merge does not depend on its order.
func TestMergeOrderDoesNotMatter(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	for range 200 {
		var states []State
		for range 4 {
			s := State{}
			for _, id := range []string{"a", "b", "c"} {
				if r.Intn(3) > 0 {
					by := string(rune('x' + r.Intn(3)))
					at := int64(r.Intn(3))
					s[id] = Entry{Updated: at, By: by, Error: id + by + string(rune('0'+at))}
				}
			}
			states = append(states, s)
		}
		var want State
		for i := range 5 {
			got := State{}
			for _, j := range r.Perm(len(states)) {
				got.Merge(states[j])
			}
			if got.Merge(maps.Clone(got)) {
				t.Fatal("merging a state with itself has changed it")
			}
			if i == 0 {
				want = got
			} else if !reflect.DeepEqual(got, want) || got.digest() != want.digest() {
				t.Fatalf("got  %v\nwant %v", got, want)
			}
		}
	}
}

func TestOrderSchedule(t *testing.T) {
	now := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	const day = 24 * time.Hour
	three := []string{"a", "b", "c"}
	leaf := func(begin, end time.Duration) *x509.Certificate {
		return &x509.Certificate{NotBefore: now.Add(begin), NotAfter: now.Add(end)}
	}
	for _, tc := range []struct {
		name  string
		entry Entry
		leaf  *x509.Certificate
		self  string
		nodes []string
		want  time.Duration // from now; -1: never
	}{
		{"no cluster", Entry{}, nil, "", nil, 0},
		{"the first node", Entry{}, nil, "a", three, 0},
		{"another node", Entry{}, nil, "b", three, -1},
		{"after a failure", Entry{Failures: 1, Retry: now.Add(time.Minute)}, nil, "b", three, time.Minute},
		{"the node that failed", Entry{Failures: 1, Retry: now.Add(time.Minute)}, nil, "a", three, -1},
		{"after the failure of all", Entry{Failures: 3}, nil, "a", three, 0},
		{"a third of the lifetime remains", Entry{}, leaf(-30*day, 60*day), "a", three, 30 * day},
		{"six days", Entry{}, leaf(-5*day, day), "a", three, -day},
		{"another node is ordering", Entry{By: "b", Ordering: now.Add(-time.Minute)}, nil, "a", three, orderTimeout - time.Minute},
		{"the other node exceeds its time limit", Entry{By: "b", Ordering: now.Add(-orderTimeout)}, nil, "a", three, 0},
		{"the other node has disappeared", Entry{By: "b", Ordering: now.Add(-time.Minute)}, nil, "a", []string{"a", "c"}, 0},
		{"this node has restarted", Entry{By: "a", Ordering: now.Add(-time.Minute)}, nil, "a", three, 0},
	} {
		got := tc.entry.due(tc.leaf, time.Time{}, tc.self, tc.nodes, now)
		if want := now.Add(tc.want); tc.want == -1 && !got.IsZero() || tc.want != -1 && !got.Equal(want) {
			t.Errorf("%s: got %s, want %s", tc.name, got, want)
		}
	}
	var sum time.Duration
	for n := 1; n <= 5; n++ {
		sum += delay(n)
	}
	if sum <= time.Hour {
		t.Errorf("six orders of a name take %s, but servers allow only five failures per hour", sum)
	}
}

func TestStorage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "acme.json")
	s, err := load(path)
	if err != nil || len(s) != 0 {
		t.Fatalf("without a file: got %v and %v", s, err)
	}
	s["a"] = Entry{Updated: 7, Key: []byte("secret"), Retry: time.Unix(9, 0).UTC()}
	if err := s.save(path); err != nil {
		t.Fatal(err)
	}
	if got, err := load(path); err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("got %v and %v, want %v", got, err, s)
	}
	filetest.Chmod(t, path, 0o644)
	if _, err := load(path); err == nil {
		t.Error("load accepted a file that other users can read")
	}
}

func TestAtMostFiveValidationsFailInAnHour(t *testing.T) {
	var failed []time.Duration
	for n, at := 0, time.Duration(0); n < 10; n, at = n+1, at+delay(n+1) {
		for range challengesAfter(n, make([]distconf.Challenge, 2)) {
			failed = append(failed, at)
		}
	}
	for i, at := range failed[5:] {
		if at-failed[i] <= time.Hour {
			t.Fatalf("validations fail at %v", failed)
		}
	}
}
