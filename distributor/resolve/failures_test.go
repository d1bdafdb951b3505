package resolve

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// scripted is a name server for the name app with the search domains a and b. Its records are keyed by domain and family, as in "a4".
// A value is an address, "fail", "drop" or "empty"; names without records do not exist. The prefix "slow " delays a response by 2 s.
type scripted struct {
	mu      sync.Mutex
	records map[string]string
	queries int
}

func (s *scripted) set(records map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = records
}

func (s *scripted) query(ctx context.Context, network, name string) response {
	s.mu.Lock()
	text, slow := strings.CutPrefix(s.records[name[4:5]+network[2:]], "slow ")
	s.queries++
	s.mu.Unlock()
	var delay time.Duration
	if slow {
		delay = 2 * time.Second
	} else if text == "drop" {
		delay = queryTimeout
	}
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return response{err: ctx.Err()}
	}
	switch text {
	case "fail", "drop":
		return response{err: errors.New("server failure")}
	case "", "empty":
		return response{err: &net.DNSError{IsNotFound: true}, gone: text == ""}
	}
	return response{addresses: []netip.Addr{netip.MustParseAddr(text)}, ttl: 10 * time.Minute}
}

// step changes the records, waits, and then expects addresses. If steady is true, they must be the same all the time.
type step struct {
	records map[string]string
	refresh bool
	wait    time.Duration
	steady  bool
	want    string
}

func TestFailures(t *testing.T) {
	type r = map[string]string
	const second, minute = time.Second, time.Minute
	both := step{records: r{"a4": "10.0.0.1", "a6": "::1", "b4": "10.0.0.2"}, wait: second / 10, want: "10.0.0.1 ::1"}
	inB := step{records: r{"b4": "10.0.0.2", "b6": "empty"}, wait: second / 10, want: "10.0.0.2"}
	for name, steps := range map[string][]step{
		"A fails": {
			both, {records: r{"a4": "fail", "a6": "::1", "b4": "10.0.0.2"}, wait: minute, steady: true, want: both.want},
		},
		"AAAA fails": {both, {records: r{"a4": "10.0.0.1", "a6": "drop"}, wait: minute, steady: true, want: both.want}},
		"first domain fails": {
			both, {records: r{"a4": "fail", "a6": "drop", "b4": "10.0.0.2"}, wait: minute, steady: true, want: both.want},
		},
		"TTL is limited":                {both, {records: r{"a4": "10.0.0.3", "a6": "empty"}, wait: 11 * second, want: "10.0.0.3"}},
		"refresh":                       {both, {records: r{"a4": "10.0.0.3", "a6": "drop"}, refresh: true, wait: second, want: "10.0.0.3 ::1"}},
		"only IPv6 in the first domain": {{records: r{"a4": "empty", "a6": "slow ::1", "b4": "10.0.0.2"}, wait: 3 * second, want: "::1"}},
		"AAAA is always dropped":        {{records: r{"a6": "drop", "b4": "10.0.0.2", "b6": "drop"}, wait: second, want: "10.0.0.2"}},
		"first domain always fails":     {{records: r{"a4": "fail", "a6": "fail", "b4": "10.0.0.2"}, wait: second, want: "10.0.0.2"}},
		"first domain is slow": {
			{records: r{"a4": "slow 10.0.0.1", "a6": "slow empty", "b4": "10.0.0.2"}, wait: second, steady: true},
			{records: r{"a4": "slow 10.0.0.1", "a6": "slow empty", "b4": "10.0.0.2"}, wait: 2 * second, want: "10.0.0.1"},
		},
		"slow domain before the source": {
			inB, {records: r{"a4": "drop", "a6": "drop", "b4": "10.0.0.3"}, refresh: true, wait: second, want: "10.0.0.3"},
		},
		"name disappears": {inB, {wait: 30 * second, steady: true, want: inB.want}, {wait: 15 * second}, {records: inB.records, wait: 3 * second,
			want: inB.want}},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { play(t, steps) }) })
	}
}

func resolverOf(t *testing.T, s *scripted) *Resolver {
	r := New("", slog.New(slog.DiscardHandler), func() {})
	r.client = client{
		hosts:      func(context.Context, string) []netip.Addr { return nil },
		candidates: func(string) []string { return []string{"app.a.", "app.b."} },
		query:      s.query,
	}
	r.Use(t.Context(), []string{"app"})
	t.Cleanup(r.Wait)
	return r
}

func play(t *testing.T, steps []step) {
	s := &scripted{records: steps[0].records}
	r := resolverOf(t, s)
	for i, x := range steps {
		s.set(x.records)
		if x.refresh {
			r.Refresh("app")
		}
		for left := x.wait; left > 0; {
			time.Sleep(100 * time.Millisecond)
			left -= 100 * time.Millisecond
			synctest.Wait()
			if got := strings.Join(texts(r.Results()["app"].Addresses), " "); got != x.want && (x.steady || left == 0) {
				t.Fatalf("step %d, after %s: got %q, want %q", i, x.wait-left, got, x.want)
			}
		}
	}
}

func TestRefreshesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &scripted{records: map[string]string{"a4": "10.0.0.1", "a6": "::1"}}
		r := resolverOf(t, s)
		for range 950 {
			r.Refresh("app")
			time.Sleep(10 * time.Millisecond)
		}
		synctest.Wait()
		if s.queries != 20 {
			t.Errorf("%d queries in 9.5 s, want two in each second", s.queries)
		}
	})
}

func TestLostAddressesLastForTheirTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &scripted{records: map[string]string{"a4": "10.0.0.1"}}
		r := resolverOf(t, s)
		time.Sleep(time.Second)
		s.set(nil)
		for _, want := range []int{1, 1, 0} {
			time.Sleep(4 * time.Minute)
			x := r.Results()["app"]
			if len(x.Addresses) > 0 || len(x.Unexpired) != want || len(r.Snapshot()["app"].V4) != want || time.Since(x.FailingSince) < time.Minute {
				t.Errorf("got %+v, want %d unexpired addresses", x, want)
			}
		}
	})
}
