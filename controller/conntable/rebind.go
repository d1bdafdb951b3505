package conntable

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// Rebind sends the kernel its own entries for some real servers. receive is as for [NewComparison].
//
// A sync message that arrives before its real server creates an entry without a server. The listing shows no difference, but the kernel
// does not count the connection, and drops its packets if it uses a tunnel. If such an entry is synchronised in turn, the other director
// counts it as inactive. Only another sync message corrects either.
//
// The message revives a connection that has ended since the listing, which would block drains for the whole TCP timeout. Connections that
// this kernel has scheduled already have their server, so they are only sent by [Comparison.Settle], if an agent can report their end.
func (t *Table) Rebind(ctx context.Context, selected func(server netip.Addr) bool, receive func() error) error {
	return t.rebind(ctx, func(e *Entry, _ Route) bool { return !e.scheduled && selected(e.Destination.Addr()) },
		func(list []Correction) error { return t.deliver(ctx, list, receive) })
}

func (t *Table) rebind(ctx context.Context, selected func(*Entry, Route) bool, send func([]Correction) error) error {
	return t.repeat(ctx, func(e *Entry, r Route) bool {
		return e.Expires > time.Second && (e.template() && !r.Drained || e.needsServer()) && selected(e, r)
	}, send)
}

// Broadcast sends the entries of this director's VIPs to the backup daemons of the others: those that have had a packet since a time, or
// with the zero time those that can have more.
//
// A message overwrites whatever its receiver has. So with a time, it omits what this kernel has only learned from others, which is stale
// after a handover, and a second reading sends the ends that the first one's messages may have overtaken.
func (t *Table) Broadcast(ctx context.Context, since time.Time) error {
	began, open := time.Now(), false
	until := began.Add(staleAfter) // a later packet makes the kernel send the entry
	send := func(list []Correction) error {
		open = open || slices.ContainsFunc(list, func(x Correction) bool { return x.State == established })
		return t.tell(ctx, list, false)
	}
	err := t.repeat(ctx, func(e *Entry, r Route) bool {
		switch {
		case !t.Holds(r.VIP) || WithItself(e.Client.Addr(), e.Virtual.Addr(), e.Destination.Addr()):
			return false
		case e.template():
			return r.Persistence-e.Expires < time.Since(since)
		case since.IsZero(): // most connections that their clients have closed have ended, and the kernel sends the others
			return !e.closed() || e.State == "CLOSE_WAIT" || e.State == halfClosed && time.Since(e.Last) < staleAfter
		}
		return e.State != opening && e.State != ended && !e.OpenCopy() && e.Last.After(since) && e.Last.Before(until)
	}, send)
	if err != nil || !open || since.IsZero() {
		return err
	}
	return t.repeat(ctx, func(e *Entry, r Route) bool {
		return t.Holds(r.VIP) && e.scheduled && e.closed() && e.Last.After(began)
	}, send)
}

// repeat reads the table, and sends the selected entries as they are.
func (t *Table) repeat(ctx context.Context, selected func(*Entry, Route) bool, send func([]Correction) error) error {
	timeouts, err := t.Timeouts(ctx)
	if err != nil {
		return err
	}
	var list []Correction
	_, err = t.Reader.visit(ctx, false, true, func(entries []Entry) error {
		list = list[:0]
		for i := range entries {
			e := &entries[i]
			if r, ok := t.route(e); ok && selected(e, r) {
				list = append(list, Correction{Synced: e.message(r, timeouts, false)})
			}
		}
		return send(list)
	})
	return err
}

// needsServer reports whether an entry is a connection that still has packets to forward.
func (e *Entry) needsServer() bool {
	client, server := e.Client.Addr(), e.Destination.Addr()
	// The kernel also changes the state for a FIN that it then drops. Which state depends on whether it has seen replies.
	open := e.Protocol == ipvs.UDP || slices.Contains([]string{established, halfClosed, "CLOSE_WAIT", "LAST_ACK", "TIME_WAIT"}, e.State)
	return open && !e.template() && !WithItself(client, e.Virtual.Addr(), server)
}
