package keyshare

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// firstKeysDelay is how long an active director looks for existing keys of a pool before it generates the first ones.
	firstKeysDelay = 3 * time.Second
	// unreachableDelay is how long it waits if a node has keys but does not return them.
	unreachableDelay = 30 * time.Second
	// changeTimeout limits the wait until all members have the changed keys. Their servers may load them slowly.
	changeTimeout = 10 * time.Second
)

// Options are the dependencies of a [Director].
type Options struct {
	Node      *cluster.Node // not running yet
	Directors []string
	Now       func() time.Duration // a clock that includes the time in which the host is suspended
	// Active reports whether this director generates keys, and in which epoch.
	Active func() (epoch uint64, ok bool)
	// Policy returns the key policy of a pool.
	Policy func(pool string) tickets.Policy
	// Event reports changes of keys, servers that do not get their keys, and their recovery.
	Event func(level slog.Level, server, text string)
	Log   *slog.Logger
}

// Director manages the keys of all pools.
type Director struct {
	o       Options
	changed chan struct{} // capacity 1

	mu   sync.Mutex // guards what follows
	sets map[string]*tickets.Set

	// The following fields are used only by the goroutine of Run.
	active  time.Time            // when this director became active
	missing map[string]time.Time // when pools without keys were first seen
	unused  map[string]time.Time // when pools without members were first seen
	errors  map[string]string    // last reported problem by node
}

// NewDirector creates a director before its node runs.
func NewDirector(o Options) *Director {
	o.Log = o.Log.With("component", "tickets")
	d := &Director{o: o, changed: make(chan struct{}, 1), sets: make(map[string]*tickets.Set), missing: make(map[string]time.Time), unused: make(map[string]time.Time), errors: make(map[string]string)}
	o.Node.HandleRequest(gossip.KindTickets, d.serve)
	return d
}

// member is a member of a pool with its announcement.
type member struct {
	node  string
	state cluster.State
	admin.TicketServer
}

func (d *Director) members() (out []member) {
	for r, x := range gossip.ServerRecord.All(d.o.Node) {
		if x.Pool != "" {
			out = append(out, member{r.Node, r.State, *x})
		}
	}
	return out
}

