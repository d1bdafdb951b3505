package apiserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/drains"
	"github.com/drover-lb/drover/cmd/internal/routes"
	"github.com/drover-lb/drover/cmd/internal/verdict"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/observe/clientwatch"
	"github.com/drover-lb/drover/ipvs"
)

// Kernel is the kernel interface that a [Server] needs.
type Kernel interface {
	Services(ctx context.Context) ([]ipvs.ServiceEntry, error)
	Apply(ctx context.Context, commands []ipvs.Command) []error
	Timeouts(ctx context.Context) (ipvs.Timeouts, error)
	SetTimeouts(ctx context.Context, t ipvs.Timeouts) error
}

// publicTable is the kernel table without the private services that this director uses for health checks.
type publicTable struct {
	Kernel
	mark uint32 // the first firewall mark of the private services
}

// Services returns the services that are shown to users.
func (s publicTable) Services(ctx context.Context) ([]ipvs.ServiceEntry, error) {
	list, err := s.Kernel.Services(ctx)
	return slices.DeleteFunc(list, func(e ipvs.ServiceEntry) bool { return plan.Private(e.Key, s.mark) }), err
}

// balancingTable is the kernel table with the weights that this director uses when it is active; see [controller.Controller.AsBalancing].
type balancingTable struct {
	Kernel
	controller *controller.Controller
}

// Services returns the services with these weights.
func (s balancingTable) Services(ctx context.Context) ([]ipvs.ServiceEntry, error) {
	list, err := s.Kernel.Services(ctx)
	return s.controller.AsBalancing(list), err
}

// Routing returns how this director advertises the anycast VIPs; nil without them.
func (s *Server) Routing(ctx context.Context) *api.Routing {
	return s.director.Routing(ctx)
}

// NotReplicatedError is the response to a change of a specification that is defined in a file.
func NotReplicatedError(path string) error {
	return admin.Refuse(http.StatusUnprocessableEntity, "VIPs and services are defined in this director's own file: edit %s, which is "+
		"reloaded when it changes (directors of a cluster replicate VIPs and services only if their files have neither)", path)
}

// Document returns the specification in force.
func (s *Server) Document() *api.Document {
	current := s.director.Specification
	if current.Replicated() {
		out := &api.Document{Replicated: true}
		if head, ok := current.Log().Head(); ok {
			out.Content, out.Version = string(head.Content), head.Change.String()
		}
		return out
	}
	written := &current.Written().Spec
	return &api.Document{Content: string(written.Format()), Path: s.path, Replicated: current.Editable(), Version: s.named(current.Source()).Version}
}

// ownFile returns this director's own settings.
func (s *Server) ownFile() *spec.File { return s.director.Specification.Own() }

// Services returns the state of the services, and of the distributors' pools, with the counters of all directors.
func (s *Server) Services(ctx context.Context) (*api.Services, error) {
	return collectServices(s.StreamServices(ctx, api.ServiceQuery{}))
}

// StreamServices is like [Server.Services], but passes the services to a function one at a time, with a fraction of the memory.
// The caller selects the services for q.
func (s *Server) StreamServices(ctx context.Context, q api.ServiceQuery) (head *api.Services, each func(func(*api.Service)), err error) {
	list, peers := s.listOnce(ctx), allPeers
	if q.ActiveOnly {
		peers = activePeers
	}
	head, each, err = s.streamServices(ctx, list, peers)
	if err == nil && q.Brief {
		head.Verdict = s.verdictOf(ctx, list)
	}
	d := &s.director.Specification.Written().Spec.Distribution
	if err != nil || len(d.PoolConfigs()) == 0 {
		return head, each, err
	}
	cluster, err := s.clusterState(ctx)
	if err != nil {
		return nil, nil, err
	}
	head.Pools = drains.Pools(d.PoolConfigs(), d.Drained, cluster.Members)
	for _, p := range s.reported() {
		verdict.Annotate(head.Pools, &p.Problem)
	}
	return head, each, nil
}

// services returns the state of the services. With noPeers, it has the weights and counters of this director.
func (s *Server) services(ctx context.Context, peers peerSet) (*api.Services, error) {
	return collectServices(s.streamServices(ctx, s.listOnce(ctx), peers))
}

