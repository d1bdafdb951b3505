package admission

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cilium/ebpf"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// repairInterval is how often the programs of the interfaces are read. The kernel does not report changes of tcx programs.
	repairInterval = time.Second
	// After a change of the bans, the next one waits for pauseFactor times its duration, and at most for maxPause.
	pauseFactor = 4
	maxPause    = 400 * time.Millisecond
	// retryInterval is the pause after the kernel has rejected a program.
	retryInterval = 5 * time.Second
)

// BanList is the source of the bans.
type BanList interface {
	// Banned returns the same pointer until the bans change.
	Banned() *Bans
	Changed() <-chan struct{}
}

// State has the reason why each rule is not in force; nil if it is, or if the site has no such rule.
type State struct {
	Lists, Bans, Ports, Flows error

	ListsRun bool // a service has lists, and they are in force
	Armed    bool // see [Enforcer.Arm]
}

// Enforcer keeps the filters in the network namespace of the process up to date. Its methods are safe for concurrent use.
type Enforcer struct {
	log      *slog.Logger
	banList  BanList
	counters counters
	state    atomic.Pointer[State]
	inForce  atomic.Pointer[clientRules] // nil for none
	served   atomic.Pointer[Served]      // nil unless armed
	addrs    atomic.Pointer[[]netip.Prefix]
	inputs   chan struct{} // capacity 1: served or addrs has changed
	changed  chan struct{} // capacity 1: state has changed

	deadlines func() (*ebpf.Map, error)

	mu                    sync.Mutex // guards what follows
	file                  *spec.File // nil until the specification is known, and after Remove
	leaving               int        // services in site that file lacks; for one file, they only become fewer
	site                  *site
	bans                  *Bans
	host                  *tcfilter.Host // nil until it is needed
	links                 []netlink.Link
	clients, ports, flows filter
	built                 inputs    // of the programs
	enforcedBans          *Bans     // in the program for clients
	bansErr               error     // why these are not the current ones
	retryAt               time.Time // zero unless the kernel has rejected a program
}

// inputs are the values from which the programs are made. Each is replaced when it changes.
type inputs struct {
	site      *site
	bans      *Bans
	served    *Served
	directors *[]netip.Prefix
}

// New returns an Enforcer that leaves the filters of a predecessor as they are until Enforce is called.
func New(bans BanList, log *slog.Logger) *Enforcer {
	e := &Enforcer{log: log, banList: bans, bans: bans.Banned(), inputs: make(chan struct{}, 1), changed: make(chan struct{}, 1),
		deadlines: sync.OnceValues(newDeadlines)}
	e.clients.set.Filter, e.ports.set.Filter, e.flows.set.Filter = tcfilter.Clients, tcfilter.ClosedPorts, tcfilter.Flood
	e.state.Store(new(State))
	e.addrs.Store(new([]netip.Prefix))
	return e
}

// Collector returns the metrics.
func (e *Enforcer) Collector() prometheus.Collector { return &e.counters }

// State returns the result of the last update.
func (e *Enforcer) State() State { return *e.state.Load() }

// Changed receives a value when the result of [Enforcer.State] has changed.
func (e *Enforcer) Changed() <-chan struct{} { return e.changed }

// Refuses reports whether a list or a ban stops the TCP connections of a client.
func (e *Enforcer) Refuses(client netip.Addr, to netip.AddrPort) bool {
	r := e.inForce.Load()
	return r != nil && r.refuses(client, uint8(ipvs.TCP), to)
}

// SetDirectors sets the addresses from which checks and echoes come. It does not block.
func (e *Enforcer) SetDirectors(addresses []netip.Addr) {
	list := make([]netip.Prefix, len(addresses))
	for i, a := range addresses {
		list[i] = netip.PrefixFrom(a, a.BitLen())
	}
	if !slices.Equal(list, *e.addrs.Load()) {
		e.addrs.Store(&list)
		wakeup.Signal(e.inputs)
	}
}

// Arm attaches the filter that [Enforcer.Limit] needs; nil removes it. It does not block.
func (e *Enforcer) Arm(served *Served) {
	if e.served.Swap(served) != served {
		wakeup.Signal(e.inputs)
	}
}

