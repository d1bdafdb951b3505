package keyshare

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// server is a web server that loads its keys on request.
type server struct {
	mu       sync.Mutex
	written  *tickets.Window
	read     *tickets.Window
	reloads  int
	broken   bool
	names    string
	conflict error
}

func (s *server) Format() tickets.Format { return tickets.Nginx }

func (s *server) Missing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.written == nil
}

func same(a, b *tickets.Window) bool {
	return a != nil && b != nil && a.Previous.Equal(b.Previous) && a.Current.Equal(b.Current) && a.Next.Equal(b.Next)
}

func (s *server) Write(w tickets.Window) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !same(s.written, &w) {
		s.written = &w
	}
	return nil
}

func (s *server) Unread() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !same(s.written, s.read)
}

func (s *server) Reload(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken {
		return errors.New("it is broken")
	}
	s.read = s.written
	s.reloads++
	return nil
}

func (s *server) Site(context.Context) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.names, s.conflict
}

func (s *server) setBroken(b bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = b
}

func (s *server) reloaded() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reloads
}

func (s *server) keys() *tickets.Window {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.read
}

// world is an in-memory cluster with three members of the pool web, w1 to w3, and one of the pool shop, s1.
type world struct {
	t         *testing.T
	net       clustertest.Network
	start     time.Time
	seed      string
	mu        sync.Mutex
	policy    tickets.Policy
	active    string
	epoch     uint64
	events    []string
	directors map[string]*Director
	servers   map[string]*server
	stops     map[string]func()
}

// rotate is long compared to the steps of a test, and short compared to a day of gossip.
const rotate = 3 * time.Minute

var names = []string{"d1", "d2"}

func newWorld(t *testing.T, rotate time.Duration) *world {
	w := &world{t: t, start: time.Now(), policy: tickets.Policy{Rotate: rotate, Lifetime: 2 * rotate}, active: "d1", epoch: 5,
		directors: make(map[string]*Director), servers: make(map[string]*server), stops: make(map[string]func())}
	for _, name := range names {
		w.director(name)
	}
	for _, name := range []string{"w1", "w2", "w3", "s1"} {
		w.servers[name] = &server{}
		w.member(name)
	}
	return w
}

func (w *world) now() time.Duration { return time.Since(w.start) + 1000*time.Hour }

func (w *world) join(name string, role cluster.Role, prepare func(*cluster.Node) func(context.Context)) {
	var run func(context.Context)
	var seeds []string
	if w.seed != "" {
		seeds = []string{w.seed}
	}
	n, leave := gossiptest.JoinWith(w.t, &w.net, name, role, func(n *cluster.Node) { run = prepare(n) }, seeds...)
	if name == "w1" || w.seed == "" {
		w.seed = n.Address().String()
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); run(ctx) }()
	var once sync.Once
	w.stops[name] = func() { once.Do(func() { cancel(); <-done; leave() }) }
	w.t.Cleanup(w.stops[name])
}

func (w *world) director(name string) {
	w.join(name, cluster.Director, func(n *cluster.Node) func(context.Context) {
		d := NewDirector(Options{Node: n, Directors: names, Now: w.now, Log: slog.New(slog.DiscardHandler),
			Active: func() (uint64, bool) {
				w.mu.Lock()
				defer w.mu.Unlock()
				return w.epoch, w.active == name
			},
			Policy: func(string) tickets.Policy {
				w.mu.Lock()
				defer w.mu.Unlock()
				return w.policy
			},
			Event: func(_ slog.Level, _, text string) {
				w.mu.Lock()
				defer w.mu.Unlock()
				w.events = append(w.events, name+": "+text)
			},
		})
		w.directors[name] = d
		return d.Run
	})
}

func (w *world) member(name string) {
	w.join(name, cluster.RealServer, func(n *cluster.Node) func(context.Context) {
		m := NewMember(n, names, w.now, slog.New(slog.DiscardHandler))
		pool := "web"
		if strings.HasPrefix(name, "s") {
			pool = "shop"
		}
		m.Set(pool, w.servers[name])
		return m.Run
	})
}

// eventTexts returns the events of the directors.
func (w *world) eventTexts() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return fmt.Sprint(w.events)
}

// elect makes another director active.
func (w *world) elect(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.active = name
	w.epoch++
}

// common returns the keys of the pool web, and fails the test unless all members have the same.
func (w *world) common(when string) *tickets.Window {
	w.t.Helper()
	first := w.servers["w1"].keys()
	if first == nil {
		w.t.Fatalf("%s: w1 has no keys", when)
	}
	for _, name := range []string{"w2", "w3"} {
		if !same(first, w.servers[name].keys()) {
			w.t.Fatalf("%s: %s has other keys than w1", when, name)
		}
	}
	return first
}

func accepts(w *tickets.Window, k tickets.Key) bool {
	return k.Equal(w.Previous) || k.Equal(w.Current) || k.Equal(w.Next)
}

func TestKeysSurviveFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, rotate)
		time.Sleep(20 * time.Second)
		first := w.common("start")
		if same(first, w.servers["s1"].keys()) || accepts(w.servers["s1"].keys(), first.Current) {
			t.Error("two pools have common keys")
		}
		for name, s := range w.servers {
			if n := s.reloaded(); n != 1 {
				t.Errorf("%s was reloaded %d times", name, n)
			}
		}
		expect := func(when string) {
			t.Helper()
			time.Sleep(20 * time.Second)
			if !same(first, w.common(when)) {
				t.Errorf("%s: other keys", when)
			}
		}
		w.stops["d1"]()
		w.elect("d2")
		expect("another director is active")
		w.stops["d2"]()
		expect("no director is there")
		w.elect("d1")
		w.director("d1")
		expect("one that was started again")
		w.stops["w2"]()
		w.member("w2")
		expect("an agent was started again")
		if n := w.servers["w2"].reloaded(); n != 1 {
			t.Errorf("the server was reloaded %d times, want 1", n)
		}
		next := first.Next
		time.Sleep(time.Until(w.start.Add(rotate + 30*time.Second)))
		if now := w.common("a period later"); !now.Current.Equal(next) || !now.Previous.Equal(first.Current) {
			t.Error("the second key is not in use after the first period")
		}
	})
}

// A member that is partitioned for longer than a period always issues tickets that the others accept.
func TestPartitionedForPeriods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rotate = 30 * time.Second
		w := newWorld(t, rotate)
		time.Sleep(20 * time.Second)
		first := w.common("start")
		w.net.Split("w3")
		for i := range 4 * 30 {
			time.Sleep(rotate / 30)
			here, there := w.servers["w1"].keys(), w.servers["w3"].keys()
			if !accepts(here, there.Current) || !accepts(there, here.Current) {
				t.Fatalf("after %s, one rejects the tickets of the other", time.Duration(i+1)*rotate/30)
			}
		}
		if accepts(w.servers["w3"].keys(), first.Current) {
			t.Error("its keys were not rotated")
		}
		w.net.Cut(nil)
		time.Sleep(time.Minute)
		w.common("it is back")

		// After a partition that outlasts its keys, it generates its own, and catches up afterwards.
		w.net.Split("w3")
		time.Sleep(8 * rotate)
		if accepts(w.servers["w1"].keys(), w.servers["w3"].keys().Current) {
			t.Error("it keeps its keys forever without a director")
		}
		w.net.Cut(nil)
		time.Sleep(2 * time.Minute)
		w.common("it is back again")
	})
}

// Once the list shows a new policy with current members, they follow that policy even without a director.
func TestListShowsPolicyInForce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, time.Hour)
		time.Sleep(20 * time.Second)
		w.mu.Lock()
		w.policy = tickets.Policy{Rotate: rotate, Lifetime: 2 * rotate}
		w.mu.Unlock()
		pending := func(p admin.TicketPool) bool { return p.Rotate != rotate.Seconds() || len(lateMembers(&p)) > 0 }
		for began := time.Now(); slices.ContainsFunc(w.directors["d1"].List(), pending); time.Sleep(10 * time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatalf("the policy is not in force: %+v", w.directors["d1"].List())
			}
		}
		w.net.Split("w3")
		time.Sleep(2 * rotate)
		if !accepts(w.servers["w3"].keys(), w.servers["w1"].keys().Current) {
			t.Error("w3 has kept the former policy")
		}
	})
}

func TestChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, rotate)
		time.Sleep(20 * time.Second)
		first := w.common("start")
		change := func(op, pool string, force bool) ([]admin.TicketPool, error) {
			return w.directors["d2"].Forward(t.Context(), "d1", admin.TicketChange{Op: op, Pool: pool, Who: "me", Force: force})
		}
		list, err := change("rotate", "web", false)
		if err != nil || len(list) != 1 || len(lateMembers(&list[0])) != 0 {
			t.Fatalf("%+v, %v", list, err)
		}
		if now := w.common("rotated"); !now.Current.Equal(first.Next) {
			t.Error("rotated: not the next key")
		}
		before := w.common("before")
		w.servers["w2"].setBroken(true)
		list, err = change("rotate", "web", false)
		if err != nil || len(lateMembers(&list[0])) != 1 || lateMembers(&list[0])[0] != "w2 (it is broken)" {
			t.Errorf("with a broken server: %v, %v", lateMembers(&list[0]), err)
		}
		if !accepts(w.servers["w1"].keys(), w.servers["w2"].keys().Current) {
			t.Error("tickets of the broken server are rejected")
		}
		var refused *admin.Error
		if _, err = change("rotate", "web", false); !errors.As(err, &refused) || !refused.Conflict() || !strings.Contains(err.Error(), "w2 (it is broken)") {
			t.Errorf("rotated twice: %v", err)
		}
		if s := w.eventTexts(); !strings.Contains(s, "d1: w2: session tickets: the web server does not have the keys of its pool: it is broken") {
			t.Errorf("events: %s", s)
		}
		w.servers["w2"].setBroken(false)
		time.Sleep(2 * time.Minute)
		w.common("repaired")

		other := w.servers["s1"].keys()
		if list, err = change("revoke", "web", false); err != nil || len(lateMembers(&list[0])) != 0 {
			t.Errorf("revoke: %+v, %v", list, err)
		}
		now := w.common("revoked")
		for _, k := range []tickets.Key{before.Previous, before.Current, before.Next} {
			if accepts(now, k) {
				t.Error("an old key is still in use")
			}
		}
		if !same(other, w.servers["s1"].keys()) {
			t.Error("another pool has lost its keys")
		}
		for op, want := range map[string]string{"rotate nowhere": `no keys of pool "nowhere" exist`, "turn web": `"turn" is not one of`} {
			op, pool, _ := strings.Cut(op, " ")
			if _, err := change(op, pool, false); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s %s: %v", op, pool, err)
			}
		}
	})
}

