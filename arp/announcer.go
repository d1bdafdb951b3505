package arp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

// claimLimit limits the number of addresses that one Announcer announces. It equals the limit of the fence.
const claimLimit = 65536

const (
	// batchSize is how many addresses are announced with one system call. New claims can interrupt the repetitions after each batch.
	batchSize = 32
	// maxLogLines is the number of new claims above which a round logs only a summary.
	maxLogLines = 4
)

// resubscribeDelay is the pause before the Announcer subscribes to the kernel's link messages again after an error.
const resubscribeDelay = time.Second

// DefaultBurst contains the times at which a new claim is announced, relative to when it was added. Linux learns the address from the first
// frame. The others compensate for lost frames, and for switches whose port has just come up.
var DefaultBurst = []time.Duration{0, 100 * time.Millisecond, 300 * time.Millisecond, time.Second, 3 * time.Second}

// DefaultRefresh is the interval between announcements after the burst.
const DefaultRefresh = time.Minute

// RouterRecovery is a value for [Options.Remind] that outlasts the convergence of spanning tree, and the restart of most switches.
const RouterRecovery = 2 * time.Minute

const (
	// reminderInterval is the interval between announcements during [Options.Remind]. With over 100 claims, it is reminderSpacing for each.
	reminderInterval = 5 * time.Second
	reminderSpacing  = 50 * time.Millisecond
	// A repetition that is over maxLateness late waits for resumeDelay. The process was suspended, and may be about to learn that another
	// host has the address now.
	maxLateness = 250 * time.Millisecond
	resumeDelay = time.Second
)

// Claim is an address of this host on an interface.
type Claim struct {
	Interface string
	Addr      netip.Addr
}

// Options configures an Announcer.
type Options struct {
	Burst   []time.Duration // in ascending order; default DefaultBurst
	Refresh time.Duration   // default DefaultRefresh
	Log     *slog.Logger    // default: no log
	// Remind is for how long after the start of a burst a claim is repeated every 5 s, for routers that were unreachable during the burst.
	Remind time.Duration
	// Confirm, if not nil, is called with the addresses whose repetition after the burst is due. Only those that it passes to
	// [Announcer.Repeat], at once or later, are repeated. It must return quickly.
	Confirm func(...netip.Addr)
	// Notify, if not nil, is called with the reason when an interface can no longer announce, and with nil
	// when it can again. It must return quickly and must not call the Announcer.
	Notify func(iface string, err error)
}

// Stats has counters since the start.
type Stats struct {
	Announcements uint64 // one per claim and round, which has several frames
	Failures      uint64
}

// wire is the Announcer's interface to the kernel.
type wire interface {
	// Links returns the existing interfaces and a channel with all later changes. The channel is closed when messages were lost, or when
	// stop is closed.
	Links(stop <-chan struct{}) ([]link, <-chan link, error)
	// Open opens a port on an interface.
	Open(l link) (port, error)
}

type port interface {
	Announce(addrs []netip.Addr) error
	Close() error
}

// Announcer announces a set of claims. Its methods are safe for concurrent use, before and during Run.
type Announcer struct {
	opts Options
	wire wire
	wake chan struct{} // capacity 1

	mu     sync.Mutex // guards everything below; frames are written only while it is held
	claims map[Claim]*schedule
	stats  Stats

	// Run owns the following fields.
	links map[int]link    // by index
	ports map[string]port // open ports, by interface name
	bad   map[string]error

	unlogged []Claim // announced for the first time in this round
}

// schedule is the progress of a claim.
type schedule struct {
	start time.Time // start of the burst; zero: in the next round
	step  int       // completed or missed announcements of the burst
	due   time.Time
	sent  bool // at least one announcement has gone out
	late  bool // the next announcement has been postponed by resumeDelay

	confirmed bool // by Repeat, for the next round
}

// begin starts the burst at time now.
func (s *schedule) begin(now time.Time, burst []time.Duration) {
	s.start, s.step, s.due = now, 0, now.Add(burst[0])
}

// advance sets the next due time after an announcement at time now. It skips steps that were missed because the process or the machine was
// suspended.
func (s *schedule) advance(now time.Time, burst []time.Duration, refresh time.Duration) {
	for s.step++; s.step < len(burst); s.step++ {
		if s.due = s.start.Add(burst[s.step]); s.due.After(now) {
			return
		}
	}
	s.due, s.late = now.Add(refresh), false
}

