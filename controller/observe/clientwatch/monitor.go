package clientwatch

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/controller/specfeed"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// Intervals in rounds.
	textRounds     = 5  // the numbers in a problem's text
	countsRounds   = 10 // the record with the counts, and the subnets of this host
	knownRounds    = 60 // the record with the known clients while their number is stable, and their expiry
	mirroredRounds = 30 // a standby repeats the echoes of a director that has failed, so that they are still verified when it takes over
	// maxPreferences limits the calls of [handshake.Watcher.Prefer] in a round.
	maxPreferences = 128
)

// Health is the part of [health.Engine] that a [Monitor] uses.
type Health interface {
	View() health.View
	SetEjected(map[ipvs.Key]map[ipvs.DestKey]string)
}

// Options are the inputs of a [Monitor].
type Options struct {
	Node   *cluster.Node
	Health Health
	Served *specfeed.Feed
	// Status returns at least the VIPs of the controller.
	Status func(context.Context) (*controller.Status, error)
	// Timeouts returns the timeouts of IPVS.
	Timeouts func(context.Context) (ipvs.Timeouts, error)
	// Connections is [controller.Controller.EachConnection].
	Connections func(ctx context.Context, urgent bool, visit func([]conntable.Entry) error) (inexact bool, err error)
	// Table returns the IPVS table.
	Table func(context.Context) ([]ipvs.ServiceEntry, error)
	// Settings returns the current options of this director.
	Settings func() *spec.Options
	// Refuses reports whether this director drops the packets of a client on purpose.
	Refuses func(client netip.Addr, to netip.AddrPort) bool
	// Replied is called for each client that has acknowledged data, which a forged one cannot do by chance.
	Replied   func(client netip.Addr)
	Clustered bool
	Log       *slog.Logger
}

// Monitor watches handshakes, sends echoes, and reports the problems that follow from them.
type Monitor struct {
	o        Options
	snapshot atomic.Pointer[snapshot]

	// Only the goroutine of Run uses the following fields.

	round     int
	ledger    *ledger
	paths     pathRules
	ejections ejections
	watcher   *handshake.Watcher // nil before the first VIP, or if it cannot be opened
	unwatched error
	outcomes  []handshake.Outcome
	subnets   subnets
	own       map[netip.Addr]bool // see [site]
	held      map[netip.Addr]bool
	link      string // on which clients arrive

	usesSocket bool // the watcher's fallback has been logged

	heldSince map[netip.Addr]time.Time
	transfers handshake.Transfers
	saturated saturation
	refusing  []problem.Problem

	serverReads, datagramReads, tableReads lastRead

	prober       echo.Prober
	unsent       error
	mirrored     []echo.Probe
	mirroredLast int // round

	adopted  map[string]cluster.Version // of the records with known clients
	exported int                        // clients in this director's record
	ports    map[netip.Addr][]uint16    // in this director's record
	reported []problem.Problem
}

// snapshot is the state after a round, for other goroutines.
type snapshot struct {
	counts counters
	echoes []echo.Result
	silent []directorstatus.Problem
	usage  usage
}

// New returns a monitor that has no sockets before it runs.
func New(o Options) *Monitor {
	m := &Monitor{o: o, ledger: newLedger(), ejections: make(ejections), adopted: make(map[string]cluster.Version)}
	m.paths.ledger = m.ledger
	m.snapshot.Store(new(snapshot))
	return m
}

// Silent returns the real servers with masquerading whose replies do not reach clients.
func (m *Monitor) Silent() []directorstatus.Problem { return m.snapshot.Load().silent }

// Run observes until ctx ends, and then withdraws its reports.
func (m *Monitor) Run(ctx context.Context) {
	defer m.close()
	watched := m.o.Served.Load()
	m.Watch()
	for next := time.After(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-watched.Replaced():
			watched = m.o.Served.Load()
			m.Watch()
		case <-next:
			m.step(ctx)
			next = wakeup.After(max(handshake.Interval, echo.Interval)) // not a ticker, which catches up after a delay
		}
	}
}

func (m *Monitor) close() {
	m.prober.Close()
	_ = m.transfers.Scan(nil, func(_, _ netip.Addr) {}) // only opening can fail
	if m.watcher != nil {
		m.watcher.Close()
	}
	m.report(nil)
	countsRecord.Unpublish(m.o.Node)
	portsRecord.Unpublish(m.o.Node)
	servedRecord.Unpublish(m.o.Node)
}

