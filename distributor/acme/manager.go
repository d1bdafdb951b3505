package acme

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Peers are the other distributors of the cluster.
type Peers interface {
	// Serving returns the nodes that serve a certificate, including this one, sorted by name.
	Serving(id string) []string
	// Fetch merges the entries of the other nodes. It fails if a node cannot be reached.
	Fetch(ctx context.Context) error
	// Share makes the other nodes respond to a challenge, or stop responding.
	Share(ctx context.Context, c *Challenge, on bool)
	// Announce reports the state of this node, and the certificates that it serves.
	Announce(digest uint64, ids []string)
}

// Options configure a [Manager].
type Options struct {
	Self string // name of this node; "" outside of a cluster
	File string // stores the certificates and account keys
	// Use replaces the certificates in use. The keys are their identifiers. Certificates of earlier settings are included.
	Use func(map[string]*tls.Certificate)
	// Covered reports whether a certificate file of the listener covers the name, so that no order is needed.
	Covered func(l *distconf.Listener, name string) bool
	// Respond makes the listeners of this node respond to challenges, and returns when they do.
	Respond func([]Challenge)
	Log     *slog.Logger
}

const (
	maxOrders = 4 // concurrent orders
	// startDelay is how long a node waits for its peers before its first order. peerTimeout is how long it waits for a peer that does not
	// respond.
	startDelay  = 3 * time.Second
	peerTimeout = 2 * time.Minute
	// refresh is the maximum time between two checks of all certificates.
	refresh  = time.Minute
	maxError = 1200 // bytes; Let's Encrypt ends some errors with a link, after about 560
	// keepChallenge is how long this node keeps responding to a peer's challenge that is never withdrawn.
	keepChallenge = 2 * orderTimeout
)

// want is a certificate that this node serves.
type want struct {
	name string
	from *distconf.ACME
}

// Manager orders, renews and shares the certificates of a distributor.
type Manager struct {
	o       Options
	peers   Peers // nil: this node is not in a cluster
	changed chan struct{}

	mu         sync.Mutex // guards everything below
	state      State
	wants      map[string]want // by identifier
	busy       map[string]bool // orders in progress
	pairs      map[string]parsed
	challenges map[string]activeChallenge
	advice     map[string]advice    // by identifier
	holds      map[string]time.Time // by directory: the end of a wait that the server has demanded for all requests
	unsaved    bool                 // the file lacks changes
	storageErr error                // of the last access to the file

	creating   sync.Mutex // held while the key of an account is created
	responding sync.Mutex // held while the listeners are configured to respond to challenges
}

// parsed is the parsed certificate of one version of an entry.
type parsed struct {
	version int64
	pair    *tls.Certificate // nil if the entry has no valid certificate
}

// activeChallenge is a challenge to which this node responds.
type activeChallenge struct {
	Challenge
	until time.Time
}

// New returns a manager without certificates.
func New(o Options) *Manager {
	return &Manager{
		o: o, changed: make(chan struct{}, 1), state: State{}, wants: map[string]want{}, busy: map[string]bool{}, pairs: map[string]parsed{},
		challenges: map[string]activeChallenge{}, advice: map[string]advice{}, holds: map[string]time.Time{},
	}
}

// Join shares certificates with the peers. Call it before Run.
func (m *Manager) Join(p Peers) { m.peers = p }

