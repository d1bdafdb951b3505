package acme

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/plaintext"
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
	// Use replaces the certificates in use. The keys are their identifiers.
	Use func(map[string]*tls.Certificate)
	// Covered reports whether a certificate file of the listener covers the name, so that no order is needed.
	Covered func(l *config.Listener, name string) bool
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
	maxError = 500 // bytes
	// keepChallenge is how long this node keeps responding to a peer's challenge that is never withdrawn.
	keepChallenge = 2 * orderTimeout
)

// want is a certificate that this node serves.
type want struct {
	name string
	from *config.ACME
}

// Manager orders, renews and shares the certificates of a distributor.
type Manager struct {
	o       Options
	peers   Peers // nil: this node is not in a cluster
	changed chan struct{}

	mu         sync.Mutex // guards everything below
	state      State
	loaded     bool
	wants      map[string]want // by identifier
	busy       map[string]bool // orders in progress
	pairs      map[string]parsed
	challenges map[string]activeChallenge
	unsaved    bool // the last attempt to store the state failed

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
	return &Manager{o: o, changed: make(chan struct{}, 1), state: State{}, wants: map[string]want{}, busy: map[string]bool{}, pairs: map[string]parsed{}, challenges: map[string]activeChallenge{}}
}

// Join shares certificates with the peers. Call it before Run.
func (m *Manager) Join(p Peers) { m.peers = p }

// Serve sets the certificates that the listeners of f need. Certificates that are available already are in use when it returns.
func (m *Manager) Serve(f *config.File) {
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
	if !m.loaded {
		m.loaded = true
		s, err := load(m.o.File)
		if err != nil {
			m.o.Log.Error("cannot read the stored certificates; ordering new ones", "error", err)
		}
		m.state.Merge(s)
	}
	m.wants = wants
	m.apply()
	m.signalChange()
}

