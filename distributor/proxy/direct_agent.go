package proxy

import (
	"bytes"
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// agentRetry is how often a connection to the agent is attempted, and what its socket has not accepted is sent again.
	agentRetry = 250 * time.Millisecond
	// agentPatience is how long the agent may take to acknowledge a release, before connections are no longer offered to it.
	agentPatience = 100 * time.Millisecond
	// maxBacklog limits the messages that wait for the agent.
	maxBacklog = 1 << 18
	// packetsPerTurn limits the agent's packets in one turn of an event loop. A turn can make about as many offers.
	packetsPerTurn = 512
)

// agentLink is the session with the agent of this host, for pools with return: direct. All event loops share it.
type agentLink struct {
	changed chan struct{} // the site has changed, or the proxy is stopping; capacity 1
	counts  sync.Map      // *directCounts by the name of the pool

	mu      sync.Mutex         // guards everything below
	conn    *directreturn.Conn // nil without a session
	owners  map[uint64]*worker // of offered and spliced connections
	backlog []directreturn.Message
	waiting time.Duration // since when the agent owes a message; 0: it does not
}

// directCounts has the counters of a pool.
type directCounts struct {
	open    atomic.Int64
	spliced atomic.Uint64
	relayed [directreturn.Reasons]atomic.Uint64

	losingUntil atomic.Int64 // a minute after a connection was last relayed because of lost replies, by clock
}

func newAgentLink() *agentLink {
	return &agentLink{changed: make(chan struct{}, 1), owners: map[uint64]*worker{}}
}

func (l *agentLink) countsOf(pool string) *directCounts {
	c, ok := l.counts.Load(pool)
	if !ok {
		c, _ = l.counts.LoadOrStore(pool, new(directCounts))
	}
	return c.(*directCounts)
}

func (l *agentLink) responds() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn != nil && (l.waiting == 0 || clock()-l.waiting < agentPatience)
}

// inUse reports whether connections depend on the agent. They may outlive the key of their pool.
func (l *agentLink) inUse() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.owners)+len(l.backlog) > 0
}

func (l *agentLink) offer(f *directFlow, m directreturn.Message, downstream, upstream int) directreturn.Reason {
	l.mu.Lock()
	conn := l.conn
	l.owners[m.ID] = f.w
	l.mu.Unlock()
	why := directreturn.NoAgent
	if conn != nil {
		if conn.Offer(m, downstream, upstream) {
			return directreturn.None
		}
		why = directreturn.Full
	}
	l.forget(m.ID, false)
	return why
}

// forget ignores further messages about a connection. With release, the agent is asked to release it, even if it is restarting.
func (l *agentLink) forget(id uint64, release bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.owners, id)
	if !release || len(l.backlog) >= maxBacklog {
		return
	}
	if l.waiting == 0 {
		l.waiting = clock()
	}
	l.backlog = append(l.backlog, directreturn.Message{Kind: directreturn.Release, ID: id})
	l.flush()
}

// flush sends the backlog, as far as possible. The caller holds mu.
func (l *agentLink) flush() {
	if l.conn != nil && len(l.backlog) > 0 {
		l.backlog = l.backlog[l.conn.Send(l.backlog...):]
	}
}

// use starts a session, and asks about all open connections. nil ends it.
func (l *agentLink) use(conn *directreturn.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn, l.waiting = conn, 0
	l.backlog = slices.DeleteFunc(l.backlog, func(m directreturn.Message) bool { return m.Kind == directreturn.Query })
	if conn != nil {
		for id := range l.owners {
			l.backlog = append(l.backlog, directreturn.Message{Kind: directreturn.Query, ID: id})
		}
		l.flush()
	}
}

// listen makes the first event loop read a session, which saves two thread wake-ups for each offer. It calls lost if the session fails.
func (l *agentLink) listen(conn *directreturn.Conn, workers []*worker, lost func()) {
	read := func() {
		for range packetsPerTurn {
			list, err := conn.TryReceive()
			if err != nil {
				conn.Close() // otherwise it stays readable
				lost()
			}
			if len(list) == 0 {
				return
			}
			l.dispatch(list, workers)
		}
	}
	w := workers[0]
	w.Do(func() { // fails only if the proxy is stopping, which ends the session
		if conn.Watch(func(fd int) error { return w.Watch(fd, read) }) != nil {
			lost()
		}
	})
}

