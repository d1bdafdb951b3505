package conntable

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// MaxListed limits the entries of a table that is listed. The kernel's time grows with their square, to about a second at this limit.
	MaxListed = 100_000
	// kernelTimeout limits one listing, and the sending of one set of corrections.
	kernelTimeout = 10 * time.Second
	// firstPause is the time that the backup daemon gets for corrections before the table is listed again. It quadruples with each of
	// maxAttempts.
	firstPause  = 10 * time.Millisecond
	maxAttempts = 4
)

// ErrTooLarge is returned for a table with more than [MaxListed] entries.
var ErrTooLarge = fmt.Errorf("the kernel has more than %d connections, which take too long to list", MaxListed)

// DefaultTimeouts are the defaults of Linux.
var DefaultTimeouts = ipvs.Timeouts{TCP: 15 * time.Minute, TCPFin: 2 * time.Minute, UDP: 5 * time.Minute}

// fixedTimeouts has the timeouts of TCP states that cannot be configured (tcp_timeouts in net/netfilter/ipvs/ip_vs_proto_tcp.c).
var fixedTimeouts = map[string]time.Duration{
	"SYN_SENT":   2 * time.Minute,
	"SYN_RECV":   time.Minute,
	"SYNACK":     2 * time.Minute,
	"TIME_WAIT":  2 * time.Minute,
	"CLOSE":      10 * time.Second,
	"CLOSE_WAIT": time.Minute,
	"LAST_ACK":   30 * time.Second,
	"LISTEN":     2 * time.Minute,
}

// Kernel contains the kernel functions that a Table needs. If it also has the method Timeouts of [ipvs.Client], that replaces
// [DefaultTimeouts].
type Kernel interface {
	Connections(ctx context.Context, f func(ipvs.Connection) error) error
	Tell(ctx context.Context, d ipvs.Daemon, list []ipvs.Synced, own bool) error
	Addresses(ctx context.Context) ([]kernel.Address, error)
}

// Route is the place of a connection in the services of a director.
type Route struct {
	FWMark      uint32 // of its service
	Forward     ipvs.Forward
	Persistence time.Duration // the timeout of the service's templates
	NoServer    bool          // there is no route, because the service lacks the real server
}

// Table is the table of connections in the kernel of this director, for one reconciliation.
type Table struct {
	Kernel Kernel
	Daemon ipvs.Daemon // the settings of the backup daemon; with TTL 0, other directors receive no corrections
	Size   uint64      // last known number of entries
	// Route returns the route of an entry; ok is false if the table has no such service and real server.
	Route func(*Entry) (r Route, ok bool)
	// Holds reports whether this director is active for a VIP.
	Holds func(vip netip.Addr) bool

	timeouts ipvs.Timeouts
	local    func(netip.Addr) bool // reports whether this host has an address
	waiting  bool                  // see [Result].Waiting
}

// Result describes a reconciliation.
type Result struct {
	Added   int  // open connections that were missing and are in the table now
	Changed int  // entries whose state, real server or timeout was wrong
	Blind   bool // the table is too large to be listed, so corrections were sent on suspicion, and no connection was ended
	// Waiting is set if a real server has connections that cannot be added before it is in the table.
	Waiting bool
}

// Correction is an entry for the kernel.
type Correction struct {
	ipvs.Synced
	New bool // the kernel lacks the entry
}

// Timeouts returns the timeouts of the kernel.
func (t *Table) Timeouts(ctx context.Context) (ipvs.Timeouts, error) {
	if k, ok := t.Kernel.(interface {
		Timeouts(context.Context) (ipvs.Timeouts, error)
	}); ok {
		if timeouts, err := k.Timeouts(ctx); !errors.Is(err, errors.ErrUnsupported) {
			return timeouts, err
		}
	}
	return DefaultTimeouts, nil
}

// timeout returns how long the kernel keeps an entry after its last packet.
func (t *Table) timeout(e *Entry) time.Duration {
	fixed, isFixed := fixedTimeouts[e.State]
	switch {
	case e.Protocol == ipvs.UDP:
		return t.timeouts.UDP
	case e.State == halfClosed:
		return t.timeouts.TCPFin
	case isFixed:
		return fixed
	}
	return t.timeouts.TCP
}

// Entries lists the table.
func (t *Table) Entries(ctx context.Context) ([]Entry, error) { return t.entries(ctx, withoutOrigins) }

func (t *Table) entries(ctx context.Context, list lister) (out []Entry, err error) {
	ctx, cancel := context.WithTimeout(ctx, kernelTimeout)
	defer cancel()
	t.timeouts, err = t.Timeouts(ctx)
	if err != nil {
		return nil, err
	}
	if t.Size > MaxListed {
		return nil, ErrTooLarge
	}
	out = make([]Entry, 0, t.Size+t.Size/8)
	idle := make([]time.Duration, 0, cap(out))
	listed := 0
	err = list(ctx, t.Kernel, func(x ipvs.Connection, synced bool) error {
		listed++
		if listed > 2*MaxListed { // Size is outdated
			return ErrTooLarge
		}
		if x.PE != "" { // a template that is not identified by its addresses
			return nil
		}
		e := Entry{Protocol: x.Protocol, Client: x.Client, Virtual: x.Virtual, Destination: x.Destination, State: x.State, scheduled: !synced}
		timeout := t.timeout(&e)
		if x.State == opening && x.Expires > timeout { // added from a socket, and without a packet since
			timeout = t.timeouts.TCP
		}
		out, idle = append(out, e), append(idle, max(timeout-x.Expires, 0))
		return nil
	})
	if err != nil {
		return nil, err
	}
	now := time.Now()
	for i := range out {
		out[i].Last = now.Add(time.Second - idle[i])
	}
	return out, nil
}

