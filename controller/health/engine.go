package health

import (
	"cmp"
	"container/heap"
	"context"
	"log/slog"
	"maps"
	"math"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/loadweights"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/host/alarm"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

// DefaultInFlight is the default limit of concurrent probes.
const DefaultInFlight = 512

// Options configure an Engine. Only Prober is required.
type Options struct {
	Prober   healthcheck.Prober
	Marks    uint32 // first mark of private services; 0 disables them, and probes use the servers' own addresses
	InFlight int    // default DefaultInFlight
	// Direct reports whether the Prober can reach VIPs through real servers without private services. It is called frequently, but only if
	// there are such servers. The default is false.
	Direct func() bool
	// Routed reports whether a real server is behind a router, so that it must not switch to direct routing. Its probes may pass
	// nevertheless: the router returns them to the VIP, and another server replies. The default is false.
	Routed func(server netip.Addr) bool
	Log    *slog.Logger
	// Event is called for each change of a server's state, and must not block.
	Event func(Event)
	// Poller runs the probes that it supports instead of the Prober; nil for none. [Engine.Run] closes it.
	Poller healthcheck.Poller
}

// Event is a change of a service or of one of its real servers. Its flags result in the kind and level of a notification.
type Event struct {
	Service string // name of the service
	Server  string // name of the server; "" if the event is about the service
	State   string // new state of the server: up or down; "" if the event is about the service
	Text    string
	Bad     bool
	First   bool // the server had no state before
	Weight  bool // the event is about a load-based weight
}

// Engine runs the health checks of a spec. Create one with [New]; it does nothing before [Engine.Run].
type Engine struct {
	opts    Options
	log     *slog.Logger
	view    atomic.Pointer[View]
	private atomic.Pointer[plan.State]
	changed chan struct{} // capacity 1
	viewed  chan struct{} // capacity 1
	wake    chan struct{} // capacity 1
	results chan result
	probes  atomic.Uint64
	views   atomic.Uint64
	adapted atomic.Pointer[Adapted]
	checked atomic.Pointer[checked]
	vouched atomic.Pointer[Vouched]

	everBlocked atomic.Bool // a probe could not run; see [Engine.Blocked]

	mu         sync.Mutex               // guards the following fields
	spec       *spec.Spec               // the newest, nil once it has been applied
	nextPaths  map[ipvs.Key]PathChanges // belongs to spec
	viaVIP     bool
	programmed map[uint32]ipvs.Destination // marks whose services are in the kernel
	news       bool                        // programmed has changed
	agents     map[netip.Addr]Agent
	agentsSet  bool                // agents has changed
	shared     View                // verdicts from the active director
	sharedSet  bool                // shared has changed
	loads      map[netip.Addr]load // loads reported by agents, by server address
	lead       bool                // this director is active

	delegated    View // see SetDelegated
	delegatedSet bool // delegated has changed

	ejected ejected // see SetEjected

	// The following fields belong to the goroutine of Run.

	current  *spec.Spec
	paths    map[ipvs.Key]PathChanges // belongs to current
	path     bool                     // applied value of viaVIP
	origin   time.Time                // of the slots in which probes start
	checks   map[spec.Check]*spec.Check
	targets  targetSet
	spare    []*healthcheck.Polled // ended probes, for reuse
	punctual alarm.Alarm           // for the waits of the poller
	queue    queue
	waiting  []*target // targets that wait for their private service
	inFlight int
	marks    marks
	ready    map[uint32]ipvs.Destination // applied value of programmed
	tabled   map[netip.Addr]tabled       // real servers that the Prober cannot reach itself
	rewired  bool                        // tabled has changed
	services map[ipvs.Key]*service
	known    map[netip.Addr]Agent // applied value of agents
	reorder  bool                 // the queue must be sorted
	others   View                 // applied value of shared
	leads    bool                 // applied value of lead
	dirty    map[ipvs.Key]bool    // services that must be evaluated
	pacer    evaluationPacer
	fresh    bool      // the spec or the path has changed
	next     time.Time // time of the next evaluation without new results; zero: none
	follows  bool      // a service has load-based weights
	adapting time.Time // time of the last update of load-based weights; zero: none
	starved  time.Time // time of the last log message about checks that cannot run
	own      ownAddresses
	out      ejected // applied value of ejected
	budget   probeBudget

	roleChanged time.Time // when leads last changed
}

// target is a probe with its state and the servers that share it.
type target struct {
	targetKey
	track  Track
	due    time.Time
	queued bool // otherwise it is running, or waits for its service
	users  []*service
	gone   bool
	weight int  // from the last successful result
	silent bool // the agent of the server is silent
	fenced bool // see [Agent]
	slack  time.Duration
	cancel func()              // cancels the probe that runs in a goroutine; nil if there is none
	polled *healthcheck.Polled // the probe that the Poller runs; nil if there is none
	began  time.Time           // start time of the probe
	last   atomic.Pointer[lastResult]

	blocked atomic.Pointer[BlockedCheck] // nil if the last probe could run
	mark    atomic.Uint32                // of the last probe

	cause   healthcheck.Cause // of the last result
	faults  uint8             // consecutive failures without a reply, while cause is CauseOtherRole
	passed  bool              // a probe has succeeded on this director
	replied bool              // the last probe failed with a [*ReplyError]
	late    bool              // the server accepts connections, but responds after the timeout
	patient bool              // the next probe gets the whole timeout despite the fence
	slow    bool              // the agent is silent, but the last reply took longer than [silentTimeout] allows
	awaited bool              // the next result may confirm the failure of a server, or show where its load has moved
	newPath bool              // it probes a path to which a server is yet to switch
	anycast bool              // this director forwards to the server even if it is not active
	limited bool              // see [probeBudget]
	idle    bool              // it assigns weight 0, and other servers serve; only valid while the limit applies
	// delaysReset is set if all its users have the rule [spec.ResetIfFailed].
	delaysReset bool
	history     history
}

type result struct {
	t      *target
	err    error
	weight int
	reply  string // see [healthcheck.LastCheck]
	began  time.Time
}

// service is a service of the spec with the targets of each server.
type service struct {
	spec    *spec.Service
	targets [][]*target // by server; never modified
	pool    *pool
	inputs  []Input       // of the last evaluation; only kept for load-based weights
	next    time.Time     // time of the next evaluation without new results; zero: never
	within  time.Duration // failures within this time count as simultaneous
	sourced bool          // it belongs to a source
	hasTwin bool          // another service has shared its targets
	trial   trial
	paths   []pathTrial
	// suspicions has the servers whose failure this director has yet to confirm.
	suspicions map[ipvs.DestKey]suspicion
	// faultsSince has the start of each fault that will reset connections if it lasts.
	faultsSince map[ipvs.DestKey]faultStart
	hosts       []*target // by server; see [Engine.hostTargets]
	adaptive
}

// New returns an engine without services.
func New(o Options) *Engine {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Event == nil {
		o.Event = func(Event) {}
	}
	o.InFlight = cmp.Or(o.InFlight, DefaultInFlight)
	e := &Engine{
		opts: o, log: o.Log, changed: make(chan struct{}, 1), wake: make(chan struct{}, 1), results: make(chan result, o.InFlight),
		current: &spec.Spec{}, targets: make(targetSet), services: make(map[ipvs.Key]*service), dirty: make(map[ipvs.Key]bool),
		tabled: make(map[netip.Addr]tabled), checks: make(map[spec.Check]*spec.Check), origin: time.Now(),
		viewed: make(chan struct{}, 1),
	}
	e.marks.first = o.Marks
	e.view.Store(&View{})
	e.adapted.Store(&Adapted{})
	e.private.Store(&plan.State{})
	return e
}

// String returns the name of the task.
func (e *Engine) String() string { return "health checks" }

// Changed receives a value when View or Private may have changed.
func (e *Engine) Changed() <-chan struct{} { return e.changed }

// Viewed receives a value after each new View. It has one receiver, in addition to that of Changed.
func (e *Engine) Viewed() <-chan struct{} { return e.viewed }

// View returns the current view.
func (e *Engine) View() View { return *e.view.Load() }

// Private returns the services that probes of VIPs need in the kernel.
func (e *Engine) Private() plan.State { return *e.private.Load() }

// Revision increases with each new View.
func (e *Engine) Revision() uint64 { return e.views.Load() }

// Probes returns the number of started probes.
func (e *Engine) Probes() uint64 { return e.probes.Load() }

// SetSpec sets the spec whose servers are checked. It must not be modified later.
func (e *Engine) SetSpec(s *spec.Spec) { e.SetSpecWithPaths(s, nil) }

// SetPath sets whether this host forwards packets by firewall mark. Otherwise, all probes use the real servers' own addresses.
func (e *Engine) SetPath(viaVIP bool) {
	e.mu.Lock()
	same := e.viaVIP == viaVIP
	e.viaVIP = viaVIP
	e.mu.Unlock()
	if !same {
		e.signal()
	}
}

// Programmed sets which private services are in the kernel.
func (e *Engine) Programmed(st plan.State) {
	in := make(map[uint32]ipvs.Destination, len(st.Services))
	for i := range st.Services {
		if s := &st.Services[i]; len(s.Servers) == 1 && s.Servers[0].Weight > 0 {
			in[s.FWMark] = s.Servers[0]
		}
	}
	e.mu.Lock()
	same := maps.Equal(e.programmed, in)
	e.programmed = in
	e.news = e.news || !same
	e.mu.Unlock()
	if !same {
		e.signal()
	}
}

// Run runs the checks until ctx ends, and returns nil.
func (e *Engine) Run(ctx context.Context) error {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if p := e.opts.Poller; p != nil {
		defer p.Close()
		defer e.punctual.Close()
		context.AfterFunc(ctx, p.Wake)
	}
	for ctx.Err() == nil {
		e.accept()
		e.revive()
		e.adapt(time.Now())
		e.divideBudget(time.Now())
		wait := e.start(ctx, &running)
		if len(e.dirty) > 0 || e.fresh {
			if soon := time.Until(e.pacer.next); soon > 0 {
				wait = min(wait, soon)
			} else {
				e.evaluate()
			}
		}
		if !e.next.IsZero() {
			wait = min(wait, time.Until(e.next))
		}
		if !e.adapting.IsZero() {
			wait = min(wait, time.Until(e.adapting.Add(loadweights.Every)))
		}
		e.await(ctx, &running, timer, max(wait, 0))
	}
	return nil
}

// accept applies the values that other goroutines have set.
func (e *Engine) accept() {
	e.mu.Lock()
	s, path, news := e.spec, e.viaVIP && e.opts.Marks != 0, e.news
	agents, heard := e.agents, e.agentsSet
	shared, hasShared := e.shared, e.sharedSet
	turned := e.leads != e.lead
	e.leads = e.lead
	if turned {
		e.others, e.roleChanged = nil, time.Now()
	}
	if e.leads {
		shared, hasShared = e.delegated, e.delegatedSet
	}
	hasShared = hasShared || turned && e.delegated != nil // with several groups, the state of the others is current in both roles
	e.paths = e.nextPaths
	e.rewired = e.rewired || turned && len(e.paths) > 0 // only an active director probes new paths
	e.spec, e.news, e.agentsSet, e.sharedSet, e.delegatedSet = nil, false, false, false, false
	if news {
		e.ready = e.programmed
	}
	e.mu.Unlock()
	if news {
		for _, t := range e.waiting {
			if !t.gone {
				e.enqueue(t)
			}
		}
		e.waiting = nil
	}
	if s != nil || path != e.path || e.rewired {
		previous := e.current
		if s != nil {
			e.current = s
			e.tryAgain(time.Now())
		}
		rerouted := path != e.path
		e.path, e.rewired = path, false
		e.assign(previous, rerouted, time.Now())
	}
	e.updateEjected()
	if heard || s != nil {
		e.updateAgents(agents, time.Now())
	}
	if hasShared && e.leads {
		e.delegate(shared)
	} else if hasShared {
		e.follow(shared)
	}
	if turned {
		e.pace(time.Now())
	}
	e.sortQueue()
}

func (e *Engine) sortQueue() {
	if e.reorder {
		heap.Init(&e.queue)
		e.reorder = false
	}
}

// enqueue puts a target into the queue.
func (e *Engine) enqueue(t *target) {
	t.queued = true
	heap.Push(&e.queue, t)
}

// start starts the probes that are due, and returns the time until the next one.
func (e *Engine) start(ctx context.Context, running *sync.WaitGroup) time.Duration {
	now := time.Now()
	for started := 0; len(e.queue) > 0 && e.inFlight < e.opts.InFlight; started++ {
		t := e.queue[0]
		if t.due.After(now) {
			return time.Until(t.due)
		}
		if started == maxBurst && e.opts.Poller != nil {
			return 0
		}
		heap.Pop(&e.queue)
		t.queued = false
		if e.postpones(t, now) {
			t.due = postponedUntil(t.began, now, e.interval(t))
			e.enqueue(t)
			continue
		}
		mark := t.Check.Mark
		if e.byTable(&t.Place) {
			mark = e.marks.of[viaOf(t.Place)]
			if in, ok := e.ready[mark]; mark == 0 || !ok || in != t.Place.Via {
				e.waiting = append(e.waiting, t)
				continue
			}
		}
		t.due = e.nextProbe(now, e.interval(t))
		e.inFlight++
		e.probes.Add(1)
		e.launch(ctx, running, t, mark)
	}
	return time.Hour
}

// interval returns the time between the starts of two probes.
func (e *Engine) interval(t *target) time.Duration {
	switch {
	case !e.leads && e.others != nil && !t.anycast:
		return t.Check.Interval * max(standbyPace, e.budget.factor(t))
	case t.track.Changing(), t.newPath:
		return t.Check.Fast
	}
	return t.Check.Interval * e.budget.factor(t)
}

// pace brings forward targets that are due later than the current interval of this director.
func (e *Engine) pace(now time.Time) {
	if e.leads {
		for t := range e.targets.all() {
			if latest := e.nextProbe(now, e.interval(t)); t.due.After(latest) {
				t.due = latest
			}
		}
		e.reorder = true
	}
	for k := range e.services {
		e.dirty[k] = true
	}
	e.pacer.refill()
}

// result processes the result of a probe.
func (e *Engine) result(r result) {
	e.inFlight--
	t := r.t
	t.cancel = nil
	if t.gone {
		return
	}
	now := time.Now()
	t.patient = t.wasCutShort(&r, now)
	if t.patient || e.needsTable(r.err, t.Place.Via.Addr) {
		t.due = now
		e.enqueue(t)
		return
	}
	if e.cannotRun(t, r.err, now) {
		t.due = e.nextProbe(now, t.Check.Interval)
		e.enqueue(t)
		return
	}
	own, reason := r, ""
	if r.err != nil && e.isVouched(t, r.err) {
		r.err, r.weight = nil, t.weight
	} else if r.err != nil {
		reason = r.err.Error()
	}
	was := t.track.Changing()
	changed := t.add(&r, reason, now)
	t.record(&own, now, changed && t.track.State == Down, own.err != nil && e.onTrial(t))
	if reason != "" && !was && e.byTable(&t.Place) {
		wakeup.Signal(e.changed) // another program may have deleted private services
	}
	weighed := reason == "" && r.weight != t.weight
	changed = t.recordCause(r.err) || changed || t.awaited
	t.awaited = false
	if reason == "" {
		e.setWeight(t, r.weight, now)
	}
	if was != t.track.Changing() {
		t.due = e.nextProbe(r.began, e.interval(t))
	}
	if t.due.Before(now) {
		t.due = now
	}
	e.enqueue(t)
	if changed || weighed || was || t.track.Changing() {
		for _, svc := range t.users {
			e.dirty[svc.spec.Key] = true
		}
	}
}

// add updates the state of t with a result, and reports whether it has changed. reason is "" for a success.
func (t *target) add(r *result, reason string, now time.Time) (changed bool) {
	before := t.history
	t.history.add(r, now)
	t.slow = t.silent && !t.history.silent && now.Sub(r.began) > silentTimeout+t.slack
	fall := t.Check.Fall
	if t.silent {
		fall = 1 // the silent agent and the probe agree
	}
	if t.fenced && t.history.silent {
		fall, t.history.failures, t.history.faults = 1, 0, 0
		t.history.unansweredSince = time.Time{}
	}
	if t.tolerates() {
		fall, t.slow = math.MaxInt, t.silent // the short timeout for a silent agent would fail a server that is only slow
	}
	previous := t.track.Reason
	changed = t.track.Add(reason, now, t.Check.Rise, fall)
	if t.track.State == Down {
		t.track.Reason = cmp.Or(reason, previous) // it applies until the server is up
		t.awaited = t.awaited || before.rejected != t.history.rejected || before.answered != t.history.answered
	}
	return changed
}

// recordCause records the kind of a result, and reports whether it affects panic mode, a trial or the role.
func (t *target) recordCause(err error) (changed bool) {
	passed, replied := t.passed || err == nil, healthcheck.IsReply(err)
	if err == nil {
		replied = t.replied && t.track.State == Down // until it is up again
	}
	cause, late := t.nextCause(err), t.nextLate(err)
	roleChanged := (cause == healthcheck.CauseOtherRole) != (t.cause == healthcheck.CauseOtherRole)
	kindChanged := replied != t.replied || late != t.late
	changed = passed != t.passed || kindChanged || roleChanged
	t.passed, t.cause = passed, cause
	t.replied, t.late = replied, late
	return changed
}

// nextCause returns the cause after a result. A server with another role keeps that cause until it is up, or has failed as often as one
// that was up would have to.
func (t *target) nextCause(err error) healthcheck.Cause {
	switch {
	case t.Check.SelectsRole && healthcheck.Declined(err):
		t.faults = 0
		return healthcheck.CauseOtherRole
	case err == nil && t.track.State == Down:
		return t.cause
	case t.cause != healthcheck.CauseOtherRole || t.track.State != Down:
	case int(t.faults)+1 < t.Check.Fall:
		t.faults++
		return healthcheck.CauseOtherRole
	}
	return causeOf(err, &t.Place)
}

// minWithin is the minimum time within which failures count as simultaneous.
const minWithin = 5 * time.Second

// revive marks the services whose next evaluation is due.
func (e *Engine) revive() {
	now := time.Now()
	if e.next.IsZero() || now.Before(e.next) {
		return
	}
	e.next = time.Time{}
	for k, s := range e.services {
		switch {
		case s.next.IsZero():
		case now.Before(s.next):
			e.wakeAt(s.next)
		default:
			e.dirty[k] = true
		}
	}
}

func (e *Engine) wakeAt(t time.Time) {
	if !t.IsZero() && (e.next.IsZero() || t.Before(e.next)) {
		e.next = t
	}
}

// queue has the targets without a running probe, ordered by due time.
type queue []*target

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].due.Before(q[j].due) }
func (q queue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)        { *q = append(*q, x.(*target)) }

func (q *queue) Pop() any {
	last := len(*q) - 1
	t := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return t
}
