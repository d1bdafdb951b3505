package director

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
)

var (
	errDenied = &healthcheck.ReplyError{Err: &healthcheck.DeclinedError{Err: errors.New("status 403")}}
	errSilent = &healthcheck.TimeoutError{}
)

// checkedSite has three directors, of which d1 is active, and one service whose probes fail by a rule.
type checkedSite struct {
	*simPool
	ruling sync.Mutex // guards rule
	rule   func(director string, t *healthcheck.Target) error
}

type siteProber struct {
	site     *checkedSite
	director string
}

func (p siteProber) Probe(ctx context.Context, t healthcheck.Target, _ uint32) (int, error) {
	time.Sleep(3 * time.Millisecond)
	p.site.ruling.Lock()
	err := p.site.rule(p.director, &t)
	p.site.ruling.Unlock()
	if errors.Is(err, errSilent) {
		<-ctx.Done()
	}
	return healthcheck.AsConfigured, err
}

const checkedText = "vips: [192.0.2.100]\nservices:\n" +
	"  - {name: web, address: 192.0.2.100, port: 80, real_servers: [10.0.0.11, 10.0.0.12], checks: {type: http}}\n"

// simulateChecks runs f on a site with checkedText after the given replacements.
func simulateChecks(t *testing.T, f func(*checkedSite), replacements ...string) {
	simulate(t, func(w *world) {
		s := &checkedSite{simPool: &simPool{world: w}}
		s.deny(nil)
		w.prober = func(director string) healthcheck.Prober { return siteProber{s, director} }
		w.found(threeDirectors, "", spec.DefaultGroup)
		s.replaceSpec(strings.NewReplacer(replacements...).Replace(checkedText))
		w.must(w.promote("d1", ""))
		time.Sleep(5 * time.Second)
		f(s)
	})
}

func (s *checkedSite) setRule(rule func(string, *healthcheck.Target) error) {
	s.ruling.Lock()
	defer s.ruling.Unlock()
	s.rule = rule
}

func (s *checkedSite) deny(err error, directors ...string) {
	s.setRule(func(director string, _ *healthcheck.Target) error {
		return failIf(slices.Contains(directors, director), err)
	})
}

func failIf(fails bool, err error) error {
	if fails {
		return err
	}
	return nil
}

// observe returns the sequence of holders during d, and the smallest number of servers with clients.
func (s *checkedSite) observe(d time.Duration) (holders string, servers int) {
	var names []string
	servers = len(s.withClients())
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		names, servers = append(names, s.leader()), min(servers, len(s.withClients()))
	}
	return strings.Join(slices.Compact(names), " "), servers
}

func (s *checkedSite) expectHolders(d time.Duration, want string, minServers int) {
	s.t.Helper()
	if holders, servers := s.observe(d); holders != want || servers < minServers {
		s.t.Fatalf("the holders were %q with %d servers, want %q with at least %d", holders, servers, want, minServers)
	}
}

func (s *checkedSite) expectBlind(want ...string) {
	s.t.Helper()
	var got []string
	for name, problems := range gossip.ProblemsRecord("trackers").Alive(s.director(s.leader()).Node) {
		s.expect(problems[0].Text, "fail for all real servers on "+name)
		got = append(got, name)
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("%v are reported as blind, want %v", got, want)
	}
}

func TestBlindHolderHandsOver(t *testing.T) {
	for err, servers := range map[error]int{errDenied: 2, errSilent: 1} { // panic mode only begins with the second silent server
		simulateChecks(t, func(s *checkedSite) {
			s.deny(err, "d1", "d2")
			s.expectHolders(30*time.Second, "d1 d3", servers)
			s.expectBlind("d1", "d2")
			s.deny(nil)
			s.expectHolders(10*time.Second, "d3", 2)
			s.expectBlind()
		})
	}
}

func TestBlindStandby(t *testing.T) {
	simulateChecks(t, func(s *checkedSite) {
		s.deny(errDenied, "d2", "d3")
		s.expectHolders(10*time.Second, "d1", 2)
		s.expectBlind("d2", "d3")
		s.must(s.promote("d2", ""))
		s.expectHolders(10*time.Second, "d2 d1", 2)

		s.shutDown("d2")
		s.configure("d2", threeDirectors, "priority: 200, preempt: 0s,")
		s.boot("d2")
		s.expectHolders(20*time.Second, "d1", 2)

		s.powerOff("d1") // a blind director stays eligible
		time.Sleep(time.Second)
		s.expectHolders(20*time.Second, s.leader(), 2)
	})
}

func TestBlindHolderKeepsAFloatingAddress(t *testing.T) {
	simulateChecks(t, func(s *checkedSite) {
		s.deny(errDenied, "d1")
		s.expectHolders(20*time.Second, "d1", 2)
		s.expectBlind("d1")
		s.setRule(func(director string, t *healthcheck.Target) error {
			return failIf(director == "d1" || cmp.Or(t.Place.Via.Addr, t.Place.To.Addr()).String() == "10.0.0.11", errDenied)
		})
		s.until(5*time.Second, "the failed server is out", func() bool { return len(s.withClients()) == 1 })
		s.deny(errDenied, threeDirectors...)
		s.until(5*time.Second, "both servers are out", func() bool { return len(s.withClients()) == 0 })
	}, "[192.0.2.100]", "[192.0.2.100, 192.0.2.101]")
}

func TestFaultsOfServersMoveNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	simulateChecks(t, func(s *checkedSite) {
		for _, fails := range []func(*healthcheck.Target) bool{
			func(*healthcheck.Target) bool { return true },
			func(*healthcheck.Target) bool { return time.Now().UnixMilli()%2900 < 1700 },
			func(*healthcheck.Target) bool { return random.IntN(2) == 0 },
			func(t *healthcheck.Target) bool { return t.Place.Via.Addr.IsValid() },  // they lack the VIP
			func(t *healthcheck.Target) bool { return !t.Place.Via.Addr.IsValid() }, // they only listen on the VIP
		} {
			s.setRule(func(_ string, t *healthcheck.Target) error { return failIf(fails(t), errDenied) })
			s.expectHolders(20*time.Second, "d1", 0)
			s.expectBlind()
		}
	})
}

func TestRolesAndTrialsMoveNothing(t *testing.T) {
	simulateChecks(t, func(s *checkedSite) {
		s.deny(errDenied, "d1")
		s.expectHolders(15*time.Second, "d1", 0)
	}, "type: http", "type: http, selects_role: true")
	simulateChecks(t, func(s *checkedSite) {
		s.setRule(func(director string, t *healthcheck.Target) error {
			return failIf(director == "d1" && t.Check.Port == 81, errDenied)
		})
		s.replaceSpec(strings.Replace(checkedText, "type: http", "type: http, port: 81", 1))
		s.expectHolders(15*time.Second, "d1", 2)
	})
}
