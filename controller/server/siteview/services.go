package siteview

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/ipvs"
)

// Routing returns how this director advertises the anycast VIPs; nil without them.
func (s *Reader) Routing(ctx context.Context) *gossip.Routing {
	return s.director.Routing(ctx)
}

// Services returns the state of the services, and of the distributors' pools, with the counters of all directors.
func (s *Reader) Services(ctx context.Context) (*api.Services, error) {
	return collectServices(s.StreamServices(ctx, api.ServiceQuery{}))
}

// StreamServices is like [Reader.Services], but passes the services to a function one at a time, with a fraction of the memory.
// The caller selects the services for q.
func (s *Reader) StreamServices(ctx context.Context, q api.ServiceQuery) (head *api.Services, each func(func(*api.Service)), err error) {
	list, peers := s.listOnce(ctx), AllPeers
	if q.ActiveOnly {
		peers = ActivePeers
	}
	head, each, err = s.streamServices(ctx, list, peers)
	if err == nil && q.Brief {
		head.Verdict = s.verdictOf(ctx, list)
	}
	if err == nil {
		head.Pools, err = s.Pools(ctx)
	}
	if err != nil {
		return nil, nil, err
	}
	return head, each, nil
}

// Pools returns the state of the distributors' pools in the specification; nil if it has none.
func (s *Reader) Pools(ctx context.Context) ([]api.Service, error) {
	d := &s.director.Specification.Written().Spec.Distribution
	if len(d.PoolConfigs()) == 0 {
		return nil, nil
	}
	cluster, err := s.ClusterWithoutChecks(ctx)
	if err != nil {
		return nil, err
	}
	pools := drains.Pools(d.PoolConfigs(), d.Drained, cluster.Members)
	for _, p := range s.reported() {
		verdict.Annotate(pools, &p.Problem)
	}
	return pools, nil
}

// ServicesWithoutPools returns the state of the IPVS services. With [NoPeers], it has the weights and counters of this director.
func (s *Reader) ServicesWithoutPools(ctx context.Context, peers PeerSet) (*api.Services, error) {
	return collectServices(s.streamServices(ctx, s.listOnce(ctx), peers))
}

func (s *Reader) streamServices(ctx context.Context, list lister, peers PeerSet) (*api.Services, func(func(*api.Service)), error) {
	v, head, err := s.newView(ctx, list, peers)
	if err != nil {
		return nil, nil, err
	}
	return head, s.servicesWithOwners(v), nil
}

// servicesWithOwners returns a function like [view.eachService] that also applies [setOwner].
func (s *Reader) servicesWithOwners(v *view) func(func(*api.Service)) {
	if len(v.base.Sources) == 0 {
		return v.eachService
	}
	written := s.director.Specification.Written().Spec.Addresses()
	return func(f func(*api.Service)) {
		i := 0
		v.eachService(func(svc *api.Service) {
			setOwner(svc, OwnerOf(&v.base.Services[i], v.base.Sources, written))
			f(svc)
			i++
		})
	}
}

func collectServices(head *api.Services, each func(func(*api.Service)), err error) (*api.Services, error) {
	if err != nil {
		return nil, err
	}
	head.Services = collect(each)
	return head, nil
}

// collect returns copies of the services that each passes.
func collect(each func(func(*api.Service))) []api.Service {
	out := []api.Service{}
	each(func(svc *api.Service) {
		out = append(out, *svc)
		out[len(out)-1].Servers = slices.Clone(svc.Servers)
	})
	return out
}

// lister returns the kernel's table.
type lister func() ([]ipvs.ServiceEntry, error)

// listOnce returns a lister that reads the table at its first call. For a large table, that is most of the cost of a view.
func (s *Reader) listOnce(ctx context.Context) lister {
	return sync.OnceValues(func() ([]ipvs.ServiceEntry, error) { return s.director.Planner.Table(ctx) })
}

