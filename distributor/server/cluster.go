package server

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec/speckeys"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/keyshare"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/health/risefall"
)

const (
	// collectInterval is how long announcements are collected before they are applied: changes of real servers often come in groups.
	collectInterval = 50 * time.Millisecond
	// maxStartDelay limits how long a starting distributor waits for its configuration, and for members of empty pools.
	maxStartDelay = 5 * time.Second
	// fetchTimeout is the time limit of a request to a director.
	fetchTimeout = 3 * time.Second
)

// member connects a distributor to its cluster. It learns the members of the pools and their health.
type member struct {
	node      *cluster.Node
	settings  *clusterconf.Options // at the start
	tickets   *keyshare.Member
	issued    *sharedCertificates
	known     []distconf.Member   // used only by the goroutine that calls learn
	announced gossip.Distributing // used only by the goroutine that calls announce

	// inherited are the members that the previous process knew. They stay until the cluster has had time to report them again.
	inherited []distconf.Member
	contact   time.Time // when a record of another node was first seen
}

func newMember(o *clusterconf.Options, log *slog.Logger) (*member, error) {
	node, err := cluster.New(gossip.DistributorOptions(o, log, prometheus.NewRegistry()))
	if err != nil {
		return nil, err
	}
	return &member{settings: o, node: node, tickets: keyshare.NewMember(node, o.Directors(), lease.Now, log),
		issued: shareCertificates(node, log)}, nil
}

// isDirector reports whether a node is a director of the cluster in a file, or according to the gossip if the file has no voters.
func (m *member) isDirector(f *distconf.File, name string) bool {
	if f.Cluster != nil && len(f.Cluster.Voters) > 0 {
		return slices.Contains(f.Cluster.Directors(), name)
	}
	x, ok := m.node.Member(name)
	return ok && x.Role == cluster.Director
}

// watch calls changed whenever nodes have announced something that may affect the pools, until ctx ends.
func (m *member) watch(ctx context.Context, changed func()) {
	records, stop := m.node.WatchRecords(gossip.AgentRecord.Key(), healthRecord.Key(), gossip.DirectorRecord.Key())
	defer stop()
	members, stopMembers := m.node.WatchMembers()
	defer stopMembers()
	for {
		changed()
		select {
		case <-ctx.Done():
			return
		case <-records:
		case <-members:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(collectInterval):
		}
	}
}

// learn applies the announcements of the nodes, and reports whether the members of the pools have changed.
func (m *member) learn() (changed bool) {
	out, held := m.down()
	var list []distconf.Member
	for r, a := range gossip.Agents(m.node) {
		// Members of failed nodes are kept: this distributor may be the one that is cut off, and health checks detect real failures.
		if r.State == cluster.Left || !a.IsMember() {
			continue
		}
		x := distconf.Member{Name: r.Node, Address: a.Address, Weight: int(a.Weight), Out: out[a.Address], Held: held[a.Address],
			Stopping: a.Draining}
		for service := range a.Down {
			if port, ok := portOfService(service); ok {
				x.Out = append(x.Out, port)
			}
		}
		slices.Sort(x.Held)
		slices.Sort(x.Out)
		x.Out = slices.Compact(x.Out)
		for _, x.Pool = range a.AllPools() {
			list = append(list, x)
		}
	}
	list = append(list, m.unreported()...)
	slices.SortStableFunc(list, func(a, b distconf.Member) int { return cmp.Compare(a.Name, b.Name) })
	changed = !reflect.DeepEqual(list, m.known)
	m.known = list
	return changed
}

// portOfService returns the port in a key of [gossip.Agent].Down.
func portOfService(service string) (port uint16, ok bool) {
	at, err := netip.ParseAddrPort(service[strings.LastIndexByte(service, ' ')+1:])
	return at.Port(), err == nil
}

// inheritTime is how long inherited members stay after the first contact with the cluster.
const inheritTime = 30 * time.Second

// unreported returns the inherited members for which there are no records yet.
func (m *member) unreported() []distconf.Member {
	if len(m.inherited) == 0 {
		return nil
	}
	records := gossip.AgentRecord.Raw(m.node)
	if m.contact.IsZero() && len(records)+len(gossip.DirectorRecord.Raw(m.node)) > 0 {
		m.contact = time.Now()
	}
	m.inherited = slices.DeleteFunc(slices.Clone(m.inherited), func(x distconf.Member) bool {
		return !m.contact.IsZero() && time.Since(m.contact) > inheritTime ||
			slices.ContainsFunc(records, func(r cluster.Record) bool { return r.Node == x.Name })
	})
	return m.inherited
}

const healthRecord gossip.Record[healthcheck.Shared] = gossip.HealthKey

// downServer is a real server that the health checks of an active director have marked down.
type downServer struct {
	healthcheck.SharedServer
	at       netip.AddrPort
	director string
}

// downServers iterates over the real servers that are down, once for each of their services.
func (m *member) downServers(yield func(downServer) bool) {
	directors := maps.Collect(gossip.DirectorRecord.Alive(m.node))
	for name, s := range healthRecord.Alive(m.node) {
		if len(directors[name].Active) == 0 {
			continue
		}
		for _, servers := range s.Services {
			for server, x := range servers {
				at, err := netip.ParseAddrPort(server)
				down := err == nil && x.State == risefall.Down.String() && !x.Spared
				if down && !yield(downServer{x, at, name}) {
					return
				}
			}
		}
	}
}

// down returns the ports of real servers that the health checks of an active director have marked down, and those that it holds down.
func (m *member) down() (out, held map[netip.Addr][]uint16) {
	out, held = map[netip.Addr][]uint16{}, map[netip.Addr][]uint16{}
	for x := range m.downServers {
		ports := out
		if x.Checks == risefall.Up.String() {
			ports = held
		}
		ports[x.at.Addr()] = append(ports[x.at.Addr()], x.at.Port())
	}
	return out, held
}

// fetch requests the distributors' part of the specification from a director, if one has a newer version than have.
func (m *member) fetch(ctx context.Context, have string) (*gossip.Distribution, error) {
	known, _ := replica.ParseVersion(have) // "" is older than every version
	from := ""
	for name, d := range gossip.DirectorRecord.Alive(m.node) {
		if v, err := replica.ParseVersion(d.Spec.Version); err == nil && known.Less(v) {
			known, from = v, name
		}
	}
	if from == "" {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	return gossip.DistributionCall.Ask(ctx, m.node, from, nil)
}

// announce reports the state of this distributor to the directors if it has changed.
func (m *member) announce(d gossip.Distributing) error {
	if reflect.DeepEqual(d, m.announced) {
		return nil
	}
	if m.announced.Engine == "" { // the first announcement
		if err := gossip.KeysRecord.Publish(m.node, speckeys.Announced); err != nil {
			return err
		}
	}
	m.announced = d
	return gossip.DistributorRecord.Publish(m.node, d)
}
