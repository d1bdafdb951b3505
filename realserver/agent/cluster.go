package agent

import (
	"context"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/doctor/examiner"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/keyshare"
	"github.com/drover-lb/drover/cluster/gossip/stream"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/realserver"
	"github.com/drover-lb/drover/realserver/keyfile"
	"github.com/drover-lb/drover/realserver/listening"
	"github.com/drover-lb/drover/realserver/splice"
)

// member is a real server as a member of its cluster: it votes, receives the VIPs of its pool, and reports their state.
type member struct {
	streams    stream.Server // of connections, to directors
	unreported atomic.Int64  // see [gossip.Agent.Fit]

	encoder heartbeatEncoder

	dataDir string // "" for none
	log     *slog.Logger
	node    *cluster.Node
	keeper  *lease.Keeper // nil if it does not vote
	// directorNames are the directors that may request the connections of this host.
	directorNames []string
	// discovered are the directors that the cluster has announced, if the file has no voters.
	discovered   atomic.Pointer[[]clusterconf.Voter]
	voteExpected bool          // used only by the goroutine of follow
	changed      chan struct{} // capacity 1
	// drainStart is when this host requested a drain; nil before that.
	drainStart    atomic.Pointer[time.Time]
	down          atomic.Pointer[map[string]string] // services that are down here; nil before the first check
	closed        atomic.Pointer[map[string]string] // the same for services without checks
	restarts      atomic.Bool                       // the drain precedes a restart
	heartbeats    atomic.Bool                       // services are being checked, which includes sending heartbeats
	load          atomic.Pointer[int64]             // in thousandths; nil if unknown
	secondAddress atomic.Pointer[netip.Addr]        // see second
	config        atomic.Pointer[agentconf.Config]  // for previews
	// loadWatch and serviceWatch signal that the load to measure, or the services to check, may have changed; capacity 1.
	loadWatch, serviceWatch chan struct{}
	tickets                 *keyshare.Member
	ticketConfig            *agentconf.TicketsConfig // of the web server that receives keys; used only by the goroutine of follow
	unread                  string                   // see keyfile.New
	splice                  *splice.Agent
	memory                  *vipMemory    // nil without a pool or a data directory
	tunnelSources           tunnelSources // used only by the goroutine of follow
	former                  *formerNeeds  // likewise
}

const (
	// confirmTimeout limits the wait for the directors to stop sending new connections.
	confirmTimeout = 3 * time.Second
	// countInterval is how often the connections are counted: the kernel does not report their end.
	countInterval = 100 * time.Millisecond
	// recordsDelay is how long records of directors are collected before they are processed. Most of them arrive during a failover,
	// when a host that is both director and real server has more urgent work.
	recordsDelay = 50 * time.Millisecond
)

// drain makes the directors stop sending new connections, and waits until the existing ones have
// ended, at most for the configured time.
func (m *member) drain(ctx context.Context, c *agentconf.Config, vips []netip.Addr) {
	if c.Pool == "" || c.Drain == 0 {
		return
	}
	records, stop := m.node.WatchRecords(gossip.DirectorRecord.Key())
	defer stop()
	now := time.Now()
	m.drainStart.Store(&now)
	wakeup.Signal(m.changed)
	m.log.Info("draining", "pool", strings.Join(c.AllPools(), ","), "most", c.Drain)
	ctx, cancelAll := context.WithTimeout(ctx, c.Drain)
	defer cancelAll()
	confirmation, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	for !m.drained() {
		select {
		case <-records:
			continue
		case <-confirmation.Done():
			m.log.Warn("not all directors have confirmed the drain; stopping anyway")
		}
		break
	}
	m.awaitConnections(ctx, vips)
}

// awaitConnections returns when no connection to the VIPs is left, or ctx ends. If they cannot be counted, it assumes that there are some.
func (m *member) awaitConnections(ctx context.Context, vips []netip.Addr) {
	for {
		began := time.Now()
		left, example := 0, listening.Connection{}
		err := m.eachConnection(vips, func(c listening.Connection) {
			if c.Live() {
				left, example = left+1, c
			}
		})
		if left == 0 && err == nil {
			m.log.Info("drained")
			return
		}
		select {
		case <-time.After(max(countInterval, 5*time.Since(began))): // large tables take a while to list
			continue
		case <-ctx.Done():
		}
		if err != nil {
			m.log.Warn("the drain timed out, because the connections could not be counted", "error", err)
		} else {
			m.log.Warn("the drain timed out with connections left", "connections", left, "such_as", example.String())
		}
		return
	}
}

