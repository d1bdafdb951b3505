package conntable

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/ipvs"
)

// kernelTimeout limits a call to the kernel, apart from a listing.
const kernelTimeout = 10 * time.Second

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

// Kernel contains the kernel functions that a Table needs.
type Kernel interface {
	// ConnectionOrigins lists the connections; see [ipvs.Client.ConnectionOrigins].
	ConnectionOrigins(ctx context.Context, f func(c ipvs.Connection, synced bool) error) error
	Timeouts(ctx context.Context) (ipvs.Timeouts, error)
	Tell(ctx context.Context, d ipvs.Daemon, list []ipvs.Synced, own bool) error
	Addresses(ctx context.Context) ([]kernel.Address, error)
}

// Route is the place of a connection in the services of a director.
type Route struct {
	FWMark      uint32 // of its service
	Forward     ipvs.Forward
	Persistence time.Duration // the timeout of the service's templates
	VIP         netip.Addr    // whose holder gets its packets; zero for the templates of a service with only a mark
	Drained     bool          // persistent clients leave the real server
	NoServer    bool          // there is no route, because the service lacks the real server
}

// Table is the table of connections in the kernel of this director, with the services and roles of one moment.
type Table struct {
	Kernel Kernel
	Reader *Reader
	Daemon ipvs.Daemon // the settings of the backup daemon; with TTL 0, other directors receive no corrections
	// Route returns the route of an entry; ok is false if the table has no such service and real server.
	Route func(Entry) (r Route, ok bool)
	// Holds reports whether this director is active for a VIP, or with the zero address for any.
	Holds func(vip netip.Addr) bool
}

// route is like Route, but ok is also false for entries that no correction can describe.
func (t *Table) route(e *Entry) (r Route, ok bool) {
	if e.Protocol == ipvs.SCTP || e.Client.Addr().Is4() != e.Destination.Addr().Is4() {
		return r, false
	}
	r, ok = t.Route(*e)
	if !e.template() {
		r.VIP = e.Virtual.Addr()
	}
	return r, ok && (r.Persistence > 0 || !e.template())
}

// LongMessage is the length in bytes from which a sync message that the kernel holds back can have several connections.
const LongMessage = 80

// Summary describes a table without listing it.
type Summary struct {
	Services bool // it has any
	// Persistent changes whenever a real server of a persistent service starts or stops getting clients; 0 without such services.
	Persistent uint64
	Moving     bool          // persistent clients are leaving a real server
	Longest    time.Duration // the longest timeout of an entry
	Dropped    uint64        // sync datagrams that this host has dropped
	Heartbeats bool          // this host sends empty sync datagrams while it gets traffic and has connections
	Busy       bool          // its sync messages are long
	Silence    time.Duration // for which it has waited in vain for a sync datagram of another host
	Unsynced   float64       // the share of new connections that get no entry, because their service has one_packet
	Removals   uint64        // counts the real servers that have left services other than for TCP, whose flows then move
	// Active has the active connections by real server. The zero address has those that no agent can see.
	Active map[netip.Addr]uint64
}

// Correction is an entry for the kernel.
type Correction struct {
	ipvs.Synced
	New bool // the kernel lacks the entry
}

func (x *Correction) key() key { return key{x.Protocol, x.Client, x.Virtual} }

// replacing returns a message that replaces an entry with another destination. The original must follow, because the entry then counts.
func replacing(m ipvs.Synced) Correction {
	m.Active = true
	return Correction{Synced: m}
}

// Timeouts returns the timeouts of the kernel.
func (t *Table) Timeouts(ctx context.Context) (ipvs.Timeouts, error) {
	return timeoutsOf(ctx, t.Kernel)
}

func timeoutsOf(ctx context.Context, kernel Kernel) (ipvs.Timeouts, error) {
	ctx, cancel := context.WithTimeout(ctx, kernelTimeout)
	defer cancel()
	return kernel.Timeouts(ctx)
}

// timeout returns how long the kernel keeps an entry after its last packet.
func (e *Entry) timeout(t ipvs.Timeouts) time.Duration {
	switch {
	case e.Protocol == ipvs.UDP:
		return t.UDP
	case e.State == established:
		return t.TCP
	case e.State == halfClosed:
		return t.TCPFin
	}
	return cmp.Or(fixedTimeouts[e.State], t.TCP)
}

// idle returns the time since the last packet of a listed entry.
func (e *Entry) idle(t ipvs.Timeouts) time.Duration {
	timeout := e.timeout(t)
	if e.State == opening && e.Expires > timeout { // added from a socket, and without a packet since
		timeout = t.TCP
	}
	return max(timeout-e.Expires, 0)
}

// Each passes the entries that another director can use to visit, in batches that it must not keep; see [Reader.Read].
func (t *Table) Each(ctx context.Context, urgent bool, visit func([]Entry) error) (inexact bool, err error) {
	var usable []Entry
	return t.Reader.Read(ctx, urgent, func(entries []Entry) error {
		usable = slices.Grow(usable[:0], len(entries))
		for i := range entries {
			if _, ok := t.route(&entries[i]); ok {
				usable = append(usable, entries[i])
			}
		}
		return visit(usable)
	})
}

// localAddresses returns a function that reports whether this host may have an address.
func (t *Table) localAddresses(ctx context.Context) func(netip.Addr) bool {
	list := sync.OnceValues(func() ([]kernel.Address, error) { return t.Kernel.Addresses(ctx) })
	return func(a netip.Addr) bool {
		addrs, err := list()
		return err != nil || slices.ContainsFunc(addrs, func(x kernel.Address) bool { return x.Prefix.Addr() == a })
	}
}

// message returns the sync message for an entry. With blind, it may replace an established connection, and so must not shorten its life.
func (e *Entry) message(r Route, t ipvs.Timeouts, blind bool) ipvs.Synced {
	left := e.timeout(t) - max(time.Since(e.Last), 0)
	switch {
	case e.template():
		left = r.Persistence // the kernel keeps using this value as the timeout
	case e.State == opening && (blind || e.connected || left < 0): // not a handshake, which would have expired
		left = t.TCP - time.Since(e.Last)
	}
	left = max(left, 1) + time.Second - 1 // rounded up, so that the entry never appears older than it is
	return ipvs.Synced{Forward: r.Forward, FWMark: r.FWMark, Tentative: e.State != established, Connection: ipvs.Connection{
		Protocol: e.Protocol, Client: e.Client, Virtual: e.Virtual, Destination: e.Destination, State: e.State, Expires: left}}
}

// Send sends corrections to the backup daemon, and returns when it has taken them.
func (t *Table) Send(ctx context.Context, list []Correction) error { return t.tell(ctx, list, true) }

// deliver is like Send, but first calls receive, which must keep the backup daemon running for a few seconds.
func (t *Table) deliver(ctx context.Context, list []Correction, receive func() error) error {
	if len(list) == 0 {
		return nil
	}
	if err := receive(); err != nil {
		return err
	}
	return t.Send(ctx, list)
}

var messageBuffers = sync.Pool{New: func() any { return new([]ipvs.Synced) }}

func (t *Table) tell(ctx context.Context, list []Correction, own bool) error {
	if len(list) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, kernelTimeout)
	defer cancel()
	messages, _ := messageBuffers.Get().(*[]ipvs.Synced)
	defer messageBuffers.Put(messages)
	*messages = slices.Grow((*messages)[:0], len(list))
	for i := range list {
		*messages = append(*messages, list[i].Synced)
	}
	return t.Kernel.Tell(ctx, t.Daemon, *messages, own)
}
