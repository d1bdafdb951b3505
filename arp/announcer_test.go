package arp

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

var (
	eth0  = link{index: 2, name: "eth0", mac: frame.MAC{2, 0, 0, 0, 0, 1}, ethernet: true, up: true}
	vip   = netip.MustParseAddr("10.0.0.100")
	vip2  = netip.MustParseAddr("10.0.0.101")
	vip6  = netip.MustParseAddr("2001:db8::100")
	claim = Claim{"eth0", vip}
)

// fakeWire implements wire in memory. It records all announcements with their times.
type fakeWire struct {
	mu      sync.Mutex
	start   time.Time
	links   []link
	updates chan link
	failing error // of Links
	sendErr error
	block   chan struct{} // when not nil, Announce waits for it
	sent    []string      // "100ms eth0 10.0.0.100"
	opened  int
	closed  int
}

func newFakeWire(links ...link) *fakeWire {
	return &fakeWire{start: time.Now(), links: links}
}

func (w *fakeWire) Links(<-chan struct{}) ([]link, <-chan link, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failing != nil {
		return nil, nil, w.failing
	}
	w.updates = make(chan link, 64)
	return slices.Clone(w.links), w.updates, nil
}

func (w *fakeWire) Open(l link) (port, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.opened++
	return &fakePort{w, l}, nil
}

// change sets the state of an interface to l and sends it to the Announcer.
func (w *fakeWire) change(l link) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.links = slices.DeleteFunc(w.links, func(o link) bool { return o.index == l.index })
	if !l.gone {
		w.links = append(w.links, l)
	}
	w.updates <- l
}

func (w *fakeWire) take() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	sent := w.sent
	w.sent, w.start = nil, time.Now()
	return sent
}

type fakePort struct {
	w *fakeWire
	l link
}

func (p *fakePort) Announce(addrs []netip.Addr) error {
	p.w.mu.Lock()
	block := p.w.block
	p.w.mu.Unlock()
	if block != nil {
		<-block
	}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if p.w.sendErr != nil {
		return p.w.sendErr
	}
	for _, a := range addrs {
		p.w.sent = append(p.w.sent, fmt.Sprintf("%s %s %s", time.Since(p.w.start), p.l.mac.String()[15:], a))
	}
	return nil
}

func (p *fakePort) Close() error {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	p.w.closed++
	return nil
}

// run starts an Announcer on w. The returned function stops it, and checks that it has released everything.
func run(t *testing.T, w *fakeWire, opts Options) (*Announcer, func()) {
	t.Helper()
	a, err := newAnnouncer(opts, w)
	if err != nil {
		t.Fatal(err)
	}
	stop := runtest.Start(t, a.Run)
	return a, func() {
		t.Helper()
		stop()
		if w.opened != w.closed {
			t.Errorf("%d ports opened, %d closed", w.opened, w.closed)
		}
	}
}

func set(t *testing.T, a *Announcer, claims ...Claim) {
	t.Helper()
	if err := a.Set(claims); err != nil {
		t.Fatal(err)
	}
}

func sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func expect(t *testing.T, w *fakeWire, want ...string) {
	t.Helper()
	if got := w.take(); !slices.Equal(got, want) {
		t.Errorf("\n got %q\nwant %q", got, want)
	}
}

func TestBurstAndRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWire(eth0)
		a, stop := run(t, w, Options{})
		defer stop()
		set(t, a, claim)
		sleep(3*time.Minute + 4*time.Second)
		expect(t, w, "0s 01 10.0.0.100", "100ms 01 10.0.0.100", "300ms 01 10.0.0.100", "1s 01 10.0.0.100", "3s 01 10.0.0.100",
			"1m3s 01 10.0.0.100", "2m3s 01 10.0.0.100", "3m3s 01 10.0.0.100")
		if s := a.Stats(); s != (Stats{Announcements: 8}) {
			t.Errorf("got %+v", s)
		}
	})
}

