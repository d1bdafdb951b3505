package bans

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// site is a cluster of the directors d1 and d2.
type site struct {
	t    *testing.T
	net  *clustertest.Network
	dir  string
	spec *spec.Spec

	mu     sync.Mutex
	events []string
	old    error // why a director lacks bans
}

type director struct {
	*Service
	stop func()
}

func inSite(t *testing.T, test func(*site)) {
	f, err := spec.ParseSpec("", []byte(`{vips: [192.0.2.10], never_ban: [198.51.100.7],
services: [{name: web, address: 192.0.2.10, port: 80, real_servers: []}, {name: marked, fwmark: 1, real_servers: []}]}`))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) { test(&site{t: t, net: new(clustertest.Network), dir: dir, spec: &f.Spec}) })
}

func (s *site) start(name string) *director {
	dir := filepath.Join(s.dir, name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		s.t.Fatal(err)
	}
	d := new(director)
	_, leave := gossiptest.JoinWith(s.t, s.net, name, cluster.Director, func(n *cluster.Node) {
		d.Service = New(Options{Store: open(s.t, dir), Node: n, Specification: func() *spec.Spec { return s.spec },
			Log: slog.New(slog.DiscardHandler), Directors: func() []string { return []string{"d1", "d2"} },
			Peers: func() []string {
				return slices.DeleteFunc([]string{"d1", "d2"}, func(other string) bool {
					m, _ := n.Member(other)
					return other == name || m.State != cluster.Alive
				})
			},
			Supported: func(bool) error { s.mu.Lock(); defer s.mu.Unlock(); return s.old },
			Event:     func(text string) { s.mu.Lock(); defer s.mu.Unlock(); s.events = append(s.events, text) }})
	}, gossiptest.Seeds(5)...)
	end := runtest.Start(s.t, d.Run)
	d.stop = func() { end(); leave() }
	time.Sleep(10 * time.Second)
	return d
}

var root = Caller{Text: "root"}

func as(name string, role access.Role) Caller {
	return Caller{Text: name, User: &access.User{Name: name, Role: role}}
}