func (m *Monitor) step(ctx context.Context) {
	now := time.Now()
	m.Watch()
	if m.watcher != nil { // first, so that the VIPs are at least as recent as the outcomes
		m.outcomes = m.watcher.Scan(now, m.outcomes[:0])
	}
	current := m.updateVIPs(ctx, now)
	if s := m.o.Served.Load().Spec; s != m.ledger.index.spec {
		m.ledger.setIndex(newIndex(s))
	}
	s := m.site()
	m.sendEchoes(s)
	m.adoptClients(now)
	m.scan(s, current, now)
	m.ledger.update(s.held, s.view, now)
	m.lookUp(now)
	m.readDatagrams(ctx, s, now)
	found := m.ledger.evaluate(s, now)
	m.ejections.update(s, found.convicted, now)
	m.o.Health.SetEjected(m.ejections.reasons())
	m.readThresholds(ctx, s, now)
	m.report(slices.Concat(m.refusing, m.paths.evaluate(s, found.problems, now), m.limitations()))
	m.scanTransfers(s, now)
	m.share(s, now)
	m.shareServed(now)
	m.snapshot.Store(&snapshot{counts: maps.Clone(m.ledger.counts), echoes: s.Results, silent: found.silent, usage: m.ledger.usage(s)})
	m.round++
}

// updateVIPs reads which VIPs this director serves. While the reconcile loop is busy, it returns false, and the last result applies.
func (m *Monitor) updateVIPs(ctx context.Context, now time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, handshake.Interval)
	defer cancel()
	st, err := m.o.Status(ctx)
	if err != nil {
		return false
	}
	since := m.heldSince
	m.held, m.heldSince, m.link = make(map[netip.Addr]bool), make(map[netip.Addr]time.Time), m.o.Settings().Interface
	for i := range st.VIPs {
		v := &st.VIPs[i]
		if v.State == directorstatus.VIPHeld || v.State == directorstatus.VIPStatic || v.State == directorstatus.VIPHidden {
			a := v.Address.Addr()
			m.held[a], m.heldSince[a] = true, cmp.Or(since[a], now)
		}
		if m.link == "" && v.Interface != spec.Loopback {
			m.link = v.Interface
		}
	}
	return true
}

func (m *Monitor) site() *site {
	x := m.ledger.index
	if len(x.withSorry) > 0 && (m.own == nil || m.round%countsRounds == 0) {
		m.own, _ = hostaddr.Set() // after an error, every sorry server counts as remote
	}
	s := &site{peer: peer{name: m.o.Node.Name()}, index: x, view: m.o.Health.View(), held: m.held, own: m.own,
		agents: make(map[netip.Addr]*peer), hosts: make(map[netip.Addr]bool), watchesPorts: make(map[netip.Addr]bool)}
	members := make(map[string]cluster.Member)
	for _, node := range m.o.Node.Members() {
		members[node.Name] = node
		if node.Role == cluster.Director {
			s.hosts[node.Address.Addr()] = true
		}
	}
	agents := make(map[string]*peer)
	for name, report := range echo.Record.Alive(m.o.Node) {
		if name == s.name {
			continue
		}
		p := peer{name: name, start: members[name].Start, Report: report}
		if members[name].Role == cluster.Director {
			s.directors = append(s.directors, p)
		} else {
			agents[name] = &p
		}
	}
	m.addAgents(s, agents)
	s.routing = make(map[string]*gossip.Routing)
	for name, d := range gossip.DirectorRecord.Alive(m.o.Node) {
		if d.Routing != nil {
			s.routing[name] = d.Routing
		}
	}
	return s
}

// addAgents adds the reports of agents by the addresses of their hosts, and completes the addresses of directors.
func (m *Monitor) addAgents(s *site, byName map[string]*peer) {
	watching := make(map[string]bool)
	for _, r := range gossip.PortsRecord.Raw(m.o.Node) {
		watching[r.Node] = r.State == cluster.Alive
	}
	for r, a := range gossip.AgentRecord.All(m.o.Node) {
		if p := byName[r.Node]; p != nil {
			for _, addr := range a.Addresses() {
				s.agents[addr] = p
			}
		}
		if watching[r.Node] {
			s.watchesPorts[a.Address], s.watchesPorts[a.SecondAddress] = true, true
		}
		if s.hosts[a.Address] {
			s.hosts[a.SecondAddress] = true
		}
	}
}