// Serve sets the certificates that the listeners of f need. Certificates that are available already are in use when it returns.
func (m *Manager) Serve(f *distconf.File) {
	wants := map[string]want{}
	for i := range f.Listeners {
		l := &f.Listeners[i]
		if l.ACME == nil {
			continue
		}
		for _, name := range l.ACME.Names {
			if !m.o.Covered(l, name) {
				wants[l.ACME.ID(name)] = want{name, l.ACME}
			}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if maps.Equal(wants, m.wants) {
		return
	}
	m.wants = wants
	m.store(false)
	if m.markResumed() {
		m.store(true)
	}
	m.signalChange()
}

// apply puts the certificates of the state into use and announces them.
func (m *Manager) apply() {
	use := map[string]*tls.Certificate{}
	for _, id := range slices.AppendSeq(m.ids(), maps.Values(m.formerCertificates())) {
		if pair := m.pair(id, nameOf(id)); pair != nil {
			use[id] = pair
		}
	}
	m.o.Use(use)
	if m.peers != nil {
		m.peers.Announce(m.state.digest(), m.ids())
	}
}

// pair returns the certificate of an entry, or nil if it is not valid for the name.
func (m *Manager) pair(id, name string) *tls.Certificate {
	e := m.state[id]
	if p, ok := m.pairs[id]; ok && p.version == e.Updated {
		return p.pair
	}
	p := parsed{e.Updated, e.pair(name)}
	m.pairs[id] = p
	return p.pair
}

// leaf is like pair, but returns only the certificate.
func (m *Manager) leaf(id, name string) *x509.Certificate {
	if pair := m.pair(id, name); pair != nil {
		return pair.Leaf
	}
	return nil
}

// ids returns the identifiers of all certificates that this node serves, and of their ACME accounts.
func (m *Manager) ids() []string {
	out := make([]string, 0, len(m.wants)+1)
	for id, w := range m.wants {
		out = append(out, id, accountID(w.from))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Changed triggers a new check of all certificates after another node has changed.
func (m *Manager) Changed() { m.signalChange() }

func (m *Manager) signalChange() { wakeup.Signal(m.changed) }

// Versions returns the identifiers and versions of this node's entries. Pass them to [Manager.Newer] on another node.
func (m *Manager) Versions() (ids []string, have map[string]int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	have = map[string]int64{}
	for _, id := range m.ids() {
		// Without a certificate, even an older entry may be better.
		if e, ok := m.state[id]; ok && len(e.Key) > 0 && !e.Unregistered {
			have[id] = e.Updated
		}
	}
	return m.ids(), have
}

// Newer returns the entries that are newer than the versions of another node.
func (m *Manager) Newer(ids []string, have map[string]int64) State {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Newer(ids, have)
}

// Merge adds the newer entries of another node.
func (m *Manager) Merge(s State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state.Merge(s) {
		m.store(true)
		m.signalChange()
	}
}

// Digest returns a hash of the state.
func (m *Manager) Digest() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.digest()
}

func (m *Manager) entry(id string) Entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state[id]
}

// change changes an entry and gives it a new version. mu is held.
func (m *Manager) change(id string, f func(*Entry)) {
	e := m.state[id]
	version := max(time.Now().UnixNano(), e.Updated+1)
	f(&e)
	e.Updated, e.By = version, m.o.Self
	m.state[id] = e
}

// update changes an entry, stores it, and puts it into use.
func (m *Manager) update(id string, f func(*Entry)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.change(id, f)
	if m.state[id].Ordering.IsZero() {
		m.store(true)
	} else { // an order in progress need not survive a restart
		m.apply()
	}
}

// offer replaces an entry, but keeps its certificate or account key if that is better.
func (m *Manager) offer(id string, next Entry) {
	m.update(id, func(e *Entry) {
		if compare(id, e, &next, time.Now()) > 0 {
			next.Cert, next.Key, next.Generation, next.Created, next.Unregistered = e.Cert, e.Key, e.Generation, e.Created, e.Unregistered
		}
		*e = next
	})
}

// reread reads the file again, if always is true or the last access to it has failed.
func (m *Manager) reread(always bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.wants) > 0 && (always || m.storageErr != nil) {
		m.store(false)
	}
}

// Respond makes this node respond to another node's challenge, or stop responding.
func (m *Manager) Respond(c *Challenge, on bool) {
	m.responding.Lock()
	defer m.responding.Unlock()
	now := time.Now()
	m.mu.Lock()
	key := c.Name + " " + c.Token
	if on {
		m.challenges[key] = activeChallenge{*c, now.Add(keepChallenge)}
	} else {
		delete(m.challenges, key)
	}
	var list []Challenge
	for key, x := range m.challenges {
		if now.After(x.until) {
			delete(m.challenges, key)
			continue
		}
		list = append(list, x.Challenge)
	}
	m.mu.Unlock()
	m.o.Respond(list)
}

// Run orders and renews certificates until ctx ends.
func (m *Manager) Run(ctx context.Context) {
	var orders sync.WaitGroup
	defer orders.Wait()
	slots := make(chan struct{}, maxOrders)
	start := func(f func()) {
		orders.Go(func() {
			select {
			case slots <- struct{}{}:
			case <-ctx.Done():
				return
			}
			f()
			<-slots
			m.signalChange()
		})
	}
	m.reread(true) // the previous process may have completed an order
	begin := time.Now()
	var unreachable time.Time // since when a peer cannot be reached
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.changed:
		case <-timer.C:
		}
		m.reread(false)
		if m.peers != nil && len(m.wanted()) > 0 {
			if err := m.peers.Fetch(ctx); err == nil {
				unreachable = time.Time{}
			} else if unreachable.IsZero() {
				unreachable = time.Now()
			}
			if left := max(startDelay-time.Since(begin), 0); left > 0 || !unreachable.IsZero() && time.Since(unreachable) < peerTimeout {
				timer.Reset(max(left, time.Second))
				continue
			}
		}
		timer.Reset(m.startDue(ctx, start))
	}
}