// newView returns the inputs of the list of services, and that list without its services.
func (s *Reader) newView(ctx context.Context, list lister, peers PeerSet) (*view, *api.Services, error) {
	table, unlisted := list()
	st, err := s.director.Controller.StatusWithoutChecks(ctx)
	if err != nil {
		return nil, nil, err
	}
	if unlisted != nil && st.Reconcile.Error == "" { // otherwise the status reports the cause, and the table is assumed to be as specified
		return nil, nil, unlisted
	}
	v := &view{now: time.Now(), errors: st.Errors, problems: st.Problems, drains: drainsOf(st), health: s.o.Health.View(),
		loads: s.o.Health.Adapted(), paths: pathsOf(st)}
	out := &api.Services{When: v.now}
	v.node, out.Node, v.standalone = s.director.Settings.Name, s.director.Settings.Name, s.director.Settings.Standalone
	v.tables, v.localOnly, v.hasAddress = make(map[string]tableCounters), peers == NoPeers, directorAddresses(s.director.Node)
	v.active, err = s.activeDirectors(ctx)
	if err != nil {
		return nil, nil, err
	}
	v.base, v.full = s.Specifications()
	if peers != NoPeers {
		v.tables, out.Missing = s.peerCounters(ctx, v, peers)
	}
	v.local = newServiceCursor(table, s.o.Health.LastChecksOf)
	if unlisted == nil {
		v.tables[v.node] = v.local.table
	}
	for name := range v.tables {
		out.Counted = append(out.Counted, name)
	}
	slices.Sort(out.Counted)
	v.agents, v.routing, v.synced = s.agents(), s.routing(), s.director.Settings.Sync.Enabled
	v.clients = clientwatch.Read(s.director.Node)
	v.lacking = s.director.Members.Lacking(v.base)
	v.since, out.Version = s.stateTimes.all(), s.Named(s.director.Specification.Source()).Version
	return v, out, nil
}

// directorAddresses returns a function that reports whether the address of a service without a VIP is on an interface of this host or of
// a live director. It lists the addresses on first use.
func directorAddresses(node *cluster.Node) func(netip.Addr) bool {
	list := sync.OnceValue(func() map[netip.Addr]bool {
		present, _ := hostaddr.Set() // after an error, no address counts as local
		for _, d := range gossip.DirectorRecord.Alive(node) {
			for _, a := range d.UnmanagedVIPs {
				present[a] = true
			}
		}
		return present
	})
	return func(a netip.Addr) bool { return list()[a] }
}

// OwnerOf returns the source of a service in force; "" if it is in the specification, which has the addresses in written.
func OwnerOf(svc *spec.Service, sources []spec.Source, written map[netip.Addr]bool) string {
	if i := slices.IndexFunc(sources, func(x spec.Source) bool { return x.Contains(svc.Addr) }); i >= 0 && !written[svc.VIP()] {
		return sources[i].Name
	}
	return ""
}

// setOwner records the source of a service, if any, and replaces the advice to edit it with commands.
func setOwner(s *api.Service, source string) {
	if source == "" {
		return
	}
	s.Source = source
	advise := func(reasons []api.Reason) {
		for i := range reasons {
			if reasons[i].Source == "specification" {
				reasons[i].Change = "use the program that writes source " + source
			}
		}
	}
	for i := range s.Servers {
		advise(s.Servers[i].Reasons)
	}
	if len(s.Servers) == 0 {
		advise(s.Reasons)
	}
}

// Counters returns the counters of this director's table as JSON, for another director. See [TableRequest] for onlyTraffic.
func (s *Reader) Counters(ctx context.Context, onlyTraffic bool) ([]byte, error) {
	table, err := s.director.Planner.Table(ctx)
	if err != nil {
		return nil, err
	}
	if onlyTraffic {
		unused := func(d ipvs.DestinationEntry) bool { return trafficOf(&d.Stats) == api.Traffic{} }
		for i := range table {
			table[i].Destinations = slices.DeleteFunc(table[i].Destinations, unused)
		}
	}
	st, err := s.director.Controller.BriefStatus(ctx)
	if err != nil { // the controller is busy: return the counters without drains
		st = &controller.Status{}
	}
	return encodeCounters(table, drainsOf(st))
}