// apply puts the certificates of the state into use and announces them.
func (m *Manager) apply() {
	use := map[string]*tls.Certificate{}
	for id, w := range m.wants {
		if pair := m.pair(id, w.name); pair != nil {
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

// ids returns the identifiers of all certificates that this node serves, and of their ACME accounts.
func (m *Manager) ids() []string {
	out := make([]string, 0, len(m.wants)+1)
	for id, w := range m.wants {
		out = append(out, id, accountID(w.from))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// accountID identifies the key of an account. It cannot equal the identifier of a certificate, because host names contain no colon.
func accountID(a *config.ACME) string { return a.ID("account:" + a.Email + ":" + a.KeyID) }

// Changed triggers a new check of all certificates after another node has changed.
func (m *Manager) Changed() { m.signalChange() }

func (m *Manager) signalChange() { wakeup.Signal(m.changed) }

// Versions returns the identifiers and versions of this node's entries. Pass them to [Manager.Newer] on another node.
func (m *Manager) Versions() (ids []string, have map[string]int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	have = map[string]int64{}
	for _, id := range m.ids() {
		if e, ok := m.state[id]; ok {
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
		m.stored()
		m.signalChange()
	}
}

// Digest returns a hash of the state.
func (m *Manager) Digest() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.digest()
}

// stored saves the state after a change and puts it into use.
func (m *Manager) stored() {
	err := m.state.save(m.o.File)
	if err != nil && !m.unsaved {
		m.o.Log.Error("cannot store certificates; they will be ordered again after a restart, and ACME servers limit such orders; set distributor: acme_storage to a writable file", "error", err)
	}
	m.unsaved = err != nil
	m.apply()
}

// update changes an entry and gives it a new version.
func (m *Manager) update(id string, f func(*Entry)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e := m.state[id]
	f(&e)
	e.Updated, e.By = max(time.Now().UnixNano(), e.Updated+1), m.o.Self
	m.state[id] = e
	if e.Ordering.IsZero() {
		m.stored()
	} else { // an order in progress need not survive a restart
		m.apply()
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
		wait := refresh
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
		for id, w := range m.wanted() {
			at := m.due(id, w.name)
			if at.IsZero() {
				continue
			}
			if left := time.Until(at); left > 0 {
				wait = min(wait, left)
				continue
			}
			m.mu.Lock()
			m.busy[id] = true
			m.mu.Unlock()
			orders.Go(func() {
				defer m.signalChange()
				defer m.done(id)
				select {
				case slots <- struct{}{}:
				case <-ctx.Done():
					return
				}
				defer func() { <-slots }()
				m.order(ctx, id, w)
			})
		}
		timer.Reset(wait)
	}
}

func (m *Manager) done(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.busy, id)
}

// wanted returns the certificates that this node serves, except those that are being ordered.
func (m *Manager) wanted() map[string]want {
	m.mu.Lock()
	defer m.mu.Unlock()
	ids := m.ids()
	m.state.prune(func(id string) bool { return slices.Contains(ids, id) }, time.Now())
	out := make(map[string]want, len(m.wants))
	for id, w := range m.wants {
		if !m.busy[id] {
			out[id] = w
		}
	}
	return out
}

// due returns when this node must order a certificate; zero if another node does.
func (m *Manager) due(id, name string) time.Time {
	var nodes []string
	if m.peers != nil {
		nodes = m.peers.Serving(id)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	e := m.state[id]
	var leaf *x509.Certificate
	if pair := m.pair(id, name); pair != nil {
		leaf = pair.Leaf
	}
	return e.due(leaf, m.o.Self, nodes, time.Now())
}

// order orders one certificate and records the result.
func (m *Manager) order(ctx context.Context, id string, w want) {
	m.update(id, func(e *Entry) { e.Ordering = time.Now() })
	m.mu.Lock()
	failures := m.state[id].Failures
	m.mu.Unlock()
	nodes := 1
	if m.peers != nil {
		nodes = max(len(m.peers.Serving(id)), 1)
	}
	log := m.o.Log.With("name", w.name, "server", w.from.Directory)
	account, err := m.account(w.from)
	var cert, key []byte
	if err == nil {
		ctx, cancel := context.WithTimeoutCause(ctx, orderTimeout, fmt.Errorf("the server did not issue the certificate within %s", orderTimeout))
		defer cancel()
		o := &order{name: w.name, from: w.from, account: account, challenge: w.from.Challenges[failures/nodes%len(w.from.Challenges)]}
		o.publish = func(ctx context.Context, c *Challenge) { m.publishChallenge(ctx, c, true) }
		o.withdraw = func(c *Challenge) { m.publishChallenge(context.WithoutCancel(ctx), c, false) }
		log.Info("ordering a certificate", "challenge", o.challenge)
		cert, key, err = o.run(ctx)
	}
	if err == nil {
		m.update(id, func(e *Entry) { *e = Entry{Updated: e.Updated, Cert: cert, Key: key} })
		log.Info("certificate issued")
		return
	}
	if ctx.Err() != nil { // this node is shutting down, and another one takes over
		m.update(id, func(e *Entry) { e.Ordering = time.Time{} })
		return
	}
	pause := max(delay(failures+1), limited(err))
	m.update(id, func(e *Entry) {
		e.Failures, e.Error, e.Ordering, e.Retry = failures+1, plaintext.Line(err.Error(), maxError), time.Time{}, time.Now().Add(pause)
	})
	log.Error("failed to obtain a certificate", "error", err, "next_attempt", pause.Round(time.Second))
}

// publishChallenge makes all distributors respond to a challenge, or stop responding.
func (m *Manager) publishChallenge(ctx context.Context, c *Challenge, on bool) {
	m.Respond(c, on)
	if m.peers != nil {
		m.peers.Share(ctx, c, on)
	}
}

// account returns the private key of the account, which all nodes share.
func (m *Manager) account(a *config.ACME) (*ecdsa.PrivateKey, error) {
	m.creating.Lock()
	defer m.creating.Unlock()
	id := accountID(a)
	m.mu.Lock()
	e, known := m.state[id]
	m.mu.Unlock()
	if known {
		return decodeKey(e.Key)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	b, err := encodeKey(key)
	if err != nil {
		return nil, err
	}
	m.update(id, func(e *Entry) { e.Key = b })
	return key, nil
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
