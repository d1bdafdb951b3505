package keyshare

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/wakeup"
)

// minRetry and maxRetry limit the delay before writing keys to a server is retried.
const (
	minRetry = time.Second
	maxRetry = 30 * time.Second
)

// Server is the web server of this host.
type Server interface {
	Format() tickets.Format
	Missing() bool // it has no keys yet
	Write(tickets.Window) error
	Unread() bool // it has not loaded the written keys yet
	Reload(context.Context) error
	// Site returns the names in its certificate; "" if unknown. The error is why it must not share keys.
	Site(context.Context) (names string, err error)
}

// Member passes the keys of its pool to the web server of this host.
type Member struct {
	node      *cluster.Node
	directors []string
	now       func() time.Duration
	log       *slog.Logger
	changed   chan struct{} // capacity 1

	mu      sync.Mutex // guards what follows
	pool    string
	server  Server // nil if no web server needs keys
	set     *tickets.Set
	ownKeys bool // this host has generated set

	// The following fields are used only by the goroutine of Run.
	status   admin.TicketServer // the announced state of the server
	retryAt  time.Time          // when writing to the server is retried
	pause    time.Duration      // before the next retry
	site     inspection
	observed tickets.Observation // of the keys that the server uses
	stale    bool                // observed must be renewed
}

// NewMember creates a member before its node runs. now is a clock that includes the time in which the host is suspended.
func NewMember(n *cluster.Node, directors []string, now func() time.Duration, log *slog.Logger) *Member {
	m := &Member{node: n, directors: directors, now: now, log: log.With("component", "tickets"), changed: make(chan struct{}, 1)}
	n.HandleRequest(gossip.KindTickets, m.serve)
	return m
}

// Set sets the pool and the server; nil for none.
func (m *Member) Set(pool string, s Server) {
	m.mu.Lock()
	if pool != m.pool {
		m.set, m.ownKeys = nil, false
	}
	m.pool, m.server = pool, s
	m.mu.Unlock()
	wakeup.Signal(m.changed)
}

// serve returns the keys to directors that have lost them.
func (m *Member) serve(_ context.Context, from string, payload []byte) ([]byte, error) {
	var q request
	if err := json.Unmarshal(payload, &q); err != nil {
		return nil, err
	}
	if !slices.Contains(gossip.Directors(m.node, m.directors), from) {
		return nil, fmt.Errorf("%s is not a director of this cluster", from)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.set == nil || m.ownKeys || q.Pool != m.pool || q.Change != nil {
		return nil, fmt.Errorf("%s has no keys of pool %q", m.node.Name(), q.Pool)
	}
	return m.set.Encode(m.now()), nil
}

// Run keeps the server's keys up to date until ctx ends.
func (m *Member) Run(ctx context.Context) {
	records, stop := m.node.WatchRecords(gossip.TicketsRecord.Key())
	defer stop()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.changed:
			m.retryAt, m.pause, m.site.last = time.Time{}, 0, time.Time{}
		case <-records:
		case <-timer.C:
		}
		timer.Reset(m.update(ctx))
	}
}

// update requests and writes new keys if necessary, and returns the delay before the next call.
func (m *Member) update(ctx context.Context) time.Duration {
	m.mu.Lock()
	pool, server, set, ownKeys := m.pool, m.server, m.set, m.ownKeys
	m.mu.Unlock()
	if server == nil {
		gossip.ServerRecord.Unpublish(m.node)
		m.status, m.site = admin.TicketServer{}, inspection{}
		return maxRetry
	}
	var have tickets.Version
	if set != nil {
		have = set.Version
	}
	m.stale = m.site.update(ctx, server) || m.stale
	if m.status.Names != m.site.names {
		m.status.Names, have = m.site.names, tickets.Version{} // request them again, because the permission depends on the names
	}
	obstacle := m.site.obstacle(server)
	var got *tickets.Set
	var failed error
	if m.site.conflict == nil && obstacle == "" {
		from := holders(m.node, gossip.Directors(m.node, m.directors), pool)
		got, failed = requestNewer(ctx, m.node, from, request{Pool: pool, Names: m.status.Names}, have, m.now)
	}
	if ctx.Err() != nil {
		return maxRetry
	}
	wait := maxRetry
	if failed != nil {
		m.log.Debug("failed to request keys, retrying", "error", failed)
		wait = checkInterval
	}
	denied := cmp.Or(m.site.conflict, rejection(failed))
	if denied != nil && !ownKeys {
		set, ownKeys = tickets.New(tickets.Version{}, tickets.DefaultPolicy, m.now()), true
	}
	if got != nil {
		set, ownKeys = got, false
	} else if set != nil {
		set = set.Clone() // serve may read the old one
	}
	now := m.now()
	switch {
	case set == nil:
	case ownKeys:
		set.Renew(now)
	case !set.Advance(now):
		m.log.Error("no session ticket keys received for a long time; this host generates its own, and other hosts cannot resume its sessions", "pool", pool)
		set, ownKeys = tickets.New(tickets.Version{}, set.Policy, now), true
	}
	m.mu.Lock()
	if m.pool != pool { // meanwhile
		m.mu.Unlock()
		return 0
	}
	m.set, m.ownKeys = set, ownKeys
	m.mu.Unlock()
	if set != nil {
		wait = min(wait, max(set.Due()-now, 0))
	}
	if left := time.Until(m.retryAt); left > 0 {
		wait = min(wait, left)
	} else {
		err := m.deliver(ctx, server, set, !ownKeys, denied)
		wait = min(wait, m.record(ctx, set, cmp.Or(err, denied)))
	}
	if m.site.awaitsServer() || m.observed.Pending {
		wait = min(wait, inspectInterval)
	}
	m.status.Unverified = cmp.Or(obstacle, m.observed.Unverified)
	m.publish(pool, server, set, ownKeys)
	return wait
}