func (s *site) ban(d *director, by Caller, q api.BanRequest, prefixes ...string) *api.BansChanged {
	s.t.Helper()
	q.Prefixes = prefixes
	out, err := d.Ban(s.t.Context(), by, &q)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

func (s *site) unban(d *director, by Caller, q api.UnbanRequest, prefixes ...string) *api.BansChanged {
	s.t.Helper()
	q.Prefixes = prefixes
	out, err := d.Unban(s.t.Context(), by, &q)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

func (s *site) expect(when, want string, directors ...*director) {
	s.t.Helper()
	for _, d := range directors {
		if got := banned(d.o.Store); got != want {
			s.t.Errorf("%s: %s bans %s, want %s", when, d.o.Node.Name(), got, want)
		}
	}
}

func TestBansSurviveRestartsAndAbsence(t *testing.T) {
	inSite(t, func(s *site) {
		d1, d2 := s.start("d1"), s.start("d2")
		s.ban(d2, root, api.BanRequest{}, "203.0.113.1", "203.0.113.2")
		s.expect("at the response", "[203.0.113.1/32 203.0.113.2/32]", d1, d2)
		d2.stop()
		time.Sleep(time.Second)
		s.unban(d1, root, api.UnbanRequest{}, "203.0.113.1")
		if out := s.ban(d1, root, api.BanRequest{}, "203.0.113.3"); !strings.Contains(fmt.Sprint(out.Notes), "down get the change") {
			t.Errorf("got the notes %q", out.Notes)
		}
		d1.stop()
		d2 = s.start("d2")
		s.ban(d2, root, api.BanRequest{}, "203.0.113.4")
		d1 = s.start("d1")
		const all = "[203.0.113.2/32 203.0.113.3/32 203.0.113.4/32]"
		s.expect("after both have changed their bans alone", all, d1, d2)
		d1.stop()
		if err := os.RemoveAll(filepath.Join(s.dir, "d1")); err != nil {
			t.Fatal(err)
		}
		s.expect("after the loss of a disk", all, s.start("d1"), d2)
	})
}

func TestSecondBanNeverShortensTheFirst(t *testing.T) {
	inSite(t, func(s *site) {
		d1, d2 := s.start("d1"), s.start("d2")
		const client, in = "203.0.113.1", "[203.0.113.1/32]"
		s.ban(d1, root, api.BanRequest{Seconds: 60}, client)
		if out := s.ban(d2, root, api.BanRequest{Seconds: 5}, client); out.Changed != 0 {
			t.Error("a shorter ban is a change")
		}
		s.ban(d2, root, api.BanRequest{Seconds: 120}, client)
		s.ban(d2, root, api.BanRequest{Seconds: 5, Reason: "jail"}, client)
		if out := s.unban(d1, root, api.UnbanRequest{Reason: "jail"}, client); out.Changed != 1 || len(out.Remaining) != 1 {
			t.Errorf("got %+v", out)
		}
		time.Sleep(119 * time.Second)
		s.expect("before its end", in, d1, d2)
		time.Sleep(2 * time.Second)
		s.expect("after its end", "[]", d1, d2)
		s.ban(d1, root, api.BanRequest{}, client)
		s.ban(d1, root, api.BanRequest{Seconds: 5}, client)
		time.Sleep(time.Minute)
		s.expect("without an end", in, d1, d2)
	})
}

func TestListsAreReplacedWithoutPrivateRanges(t *testing.T) {
	inSite(t, func(s *site) {
		d := s.start("d1")
		s.ban(d, root, api.BanRequest{List: "drop"}, "192.0.2.0/25")
		out := s.ban(d, root, api.BanRequest{List: "drop"}, "0.0.0.0/8", "10.0.0.0/8", "172.0.0.0/11", "224.0.0.0/3", "fc00::/7",
			"198.51.100.0/24")
		s.expect("after the replacement", "[172.0.0.0/12 198.51.100.0/24]", d)
		if notes := fmt.Sprint(out.Notes); !strings.Contains(notes, "skipped 5 private") || !strings.Contains(notes, "never_ban") {
			t.Errorf("got the notes %s", notes)
		}
		if out := s.unban(d, root, api.UnbanRequest{}, "198.51.100.9"); out.Changed != 0 || len(out.Remaining) != 1 {
			t.Errorf("got %+v", out)
		}
		s.unban(d, root, api.UnbanRequest{List: "drop"})
		s.expect("after its removal", "[]", d)
	})
}

func TestForcedListsSkipPrivateRangesToo(t *testing.T) {
	inSite(t, func(s *site) {
		d := s.start("d1")
		wide := api.BanRequest{List: "wide", Prefixes: []string{"10.0.0.0/7"}}
		if _, err := d.Ban(s.t.Context(), root, &wide); !strings.Contains(fmt.Sprint(err), "--force") {
			t.Errorf("without force, got %v", err)
		}
		out := s.ban(d, root, api.BanRequest{List: "wide", Force: true}, "8.0.0.0/6", "::/2")
		s.expect("with force", "[8.0.0.0/7 11.0.0.0/8 2000::/3]", d)
		if notes := fmt.Sprint(out.Notes); !strings.Contains(notes, "a part of 8.0.0.0/6") {
			t.Errorf("got the notes %s", notes)
		}
	})
}

func TestRejectedBans(t *testing.T) {
	inSite(t, func(s *site) {
		d, banner := s.start("d1"), as("jail", access.Banner)
		s.ban(d, root, api.BanRequest{List: "drop"}, "192.0.2.0/25")
		s.ban(d, root, api.BanRequest{Force: true}, "2000::/15")
		one := []string{"203.0.113.1"}
		many := make([]string, api.MaxSingleBans)
		for i := range many {
			many[i] = fmt.Sprintf("11.%d.%d.%d", i>>16, i>>8&255, i&255)
		}
		for _, row := range []struct {
			by   Caller
			q    api.BanRequest
			want string
		}{
			{root, api.BanRequest{}, "nothing to ban"},
			{root, api.BanRequest{Prefixes: []string{"10.0.0.0/8"}, List: "drop"}, "nothing to ban"},
			{root, api.BanRequest{Prefixes: []string{"203.0.113.1", "x"}}, "prefix 2"},
			{root, api.BanRequest{Prefixes: []string{"8.0.0.0/7"}}, "--force"},
			{root, api.BanRequest{Prefixes: []string{"2000::/15"}}, "--force"},
			{root, api.BanRequest{Prefixes: []string{"0.0.0.0/0"}, List: "drop"}, "--force"},
			{root, api.BanRequest{Prefixes: one, Service: "shop"}, "does not exist"},
			{root, api.BanRequest{Prefixes: one, Service: "marked"}, "fwmark"},
			{root, api.BanRequest{Prefixes: one, Seconds: -1}, "out of range"},
			{root, api.BanRequest{Prefixes: one, Reason: "a\x1b[2J"}, "one line"},
			{root, api.BanRequest{Prefixes: one, List: "a b"}, "ASCII"},
			{root, api.BanRequest{Prefixes: many}, "limit of 100000"},
			{root, api.BanRequest{Prefixes: slices.Repeat(one, api.MaxBannedPrefixes), List: "b"}, "limit of 250000"},
			{banner, api.BanRequest{Prefixes: one, Force: true}, "may not use --force"},
			{banner, api.BanRequest{Prefixes: one, List: "drop"}, "may not replace"},
		} {
			if _, err := d.Ban(s.t.Context(), row.by, &row.q); !strings.Contains(fmt.Sprint(err), row.want) {
				t.Errorf("got %v, want %s", err, row.want)
			}
		}
		s.mu.Lock()
		s.old = errors.New("d2 is too old")
		s.mu.Unlock()
		if _, err := d.Ban(s.t.Context(), root, &api.BanRequest{Prefixes: one}); fmt.Sprint(err) != "d2 is too old" {
			t.Errorf("got %v", err)
		}
		s.expect("after rejections", "[192.0.2.0/25 2000::/15]", d)
		s.start("d2")
		if list := gossip.AllProblems(d.o.Node); len(list) == 0 || list[0].Cause != "d2 is too old" {
			t.Errorf("got the problems %v", list)
		}
	})
}

func TestWhatRolesSeeAndLift(t *testing.T) {
	inSite(t, func(s *site) {
		d, banner := s.start("d1"), as("jail", access.Banner)
		s.ban(d, root, api.BanRequest{Reason: "203.0.113.77 scans"}, "203.0.113.77")
		s.ban(d, banner, api.BanRequest{Service: "192.0.2.10:80"}, "203.0.113.77")
		if list := d.List(banner); len(list) != 1 || list[0].Service != "web" {
			t.Errorf("the banner sees %v", list)
		}
		s.unban(d, banner, api.UnbanRequest{}, "0.0.0.0/0")
		if _, err := d.Unban(s.t.Context(), banner, &api.UnbanRequest{Prefixes: []string{"203.0.113.77"}}); err == nil {
			t.Error("the banner may lift the ban of another user")
		}
		s.expect("after the banner's unban", "[203.0.113.77/32]", d)
		if seen := fmt.Sprint(d.List(as("v", access.Viewer)), s.events); strings.Contains(seen, ".77") || !strings.Contains(seen, "113.0/24") {
			t.Errorf("a viewer sees %s", seen)
		}
	})
}

func TestManyBansMakeFewEvents(t *testing.T) {
	inSite(t, func(s *site) {
		d := s.start("d1")
		for i := range 25 {
			s.ban(d, root, api.BanRequest{}, fmt.Sprint("203.0.113.", i))
		}
		time.Sleep(3 * eventWindow)
		d.stop()
		if len(s.events) != maxEvents+1 || !strings.HasPrefix(s.events[maxEvents], "20 further changes") {
			t.Errorf("got %q", s.events)
		}
	})
}

func TestFullDiskStopsNoBan(t *testing.T) {
	inSite(t, func(s *site) {
		d1, d2 := s.start("d1"), s.start("d2")
		dir := filepath.Join(s.dir, "d1")
		if err := cmp.Or(os.Remove(dir), os.WriteFile(dir, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		out := s.ban(d1, root, api.BanRequest{}, "203.0.113.1")
		time.Sleep(5 * time.Second)
		s.expect("without a disk", "[203.0.113.1/32]", d1, d2)
		if list := gossip.AllProblems(d2.o.Node); len(list) != 1 || !strings.Contains(fmt.Sprint(out.Notes), "d1 has not stored") {
			t.Errorf("got the problems %v, and the notes %q", list, out.Notes)
		}
		if err := cmp.Or(os.Remove(dir), os.Mkdir(dir, 0o700)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if got := banned(open(s.t, dir)); got != "[203.0.113.1/32]" || len(gossip.AllProblems(d2.o.Node)) > 0 {
			t.Errorf("after the repair, the disk has %s, and the problems are %v", got, gossip.AllProblems(d2.o.Node))
		}
	})
}

func TestAClockThatIsAheadLiftsNoBan(t *testing.T) {
	inSite(t, func(s *site) {
		d1, d2 := s.start("d1"), s.start("d2")
		if _, err := d1.Ban(s.t.Context(), root, &api.BanRequest{Prefixes: []string{"203.0.113.1"}, Seconds: 3600}); err != nil {
			s.t.Fatal(err)
		}
		d2.o.Store.expire(time.Now().Add(2 * time.Hour))
		time.Sleep(2 * time.Minute)
		s.expect("after the clock was set back", "[203.0.113.1/32]", d1, d2)
	})
}

func TestBansFollowARenamedService(t *testing.T) {
	inSite(t, func(s *site) {
		d, q := s.start("d1"), &api.BanRequest{Prefixes: []string{"203.0.113.1"}, Service: "web"}
		if _, err := d.Ban(s.t.Context(), root, q); err != nil {
			s.t.Fatal(err)
		}
		s.spec.Services[0].Name = "www"
		if got := d.o.Store.Banned().Prefixes[s.spec.Services[0].Endpoint()]; len(got) != 1 {
			s.t.Errorf("the endpoint has the bans %v", got)
		}
		if out, err := d.Unban(s.t.Context(), root, &api.UnbanRequest{Prefixes: q.Prefixes, Service: "www"}); err != nil || out.Changed != 1 {
			s.t.Errorf("got %+v, %v", out, err)
		}
	})
}