// Limit refuses the new flows of some clients, from now on and for a few seconds. It does not wait for other calls.
func (e *Enforcer) Limit(l Limit) error {
	m, err := e.deadlines()
	if err != nil {
		return explainMap(err)
	}
	d := deadlinesOf(l)
	return m.Put(uint32(0), []int64{int64(d.others), int64(d.served)})
}

// Enforce puts the rules of f into force before it returns. leaving has services that f no longer lists, but that are still in the kernel.
func (e *Enforcer) Enforce(f *spec.File, leaving []spec.Service) State {
	e.mu.Lock()
	defer e.mu.Unlock()
	if f != e.file || len(leaving) != e.leaving {
		if next := siteOf(f, leaving); !reflect.DeepEqual(next, e.site) {
			e.site = next
		}
		e.file, e.leaving = f, len(leaving)
	}
	e.update(true)
	return e.State()
}

// Remove removes the filters, until the next call of Enforce.
func (e *Enforcer) Remove() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.file, e.site, e.built = nil, nil, inputs{}
	e.inForce.Store(nil)
	var errs []error
	for _, f := range e.filters() {
		f.replace(nil)
		if len(f.set.Links()) > 0 {
			f.apply(e.host, nil)
			errs = append(errs, f.set.Err())
		}
	}
	for _, l := range e.links {
		_ = e.host.RemoveDiscipline(l) // an empty one does no harm
	}
	return errors.Join(errs...)
}

// Run follows the bans, and repairs the filters, until ctx ends. They keep running afterwards.
func (e *Enforcer) Run(ctx context.Context) {
	tick := wakeup.NewTicker(repairInterval)
	defer tick.Stop()
	bansChanged := e.banList.Changed()
	var pause <-chan time.Time
	for {
		var bans *Bans
		select {
		case <-ctx.Done():
			return
		case <-pause:
			bansChanged, pause = e.banList.Changed(), nil
			continue
		case <-bansChanged:
			bans = e.banList.Banned()
		case <-e.inputs:
		case <-tick.C:
		}
		began := time.Now()
		e.mu.Lock()
		if bans != nil {
			e.bans = bans
		}
		e.update(false)
		e.mu.Unlock()
		if bans != nil {
			bansChanged, pause = nil, time.After(min(pauseFactor*time.Since(began), maxPause))
		}
	}
}

func (e *Enforcer) filters() []*filter { return []*filter{&e.clients, &e.ports, &e.flows} }

// update brings the kernel in line with the inputs. The kernel does not report which interfaces have addresses, so only relist reads that.
func (e *Enforcer) update(relist bool) {
	if e.site == nil {
		return
	}
	now := inputs{e.site, e.bans, e.served.Load(), e.addrs.Load()}
	if !e.retryAt.IsZero() && time.Now().After(e.retryAt) {
		e.built = inputs{}
	}
	idle := !slices.ContainsFunc(e.filters(), func(f *filter) bool { return f.program != nil || !f.set.Idle() })
	isSettled := func() bool { return idle || (!relist && e.intact()) }
	if now == e.built && isSettled() {
		return
	}
	before := e.links
	if err := e.listLinks(); err != nil {
		e.publish(now, err)
		return
	}
	if now == e.built && slices.Equal(before, e.links) && e.intact() {
		return
	}
	e.applyAll(now)
	e.built = now
	e.publish(now, nil)
}

func (e *Enforcer) intact() bool {
	return e.host != nil && e.host.Intact(&e.clients.set, &e.ports.set, &e.flows.set)
}

// listLinks sets links to the interfaces on which clients may arrive.
func (e *Enforcer) listLinks() (err error) {
	if e.host == nil {
		e.host, err = tcfilter.Connect()
		if err != nil {
			return err
		}
	}
	if err := e.host.RefreshIfChanged(); err != nil {
		return err
	}
	routed := make(map[string]bool) // a route needs no address, as with unnumbered BGP, tunnels and pods
	for _, l := range e.host.Links {
		a := l.Attrs()
		isUp := a.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp
		routed[a.Name] = isUp && a.MasterIndex == 0 && l.Type() != "dummy"
	}
	links, err := e.host.UplinksAnd(func(name string) bool { return routed[name] || e.file.HasVIPsOn(name) })
	if err == nil {
		e.links = links
	}
	return err
}