// serve returns keys to other directors, and to members of their pool. A director can also request a change.
func (d *Director) serve(ctx context.Context, from string, payload []byte) ([]byte, error) {
	var q request
	if err := json.Unmarshal(payload, &q); err != nil {
		return nil, err
	}
	director := slices.Contains(d.directors(), from)
	if q.Change != nil {
		if !director {
			return nil, fmt.Errorf("%s is not a director of this cluster", from)
		}
		out, err := d.Change(ctx, *q.Change)
		return encodeResponse(out, err)
	}
	if !director && !slices.ContainsFunc(d.members(), func(m member) bool { return m.node == from && m.Pool == q.Pool }) {
		return nil, fmt.Errorf("%s is not a member of pool %q", from, q.Pool)
	}
	if other := d.otherSite(from, &q); !director && other != "" {
		return nil, errors.New(rejectedPrefix + other)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.sets[q.Pool]
	if s == nil {
		return nil, fmt.Errorf("%s has no keys of pool %q", d.o.Node.Name(), q.Pool)
	}
	return s.Encode(d.o.Now()), nil
}

// otherSite returns an error text if a member that has the keys of the pool shares no certificate name with the requesting one. With common keys, a client
// could be redirected from one site to the other without noticing it.
func (d *Director) otherSite(from string, q *request) string {
	for _, m := range d.members() {
		if m.node != from && m.Pool == q.Pool && m.state == cluster.Alive && m.Set != "" && !shareName(m.Names, q.Names) {
			return fmt.Sprintf("its certificate is for %s, but the certificate of %s is for %s: they must not resume each other's sessions "+
				"and need separate pools", q.Names, m.node, m.Names)
		}
	}
	return ""
}

// shareName reports whether two certificates have, or may have, a common name.
func shareName(a, b string) bool {
	x, y := strings.Fields(a), strings.Fields(b)
	rest := func(name string) bool { return name == "..." }
	return len(x) == 0 || len(y) == 0 || slices.ContainsFunc(x, rest) || slices.ContainsFunc(y, rest) ||
		slices.ContainsFunc(x, func(name string) bool { return slices.Contains(y, name) })
}

// Run manages the keys until ctx ends.
func (d *Director) Run(ctx context.Context) {
	records, stop := d.o.Node.WatchRecords(gossip.TicketsRecord.Key(), gossip.ServerRecord.Key())
	defer stop()
	tick := wakeup.NewTicker(checkInterval)
	defer tick.Stop()
	for due := tick.C; ; {
		select {
		case <-ctx.Done():
			return
		case <-records:
		case <-d.changed:
		case <-due:
		}
		due = tick.C
		if !d.update(ctx) { // the first member of a pool arrives with a record
			due, d.active = nil, time.Time{}
		}
	}
}

// update updates the keys of all pools, and reports whether there are any pools.
func (d *Director) update(ctx context.Context) bool {
	epoch, active := d.o.Active()
	switch {
	case !active:
		d.active = time.Time{}
	case d.active.IsZero():
		d.active = time.Now()
	}
	members := d.members()
	d.reportProblems(members)
	pools := make(map[string]bool) // true if the pool has a member
	for i := range members {
		pools[members[i].Pool] = true
	}
	d.mu.Lock()
	for pool := range d.sets {
		if !pools[pool] {
			pools[pool] = false
		}
	}
	d.mu.Unlock()
	for pool, used := range pools {
		d.updatePool(ctx, pool, used, members, epoch, active)
	}
	d.publish()
	return len(pools) > 0
}

// updatePool updates the keys of one pool.
func (d *Director) updatePool(ctx context.Context, pool string, used bool, members []member, epoch uint64, active bool) {
	from := holders(d.o.Node, d.directors(), pool)
	for _, m := range members {
		if v, err := tickets.ParseVersion(m.Set); err == nil && m.Pool == pool && m.state == cluster.Alive {
			from = append(from, holder{m.node, v})
		}
	}
	d.mu.Lock()
	have := tickets.Version{}
	if s := d.sets[pool]; s != nil {
		have = s.Version
	}
	d.mu.Unlock()
	got, err := requestNewer(ctx, d.o.Node, from, request{Pool: pool}, have, d.o.Now)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		d.o.Log.Debug("failed to request keys, retrying", "error", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.sets[pool]
	if got != nil && (s == nil || s.Version.Less(got.Version)) {
		s = got
		d.sets[pool] = s
	}
	now := d.o.Now()
	if s == nil {
		if d.missing[pool].IsZero() {
			d.missing[pool] = time.Now()
		}
		wait := firstKeysDelay
		if err != nil {
			wait = unreachableDelay
		}
		if !active || time.Since(d.missing[pool]) < wait || time.Since(d.active) < wait {
			return
		}
		d.sets[pool] = tickets.New(tickets.Version{Epoch: epoch, Change: 1}, d.o.Policy(pool), now)
		d.o.Event(slog.LevelInfo, "", fmt.Sprintf("session tickets: pool %s has its first keys", pool))
		return
	}
	delete(d.missing, pool)
	if !d.inUse(pool, used, s) || !active {
		s.Advance(now)
		return
	}
	changed := s.SetPolicy(d.o.Policy(pool), now)
	if s.Renew(now) || changed {
		bumpVersion(s, epoch)
	}
}

// inUse reports whether a pool has members. It deletes the keys of a pool that has had none for their lifetime.
func (d *Director) inUse(pool string, used bool, s *tickets.Set) bool {
	if used {
		delete(d.unused, pool)
		return true
	}
	if d.unused[pool].IsZero() {
		d.unused[pool] = time.Now()
	}
	if time.Since(d.unused[pool]) > s.Policy.Lifetime {
		delete(d.unused, pool)
		delete(d.sets, pool)
	}
	return false
}

// bumpVersion increments the version of a changed set.
func bumpVersion(s *tickets.Set, epoch uint64) {
	s.Version = tickets.Version{Epoch: max(epoch, s.Version.Epoch), Change: s.Version.Change + 1}
}

// problem returns why the server of a member lacks the keys of its pool; "" if it has them, or will soon.
func (m *member) problem() string {
	why := m.Error
	if m.Alone {
		why = cmp.Or(why, "it has not received keys for a long time and generated its own")
	}
	if why == "" {
		return ""
	}
	return fmt.Sprintf("%s: session tickets: the web server does not have the keys of its pool: %s", m.node, why)
}

// Problems returns the problems of live members whose servers do not get their keys.
func (d *Director) Problems() (out []problem.Problem) {
	for _, m := range d.members() {
		if why := m.problem(); why != "" && m.state == cluster.Alive {
			out = append(out, problem.Remark.New(problem.Details{Text: why}))
		}
	}
	return out
}

// reportProblems reports servers that do not get their keys, and their recovery.
func (d *Director) reportProblems(members []member) {
	seen := make(map[string]bool, len(members))
	for i := range members {
		m := &members[i]
		seen[m.node] = true
		why := m.problem()
		if why == d.errors[m.node] {
			continue
		}
		d.errors[m.node] = why
		if why != "" {
			d.o.Event(slog.LevelWarn, m.node, why)
		} else {
			d.o.Event(slog.LevelInfo, m.node, fmt.Sprintf("%s: session tickets: the web server has the keys of its pool", m.node))
		}
	}
	maps.DeleteFunc(d.errors, func(node, _ string) bool { return !seen[node] })
}

// publish announces the versions of the keys on this director.
func (d *Director) publish() {
	out := gossip.TicketKeys{Sets: make(map[string]string)}
	d.mu.Lock()
	for pool, s := range d.sets {
		out.Sets[pool] = s.Version.String()
	}
	d.mu.Unlock()
	if len(out.Sets) == 0 {
		gossip.TicketsRecord.Unpublish(d.o.Node)
		return
	}
	if err := gossip.TicketsRecord.Publish(d.o.Node, out); err != nil {
		d.o.Log.Warn("failed to announce the keys", "error", err)
	}
}

// List returns the state of the keys of all pools.
func (d *Director) List() []admin.TicketPool {
	by := make(map[string]*admin.TicketPool)
	get := func(pool string) *admin.TicketPool {
		if by[pool] == nil {
			p := d.o.Policy(pool)
			by[pool] = &admin.TicketPool{Pool: pool, Rotate: p.Rotate.Seconds(), Lifetime: p.Lifetime.Seconds(), Members: []admin.TicketPoolMember{}}
		}
		return by[pool]
	}
	d.mu.Lock()
	now, clock := d.o.Now(), time.Now()
	for pool, s := range d.sets {
		p := get(pool)
		p.Version, p.Key = s.Version.String(), s.Step
		p.Rotate, p.Lifetime = s.Policy.Rotate.Seconds(), s.Policy.Lifetime.Seconds() // an edit of the policy applies later
		p.Since = clock.Add(s.Since - now).UTC().Truncate(time.Second)
		p.Next = clock.Add(s.Since - now + s.Policy.Rotate).UTC().Truncate(time.Second)
	}
	d.mu.Unlock()
	for _, m := range d.members() {
		p := get(m.Pool)
		p.Members = append(p.Members, admin.TicketPoolMember{Node: m.node, State: m.state.String(), TicketServer: m.TicketServer,
			Current: m.Error == "" && !m.Alone && m.Key == p.Key && m.Version == p.Version && m.Key != 0})
	}
	return slices.SortedFunc(func(yield func(admin.TicketPool) bool) {
		for _, p := range by {
			if !yield(*p) {
				return
			}
		}
	}, func(a, b admin.TicketPool) int { return strings.Compare(a.Pool, b.Pool) })
}

// lateMembers returns the live members of a pool that lack its current keys, with the reasons.
func lateMembers(p *admin.TicketPool) (out []string) {
	for _, m := range p.Members {
		if m.State == cluster.Alive.String() && !m.Current {
			out = append(out, fmt.Sprintf("%s (%s)", m.Node, cmp.Or(m.Error, "not yet")))
		}
	}
	return out
}

// Forward forwards a change to the active director.
func (d *Director) Forward(ctx context.Context, to string, c admin.TicketChange) ([]admin.TicketPool, error) {
	q, err := json.Marshal(request{Change: &c})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout+requestTimeout)
	defer cancel()
	b, err := d.o.Node.Request(ctx, to, gossip.KindTickets, q)
	if err != nil {
		return nil, fmt.Errorf("the active director has not confirmed the change of the keys: %w", err)
	}
	var a changeResponse
	if err := json.Unmarshal(b, &a); err != nil {
		return nil, err
	}
	if a.Refused != "" {
		return nil, &admin.Error{Status: a.Status, Text: a.Refused}
	}
	return a.Pools, nil
}

// changeResponse preserves the status code of an error.
type changeResponse struct {
	Pools   []admin.TicketPool `json:"pools"`
	Refused string             `json:"refused,omitempty"`
	Status  int                `json:"status,omitempty"`
}

func encodeResponse(pools []admin.TicketPool, err error) ([]byte, error) {
	a := changeResponse{Pools: pools}
	var refused *admin.Error
	switch {
	case errors.As(err, &refused):
		a.Refused, a.Status = refused.Text, refused.Status
	case err != nil:
		return nil, err
	}
	return json.Marshal(a)
}

// Change changes keys on the active director, and waits until all live members and directors have the new ones. The returned
// state shows which ones do.
func (d *Director) Change(ctx context.Context, c admin.TicketChange) ([]admin.TicketPool, error) {
	epoch, active := d.o.Active()
	if !active {
		return nil, admin.Refuse(http.StatusServiceUnavailable, "%s is not the active director, which generates the keys; try again",
			d.o.Node.Name())
	}
	if c.Op != "rotate" && c.Op != "revoke" {
		return nil, admin.Refuse(http.StatusBadRequest, "%q is not one of: rotate, revoke", c.Op)
	}
	var pools []string
	for _, p := range d.List() {
		if c.Pool != "" && p.Pool != c.Pool || p.Version == "" {
			continue
		}
		pools = append(pools, p.Pool)
		// A member without the current keys would also lack the next ones, and reject their tickets.
		if late := lateMembers(&p); len(late) > 0 && c.Op == "rotate" && !c.Force {
			return nil, admin.Refuse(http.StatusConflict, "not all members of pool %s have its keys: %s; the others would reject their tickets",
				p.Pool, strings.Join(late, ", "))
		}
	}
	if len(pools) == 0 {
		return nil, admin.Refuse(http.StatusNotFound,
			"no keys%s exist: they are generated when the first member of a pool has tickets in its realserver.yaml", ofPool(c.Pool))
	}
	d.mu.Lock()
	for _, pool := range pools {
		s := d.sets[pool]
		if s == nil {
			continue
		}
		if c.Op == "revoke" {
			s.Revoke(d.o.Now())
		} else {
			s.Rotate(d.o.Now())
		}
		bumpVersion(s, epoch)
	}
	d.mu.Unlock()
	d.publish()
	wakeup.Signal(d.changed)
	d.o.Event(slog.LevelInfo, "", fmt.Sprintf("session tickets: %s of the keys of %s, by %s", c.Op, strings.Join(pools, ", "), cmp.Or(c.Who, "somebody")))
	return d.await(ctx, pools), nil
}

func ofPool(name string) string {
	if name == "" {
		return ""
	}
	return fmt.Sprintf(" of pool %q", name)
}

// await waits until all live nodes have the keys of pools.
func (d *Director) await(ctx context.Context, pools []string) (out []admin.TicketPool) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	records, stop := d.o.Node.WatchRecords(gossip.TicketsRecord.Key(), gossip.ServerRecord.Key())
	defer stop()
	for {
		out = slices.DeleteFunc(d.List(), func(p admin.TicketPool) bool { return !slices.Contains(pools, p.Pool) })
		if !slices.ContainsFunc(out, func(p admin.TicketPool) bool { return len(lateMembers(&p)) > 0 || !d.directorsHave(&p) }) {
			return out
		}
		select {
		case <-records:
		case <-ctx.Done():
			return out
		}
	}
}

// directorsHave reports whether all live directors have the keys of a pool.
func (d *Director) directorsHave(p *admin.TicketPool) bool {
	have := holders(d.o.Node, d.directors(), p.Pool)
	for _, name := range d.directors() {
		m, ok := d.o.Node.Member(name)
		if name == d.o.Node.Name() || !ok || m.State != cluster.Alive {
			continue
		}
		if !slices.ContainsFunc(have, func(h holder) bool { return h.node == name && h.version.String() == p.Version }) {
			return false
		}
	}
	return true
}

// directors returns the directors of the cluster, including those that are joining or leaving.
func (d *Director) directors() []string { return gossip.Directors(d.o.Node, d.o.Directors) }