// interval returns the time between two announcements of a claim after its burst. The caller must hold mu.
func (a *Announcer) interval(s *schedule, now time.Time) time.Duration {
	if now.Sub(s.start) >= a.opts.Remind {
		return a.opts.Refresh
	}
	return min(a.opts.Refresh, max(reminderInterval, time.Duration(len(a.claims))*reminderSpacing))
}

// NewAnnouncer returns an Announcer; it sends nothing before Run.
func NewAnnouncer(opts Options) (*Announcer, error) { return newAnnouncer(opts, netWire{}) }

func newAnnouncer(opts Options, w wire) (*Announcer, error) {
	if opts.Burst == nil {
		opts.Burst = DefaultBurst
	}
	if opts.Refresh == 0 {
		opts.Refresh = DefaultRefresh
	}
	if opts.Refresh < time.Second {
		return nil, fmt.Errorf("refresh of announcements every %s: must be at least 1s", opts.Refresh)
	}
	if len(opts.Burst) == 0 || opts.Burst[0] < 0 || !slices.IsSorted(opts.Burst) {
		return nil, fmt.Errorf("burst of announcements at %v: times must rise from 0", opts.Burst)
	}
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	if opts.Notify == nil {
		opts.Notify = func(string, error) {}
	}
	return &Announcer{
		opts: opts, wire: w, wake: make(chan struct{}, 1),
		claims: make(map[Claim]*schedule),
		links:  make(map[int]link), ports: make(map[string]port), bad: make(map[string]error),
	}, nil
}

// Set replaces the set of claims. New claims are announced immediately, with a burst. Once Set returns, removed claims are no longer
// announced. If it returns an error, nothing has changed.
func (a *Announcer) Set(claims []Claim) error {
	if len(claims) > claimLimit {
		return fmt.Errorf("%d addresses to announce: at most %d", len(claims), claimLimit)
	}
	for _, c := range claims {
		switch ad := c.Addr; {
		case c.Interface == "":
			return fmt.Errorf("no interface to announce %s on", ad)
		case !ad.IsValid() || ad.IsUnspecified() || ad.IsMulticast() || ad.IsLoopback() || ad.Is4In6() || ad.Zone() != "":
			return fmt.Errorf("%s on %s is not an address that can be announced", ad, c.Interface)
		}
	}
	a.mu.Lock()
	old := a.claims
	a.claims = make(map[Claim]*schedule, len(claims))
	for _, c := range claims {
		if s := old[c]; s != nil {
			a.claims[c] = s
		} else {
			a.claims[c] = &schedule{}
		}
	}
	a.mu.Unlock()
	a.kick()
	return nil
}

// AnnounceNow restarts the burst for the given addresses, or for all if none are given. Call it after adding an address to an interface.
func (a *Announcer) AnnounceNow(addrs ...netip.Addr) {
	a.reschedule(addrs, func(s *schedule) { s.start = time.Time{} })
}

// Repeat announces the given addresses once, or all if none are given, unless their burst is in progress.
func (a *Announcer) Repeat(addrs ...netip.Addr) {
	now := time.Now()
	a.reschedule(addrs, func(s *schedule) {
		if s.step >= len(a.opts.Burst) {
			s.due, s.confirmed = now, true
		}
	})
}

// reschedule changes the schedules of some addresses, or of all if there are none.
func (a *Announcer) reschedule(addrs []netip.Addr, change func(*schedule)) {
	wanted := make(map[netip.Addr]bool, len(addrs))
	for _, addr := range addrs {
		wanted[addr] = true
	}
	a.mu.Lock()
	for c, s := range a.claims {
		if len(addrs) == 0 || wanted[c.Addr] {
			change(s)
		}
	}
	a.mu.Unlock()
	a.kick()
}

// Stats returns the counters.
func (a *Announcer) Stats() Stats {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stats
}

func (a *Announcer) kick() {
	wakeup.Signal(a.wake)
}

func (a *Announcer) String() string { return "announcer" }