// Only the members of a pool and directors receive its keys. No record and no list contains them, and other nodes cannot request them.
func TestKeysStayInPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, rotate)
		var outsider *cluster.Node
		w.join("x1", cluster.RealServer, func(n *cluster.Node) func(context.Context) {
			outsider = n
			return func(ctx context.Context) { <-ctx.Done() }
		})
		time.Sleep(20 * time.Second)
		secret := w.common("start").Files(tickets.Raw)[0].Content
		list, err := json.Marshal(w.directors["d1"].List())
		if err != nil {
			t.Fatal(err)
		}
		records := string(list) + w.eventTexts()
		for _, r := range outsider.Records() {
			records += string(r.Value)
		}
		if !strings.Contains(records, `"web"`) {
			t.Fatalf("no records: %s", records)
		}
		for i := 0; i < len(secret); i += 16 {
			part := secret[i : i+16]
			if strings.Contains(records, string(part)) || strings.Contains(records, fmt.Sprintf("%x", part)) {
				t.Fatal("a record contains a key")
			}
		}
		if encoded, _ := json.Marshal(secret); strings.Contains(records, string(encoded[1:20])) {
			t.Fatal("a record contains a key")
		}
		ask := func(to, pool string) error {
			q, _ := json.Marshal(request{Pool: pool})
			_, err := outsider.Request(t.Context(), to, gossip.KindTickets, q)
			return err
		}
		for _, to := range []string{"d1", "w1"} {
			if err := ask(to, "web"); err == nil {
				t.Errorf("an outsider gets keys from %s", to)
			}
		}
		if err := gossip.ServerRecord.Publish(outsider, admin.TicketServer{Pool: "shop"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		if err := ask("d1", "web"); err == nil {
			t.Error("a member of another pool gets keys")
		}
		if err := ask("d1", "shop"); err != nil {
			t.Errorf("a member does not get the keys of its own pool: %v", err)
		}
	})
}

// Servers of different sites, and servers that request client certificates, do not share keys.
func TestSitesDoNotShareKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, rotate)
		time.Sleep(20 * time.Second)
		shared := w.common("start")
		set := func(name, names string, alien error) {
			s := w.servers[name]
			s.mu.Lock()
			s.names, s.conflict = names, alien
			s.mu.Unlock()
		}
		set("w1", "a.example", nil)
		set("w2", "a.example www.a.example", nil) // a new certificate that is being deployed to all
		set("w3", "a.example", errors.New("it asks"))
		time.Sleep(2 * time.Minute)
		if accepts(w.servers["w3"].keys(), shared.Current) || accepts(w.servers["w3"].keys(), shared.Next) {
			t.Error("a server that requests client certificates has the keys of the others")
		}
		if got := problem.Texts(w.directors["d1"].Problems()); len(got) != 1 ||
			!strings.HasSuffix(got[0], "w3: session tickets: the web server does not have the keys of its pool: it asks") {
			t.Errorf("%q", got)
		}
		set("w3", "b.example", nil)
		time.Sleep(2 * time.Minute)
		if got := problem.Texts(w.directors["d2"].Problems()); len(got) != 1 ||
			!strings.Contains(got[0], "its certificate is for b.example, but the certificate of w") {
			t.Errorf("%q", got)
		}
		set("w3", "a.example", nil)
		time.Sleep(2 * time.Minute)
		w.common("the same site")
		set("w2", "c.example", nil) // it already has the keys
		time.Sleep(2 * time.Minute)
		if accepts(w.servers["w2"].keys(), w.servers["w1"].keys().Current) {
			t.Error("a server that has become another site keeps the keys of the others")
		}
		set("w2", "a.example", nil)
		time.Sleep(2 * time.Minute)
		w.common("the same site again")
		if got := problem.Texts(w.directors["d1"].Problems()); got != nil {
			t.Errorf("%q", got)
		}
	})
}