func (s *Server) streamServices(ctx context.Context, list lister, peers peerSet) (*api.Services, func(func(*api.Service)), error) {
	v, head, err := s.newView(ctx, list, peers)
	if err != nil {
		return nil, nil, err
	}
	written := s.director.Specification.Written().Spec.Addresses()
	return head, func(f func(*api.Service)) {
		i := 0
		v.eachService(func(svc *api.Service) {
			setOwner(svc, ownerOf(&v.base.Services[i], v.base.Sources, written))
			f(svc)
			i++
		})
	}, nil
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

// statusRoute returns the route for the state of this director.
func (s *Server) statusRoute() routes.Route {
	route := routes.Status("Get the state of this director and its kernel", s.Status)
	route.Query = map[string]string{"tables": "false leaves want, have and checks empty, which have an entry for each real server."}
	route.Handler = routes.WithRequest[routes.NoBody](func(ctx context.Context, r *http.Request) (*controller.Status, error) {
		if r.FormValue("tables") == "false" {
			return awaitStatus(ctx, s.controller.StatusWithoutTables)
		}
		return s.Status(ctx)
	})
	return route
}

// lister returns the kernel's table.
type lister func() ([]ipvs.ServiceEntry, error)

// listOnce returns a lister that reads the table at its first call. For a large table, that is most of the cost of a view.
func (s *Server) listOnce(ctx context.Context) lister {
	return sync.OnceValues(func() ([]ipvs.ServiceEntry, error) { return s.kernel.Services(ctx) })
}

// newView returns the inputs of the list of services, and that list without its services.
func (s *Server) newView(ctx context.Context, list lister, peers peerSet) (*view, *api.Services, error) {
	table, unlisted := list()
	st, err := s.controller.StatusWithoutChecks(ctx)
	if err != nil {
		return nil, nil, err
	}
	if unlisted != nil && st.Reconcile.Error == "" { // otherwise the status reports the cause, and the table is assumed to be as specified
		return nil, nil, unlisted
	}
	v := &view{now: time.Now(), errors: st.Errors, problems: st.Problems, drains: drainsOf(st), health: s.health.View(),
		loads: s.health.Adapted(), paths: pathsOf(st)}
	out := &api.Services{When: v.now}
	v.node, out.Node, v.standalone = s.director.Settings.Name, s.director.Settings.Name, s.director.Settings.Standalone
	v.tables, v.localOnly, v.hasAddress = make(map[string]tableCounters), peers == noPeers, localAddresses()
	v.active, err = s.activeDirectors(ctx)
	if err != nil {
		return nil, nil, err
	}
	v.base, v.full = s.specifications()
	if peers != noPeers {
		v.tables, out.Missing = askTables[tableCounters](ctx, s, peers.of(s.director.Peers(), v), tableRequest{Op: "list"})
	}
	v.local = newServiceCursor(table, s.health.LastChecksOf)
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
	v.since, out.Version = s.stateTimes.all(), s.named(s.director.Specification.Source()).Version
	return v, out, nil
}

// localAddresses returns a function that reports whether an address is on an interface of this host. It lists them on first use.
func localAddresses() func(netip.Addr) bool {
	list := sync.OnceValues(hostaddr.Set)
	return func(a netip.Addr) bool {
		local, _ := list() // after an error, no address counts as local
		return local[a]
	}
}

// tableRequest is a request from another director that concerns the kernel table.
type tableRequest struct {
	Op       string       `json:"op"` // list, zero or timeouts
	Service  string       `json:"service,omitempty"`
	Timeouts api.Timeouts `json:"timeouts,omitzero"` // to set
}

// diff returns the differences between this director's kernel and the specification.
func (s *Server) diff(ctx context.Context) (*api.Diff, error) {
	if err := s.director.Specification.AwaitKnown(ctx); err != nil {
		return nil, err
	}
	_, full := s.specifications()
	p, err := s.planFor(ctx, full, s.ownFile().Director.Ownership)
	if err != nil {
		return nil, err
	}
	out := &api.Diff{Plan: p.String(), Summary: p.Summary(), Equal: len(p.Ops) == 0, File: s.path, Edits: s.director.Specification.FileDifferences()}
	for _, k := range p.Strangers {
		out.Strangers = append(out.Strangers, k.String())
	}
	return out, nil
}

// localTimeouts sets the timeouts other than 0 in this director's kernel, and returns the resulting ones.
func (s *Server) localTimeouts(ctx context.Context, t api.Timeouts) (*api.Timeouts, error) {
	const second = time.Second
	if t != (api.Timeouts{}) {
		s.knownTimeouts.Lock()
		defer s.knownTimeouts.Unlock()
		set := ipvs.Timeouts{TCP: time.Duration(t.TCP) * second, TCPFin: time.Duration(t.TCPFin) * second, UDP: time.Duration(t.UDP) * second}
		if err := s.kernel.SetTimeouts(ctx, set); err != nil {
			return nil, admin.Refuse(http.StatusBadRequest, "%v", err)
		}
		s.knownTimeouts.Timeouts = override(s.knownTimeouts.Timeouts, set)
	}
	got, err := s.kernel.Timeouts(ctx)
	if err != nil {
		return nil, err
	}
	return &api.Timeouts{TCP: uint32(got.TCP / second), TCPFin: uint32(got.TCPFin / second), UDP: uint32(got.UDP / second)}, nil
}

// timeouts calls localTimeouts on all reachable directors.
func (s *Server) timeouts(ctx context.Context, t api.Timeouts) ([]api.NodeTimeouts, error) {
	here, err := s.localTimeouts(ctx, t)
	if err != nil {
		return nil, err
	}
	dir, peers := s.director, s.director.Peers()
	got, failed := askTables[api.Timeouts](ctx, s, peers, tableRequest{Op: "timeouts", Timeouts: t})
	got[dir.Settings.Name] = *here
	out := []api.NodeTimeouts{{Node: dir.Settings.Name, Timeouts: *here}}
	for _, peer := range peers {
		out = append(out, api.NodeTimeouts{Node: peer, Error: failed[peer], Timeouts: got[peer]})
	}
	if t != (api.Timeouts{}) {
		s.events.Add(slog.LevelInfo, "timeouts", "timeouts of connections set: tcp %d, tcpfin %d, udp %d seconds (0: unchanged)%s",
			t.TCP, t.TCPFin, t.UDP, s.unconfirmed(slices.Collect(maps.Keys(got))))
	}
	return out, nil
}

// unconfirmed returns the end of an event that names the directors other than done, including unreachable ones; "" if there are none.
func (s *Server) unconfirmed(done []string) string {
	directors := slices.DeleteFunc(slices.Clone(s.director.Directors()), func(name string) bool { return slices.Contains(done, name) })
	if len(directors) == 0 {
		return ""
	}
	return "; not confirmed by " + strings.Join(directors, ", ")
}

// serveTable handles a [tableRequest].
func (s *Server) serveTable(ctx context.Context, from string, r tableRequest) ([]byte, error) {
	if !slices.Contains(s.director.Directors(), from) {
		return nil, fmt.Errorf("%s is not a director of this cluster", from)
	}
	switch r.Op {
	case "list":
		table, err := s.kernel.Services(ctx)
		if err != nil {
			return nil, err
		}
		st, err := s.controller.BriefStatus(ctx)
		if err != nil { // the controller is busy: return the counters without drains
			st = &controller.Status{}
		}
		return encodeCounters(table, drainsOf(st))
	case "zero":
		return []byte("{}"), s.resetLocal(ctx, r.Service)
	case "timeouts":
		t, err := s.localTimeouts(ctx, r.Timeouts)
		if err != nil {
			return nil, err
		}
		return json.Marshal(t)
	}
	return nil, fmt.Errorf("%q is not one of: list, zero, timeouts", r.Op)
}

// resetCounters resets the counters on all reachable directors.
func (s *Server) resetCounters(ctx context.Context, z api.Zero) (*api.Zeroed, error) {
	key := z.Service
	if key != "" {
		written, _ := s.specifications()
		i := slices.IndexFunc(written.Services, func(x spec.Service) bool {
			return x.Name == key || x.Key.String() == key ||
				x.Endpoint() == key
		})
		if i < 0 {
			return nil, admin.Refuse(http.StatusNotFound, "there is no service %q", key)
		}
		key = written.Services[i].Key.String()
	}
	if err := s.resetLocal(ctx, key); err != nil {
		return nil, err
	}
	dir := s.director
	done, failed := askTables[struct{}](ctx, s, dir.Peers(), tableRequest{Op: "zero", Service: key})
	out := &api.Zeroed{Done: append([]string{dir.Settings.Name}, slices.Sorted(maps.Keys(done))...), Failed: failed}
	s.events.Add(slog.LevelInfo, "zero", "counters reset: %s%s", cmp.Or(key, "all"), s.unconfirmed(out.Done))
	return out, nil
}

// resetLocal resets the counters of one service, or of all, in this director's kernel.
func (s *Server) resetLocal(ctx context.Context, key string) error {
	if key == "" {
		return errors.Join(s.kernel.Apply(ctx, []ipvs.Command{ipvs.ZeroAll()})...)
	}
	table, err := s.kernel.Services(ctx)
	if err != nil {
		return err
	}
	for i := range table {
		if table[i].Key.String() == key {
			return errors.Join(s.kernel.Apply(ctx, []ipvs.Command{ipvs.Zero(table[i].Key)})...)
		}
	}
	return fmt.Errorf("the kernel has no service %s", key)
}
