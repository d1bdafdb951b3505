// Package splice joins the two connections of a distributor into one, so that the server replies directly to the client.
//
// On the distributor's host, filters send the client's packets unchanged to the server's MAC address. On the server's host, they translate
// between the client's connection and the distributor's: addresses, ports, sequence numbers, SACK blocks, timestamps and windows. Package
// [directreturn] describes how a connection is spliced. Filters and entries outlive the agents.
//
// The agents exchange datagrams, which may be lost, late, repeated or reordered. A lost offer or answer leaves the connection to the
// distributor. Afterwards, the distributor's agent keeps asking about the connection, and the server's keeps reporting an unused entry or
// an end until it is released.
package splice

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/host/tcpsockets"
	"github.com/drover-lb/drover/realserver/listening"
)

const (
	pinDirectory = "/sys/fs/bpf"
	notesName    = "direct-return.notes"
	// sweepInterval is how often ends of connections are looked for, unless that takes more than a tenth of a CPU.
	sweepInterval = 200 * time.Millisecond
	// reconcileInterval is how often interfaces, routes and filters are checked.
	reconcileInterval = time.Second
	// idleLimit is how long filters stay without a distributor that needs them, which may be restarting.
	idleLimit = time.Minute
	// maxDatagram leaves space for the envelope with two names.
	maxDatagram = cluster.MaxDatagram - 160
)

// Host is the state of the agent's VIPs.
type Host struct {
	VIPs    []netip.Addr
	Tunnels bool // some of them are reached through tunnels
}

// Options are the inputs of an [Agent].
type Options struct {
	Node *cluster.Node
	Dir  string // for the socket and runtime state
	Log  *slog.Logger
}

// Agent is the part of an agent that splices connections. It attaches nothing until a distributor needs this host.
type Agent struct {
	Options
	changed chan struct{} // capacity 1

	// Only for the goroutine of Run:
	host               *tcfilter.Host
	routes             *netlink.Handle
	forward, translate role
	cards              *cards
	published          gossip.DirectReturn
	failure            string // last logged
	unlisted           bool   // the last listing of sockets has failed

	mu         sync.Mutex // guards everything below, and the state of the roles
	sessions   []*session // oldest first
	forwarder  *forwarder // nil if this host does not have the role
	translator *translator
}

// role has the filters of a forwarder or a translator.
type role struct {
	filters
	needed time.Time // most recently
}

func newRoles() (forward, translate role) {
	forward.filters = filters{prefix: pinPrefix(pinDirectory, "forward"), write: forwardPrograms,
		sets: [2]tcfilter.Set{{Filter: tcfilter.ForwardIngress}, {Filter: tcfilter.ForwardEgress}}}
	translate.filters = filters{prefix: pinPrefix(pinDirectory, "translate"), write: translatePrograms,
		sets: [2]tcfilter.Set{{Filter: tcfilter.TranslateIngress}, {Filter: tcfilter.TranslateEgress}}}
	return forward, translate
}

// Filters are the filters that an agent leaves behind for connections that continue. Call [Unpin] after removing them.
var Filters = []tcfilter.Filter{tcfilter.ForwardIngress, tcfilter.ForwardEgress, tcfilter.TranslateIngress, tcfilter.TranslateEgress}

// Unpin removes the entries that an agent has left.
func Unpin() error {
	forward, translate := newRoles()
	return errors.Join(unpin(forward.prefix), unpin(translate.prefix))
}

// New adopts the connections of an earlier process. Call it before the node runs: directors may ask for them at once.
func New(o Options) *Agent {
	a := &Agent{Options: o, changed: make(chan struct{}, 1), cards: newCards(o.Log)}
	a.forward, a.translate = newRoles()
	o.Node.Handle(gossip.KindSplice, a.receive)
	a.logFailure(a.start(pinned(a.forward.prefix), pinned(a.translate.prefix), new(peers)))
	return a
}

// Run serves distributors and their agents until ctx ends.
func (a *Agent) Run(ctx context.Context, host func() Host) {
	var running sync.WaitGroup
	running.Go(func() { a.serve(ctx) })
	defer a.stop()
	defer running.Wait()
	announced, stop := a.Node.WatchRecords(gossip.DirectReturnRecord.Key())
	defer stop()
	for due, reconciled := true, (time.Time{}); ; {
		if due || time.Since(reconciled) >= reconcileInterval {
			a.logFailure(a.reconcile(host))
			reconciled = time.Now()
		}
		cost := cpuTimeOf(a.sweep)
		var tick <-chan time.Time
		if a.host != nil {
			tick = time.After(max(sweepInterval, 10*cost))
		}
		due = true
		select {
		case <-ctx.Done():
			return
		case <-announced:
		case <-a.changed:
		case <-tick:
			due = false
		}
	}
}