// startDue starts the orders and the requests for renewal information that are due, and returns the time until the next one.
func (m *Manager) startDue(ctx context.Context, start func(func())) time.Duration {
	wait := refresh
	for id, w := range m.wanted() {
		if leaf, left := m.adviceDue(id, w); left > 0 {
			wait = min(wait, left)
		} else {
			start(func() { m.updateAdvice(ctx, id, w, leaf) })
		}
		switch at := m.due(id, w); {
		case at.IsZero():
		case time.Until(at) > 0:
			wait = min(wait, time.Until(at))
		default:
			m.setBusy(id, true)
			start(func() {
				defer m.setBusy(id, false)
				if at := m.due(id, w); !at.IsZero() && time.Until(at) <= 0 { // it may have waited for other orders
					m.order(ctx, id, w)
				}
			})
		}
	}
	return wait
}

func (m *Manager) setBusy(id string, busy bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.busy[id] = busy; !busy {
		delete(m.busy, id)
	}
}

// wanted returns the certificates that this node serves, except those that are being ordered.
func (m *Manager) wanted() map[string]want {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := maps.Clone(m.wants)
	maps.DeleteFunc(out, func(id string, _ want) bool { return m.busy[id] })
	return out
}

// due returns when this node must order a certificate; zero if another node does.
func (m *Manager) due(id string, w want) time.Time {
	var nodes []string
	if m.peers != nil {
		nodes = m.peers.Serving(id)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	e, leaf := m.state[id], m.leaf(id, w.name)
	at := e.due(leaf, m.suggested(id, leaf), m.o.Self, nodes, time.Now())
	if at.IsZero() {
		return at
	}
	return later(at, m.holds[w.from.Directory])
}

// publishChallenge makes all distributors respond to a challenge, or stop responding.
func (m *Manager) publishChallenge(ctx context.Context, c *Challenge, on bool) {
	m.Respond(c, on)
	if m.peers != nil {
		m.peers.Share(ctx, c, on)
	}
}

// Problem is a certificate that could not be ordered.
type Problem struct {
	Name  string
	Error string
	Retry time.Time
}

// Problems returns the certificates that could not be ordered, sorted by name.
func (m *Manager) Problems() (out []Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, w := range m.wants {
		if e := m.state[id]; e.Error != "" {
			out = append(out, Problem{w.name, e.Error, e.Retry})
		}
	}
	slices.SortFunc(out, func(a, b Problem) int { return strings.Compare(a.Name, b.Name) })
	return out
}
