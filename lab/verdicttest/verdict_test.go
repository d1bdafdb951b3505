//go:build soak && kernel

package verdicttest

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

var (
	seed     = flag.Uint64("seed", uint64(time.Now().Unix()), "decides the order of the events")
	most     = flag.Int("events", len(events), "the number of events for each site")
	only     = flag.String("only", "", "run only the events whose names contain this")
	ordinary = flag.Duration("ordinary", time.Hour, "the duration of TestOrdinaryOperation")
)

const (
	// patience is the time for a verdict to appear or disappear, and hold the time for which it must then last.
	patience, hold = 45 * time.Second, 4 * time.Second
	// harmlessFor is longer than any rule needs to raise an alarm.
	harmlessFor = 16 * time.Second
)

const (
	checked = "checks: {type: tcp, timeout: 3s}, "
	pooled  = checked + "pool: web, scheduler: rr"
)

var kinds = []kind{
	{name: "direct", service: pooled, clients: 60},
	{name: "ipv6", service: pooled, clients: 60, ipv6: true},
	{name: "three-clients", service: pooled, clients: 3},
	{name: "udp", service: "protocol: udp, pool: web, scheduler: rr", clients: 60, udp: true},
	{name: "distributors", service: pooled, clients: 60, distributors: true},
	{name: "anycast", service: checked + "pool: web", clients: 60, anycast: true},
	{name: "tunnel", service: pooled + ", forwarding: tunnel", clients: 60, tunnel: true},
	{name: "nat", service: checked + "scheduler: rr, forwarding: masquerade, real_servers: [10.0.0.11, 10.0.0.12, 10.0.0.13]",
		clients: 60, nat: true},
	{name: "floating", clients: 60},
}

func (s *site) drover(args string) {
	s.t.Helper()
	s.on("d1", fmt.Sprintf("DROVER_DIRECTOR=%s $drover %s", s.socket("d1"), args))
}

// verdicts returns the states of both directors, and describes their problems.
func (s *site) verdicts() (states []string, text string) {
	for _, h := range directors {
		client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true,
			DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", s.socket(h)) }}}
		v := admin.Verdict{State: admin.Undetermined}
		if r, err := client.Get("http://director/v1/verdict"); err == nil {
			_ = json.NewDecoder(r.Body).Decode(&v)
			_ = r.Body.Close()
		}
		states, text = append(states, v.State), text+"\n"+h+" is "+v.State
		for _, p := range v.Problems {
			if line := fmt.Sprintf("\n  %s %s: %s: %s", p.Severity, p.Code, p.Text, p.Cause); !strings.Contains(text, line) {
				text += line
			}
		}
	}
	return states, text
}

func among(states []string, allowed ...string) bool {
	return !slices.ContainsFunc(states, func(s string) bool { return !slices.Contains(allowed, s) })
}

// await waits until right has accepted the verdicts for the time hold.
func (s *site) await(what string, right func(states []string) bool) (text string) {
	s.t.Helper()
	start := time.Now()
	for since := start; ; time.Sleep(time.Second) {
		var states []string
		states, text = s.verdicts()
		switch {
		case !right(states) && time.Since(start) > patience:
			failed, all := s.failures(hold)
			s.t.Fatalf("%s: %d of %d requests fail, and%s", what, failed, all, text)
		case !right(states):
			since = time.Now()
		case time.Since(since) > hold:
			return fmt.Sprintf("after %s:%s", since.Sub(start).Round(time.Second), text)
		}
	}
}

func (s *site) awaitHealthy(what string) {
	s.t.Helper()
	s.await(what, func(states []string) bool {
		failed, all := s.failures(2 * time.Second)
		return among(states, admin.Healthy) && all > 0 && failed == 0
	})
}

// applyFirst applies a specification as soon as the cluster has formed.
func (s *site) applyFirst(text string) {
	path := s.write("site.yaml", text)
	s.on("d1", fmt.Sprintf("for i in $(seq 60); do $drover apply --director %s -f %s && exit; sleep 1; done; exit 1", s.socket("d1"), path))
}

func startSite(t *testing.T, k kind) *site {
	s := newSite(t, k)
	s.applyFirst(s.specification())
	s.awaitHealthy("at the start")
	return s
}

// matchesClients reports whether verdicts are right for a fault, given what clients get.
func (s *site) matchesClients(states []string) bool {
	switch failed, all := s.failures(hold); {
	case failed == 0:
		return false // the fault has no effect yet
	case 100*failed >= 95*all:
		return among(states, admin.Critical)
	}
	return among(states, admin.Critical, admin.Degraded)
}