// Run announces until ctx ends, and then returns nil. Interfaces that are missing, down, or not Ethernet are logged, and used as soon as
// possible. The calling goroutine opens all sockets, so they belong to its network namespace.
func (a *Announcer) Run(ctx context.Context) error {
	stop := make(chan struct{})
	defer close(stop)
	defer func() {
		for _, p := range a.ports {
			p.Close()
		}
		clear(a.ports)
	}()

	var updates <-chan link
	resubscribe := time.After(0)
	known, lost := false, false // the interfaces have been listed; the last attempt to list them failed
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.wake:
		case <-timer.C:
		case l, ok := <-updates:
			if !ok {
				updates, resubscribe = nil, time.After(resubscribeDelay)
				continue
			}
			a.update(l)
			// Many links may change at once. This round covers all changes that have arrived.
			for more := true; more; {
				select {
				case l, ok := <-updates:
					if !ok {
						updates, resubscribe, more = nil, time.After(resubscribeDelay), false
						break
					}
					a.update(l)
				default:
					more = false
				}
			}
		case <-resubscribe:
			resubscribe = nil
			links, ch, err := a.wire.Links(stop)
			if err != nil {
				if !lost {
					a.opts.Log.Warn("failed to watch the interfaces, retrying", "error", err)
				}
				lost, resubscribe = true, time.After(resubscribeDelay)
				continue
			}
			known, lost, updates = true, false, ch
			a.replace(links)
		}
		if !known {
			continue
		}
		next := a.round(time.Now())
		timer.Reset(time.Until(next))
	}
}

// replace replaces the list of links.
func (a *Announcer) replace(links []link) {
	seen := make(map[int]bool, len(links))
	for _, l := range links {
		seen[l.index] = true
		a.update(l)
	}
	for index, l := range a.links {
		if !seen[index] {
			l.gone = true
			a.update(l)
		}
	}
}

// update processes the new state of an interface. If the interface can announce again, or has a new MAC or name, the burst is repeated for
// its claims, because the switch may have forgotten them.
func (a *Announcer) update(l link) {
	before, known := a.links[l.index]
	if l.gone {
		delete(a.links, l.index)
		a.closePort(before.name)
		return
	}
	if known && before == l {
		return
	}
	a.links[l.index] = l
	if known {
		a.closePort(before.name)
	}
	if l.up {
		a.restart(l.name)
	}
}

func (a *Announcer) closePort(name string) {
	if p := a.ports[name]; p != nil {
		p.Close()
		delete(a.ports, name)
	}
}

func (a *Announcer) restart(iface string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for c, s := range a.claims {
		if c.Interface == iface {
			s.start = time.Time{}
		}
	}
}

// collectDue returns the claims whose burst begins, those to repeat, the addresses for [Options.Confirm], and when another claim is due.
func (a *Announcer) collectDue(now time.Time) (first, repeats []Claim, unconfirmed []netip.Addr, next time.Time) {
	next = now.Add(a.opts.Refresh)
	a.mu.Lock()
	defer a.mu.Unlock()
	for c, s := range a.claims {
		if s.start.IsZero() {
			s.begin(now, a.opts.Burst)
		}
		switch {
		case s.step < len(a.opts.Burst) || s.due.After(now):
		case !s.late && now.Sub(s.due) > maxLateness:
			s.due, s.late = now.Add(resumeDelay), true
		case a.opts.Confirm != nil && !s.confirmed:
			s.due = now.Add(a.interval(s, now))
			unconfirmed = append(unconfirmed, c.Addr)
		}
		s.confirmed = false
		switch due := !s.due.After(now); {
		case due && s.step == 0:
			first = append(first, c)
		case due:
			repeats = append(repeats, c)
		case s.due.Before(next):
			next = s.due
		}
	}
	if len(unconfirmed) > 0 {
		unconfirmed = append(unconfirmed, a.dueSoon(now)...)
	}
	return first, repeats, unconfirmed, next
}

// dueSoon brings forward the repetitions that have waited for half of their interval, so that addresses share a confirmation even if they
// were added one by one. The caller must hold mu.
func (a *Announcer) dueSoon(now time.Time) (addrs []netip.Addr) {
	for c, s := range a.claims {
		interval := a.interval(s, now)
		if s.step >= len(a.opts.Burst) && !s.late && s.due.After(now) && s.due.Sub(now) < interval/2 {
			s.due = now.Add(interval)
			addrs = append(addrs, c.Addr)
		}
	}
	return addrs
}

// round sends all announcements that are due, and returns when the next one is due. The first announcement of a burst precedes all
// repetitions, because clients wait for it.
func (a *Announcer) round(now time.Time) time.Time {
	first, repeats, unconfirmed, next := a.collectDue(now)
	failed := make(map[string]error)
	tried := make(map[string]bool)
	batches := batchesOf(first)
	for i, batch := range slices.Concat(batches, batchesOf(repeats)) {
		if i > len(batches) && len(a.wake) > 0 {
			break // the next round starts at once
		}
		tried[batch[0].Interface] = true
		when, err := a.announce(batch, now)
		if err != nil {
			failed[batch[0].Interface] = err
		}
		if !when.IsZero() && when.Before(next) {
			next = when
		}
	}
	a.logAnnounced()
	for _, name := range slices.Sorted(maps.Keys(tried)) {
		a.report(name, failed[name])
	}
	a.forget()
	if len(unconfirmed) > 0 {
		a.opts.Confirm(unconfirmed...)
	}
	return next
}

