package incident

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/wakeup"
)

// deliveryInterval is how often the queues are compared with the incidents while a message is undelivered.
const deliveryInterval = time.Second

// Options are the inputs of a [Pager].
type Options struct {
	Node    *cluster.Node
	Foreign func() []string // directors of other clusters
	Sinks   Sinks
	DataDir string // "" for none
	Log     *slog.Logger
}

// Pager keeps the incidents of a site together with the other directors, and sends their messages. It is safe for concurrent use.
type Pager struct {
	o       Options
	store   *store
	changed chan struct{} // capacity 1

	mu   sync.Mutex // guards desk
	desk *desk
}

// New returns a pager with the stored incidents.
func New(o Options) *Pager {
	p := &Pager{o: o, store: newStore(o.DataDir, o.Log), changed: make(chan struct{}, 1)}
	p.desk = newDesk(o.Node.Name(), markingSinks{o.Sinks, p})
	p.desk.restore(p.store.load(), time.Now())
	return p
}

// Run replicates, stores and delivers the incidents until ctx ends.
func (p *Pager) Run(ctx context.Context) {
	var storing sync.WaitGroup
	defer storing.Wait()
	storing.Go(func() { p.store.run(ctx, p.stored) })
	received, stop := p.o.Node.WatchRecords(gossip.IncidentsRecord.Key())
	defer stop()
	for {
		var retry <-chan time.Time
		if p.exchange() {
			retry = time.After(deliveryInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-received:
		case <-p.changed:
		case <-retry:
		}
	}
}

// exchange merges the records of the others, queues messages, and publishes the result. It reports whether messages are undelivered.
func (p *Pager) exchange() (busy bool) {
	peers, now := p.peers(), time.Now()
	p.mu.Lock()
	p.desk.receive(peers, now)
	busy = p.desk.deliver(now)
	record, stored := p.desk.record(), p.desk.stored()
	p.mu.Unlock()
	p.store.update(&stored)
	if err := gossip.IncidentsRecord.Publish(p.o.Node, record.Fit()); err != nil {
		p.o.Log.Warn("failed to share the incidents with the other directors", "error", err)
	}
	return busy
}

func (p *Pager) peers() map[string]peer {
	out, foreign := make(map[string]peer), p.o.Foreign()
	for r, x := range gossip.IncidentsRecord.All(p.o.Node) {
		if r.Node != p.o.Node.Name() && !slices.Contains(foreign, r.Node) {
			out[r.Node] = peer{Incidents: *x, alive: r.State == cluster.Alive}
		}
	}
	return out
}

func (p *Pager) stored() gossip.Incidents {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.desk.stored()
}

// update changes the desk, and makes Run pass the result on.
func (p *Pager) update(change func(d *desk)) {
	p.mu.Lock()
	change(p.desk)
	p.mu.Unlock()
	wakeup.Signal(p.changed)
}

// Evaluate processes an evaluation of the site. It reports whether the next one may cause a message.
func (p *Pager) Evaluate(s *Site) (pending bool) {
	peers := p.peers()
	p.update(func(d *desk) {
		d.receive(peers, s.Time)
		d.evaluate(s)
		pending = d.tracker.pending
	})
	return pending
}

// Stall leaves the decisions to another director until the next call of [Pager.Evaluate].
func (p *Pager) Stall() { p.update((*desk).stall) }

// DeleteServer ends the incidents about a member of a pool that is gone. It returns its services and pools, and whether there are any
// such incidents.
func (p *Pager) DeleteServer(name string, dryRun bool) (pools []string, found bool) {
	p.update(func(d *desk) {
		for _, w := range d.ledger.deleteServer(name, dryRun, time.Now()) {
			found = true
			if w.Server != "" {
				pools = union(pools, []string{cmp.Or(w.Service, w.Pool)})
			}
		}
	})
	return pools, found
}

// Open returns the open incidents, outages first.
func (p *Pager) Open() (out []api.Incident) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, in := range p.desk.ledger.open() {
		out = append(out, api.Incident{Key: in.Key, Severity: in.Severity, Since: in.Opened, Title: in.Title, Awaits: awaitedBy(in),
			Delivered: union(in.Delivered, in.Audience)})
	}
	return out
}