func (s *site) play(e *event) {
	name := e.name
	if e.night {
		name += " at night"
		s.quiet.Store(true)
		time.Sleep(clientTimeout)
	}
	repair := e.inject(s)
	text := "healthy"
	switch {
	case e.class == harmless:
		for end := time.Now().Add(harmlessFor); time.Now().Before(end); time.Sleep(time.Second) {
			if states, text := s.verdicts(); !among(states, admin.Healthy) {
				s.t.Fatalf("%s: a false alarm:%s", name, text)
			}
		}
	case e.class == latent:
		text = s.await(name, func(states []string) bool { return among(states, admin.Degraded) })
	case e.night:
		var found []string
		text = s.await(name, func(states []string) bool { found = states; return among(states, admin.Critical, admin.Degraded) })
		s.quiet.Store(false)
		s.await(name+", compared with the next clients"+text, func([]string) bool { return s.matchesClients(found) })
	default:
		text = s.await(name, s.matchesClients)
	}
	s.t.Log(name + ": " + text)
	repair()
	s.quiet.Store(false)
	s.awaitHealthy("after the repair of: " + name)
}

func TestVerdict(t *testing.T) {
	t.Logf("seed %d", *seed)
	for i, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			list := slices.DeleteFunc(slices.Clone(events), func(e event) bool { return !e.occurs(&k) || !strings.Contains(e.name, *only) })
			rand.New(rand.NewPCG(*seed, uint64(i))).Shuffle(len(list), func(a, b int) { list[a], list[b] = list[b], list[a] })
			s := startSite(t, k)
			for _, e := range list[:min(len(list), *most)] {
				s.play(&e)
			}
		})
	}
}

// With health.eject, the clients are served again, and the server returns after its repair.
func TestEjection(t *testing.T) {
	s := startSite(t, kind{service: pooled + ", health: {eject: true}", clients: 60})
	for _, inject := range []func(*site) func(){oneWrongGateway, func(s *site) func() { return s.drop("from $clients", "web2") }} {
		repair := inject(s)
		t.Log(s.await("ejected", func(states []string) bool {
			failed, _ := s.failures(time.Second)
			_, text := s.verdicts()
			return failed == 0 && among(states, admin.Degraded) && strings.Contains(text, "ejected")
		}))
		repair()
		s.awaitHealthy("after the repair")
	}
}

// A closed port of a list is found without agents, and although no client uses it.
func TestClosedPort(t *testing.T) {
	const service = checked + "scheduler: rr, real_servers: [10.0.0.11, 10.0.0.12, 10.0.0.13]"
	for _, k := range []kind{
		{name: "direct", ports: "[80, 443]", service: service, clients: 60, listed: true},
		{name: "nat", ports: "[80, 443]", service: service + ", forwarding: masquerade", clients: 60, nat: true},
	} {
		t.Run(k.name, func(t *testing.T) {
			s := startSite(t, k)
			for _, h := range servers {
				s.must(s.world.Machine(h).Do(func() error {
					l, err := net.Listen("tcp", ":443")
					if err == nil {
						t.Cleanup(func() { _ = l.Close() })
					}
					return err
				}))
				if h == "web2" {
					t.Log(s.await("only web3 has closed port 443", func(states []string) bool {
						_, text := s.verdicts()
						return among(states, admin.Degraded) && strings.Contains(text, "port_closed: real server 10.0.0.13")
					}))
				}
			}
			s.awaitHealthy("after the repair")
		})
	}
}

// Drains, handovers and reloads are never critical, and cost no request.
func TestOrdinaryOperation(t *testing.T) {
	s := startSite(t, kinds[0])
	ctx, cancel := context.WithTimeout(t.Context(), *ordinary)
	watched := make(chan struct{})
	defer func() { cancel(); <-watched }()
	go func() {
		defer close(watched)
		for ; ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
			if states, text := s.verdicts(); slices.Contains(states, admin.Critical) {
				t.Errorf("a false alarm:%s", text)
			}
		}
	}()
	n, began := 0, time.Now()
	for ; ctx.Err() == nil; n++ {
		switch server := anyServer(); n % 3 {
		case 0:
			s.drover("server drain --wait 2m " + server)
			s.drover("server undrain " + server)
		case 1:
			_, standby := s.serving()
			s.drover("promote " + standby)
		case 2:
			for _, h := range directors {
				s.write(h+"-director.yaml", s.directorFile(h, fmt.Sprintf("reconcile_interval: %ds", 4+n%2)))
			}
		}
		s.awaitHealthy("after a change")
	}
	failed, all := s.failures(time.Since(began) - clientTimeout - clientInterval) // clients also ran while the site was starting
	t.Logf("%d changes and %d requests", n, all)
	if failed > 0 {
		t.Errorf("%d requests failed", failed)
	}
}