func TestRemindersFollowEachBurst(t *testing.T) {
	for count, reminders := range map[int]int{1: 24, 400: 6} {
		synctest.Test(t, func(t *testing.T) {
			w := newFakeWire(eth0)
			a, stop := run(t, w, Options{Remind: RouterRecovery})
			defer stop()
			claims := []Claim{claim}
			for len(claims) < count {
				claims = append(claims, Claim{"eth0", claims[len(claims)-1].Addr.Next()})
			}
			set(t, a, claims...)
			for range 2 {
				sleep(3 * time.Minute)
				if got := len(w.take())/count - len(DefaultBurst); got != reminders {
					t.Errorf("%d claims: %d reminders each, want %d", count, got, reminders)
				}
				a.AnnounceNow()
			}
		})
	}
}

// A process that resumes must learn whether it still has its addresses before it repeats them.
func TestLateRepetitionIsPostponedOnce(t *testing.T) {
	a, err := newAnnouncer(Options{Burst: []time.Duration{0}}, newFakeWire(eth0))
	if err != nil {
		t.Fatal(err)
	}
	a.update(eth0)
	set(t, a, claim)
	for i, want := range []uint64{1, 1, 2} {
		a.round(time.Now().Add(time.Duration(i) * time.Hour))
		if got := a.Stats().Announcements; got != want {
			t.Errorf("round %d: %d announcements, want %d", i, got, want)
		}
	}
}

func TestOnlyConfirmedAddressesAreRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, asked := newFakeWire(eth0), make(chan []netip.Addr, 10)
		a, stop := run(t, w, Options{Remind: RouterRecovery, Confirm: func(addrs ...netip.Addr) { asked <- addrs }})
		defer stop()
		set(t, a, claim, Claim{"eth0", claim.Addr.Next()})
		want := 2 * len(DefaultBurst)
		for i, confirmed := range []int{0, 1, 0, 2, 2, 0} {
			due := <-asked
			if got := len(w.take()); got != want || len(due) != 2 {
				t.Fatalf("request %d: %v after %d announcements, want both addresses after %d", i, due, got, want)
			}
			want = confirmed
			if confirmed > 0 {
				a.Repeat(due[:confirmed]...)
			}
		}
	})
}

func TestAddressesShareConfirmations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const addresses = 50
		asked := make(chan []netip.Addr, 10*addresses)
		a, stop := run(t, newFakeWire(eth0), Options{Confirm: func(addrs ...netip.Addr) { asked <- addrs }})
		defer stop()
		var claims []Claim
		for addr := claim.Addr; len(claims) < addresses; addr = addr.Next() {
			claims = append(claims, Claim{"eth0", addr})
			set(t, a, claims...)
			sleep(time.Second)
		}
		for round := range 3 {
			began, seen := time.Now(), make(map[netip.Addr]bool)
			for range 2 {
				due := <-asked
				a.Repeat(due...)
				for _, addr := range due {
					seen[addr] = true
				}
			}
			if len(seen) != addresses || time.Since(began) > DefaultRefresh {
				t.Errorf("round %d: two requests in %s had %d of %d addresses", round, time.Since(began), len(seen), addresses)
			}
		}
	})
}

func TestBurstOnlyForNewClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWire(eth0)
		a, stop := run(t, w, Options{Burst: []time.Duration{0, time.Second}})
		defer stop()
		set(t, a, claim)
		sleep(5 * time.Second)
		expect(t, w, "0s 01 10.0.0.100", "1s 01 10.0.0.100")
		set(t, a, claim, Claim{"eth0", vip2}, Claim{"eth0", vip6}, Claim{"eth0", vip6})
		sleep(5 * time.Second)
		expect(t, w, "0s 01 10.0.0.101", "0s 01 2001:db8::100", "1s 01 10.0.0.101", "1s 01 2001:db8::100")
		set(t, a, claim)
		sleep(time.Minute)
		expect(t, w, "51s 01 10.0.0.100")
		set(t, a)
		sleep(time.Hour)
		expect(t, w)
	})
}

func TestAnnounceNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWire(eth0)
		a, stop := run(t, w, Options{Burst: []time.Duration{0, time.Second}})
		defer stop()
		set(t, a, claim, Claim{"eth0", vip2})
		sleep(5 * time.Second)
		w.take()
		a.AnnounceNow(vip2, vip6)
		sleep(5 * time.Second)
		expect(t, w, "0s 01 10.0.0.101", "1s 01 10.0.0.101")
		a.AnnounceNow()
		sleep(500 * time.Millisecond)
		expect(t, w, "0s 01 10.0.0.100", "0s 01 10.0.0.101")
	})
}

func TestSetStopsRemovedClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWire(eth0)
		w.block = make(chan struct{})
		a, stop := run(t, w, Options{})
		defer stop()
		set(t, a, claim, Claim{"eth0", vip2}, Claim{"eth0", vip6})
		synctest.Wait() // the first announcement is being sent, and holds the lock
		done := make(chan error)
		go func() { done <- a.Set(nil) }()
		close(w.block)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		w.take()
		sleep(time.Hour)
		expect(t, w)
	})
}

func TestInterfaceChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		h := slog.NewTextHandler(&log, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		}})
		var notified []string
		w := newFakeWire()
		a, stop := run(t, w, Options{Burst: []time.Duration{0, time.Second}, Refresh: 10 * time.Second, Log: slog.New(h),
			Notify: func(iface string, err error) { notified = append(notified, fmt.Sprint(iface, ": ", err)) }})
		defer stop()
		set(t, a, claim)
		sleep(time.Minute)
		expect(t, w) // missing

		down := eth0
		down.up = false
		w.change(down)
		sleep(time.Minute)
		expect(t, w) // without carrier

		w.change(eth0)
		sleep(5 * time.Second)
		expect(t, w, "0s 01 10.0.0.100", "1s 01 10.0.0.100")

		w.change(eth0) // a message without changes
		sleep(time.Second)
		expect(t, w)

		other := eth0
		other.mac[5] = 7 // a new MAC: neighbours must be notified immediately
		w.change(other)
		sleep(2 * time.Second)
		expect(t, w, "0s 07 10.0.0.100", "1s 07 10.0.0.100")

		renamed := other
		renamed.name = "lan0"
		w.change(renamed)
		sleep(20 * time.Second)
		expect(t, w)
		w.change(other)
		sleep(2 * time.Second)
		expect(t, w, "0s 07 10.0.0.100", "1s 07 10.0.0.100")

		w.change(link{index: other.index, name: other.name, gone: true})
		sleep(20 * time.Second)
		expect(t, w)
		again := other
		again.index = 9
		again.ethernet = false
		w.change(again)
		sleep(20 * time.Second)
		expect(t, w)

		want := []string{"eth0: the interface does not exist", "eth0: the interface is down or has no carrier", "eth0: <nil>",
			"eth0: the interface does not exist", "eth0: <nil>", "eth0: the interface does not exist", "eth0: the interface is not an Ethernet interface"}
		if !slices.Equal(notified, want) {
			t.Errorf("notified:\n%q\nwant:\n%q", notified, want)
		}
		const wantLog = `level=WARN msg="addresses cannot be announced on interface" interface=eth0 error="the interface does not exist"
level=WARN msg="addresses cannot be announced on interface" interface=eth0 error="the interface is down or has no carrier"
level=INFO msg="address announced" address=10.0.0.100 interface=eth0
level=INFO msg="recovered: addresses are announced on interface" interface=eth0
`
		if !strings.HasPrefix(log.String(), wantLog) {
			t.Errorf("log:\n%s\nwant it to begin with:\n%s", &log, wantLog)
		}
	})
}

func TestSendFailuresAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWire(eth0)
		w.sendErr = errors.New("no buffer space")
		a, stop := run(t, w, Options{})
		defer stop()
		set(t, a, claim)
		sleep(500 * time.Millisecond)
		w.mu.Lock()
		w.sendErr = nil
		w.mu.Unlock()
		sleep(time.Minute)
		expect(t, w, "1s 01 10.0.0.100", "3s 01 10.0.0.100")
		if s := a.Stats(); s != (Stats{Announcements: 2, Failures: 3}) {
			t.Errorf("got %+v", s)
		}
	})
}