// drained reports whether every live director has confirmed that this host gets no new connections.
func (m *member) drained() bool {
	for r, d := range gossip.DirectorRecord.All(m.node) {
		if r.State == cluster.Alive && !slices.Contains(d.Drained, m.node.Name()) {
			return false
		}
	}
	return true
}

func newMember(o *clusterconf.Options, cfg *agentconf.Config, dataDir string, log *slog.Logger) (*member, error) {
	if err := o.DetectAddress(); err != nil {
		return nil, err
	}
	if !cfg.Address.IsValid() {
		cfg.Address = o.Address.Addr()
	}
	role := cluster.RealServer
	if !cfg.Learn && len(cfg.VIPs) == 0 {
		role = cluster.Witness
	}
	m := &member{log: log, dataDir: dataDir, directorNames: o.Directors(), changed: make(chan struct{}, 1),
		loadWatch: make(chan struct{}, 1), serviceWatch: make(chan struct{}, 1)}
	var err error
	if m.node, err = gossip.NewNode(o, role, log, prometheus.NewRegistry()); err != nil {
		return nil, err
	}
	m.node.HandleRequest(gossip.KindRecall, m.serveRecall)
	m.config.Store(cfg)
	gossip.PreviewCall.Serve(m.node, m.servePreview)
	examiner.Serve(m.node, m.isDirector)
	m.tickets = keyshare.NewMember(m.node, m.directorNames, lease.Now, log)
	if gossip.IsVoter(o, dataDir) {
		m.keeper, err = gossip.NewKeeper(o, m.node, false, 0, dataDir, log, lease.Options{})
	}
	return m, err
}

// run runs the member until ctx ends.
func (m *member) run(ctx context.Context, a *realserver.Agent, cfg func() *agentconf.Config) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return m.node.Run(ctx) })
	if m.keeper != nil {
		group.Go(func() error { return m.keeper.Run(ctx, lease.Unobserved{}) })
		group.Go(func() error {
			gossip.AnnounceGateways(ctx, m.node, cfg().Cluster, m.log, hostaddr.OnlyGateway)
			return nil
		})
	}
	if m.memory != nil {
		group.Go(func() error {
			m.memory.run(ctx, cfg)
			return nil
		})
	}
	group.Go(func() error {
		m.watchServices(ctx, cfg)
		return nil
	})
	group.Go(func() error {
		m.watchPorts(ctx, cfg)
		return nil
	})
	group.Go(func() error {
		m.watchHost(ctx, a, cfg)
		return nil
	})
	group.Go(func() error {
		m.watchLoad(ctx, cfg)
		return nil
	})
	group.Go(func() error {
		m.sendEchoes(ctx, a.Status)
		return nil
	})
	group.Go(func() error {
		m.splice.Run(ctx, func() splice.Host {
			t := a.Status().Tunnels
			return splice.Host{VIPs: a.VIPs(), Tunnels: t != nil && len(t.List) > 0}
		})
		return nil
	})
	group.Go(func() error {
		m.tickets.Run(ctx)
		return nil
	})
	group.Go(func() error {
		m.follow(ctx, a, cfg)
		return nil
	})
	return group.Wait()
}

// adoptVIPs keeps the VIPs that a member of a pool had before its restart or reboot, and announces them from the first moment
// in the cluster: directors would end the connections to a member without them. It must be called before run.
func (m *member) adoptVIPs(ctx context.Context, a *realserver.Agent, c *agentconf.Config) error {
	if !c.Learn {
		return nil
	}
	var saved savedVIPs
	if m.dataDir != "" {
		m.memory = newVIPMemory(m.dataDir, c.Cluster.Name, m.log)
		saved = m.memory.load(c)
	}
	if err := a.Resume(ctx, saved.VIPs, saved.Director); err != nil {
		return err
	}
	if len(a.VIPs()) > 0 {
		m.findSecondAddress(c, a.VIPs())
		m.publish(c, a.Status())
	}
	return nil
}

func (m *member) logLocalDirector(before, now string) {
	if now != "" {
		m.log.Info("this host is a director, too", "director", now)
	} else {
		m.log.Info("this host is no longer a director", "director", before)
	}
}