// applyAll replaces the programs whose inputs have changed, and attaches all.
func (e *Enforcer) applyAll(now inputs) {
	common := now.site != e.built.site || now.directors != e.built.directors
	if common {
		e.retryAt = time.Time{}
	}
	if common || now.bans != e.built.bans {
		e.loadClients(now)
	} else {
		e.repair(&e.clients)
	}
	switch {
	case !common:
		e.repair(&e.ports)
	case len(now.site.closed) == 0:
		e.load(&e.ports, nil, now)
	default:
		e.load(&e.ports, newPortRules(now.site), now)
	}
	if common || now.served != e.built.served {
		e.loadFlows(now)
	} else {
		e.repair(&e.flows)
	}
}

// loadClients replaces the program for lists and bans. If the kernel rejects the bans, it keeps the earlier ones or none, so that they
// never cost a service its lists.
func (e *Enforcer) loadClients(now inputs) {
	e.bansErr = nil
	for _, bans := range slices.Compact([]*Bans{now.bans, e.enforcedBans, nil}) {
		if bans.empty() && !now.site.hasLists() {
			e.load(&e.clients, nil, now)
			e.inForce.Store(nil)
			e.enforcedBans = nil
			return
		}
		r := newClientRules(now.site, bans)
		e.load(&e.clients, r, now)
		if e.clients.err == nil {
			e.inForce.Store(r)
			e.enforcedBans = bans
			return
		}
		if e.bansErr == nil {
			e.bansErr = e.clients.err
		}
		if !now.site.hasLists() {
			return // a program that runs has the earlier bans
		}
	}
}

func (e *Enforcer) loadFlows(now inputs) {
	if now.served == nil {
		e.load(&e.flows, nil, now)
		return
	}
	deadlines, err := e.deadlines()
	if err != nil {
		e.flows.err = explainMap(err)
		return
	}
	e.load(&e.flows, newFlowRules(now.site, now.served, deadlines), now)
}

// load replaces the program of a filter; nil removes it. After an error, the earlier program keeps running.
func (e *Enforcer) load(f *filter, r rules, now inputs) {
	var p *program
	var err error
	if r != nil {
		p, err = e.newProgram(r, now)
	}
	f.replace(p)
	f.err = err
	if err == nil {
		f.apply(e.host, e.links)
	}
	if f.err != nil {
		e.retryAt = time.Now().Add(retryInterval)
	}
}

func (e *Enforcer) newProgram(r rules, now inputs) (*program, error) {
	counters, err := e.counters.open()
	if err != nil {
		return nil, err
	}
	return newProgram(r, new(tablesOf(*now.directors, nil)), counters)
}

// repair attaches the program of a filter where it is missing.
func (e *Enforcer) repair(f *filter) {
	if f.program == nil && f.err != nil {
		return
	}
	if repaired := f.apply(e.host, e.links); len(repaired) > 0 {
		e.log.Warn("a filter was removed or displaced by another program; restored", "filter", f.set.Name, "interfaces", repaired)
	}
}

// publish updates the state. failure is why the filters could not be examined at all.
func (e *Enforcer) publish(now inputs, failure error) {
	errorIf := func(needed bool, errs ...error) error {
		if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); needed && i >= 0 {
			return errs[i]
		}
		return nil
	}
	if failure != nil && now == e.built {
		return // nothing shows that the programs have stopped
	}
	s := &State{
		Lists: errorIf(now.site.hasLists(), errorIf(now.site != e.built.site, failure), e.clients.err),
		Bans:  errorIf(!now.bans.empty(), failure, e.bansErr, e.clients.err),
		Ports: errorIf(len(now.site.closed) > 0, failure, e.ports.err),
		Flows: errorIf(now.served != nil, failure, e.flows.err),
		Armed: now.served != nil,
	}
	s.ListsRun = now.site.hasLists() && s.Lists == nil
	if old := e.state.Swap(s); fmt.Sprint(*old) != fmt.Sprint(*s) {
		e.logChange(old, s)
		wakeup.Signal(e.changed)
	}
}

func (e *Enforcer) logChange(old, s *State) {
	before, err := errors.Join(old.Lists, old.Bans, old.Ports, old.Flows), errors.Join(s.Lists, s.Bans, s.Ports, s.Flows)
	switch {
	case err != nil:
		e.log.Error("a filter for clients does not run", "error", err)
	case before != nil:
		e.log.Info("recovered: the filters for clients run")
	}
}