// Corrections lists the table, and returns what the evidence changes in it. blind is set if the table is too large to be listed.
func (t *Table) Corrections(ctx context.Context, ev *Evidence) (out []Correction, blind bool, err error) {
	entries, err := t.Entries(ctx)
	blind = errors.Is(err, ErrTooLarge)
	if err != nil && !blind {
		return nil, false, err
	}
	addrs, err := t.Kernel.Addresses(ctx)
	t.local = func(a netip.Addr) bool {
		return err != nil || slices.ContainsFunc(addrs, func(x kernel.Address) bool { return x.Prefix.Addr() == a })
	}
	c := comparison{Table: t, listed: !blind, have: make(map[key]*Entry, len(entries))}
	for i := range entries {
		c.have[entries[i].key()] = &entries[i]
	}
	for _, e := range c.compare(ev) {
		// A sync message cannot describe a tunnel to a server of the other address family.
		if r, ok := t.Route(&e); ok && e.Client.Addr().Is4() == e.Destination.Addr().Is4() {
			out = append(out, Correction{t.message(&e, r, blind), c.have[e.key()] == nil})
		}
	}
	return out, blind, nil
}

// message returns the sync message for an entry. With blind, it may replace an established connection, and so must not shorten its life.
func (t *Table) message(e *Entry, r Route, blind bool) ipvs.Synced {
	left := t.timeout(e) - max(time.Since(e.Last), 0)
	switch {
	case e.template():
		left = r.Persistence // the kernel keeps using this value as the timeout
	case e.State == opening && (blind || e.connected || left < 0): // not a handshake, which would have expired
		left = t.timeouts.TCP - time.Since(e.Last)
	}
	left = max(left, 1) + time.Second - 1 // rounded up, so that the entry never appears older than it is
	return ipvs.Synced{Forward: r.Forward, FWMark: r.FWMark, Tentative: e.State != established, Connection: ipvs.Connection{
		Protocol: e.Protocol, Client: e.Client, Virtual: e.Virtual, Destination: e.Destination, State: e.State, Expires: left}}
}

// Send sends corrections to the backup daemon.
func (t *Table) Send(ctx context.Context, list []Correction) error {
	ctx, cancel := context.WithTimeout(ctx, kernelTimeout)
	defer cancel()
	messages := make([]ipvs.Synced, len(list))
	for i := range list {
		messages[i] = list[i].Synced
	}
	return t.Kernel.Tell(ctx, t.Daemon, messages, true)
}

// Reconcile corrects the table, and returns once the kernel has the corrections. Before it sends any, it calls receive, which must keep the
// backup daemon running for a second or two.
func (t *Table) Reconcile(ctx context.Context, ev *Evidence, receive func() error) (Result, error) {
	list, blind, err := t.Corrections(ctx, ev)
	result := Result{Blind: blind, Waiting: t.waiting}
	for attempt := 0; err == nil && len(list) > 0; attempt++ {
		if attempt == maxAttempts {
			return result, fmt.Errorf("the kernel has not accepted %d connections; check that this host can receive its own datagrams to %s",
				len(list), netip.AddrPortFrom(t.Daemon.Group, t.Daemon.Port))
		}
		if err := receive(); err != nil {
			return result, err
		}
		if err := t.Send(ctx, list); err != nil || blind {
			return result, err
		}
		select {
		case <-time.After(firstPause << (2 * attempt)):
		case <-ctx.Done():
			return result, context.Cause(ctx)
		}
		list, err = t.verify(ctx, ev, list, &result)
	}
	return result, err
}

// verify counts the corrections that are no longer needed, and returns the others.
func (t *Table) verify(ctx context.Context, ev *Evidence, sent []Correction, result *Result) (rest []Correction, err error) {
	needed, blind, err := t.Corrections(ctx, ev)
	if err != nil || blind {
		return nil, err
	}
	states := make(map[key]string, len(needed))
	for i := range needed {
		states[needed[i].key()] = needed[i].State
	}
	for i := range sent {
		switch x := &sent[i]; {
		case states[x.key()] == x.State:
			rest = append(rest, *x)
		case x.New && slices.Contains([]string{halfClosed, reset, "TIME_WAIT"}, x.State): // checks and short requests never stop coming
		case x.New:
			result.Added++
		default:
			result.Changed++
		}
	}
	return rest, nil
}

func (x *Correction) key() key { return key{x.Protocol, x.Client, x.Virtual} }