func (m *Monitor) sendEchoes(s *site) {
	var probes []echo.Probe
	s.Enabled, s.Routed = !m.o.Settings().NoEchoes, m.ledger.hasRoutedClients()
	if s.Enabled && len(s.index.spec.VIPs) > 0 {
		s.sloppy = m.o.Clustered && s.index.hashes || enabled("net.ipv4.vs.sloppy_tcp")
		s.Filters = filtersReversePath(m.link)
		if list := s.mirroredProbes(); len(list) > 0 || m.round-m.mirroredLast > mirroredRounds {
			m.mirrored, m.mirroredLast = list, m.round
		}
		m.mirrored = slices.DeleteFunc(m.mirrored, func(p echo.Probe) bool { return s.held[p.VIP.Addr()] || s.scheduled(&p.Target) })
		probes = slices.Concat(s.ownProbes(m.ledger), m.mirrored, s.sorryProbes(), s.portProbes())
	}
	m.trustGateways(s)
	s.Steady = m.paths.steadyVIPs(time.Now())
	s.Results, m.unsent = m.prober.Round(probes)
	m.paths.markConclusions(&s.peer)
	m.logUnshared(echo.Record.Publish(m.o.Node, s.Report))
}

// trustGateways passes the gateways that have returned echoes of other nodes to the prober. Agents only report lost ones.
func (m *Monitor) trustGateways(s *site) {
	for i := range s.directors {
		for _, r := range s.directors[i].Results {
			if r.Kind == echo.Gateway && r.State == echo.OK {
				m.prober.Trust(r.Gateway)
			}
		}
	}
	for _, a := range s.agents {
		for _, r := range a.Results {
			m.prober.Trust(r.Before)
		}
	}
}

// Watch samples the connections to all VIPs. It starts before this director has them, because its first clients may be the only ones that
// can vote. Others may only call it before [Monitor.Run].
func (m *Monitor) Watch() {
	vips := make(map[netip.Addr]bool)
	for _, v := range m.o.Served.Load().Spec.VIPs {
		vips[v.Prefix.Addr()] = true
	}
	if m.watcher == nil && len(vips) > 0 && (m.unwatched == nil || m.round%knownRounds == 0) {
		m.watcher, m.unwatched = handshake.Open(vips)
		m.preferKnown()
	}
	if m.watcher != nil {
		m.unwatched = m.watcher.Watch(vips)
		if why := m.watcher.Fallback(); why != nil && !m.usesSocket {
			m.usesSocket = true
			m.o.Log.Info("watching handshakes with a packet socket instead of tcx", "why", why)
		}
	}
}

// scan records the outcomes of clients. It skips refused ones, and connections from directors, which are checks. Unless current is set,
// this director may serve more VIPs than it knows.
func (m *Monitor) scan(s *site, current bool, now time.Time) {
	if len(m.outcomes)+len(m.paths.doubted) > 0 && (m.subnets == nil || m.round%countsRounds == 0) {
		m.subnets = ownSubnets()
	}
	room := maxPreferences
	for i := range m.outcomes {
		o := &m.outcomes[i]
		since, held := m.heldSince[o.VIP.Addr()]
		if o.OK && !held && current || !o.OK && (!held || !o.Start.After(since)) {
			continue // its other packets may have arrived at another director
		}
		client := o.Client.Addr()
		if s.hosts[client] || m.o.Refuses(client, o.VIP) {
			continue
		}
		if o.OK && o.Stage == handshake.Reply {
			m.o.Replied(client)
		}
		if m.ledger.add(o, m.subnets.contains(client), now) && room > 0 {
			m.watcher.Prefer(client)
			room--
		}
	}
}

// scanTransfers records the progress of established connections to the VIPs that are in doubt. After an error, the doubt remains.
func (m *Monitor) scanTransfers(s *site, now time.Time) {
	vips := slices.DeleteFunc(s.heldVIPs(), func(a netip.Addr) bool { return !m.paths.doubted[a] })
	_ = m.transfers.Scan(vips, func(client, vip netip.Addr) {
		if s.hosts[client] {
			return
		}
		local := m.subnets.contains(client)
		m.ledger.markServed(vip, local, now)
		if !local {
			m.ledger.acknowledged[vip] = now
		}
	})
}

