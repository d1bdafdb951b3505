package clientwatch

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

var (
	vip = netip.MustParseAddr("10.0.0.100")
	web = netip.AddrPortFrom(vip, 80)
)

const (
	threeServers = "{name: web, address: 10.0.0.100, port: 80, checks: tcp, real_servers: [10.0.0.11, 10.0.0.12, 10.0.0.13]}"
	floating     = ""
)

// fate is what happens to a connection.
type fate int

const (
	served fate = iota
	noHandshake
	noReply
	notForwarded
	rejected  // by a reset
	impatient // the client gives up before it would repeat its SYN
	oneWay    // the client expects no reply
)

// simulation feeds the rules with the outcomes of connections, one round per second.
type simulation struct {
	*site
	t         *testing.T
	ledger    *ledger
	paths     pathRules
	ejections ejections
	now       time.Time
	random    *rand.Rand
	port      uint16
	next      int // server
	pending   map[time.Time][]handshake.Outcome
	table     map[flow]ipvs.DestKey
	halfOpen  map[flow]bool
	down      map[int]bool // by checks
	problems  []problem.Problem
}

func newSimulation(t *testing.T, services string) *simulation {
	t.Helper()
	m := &simulation{t: t, ledger: newLedger(), ejections: make(ejections), now: time.Unix(1e9, 0), random: rand.New(rand.NewPCG(1, 2)),
		pending: make(map[time.Time][]handshake.Outcome), table: make(map[flow]ipvs.DestKey), down: make(map[int]bool)}
	m.paths.ledger, m.halfOpen = m.ledger, make(map[flow]bool)
	m.site = &site{peer: peer{name: "d1"}, held: map[netip.Addr]bool{vip: true}, agents: make(map[netip.Addr]*peer)}
	m.setServices(services)
	return m
}

func (m *simulation) setServices(services string) {
	m.t.Helper()
	f, err := spec.Parse("test", fmt.Appendf(nil, "{director: {interface: eth0}, vips: [10.0.0.100], services: [%s]}", services))
	if err != nil {
		m.t.Fatal(err)
	}
	m.index = newIndex(&f.Spec)
	m.ledger.setIndex(m.index)
}

func clientAddr(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{198, byte(18 + n>>16), byte(n >> 8), byte(n)})
}

// schedule returns the next real server in service, counted from 1; 0 if there is none.
func (m *simulation) schedule() (int, ipvs.DestKey) {
	if svc := m.index.service(web); svc != nil {
		for range svc.RealServers {
			m.next = m.next%len(svc.RealServers) + 1
			k := svc.RealServers[m.next-1].DestKey
			if _, ejected := m.ejections[svc.Key][k]; !ejected && !m.down[m.next] {
				return m.next, ipvs.DestKey{Addr: k.Addr, Port: 80}
			}
		}
	}
	return 0, ipvs.DestKey{}
}

// connect starts a connection. Its outcomes arrive with the delays of a [handshake.Watcher].
func (m *simulation) connect(from netip.Addr, decide func(server int) fate) {
	m.port++
	client := netip.AddrPortFrom(from, m.port)
	n, server := m.schedule()
	f := decide(n)
	after := func(seconds time.Duration, stage handshake.Stage, ok bool) {
		at := m.now.Add(seconds * time.Second)
		m.pending[at] = append(m.pending[at], handshake.Outcome{Client: client, VIP: web, Start: m.now, Stage: stage, OK: ok,
			Repeated: !ok && f != rejected && f != impatient})
	}
	switch f {
	case served:
		after(0, handshake.Connect, true)
		after(0, handshake.Reply, true)
	case noReply, oneWay:
		after(0, handshake.Connect, true)
		after(5, handshake.Reply, false)
	case notForwarded:
		server = ipvs.DestKey{}
		fallthrough
	case noHandshake, rejected, impatient:
		after(3, handshake.Connect, false)
	}
	m.table[flow{client, web}], m.halfOpen[flow{client, web}] = server, f == impatient
}

// round evaluates one second.
func (m *simulation) round() {
	m.view = make(health.View)
	for i := range m.index.spec.Services {
		svc := &m.index.spec.Services[i]
		m.view[svc.Key] = &health.Service{Servers: make(map[ipvs.DestKey]health.Verdict)}
		for j, d := range svc.RealServers {
			v := health.Verdict{State: health.Up, Weight: 1}
			if _, ejected := m.ejections[svc.Key][d.DestKey]; ejected || m.down[j+1] {
				v = health.Verdict{State: health.Down}
			}
			m.view[svc.Key].Servers[d.DestKey] = v
		}
	}
	for _, o := range m.pending[m.now] {
		m.ledger.add(&o, o.Client.Addr().IsPrivate(), m.now)
	}
	delete(m.pending, m.now)
	m.ledger.update(m.held, m.view, m.now)
	flows, _ := m.ledger.unplaced()
	for f := range flows {
		flows[f] = m.table[f]
	}
	m.ledger.place(flows, m.halfOpen, true)
	found := m.ledger.evaluate(m.site, m.now)
	m.ejections.update(m.site, found.convicted, m.now)
	m.problems = m.paths.evaluate(m.site, found.problems, m.now)
	if m.now.Unix()%knownRounds == 0 {
		m.ledger.forget(m.now)
	}
	m.now = m.now.Add(time.Second)
}

// state returns the problems as "SEVERITY CODE SERVER", without notices.
func (m *simulation) state() string {
	set := make(map[string]bool)
	for _, p := range m.problems {
		if p.Severity != problem.Notice {
			set[strings.TrimSpace(fmt.Sprint(p.Severity, " ", p.Code, " ", p.Server))] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(set)), "; ")
}

// traffic is called once per round.
type traffic func(m *simulation)

// rule decides on a connection of a client, counted from 0.
type rule func(m *simulation, client, server int) fate

func all(f fate) rule { return func(*simulation, int, int) fate { return f } }

func when(f fate, match func(client, server int) bool) rule {
	return func(_ *simulation, client, server int) fate {
		if match(client, server) {
			return f
		}
		return served
	}
}

// visits is traffic of random clients from first to last, with rate connections a second.
func visits(first, last int, rate float64, r rule) traffic {
	credit := 0.0
	return func(m *simulation) {
		for credit += rate; credit >= 1; credit-- {
			client := first + m.random.IntN(last-first+1)
			m.connect(clientAddr(client), func(server int) fate { return r(m, client, server) })
		}
	}
}

// run runs some rounds, and returns the state after each.
func (m *simulation) run(seconds int, sources ...traffic) (states []string) {
	for range seconds {
		for _, f := range sources {
			f(m)
		}
		m.round()
		states = append(states, m.state())
	}
	return states
}

// expect runs for 40 s more than within, and requires the state want in all rounds after within.
func (m *simulation) expect(want string, within int, sources ...traffic) {
	m.t.Helper()
	for i, got := range m.run(within+40, sources...) {
		if i >= within && got != want {
			m.t.Fatalf("after %d s: got %q, want %q; finally %+v", i+1, got, want, m.problems)
		}
	}
}

// cause returns the cause of the first problem that is not a notice.
func (m *simulation) cause() string {
	return m.problems[slices.IndexFunc(m.problems, func(p problem.Problem) bool { return p.Severity != problem.Notice })].Cause
}
