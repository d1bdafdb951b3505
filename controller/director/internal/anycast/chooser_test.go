package anycast

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/crosscheck"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/ipvs"
)

// testSite has four directors that see each other's routes a second late. Its VIP has two services with two real servers.
type testSite struct {
	t         *testing.T
	spec      *spec.Spec
	view      health.View
	now       time.Time
	d         [4]*testDirector
	announced map[string]gossip.Director
}

type testDirector struct {
	site    *testSite
	chooser *chooser
	host    hostState
	session string
	failing bool // its probes of the first real server
	echoes  string
	own     health.OwnResults
}

func (d *testDirector) View() health.View { return d.site.view }

func (d *testDirector) OwnResults(ipvs.Key) health.OwnResults { return d.own }

func (d *testDirector) evidence() evidence {
	out := evidence{echoes: d.echoes}
	if svc := &d.site.spec.Services[0]; d.failing {
		out.checks = []crosscheck.Finding{{Service: svc, Unreached: []ipvs.DestKey{svc.RealServers[0].DestKey}}}
	}
	return out
}

func newTestSite(t *testing.T, announce string) *testSite {
	f, err := spec.Parse("director.yaml", []byte(`
director: {interface: eth0}
bgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000}]}
vips: [{address: 198.51.100.10, announce: `+announce+`}]
services:
  - {name: web, address: 198.51.100.10, port: 80, checks: tcp, real_servers: [10.0.0.11, 10.0.0.12]}
  - {name: new, address: 198.51.100.10, port: 81, checks: tcp, real_servers: [10.0.0.11, 10.0.0.12]}`))
	if err != nil {
		t.Fatal(err)
	}
	s := &testSite{t: t, spec: &f.Spec, view: make(health.View), now: time.Now()}
	for i := range s.d {
		s.restart(i)
	}
	s.set(0, health.Up, health.Up)
	s.set(1, health.Down, health.Down)
	s.after(5, "first first first first")
	return s
}

func (s *testSite) restart(i int) {
	s.d[i] = &testDirector{site: s, session: admin.Established}
	s.d[i].chooser = newChooser(fmt.Sprint("d", i), s.d[i])
}

func (s *testSite) set(service int, states ...health.State) *health.Service {
	svc, out := &s.spec.Services[service], &health.Service{Servers: make(map[ipvs.DestKey]health.Verdict)}
	for i, state := range states {
		out.Servers[svc.RealServers[i].DestKey] = health.Verdict{State: state, Since: s.now, Weight: 1}
	}
	s.view[svc.Key] = out
	return out
}

// after lets time pass, in which the VIP must always have a route, and then compares the states of the routes.
func (s *testSite) after(seconds int, want string) {
	s.t.Helper()
	vip, states := s.spec.VIPs[0].Prefix.Addr(), make([]string, len(s.d))
	for range seconds {
		s.now = s.now.Add(time.Second)
		next, routed := make(map[string]gossip.Director), false
		for i, d := range s.d {
			others := maps.Clone(s.announced)
			delete(others, d.chooser.self)
			x := d.chooser.step(s.spec.VIPs, s.spec, d.host, d.evidence(), others, s.now)
			r := &gossip.Routing{Behind: d.host.why, Demoted: x.demoted, Routers: []gossip.Router{{State: d.session}}}
			if len(x.routes)+len(x.visible) > 0 {
				r.VIPs, routed = []netip.Addr{vip}, true
			}
			next[d.chooser.self], states[i] = gossip.Director{Routing: r}, string(cmp.Or(r.ChoiceOf(vip).State, "first"))
		}
		if !routed {
			s.t.Fatal("the VIP has no route")
		}
		s.announced = next
	}
	if got := strings.Join(states, " "); got != want {
		s.t.Fatalf("the routes are %q, want %q", got, want)
	}
}

func TestImpairedServices(t *testing.T) {
	const impaired = "impaired impaired impaired impaired"
	for _, announce := range []string{"bgp", "none"} {
		s := newTestSite(t, announce)
		s.set(1, health.Up, health.Down)
		s.after(1, "first first first first")
		s.set(1, health.Down, health.Down)
		s.after(10, impaired)
		s.restart(0)
		s.after(1, impaired)
		s.set(1, health.Up, health.Down).BelowQuorum = true
		s.after(10, impaired)
		s.set(1, health.Up, health.Down)
		s.after(1, "first first first first")
		s.spec.Services[1].RealServers[0].Drain.On = true
		s.after(10, impaired)
	}
}

func TestFaultyDirectorWithdrawsOnlyBesideAFirstChoice(t *testing.T) {
	s, fault := newTestSite(t, "bgp"), hostState{why: "a tracker fails", state: gossip.RouteLeaving, cannotServe: true}
	for _, d := range s.d {
		d.host = fault
	}
	s.after(10, "leaving leaving leaving leaving")
	s.d[1].host = hostState{why: "maintenance", state: gossip.RouteLeaving}
	s.d[2].host = hostState{why: "no majority", state: gossip.RouteImpaired}
	s.d[3].host = hostState{}
	s.after(3, "leaving leaving impaired first")
	s.after(2, "withdrawn leaving impaired first")
	s.d[3].session = "idle"
	s.after(2, "leaving leaving impaired first")
}

func TestHalfOfTheDirectorsStepBack(t *testing.T) {
	for announce, back := range map[string]string{"bgp": "impaired", "none": "withdrawn"} {
		s := newTestSite(t, announce)
		s.d[3].echoes = "d3 cannot forward clients to web1"
		s.after(30, "first first first "+back)
		s.d[3].failing, s.d[3].echoes = true, ""
		s.after(30, "first first first "+back)
		s.d[1].failing, s.d[2].failing = true, true
		s.after(30, "first "+back+" "+back+" first")
		s.set(0, health.Down, health.Up) // the active director agrees
		s.after(1, "first first first first")
	}
}

func TestWithdrawalNeedsTheOwnChecks(t *testing.T) {
	s := newTestSite(t, "bgp")
	s.set(0, health.Down, health.Down)
	s.d[2].own.Passing = make([]ipvs.DestKey, 1)
	s.after(10, "withdrawn withdrawn impaired withdrawn")
}