// dispatch passes the messages of a packet to the event loops. It runs on the first one.
func (l *agentLink) dispatch(list []directreturn.Message, workers []*worker) {
	batches := make([][]directreturn.Message, len(workers))
	l.mu.Lock()
	l.waiting = 0
	for _, m := range list {
		w := l.owners[m.ID]
		if m.Kind == directreturn.Adopt {
			if w != nil || slices.ContainsFunc(l.backlog, func(x directreturn.Message) bool { return x.ID == m.ID }) {
				continue
			}
			w, m.Data = workers[m.ID>>1%uint64(len(workers))], bytes.Clone(m.Data)
			l.owners[m.ID] = w
		}
		if w != nil {
			batches[w.ID] = append(batches[w.ID], m)
		}
	}
	l.mu.Unlock()
	for _, w := range workers[1:] {
		if batch := batches[w.ID]; len(batch) > 0 {
			w.Do(func() { w.receiveFromAgent(batch) })
		}
	}
	workers[0].receiveFromAgent(batches[0])
}

func (w *worker) receiveFromAgent(list []directreturn.Message) {
	for i := range list {
		if m := &list[i]; m.Kind == directreturn.Adopt {
			w.adopt(m.ID, new(decodeNote(m.Data)))
		} else if f := w.directFlows[m.ID]; f != nil {
			f.receive(m)
		}
	}
}

// directServers returns the addresses of the servers in pools with direct return, and whether the proxy is stopping.
func (p *Proxy) directServers() (servers []netip.Addr, stopping bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.site.file.Pools {
		pool := &p.site.file.Pools[i]
		for j := 0; pool.DirectReturn && j < len(pool.Servers); j++ {
			if a := pool.Servers[j].Address; a.IsValid() {
				servers = append(servers, a.Addr())
			}
		}
	}
	slices.SortFunc(servers, netip.Addr.Compare)
	servers = slices.Compact(servers)
	return servers[:min(len(servers), directreturn.MaxServers)], p.stopping
}

// UseAgent connects to the agent's socket for direct return as soon as a pool needs it, until ctx ends or the proxy stops. name identifies
// the distributor on its host: it adopts the connections that earlier processes with that name have left.
func (p *Proxy) UseAgent(ctx context.Context, socket, name string) {
	for {
		servers, stopping := p.directServers()
		if stopping {
			return
		}
		var retry <-chan time.Time
		if len(servers) > 0 || p.agent.inUse() {
			if conn, err := directreturn.Dial(socket); err == nil { // otherwise the status shows connections without an agent
				p.runAgentSession(ctx, conn, name)
			}
			retry = time.After(agentRetry)
		}
		select {
		case <-ctx.Done():
			return
		case <-p.agent.changed:
		case <-retry:
		}
	}
}

func (p *Proxy) runAgentSession(ctx context.Context, conn *directreturn.Conn, name string) {
	l := p.agent
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer conn.Close()
	defer l.use(nil)
	l.listen(conn, p.workers, cancel)
	tick := time.NewTicker(agentRetry)
	defer tick.Stop()
	for first, due := true, true; ; {
		if due {
			servers, stopping := p.directServers()
			hello, err := json.Marshal(directreturn.Distributor{Name: name, Servers: servers})
			if stopping || err != nil {
				return
			}
			due = conn.Send(directreturn.Message{Kind: directreturn.Hello, Data: hello}) == 0
		}
		if first && !due {
			first = false
			l.use(conn)
		}
		select {
		case <-ctx.Done():
			return
		case <-l.changed:
			due = true
		case <-tick.C:
			l.mu.Lock()
			l.flush()
			l.mu.Unlock()
		}
	}
}

func (l *agentLink) notify() { wakeup.Signal(l.changed) }

// DirectReturn counts the connections of a pool with return: direct.
type DirectReturn struct {
	Pool    string
	Open    int64             // connections whose replies return directly
	Direct  uint64            // that this process has spliced
	Relayed map[string]uint64 // that it has relayed instead, by reason

	RepliesLost bool // that was a reason within the last minute
}

// DirectReturns returns the counters of the pools with return: direct.
func (p *Proxy) DirectReturns() (out []DirectReturn) {
	pools := p.current().file.Pools
	for i := range pools {
		if !pools[i].DirectReturn {
			continue
		}
		c := p.agent.countsOf(pools[i].Name)
		x := DirectReturn{Pool: pools[i].Name, Open: c.open.Load(), Direct: c.spliced.Load(), Relayed: map[string]uint64{}}
		x.RepliesLost = int64(clock()) < c.losingUntil.Load()
		for why := range directreturn.Reasons {
			if n := c.relayed[why].Load(); n > 0 {
				x.Relayed[why.String()] = n
			}
		}
		out = append(out, x)
	}
	return out
}