func (m *Monitor) preferKnown() {
	for _, e := range m.ledger.endpoints {
		for v := range e.known {
			if m.watcher != nil {
				m.watcher.Prefer(netip.Addr(v))
			}
		}
	}
}

// lookUp finds the real servers of new outcomes, as often as the size of the kernel's table allows.
func (m *Monitor) lookUp(now time.Time) {
	if !m.serverReads.due(true, now) {
		return
	}
	flows, failed := m.ledger.unplaced()
	if len(flows) == 0 || !m.serverReads.due(failed || m.paths.needsServers, now) {
		return
	}
	halfOpen := make(map[flow]bool)
	listed, complete := findServers(flows, halfOpen)
	m.ledger.place(flows, halfOpen, complete)
	m.serverReads = lastRead{now, listed}
}

// limitations returns a notice for each kind of evidence that this host cannot collect.
func (m *Monitor) limitations() (out []problem.Problem) {
	if name := m.o.Node.Name(); m.unwatched != nil {
		out = append(out, problem.NotWatched.New(problem.Details{Text: name + " cannot watch the handshakes of clients",
			Cause: m.unwatched.Error()}))
	}
	if name := m.o.Node.Name(); m.unsent != nil {
		out = append(out, problem.NotWatched.New(problem.Details{Text: name + " cannot send echoes",
			Cause: m.unsent.Error()}))
	}
	return out
}

// report publishes the problems. Those that differ only in their evidence are sent every few rounds.
func (m *Monitor) report(problems []problem.Problem) {
	same := slices.EqualFunc(problems, m.reported, func(a, b problem.Problem) bool { return a.Text == b.Text && a.Severity == b.Severity })
	if same && (len(problems) == 0 || m.round%textRounds != 0) {
		return
	}
	m.reported = problems
	if err := gossip.Report(m.o.Node, Topic, problems...); err != nil {
		m.o.Log.Warn("failed to report the problems of clients", "error", err)
	}
}

// share publishes the counts, the used ports and the known clients.
func (m *Monitor) share(s *site, now time.Time) {
	if m.round%knownRounds == 0 {
		m.ledger.forget(now)
	}
	if m.round%countsRounds == 0 || !m.o.Clustered && m.round%2 == 0 {
		m.logUnshared(countsRecord.Publish(m.o.Node, observations{Counts: m.ledger.summary(m.held), Paths: s.paths()}))
	}
	if ports := m.ledger.usedPorts(); !maps.EqualFunc(ports, m.ports, slices.Equal) && (len(m.ports) == 0 || m.round%textRounds == 0) {
		m.logUnshared(portsRecord.Publish(m.o.Node, ports))
		m.ports = ports
	}
	if !m.o.Clustered || m.round%2 != 0 || m.exported >= minKnown && m.round%countsRounds != 0 {
		return
	}
	if list, n := m.ledger.export(m.held); n > m.exported || m.round%knownRounds == 0 {
		m.logUnshared(knownRecord.Publish(m.o.Node, list))
		m.exported = n
	}
}

// adoptClients learns the clients that other directors have served.
func (m *Monitor) adoptClients(now time.Time) {
	if len(m.ledger.index.spec.VIPs) == 0 {
		return // the specification may be yet to arrive
	}
	for _, r := range knownRecord.Raw(m.o.Node) {
		again := r.State == cluster.Alive && m.round%knownRounds == 0 // the record of a site with the same clients never changes
		if r.Node == m.o.Node.Name() || m.adopted[r.Node] == r.Version && !again {
			continue
		}
		list, _ := knownRecord.Decode(m.o.Node, &r) // empty if it is invalid
		m.adopted[r.Node] = r.Version
		for _, x := range list {
			for _, a := range x.Replied {
				m.o.Replied(a)
			}
		}
		for _, a := range m.ledger.adopt(list, now) {
			if m.watcher != nil {
				m.watcher.Prefer(a)
			}
		}
	}
}

func (m *Monitor) logUnshared(err error) {
	if err != nil && m.round%knownRounds == 0 {
		m.o.Log.Warn("failed to share what this director has observed", "error", err)
	}
}