// The kernel drops link messages if they arrive faster than they are read.
func TestLostLinkMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeWire(eth0)
		a, stop := run(t, w, Options{Burst: []time.Duration{0}})
		defer stop()
		set(t, a, claim)
		synctest.Wait()
		expect(t, w, "0s 01 10.0.0.100")

		w.mu.Lock()
		w.failing = errors.New("too many open files")
		w.links[0].mac[5] = 2
		close(w.updates)
		w.mu.Unlock()
		sleep(10 * time.Second)
		expect(t, w)
		w.mu.Lock()
		w.failing = nil
		w.mu.Unlock()
		sleep(time.Second)
		if got := w.take(); len(got) != 1 || !strings.HasSuffix(got[0], " 02 10.0.0.100") {
			t.Errorf("got %q", got)
		}
	})
}

func TestMissedStepsAreSkipped(t *testing.T) {
	now := time.Unix(1000, 0)
	var s schedule
	s.begin(now, DefaultBurst)
	s.advance(now.Add(500*time.Millisecond), DefaultBurst, DefaultRefresh) // the 100 ms and 300 ms steps were missed
	if got := s.due.Sub(now); got != time.Second {
		t.Errorf("due after %s", got)
	}
	s.advance(now.Add(time.Hour), DefaultBurst, DefaultRefresh)
	if got := s.due.Sub(now); got != time.Hour+time.Minute {
		t.Errorf("due after %s", got)
	}
}

func TestInvalidClaimsAreRejected(t *testing.T) {
	a, err := newAnnouncer(Options{}, newFakeWire())
	if err != nil {
		t.Fatal(err)
	}
	set(t, a, claim)
	for _, bad := range []Claim{{"", vip}, {"eth0", netip.Addr{}}, {"eth0", netip.MustParseAddr("0.0.0.0")}, {"eth0", netip.MustParseAddr("224.0.0.1")},
		{"eth0", netip.MustParseAddr("::1")}, {"eth0", netip.MustParseAddr("::ffff:10.0.0.1")}, {"eth0", netip.MustParseAddr("fe80::1%eth0")}} {
		if err := a.Set([]Claim{claim, bad}); err == nil {
			t.Errorf("%v is accepted", bad)
		}
	}
	if err := a.Set(make([]Claim, claimLimit+1)); err == nil {
		t.Error("too many claims are accepted")
	}
	if len(a.claims) != 1 {
		t.Errorf("a refused set has changed the claims: %v", a.claims)
	}
	for _, bad := range []Options{{Refresh: time.Millisecond}, {Burst: []time.Duration{}}, {Burst: []time.Duration{time.Second, 0}}, {Burst: []time.Duration{-1}}} {
		if _, err := NewAnnouncer(bad); err == nil {
			t.Errorf("%+v is accepted", bad)
		}
	}
}

func TestNewClaimsPrecedeRepetitions(t *testing.T) {
	w := newFakeWire()
	a, err := newAnnouncer(Options{}, w)
	if err != nil {
		t.Fatal(err)
	}
	a.update(eth0)
	set(t, a, claim)
	next := a.round(time.Now())
	w.take()
	set(t, a, claim, Claim{"eth0", vip2})
	a.round(next)
	if got := w.take(); len(got) != 2 || !strings.HasSuffix(got[0], vip2.String()) {
		t.Errorf("order: %q", got)
	}
}

func TestBatchesHaveOneInterface(t *testing.T) {
	var sizes []int
	for _, batch := range batchesOf(slices.Repeat([]Claim{{"eth1", vip2}, claim}, batchSize+1)) {
		sizes = append(sizes, len(batch))
		if len(slices.Compact(batch)) != 1 {
			t.Errorf("mixed batch: %v", batch)
		}
	}
	if want := []int{batchSize, 1, batchSize, 1}; !slices.Equal(sizes, want) {
		t.Errorf("sizes %v, want %v", sizes, want)
	}
}