// follow receives the VIPs of the pool from the directors, and reports their state on this host.
func (m *member) follow(ctx context.Context, a *realserver.Agent, cfg func() *agentconf.Config) {
	records, stop := m.node.WatchRecords(gossip.DirectorRecord.Key(), gossip.ListedRecord.Key())
	defer stop()
	learned := a.VIPs() // the adopted ones
	m.former = newFormerNeeds(learned, m.eachConnection)
	localDirector := "" // the director on this host
	before := cfg()
	var last agentconf.Config // as passed to the agent
	for {
		c := cfg()
		m.config.Store(c)
		m.discoverDirectors(c.Cluster)
		if d := m.director(gossip.HardwareAddresses()); d != localDirector {
			m.logLocalDirector(localDirector, d)
			localDirector = d
			a.SetDirector(d != "")
		}
		vips, tunnels, ok := m.neededVIPs(c)
		if ok {
			a.SetDirector(localDirector != "") // until now, this may have been derived from the state of the host
			m.memory.set(vips, localDirector != "")
		}
		if c.Tunnels == nil && ok {
			m.findSecondAddress(c, vips)
			next := *c
			next.Tunnels, next.PendingTunnels = m.tunnels(c, tunnels)
			if c.Learn {
				next.VIPs = vips
			}
			if c.Learn && !slices.Equal(vips, learned) {
				m.log.Info("updated the VIPs of the pool", "pool", strings.Join(c.AllPools(), ","), "vips", vips)
			}
			sameTunnels := reflect.DeepEqual(next.Tunnels, last.Tunnels) && slices.Equal(next.PendingTunnels, last.PendingTunnels)
			if !slices.Equal(next.VIPs, learned) || c != before || !sameTunnels {
				learned, before, last = next.VIPs, c, next
				a.Set(&next)
			}
		}
		m.publish(c, a.Status())
		m.serveTickets(c)
		wakeup.Signal(m.loadWatch)
		wakeup.Signal(m.serviceWatch)
		select {
		case <-ctx.Done():
			return
		case <-m.changed:
		case <-m.former.recount():
		case <-records:
			select {
			case <-ctx.Done():
				return
			case <-m.changed:
			case <-time.After(recordsDelay):
			}
		}
	}
}

// serveTickets passes session ticket keys to the web server in the configuration.
func (m *member) serveTickets(c *agentconf.Config) {
	if reflect.DeepEqual(c.Tickets, m.ticketConfig) {
		return
	}
	m.ticketConfig = c.Tickets
	if c.Tickets == nil {
		m.tickets.Set(c.Pool, nil)
		return
	}
	m.tickets.Set(c.Pool, webServer{keyfile.New(c.Tickets, m.unread)})
}

// director returns the name of the director on this host: the one that announces one of its hardware addresses. One that
// has failed may briefly still have its VIPs.
func (m *member) director(macs []string) string {
	for r, d := range gossip.DirectorRecord.All(m.node) {
		if r.State == cluster.Left {
			continue
		}
		if slices.ContainsFunc(d.MACs, func(mac string) bool { return slices.Contains(macs, mac) }) {
			return r.Node
		}
	}
	return ""
}

// poolVIPs returns the sorted VIPs of pools. It includes the VIPs of all directors, so that a VIP is added before traffic arrives and
// removed after it has ended. ok is false until a director is known: then nothing may change.
func (m *member) poolVIPs(pools ...string) (vips []netip.Addr, ok bool) {
	for r, d := range gossip.DirectorRecord.All(m.node) {
		if r.State == cluster.Left || d.Spec.Hash == "" {
			continue
		}
		ok = true
		for _, pool := range pools {
			vips = append(vips, d.Pools[pool]...)
		}
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	vips = slices.Compact(vips)
	return vips[:min(len(vips), agentconf.MaxVIPs)], ok
}

// publish announces the state of the VIPs on this host.
func (m *member) publish(c *agentconf.Config, st realserver.Status) {
	record, unreported := agentRecord(m, c, st).Fit()
	if before := m.unreported.Swap(int64(unreported)); unreported > 0 && before == 0 {
		m.log.Error("too many VIPs to report to the directors; this host does not join the pools of the last ones", "vips", len(st.VIPs),
			"limit", len(st.VIPs)-unreported)
	}
	if err := gossip.Record[any](gossip.AgentRecord).Publish(m.node, record); err != nil {
		m.log.Warn("failed to report to the directors", "error", err)
	}
	m.reportSettings(st.Settings)
}
