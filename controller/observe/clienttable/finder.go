package clienttable

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/ipvs"
)

const (
	readCall = gossip.Call[query, *part](gossip.KindWhoIsConnected)
	// askTimeout allows for one reading before the own one.
	askTimeout = 2*readLimit + 2*time.Second
)

// query asks for the servers of a client, or without one for the busiest clients.
type query struct {
	Client netip.Addr `json:"client,omitzero"`
}

// part is the result of one director, for the services whose clients arrive there.
type part struct {
	Sampled  bool                 `json:"sampled,omitempty"`
	Servers  []api.ClientServer   `json:"servers,omitempty"`
	Services []api.ServiceClients `json:"services,omitempty"`
}

// Options are the inputs of a [Finder].
type Options struct {
	Table *Table
	// Services lists the kernel's services, whose counts give the size of a sampled table.
	Services      func(context.Context) ([]ipvs.ServiceEntry, error)
	Specification func() *spec.Spec // with the members of pools
	// Receives returns a function that reports whether the clients of a service arrive at this director.
	Receives func() func(*spec.Service) bool
	Node     *cluster.Node
	// Directors returns the names of all directors of the cluster, and Peers those of the other live ones.
	Directors, Peers func() []string
	Synced           bool // the directors synchronise their connections
}

// Finder combines the tables of the directors that get clients.
type Finder struct{ o Options }

// New returns a Finder, and registers the request of other directors. Call it before the node runs.
func New(o Options) *Finder {
	f := &Finder{o}
	readCall.Serve(o.Node, func(ctx context.Context, from string, q query) (*part, error) {
		if !slices.Contains(o.Directors(), from) {
			return nil, fmt.Errorf("%s is not a director of this cluster", from)
		}
		return f.read(ctx, q)
	})
	return f
}

// Client returns the servers of a client, and the lists that refuse it.
func (f *Finder) Client(ctx context.Context, client netip.Addr) *api.ClientReport {
	s := f.o.Specification()
	all, reading := f.ask(ctx, query{client})
	return &api.ClientReport{Reading: reading, Address: client, Servers: mergeServers(all.Servers, f.o.Synced), Refusals: refusals(s, client),
		NeverBanned: slices.ContainsFunc(s.NeverBan, func(p netip.Prefix) bool { return p.Contains(client) })}
}

// Top returns the busiest clients of each service.
func (f *Finder) Top(ctx context.Context) *api.TopClients {
	all, reading := f.ask(ctx, query{})
	return &api.TopClients{Reading: reading, Services: mergeServices(all.Services, f.o.Synced)}
}

// ask returns the parts of all live directors, one after the other.
func (f *Finder) ask(ctx context.Context, q query) (all part, reading api.Reading) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	names := append([]string{f.o.Node.Name()}, f.o.Peers()...)
	parts, errs := make([]*part, len(names)), make([]error, len(names))
	var group sync.WaitGroup
	for i := 1; i < len(names); i++ {
		group.Go(func() { parts[i], errs[i] = readCall.Ask(ctx, f.o.Node, names[i], q) })
	}
	parts[0], errs[0] = f.read(ctx, q)
	group.Wait()
	reading.Failed = make(map[string]string)
	for i, p := range parts {
		if errs[i] != nil {
			reading.Failed[names[i]] = phrase.Cause(errs[i])
		} else if p != nil {
			all.Servers, all.Services = append(all.Servers, p.Servers...), append(all.Services, p.Services...)
			reading.Sampled = reading.Sampled || p.Sampled
		}
	}
	return all, reading
}

// read reads this director's table, unless it gets no clients.
func (f *Finder) read(ctx context.Context, q query) (*part, error) {
	s, receives := f.o.Specification(), f.o.Receives()
	own := make(map[*spec.Service]bool)
	for i := range s.Services {
		if receives(&s.Services[i]) {
			own[&s.Services[i]] = true
		}
	}
	if len(own) == 0 {
		return new(part), nil
	}
	x, counts, one, read := newIndex(s), newTally(), &trace{client: q.Client}, 0
	concerns, add := one.concerns, one.add
	if !q.Client.IsValid() {
		concerns, add = f.isClient(), counts.add
	}
	complete, err := f.o.Table.Each(ctx, func(c *ipvs.Connection) bool {
		read++
		if !concerns(c) {
			return true
		}
		if svc := x.service(c); own[svc] {
			add(svc, c)
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	scale := 1.0
	if !complete {
		services, err := f.o.Services(ctx)
		if err != nil {
			return nil, err
		}
		scale = max(float64(ipvs.CountEntries(services))/float64(read), 1)
	}
	return &part{Sampled: !complete, Servers: one.servers, Services: counts.result(scale)}, nil
}

// isClient returns a function that omits the entries of this director's own checks, which pass IPVS if they use a tunnel.
func (f *Finder) isClient() func(*ipvs.Connection) bool {
	own := f.o.Node.Address().Addr()
	return func(c *ipvs.Connection) bool { return c.Client.Addr() != own }
}