// record updates the status with the result of delivering a set, which may be nil. It returns the longest delay before the next attempt.
func (m *Member) record(ctx context.Context, set *tickets.Set, err error) time.Duration {
	switch {
	case err != nil && ctx.Err() == nil:
		if err.Error() != m.status.Error {
			m.log.Error("failed to update the session ticket keys of the web server, retrying", "error", err)
		}
		m.status.Error = err.Error()
		m.pause = min(max(2*m.pause, minRetry), maxRetry)
		m.retryAt = time.Now().Add(m.pause)
		return m.pause
	case err != nil:
	case m.observed.Pending:
		m.status.Version, m.status.Key = "", 0
	default:
		if m.status.Error != "" {
			m.log.Info("recovered: the web server has the current session ticket keys")
		}
		m.status.Error, m.pause = "", 0
		if set != nil {
			m.status.Version, m.status.Key = set.Version.String(), set.Step
		}
	}
	return maxRetry
}

// rejection returns the reason if a director has reported that this member must not have the keys.
func rejection(err error) error {
	var answer *cluster.RemoteError
	if errors.As(err, &answer) {
		if why, ok := strings.CutPrefix(answer.Text, rejectedPrefix); ok {
			return errors.New(why)
		}
	}
	return nil
}

// deliver writes keys to the server, and observes whether it uses them. shares is set for the keys of the pool, and denied is why it must
// not have those. Without a set, it writes random keys, because most servers do not start without any.
func (m *Member) deliver(ctx context.Context, s Server, set *tickets.Set, shares bool, denied error) error {
	x, external := s.(External)
	switch {
	case external && (set == nil || m.site.obstacle(s) != ""):
		m.observed = tickets.Observation{}
		return x.WriteTemporary()
	case set == nil && s.Missing():
		return s.Write(tickets.New(tickets.Version{}, tickets.DefaultPolicy, 0).Window())
	case set == nil:
		return nil
	}
	var marked error
	if external && (shares || denied != nil) {
		marked = x.Withhold(!shares)
	}
	if err := s.Write(set.Window()); err != nil {
		return err
	}
	if s.Unread() {
		m.stale = true
		if err := s.Reload(ctx); err != nil {
			return err
		}
	}
	if !external || !shares {
		m.observed = tickets.Observation{}
		return marked
	}
	return cmp.Or(m.verify(ctx, x), marked)
}

// verify observes the keys of the server, unless the last observation is still valid.
func (m *Member) verify(ctx context.Context, x External) (err error) {
	if m.stale {
		m.observed, err = x.Verify(ctx)
		m.stale = err != nil || m.observed.Pending
	}
	return err
}

func (m *Member) publish(pool string, s Server, set *tickets.Set, ownKeys bool) {
	m.status.Pool, m.status.Format, m.status.Alone, m.status.Set = pool, string(s.Format()), ownKeys, ""
	if set != nil && !ownKeys {
		m.status.Set = set.Version.String()
	}
	if err := gossip.ServerRecord.Publish(m.node, m.status); err != nil {
		m.log.Warn("failed to report to the directors", "error", err)
	}
}