// cpuTimeOf runs f. Unlike the elapsed time, the result does not grow on a busy host.
func cpuTimeOf(f func()) time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := readClock(unix.CLOCK_THREAD_CPUTIME_ID)
	f()
	return readClock(unix.CLOCK_THREAD_CPUTIME_ID) - began
}

// sinceBoot returns the time of the programs' clock.
func sinceBoot() time.Duration { return readClock(unix.CLOCK_MONOTONIC) }

func readClock(id int32) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(id, &t) // every kernel has these clocks
	return time.Duration(t.Nano())
}

func (a *Agent) logFailure(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	if text != a.failure && err != nil {
		a.Log.Warn("direct return is unavailable on this host; distributors relay its connections", "error", err)
	}
	a.failure = text
}

func (a *Agent) send(node string, list ...directreturn.Message) {
	if node == "" {
		return
	}
	for packet := range directreturn.Pack(list, maxDatagram) {
		_ = a.Node.Send(node, netip.AddrPort{}, gossip.KindSplice, packet) // the same as a lost datagram
	}
}

// receive handles a datagram of another agent. All of its messages are for one role.
func (a *Agent) receive(from string, payload []byte) {
	list := directreturn.Unpack(payload)
	if len(list) == 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	request := slices.Contains([]directreturn.Kind{directreturn.Offer, directreturn.Query, directreturn.Release}, list[0].Kind)
	switch {
	case request && a.translator != nil:
		a.translator.handle(from, list, time.Now())
	case !request && a.forwarder != nil:
		a.forwarder.handle(from, list, time.Now())
	}
}

func (a *Agent) sweep() {
	if a.translator != nil {
		a.sweepTranslations()
	}
	if a.forwarder != nil {
		a.mu.Lock()
		tickle := a.forwarder.sweep(a.sessions, time.Now())
		a.mu.Unlock()
		a.tickle(tickle)
	}
}

func (a *Agent) sweepTranslations() {
	a.mu.Lock()
	open := a.translator.open()
	a.mu.Unlock()
	var sockets []tcpsockets.Socket
	var listed time.Time
	if open {
		var err error
		listed = time.Now()
		sockets, err = tcpsockets.List(func(s *tcpsockets.Socket) bool {
			a.mu.Lock()
			defer a.mu.Unlock()
			return a.translator.byTuple[tupleOf(s.Peer, s.Local)] != nil
		})
		if err != nil {
			listed = time.Time{}
		}
		if err != nil && !a.unlisted {
			a.Log.Warn("the ends of spliced connections are not noticed; they count until their timeout", "error", err)
		}
		a.unlisted = err != nil
	}
	a.mu.Lock()
	reset, tickle := a.translator.sweep(sockets, listed, time.Now())
	a.mu.Unlock()
	if len(reset) > 0 {
		_ = tcpsockets.Abort(reset) // otherwise they are tickled
	}
	a.tickle(tickle)
}

func (a *Agent) tickle(list []tcpsockets.Flow) {
	if err := tcpsockets.Tickle(list); err != nil {
		a.Log.Debug("failed to reset spliced connections", "error", err)
	}
}

// EachConnection is like [listening.Sockets.EachConnection], but spliced connections replace their sockets. a may be nil.
func (a *Agent) EachConnection(sockets *listening.Sockets, addrs []netip.Addr, visit func(listening.Connection)) error {
	if a == nil {
		return sockets.EachConnection(addrs, visit)
	}
	err := sockets.EachConnection(addrs, func(c listening.Connection) {
		if !a.forwards(&c) {
			visit(c)
		}
	})
	for _, c := range a.forwarded(addrs) {
		visit(c)
	}
	return err
}

// forwards reports whether the connection of a socket is spliced.
func (a *Agent) forwards(c *listening.Connection) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.forwarder == nil {
		return false
	}
	f := a.forwarder.byTuple[tupleOf(c.Client, c.Local)]
	if f == nil {
		return false
	}
	if f.over.IsZero() {
		a.forwarder.refresh(f)
	}
	return f.State == active
}

// forwarded returns the spliced connections to some addresses.
func (a *Agent) forwarded(vips []netip.Addr) []listening.Connection {
	a.mu.Lock()
	defer a.mu.Unlock()
	w, now := a.forwarder, sinceBoot()
	if w == nil {
		return nil
	}
	var forwarded []listening.Connection
	for _, f := range w.byID {
		if !f.over.IsZero() || !slices.Contains(vips, f.Client.to().Addr()) {
			continue
		}
		if w.refresh(f); f.State != active {
			continue
		}
		c := listening.Connection{Client: f.Client.from(), Local: f.Client.to(), State: listening.Established}
		c.Heard = time.Since(f.role.advanced) // a director on the server's host sends no packets here
		if f.LastPacket != 0 {
			c.Heard = min(c.Heard, max(now-time.Duration(f.LastPacket), 0))
		}
		if f.ClientFIN != 0 {
			c.State = listening.CloseWait
		}
		forwarded = append(forwarded, c)
	}
	return forwarded
}