// batchesOf sorts claims, and divides them into batches that have one interface each.
func batchesOf(claims []Claim) (out [][]Claim) {
	slices.SortFunc(claims, func(x, y Claim) int { return cmp.Or(cmp.Compare(x.Interface, y.Interface), x.Addr.Compare(y.Addr)) })
	for len(claims) > 0 {
		n := 1
		for n < min(batchSize, len(claims)) && claims[n].Interface == claims[0].Interface {
			n++
		}
		out, claims = append(out, claims[:n]), claims[n:]
	}
	return out
}

func (a *Announcer) logAnnounced() {
	list := a.unlogged
	a.unlogged = nil
	if len(list) > maxLogLines {
		a.opts.Log.Info("addresses announced", "count", len(list), "first", list[0].Addr, "last", list[len(list)-1].Addr)
		return
	}
	for _, c := range list {
		a.opts.Log.Info("address announced", "address", c.Addr, "interface", c.Interface)
	}
}

// announce sends the announcements of a batch, and returns when the next one of them is due. Claims that have been removed in the
// meantime are not announced.
func (a *Announcer) announce(batch []Claim, now time.Time) (next time.Time, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	batch = slices.DeleteFunc(slices.Clone(batch), func(c Claim) bool { return a.claims[c] == nil })
	if len(batch) == 0 {
		return time.Time{}, nil
	}
	err = a.send(batch)
	for _, c := range batch {
		s := a.claims[c]
		s.advance(now, a.opts.Burst, a.interval(s, now))
		if next.IsZero() || s.due.Before(next) {
			next = s.due
		}
		if err != nil {
			a.stats.Failures++
			continue
		}
		a.stats.Announcements++
		if !s.sent {
			s.sent = true
			a.unlogged = append(a.unlogged, c)
		}
	}
	return next, err
}

func (a *Announcer) send(batch []Claim) error {
	p, err := a.port(batch[0].Interface)
	if err != nil {
		return err
	}
	addrs := make([]netip.Addr, len(batch))
	for i, c := range batch {
		addrs[i] = c.Addr
	}
	if err := p.Announce(addrs); err != nil {
		a.closePort(batch[0].Interface)
		return err
	}
	return nil
}

var (
	errNoInterface = errors.New("the interface does not exist")
	errDown        = errors.New("the interface is down or has no carrier")
	errNotEthernet = errors.New("the interface is not an Ethernet interface")
)

// port returns the port of an interface, and opens it if needed.
func (a *Announcer) port(name string) (port, error) {
	if p := a.ports[name]; p != nil {
		return p, nil
	}
	for _, l := range a.links {
		switch {
		case l.name != name:
			continue
		case !l.ethernet:
			return nil, errNotEthernet
		case !l.up:
			return nil, errDown
		}
		p, err := a.wire.Open(l)
		if err != nil {
			return nil, err
		}
		a.ports[name] = p
		return p, nil
	}
	return nil, errNoInterface
}

// report logs that an interface has failed or recovered, and notifies the caller.
func (a *Announcer) report(iface string, err error) {
	before, was := a.bad[iface]
	switch {
	case err == nil && was:
		delete(a.bad, iface)
		a.opts.Log.Info("recovered: addresses are announced on interface", "interface", iface)
		a.opts.Notify(iface, nil)
	case err != nil && (!was || before.Error() != err.Error()):
		a.bad[iface] = err
		a.opts.Log.Warn("addresses cannot be announced on interface", "interface", iface, "error", err)
		a.opts.Notify(iface, err)
	}
}

// forget removes the state of interfaces without claims.
func (a *Announcer) forget() {
	a.mu.Lock()
	used := make(map[string]bool)
	for c := range a.claims {
		used[c.Interface] = true
	}
	a.mu.Unlock()
	for name := range a.ports {
		if !used[name] {
			a.closePort(name)
		}
	}
	for name := range a.bad {
		if !used[name] {
			delete(a.bad, name)
		}
	}
}
