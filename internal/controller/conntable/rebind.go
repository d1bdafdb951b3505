package conntable

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// Rebind sends the kernel its own entries for some real servers. receive is as for [Table.Reconcile].
//
// A sync message that arrives before its real server creates an entry without a server. The listing shows no difference, but the kernel
// does not count the connection, and drops its packets if it uses a tunnel. If such an entry is synchronised in turn, the other director
// counts it as inactive. Only another sync message corrects either.
//
// The message revives a connection that has ended since the listing, which would block drains for the whole TCP timeout. Connections that
// this kernel has scheduled already have their server, so they are only sent if one of agents can report their end.
func (t *Table) Rebind(ctx context.Context, selected func(server netip.Addr) bool, agents []ServerList, receive func() error) error {
	entries, err := t.entries(ctx, Origins)
	if errors.Is(err, ErrTooLarge) { // a large table gets all reported connections again at a takeover
		return nil
	}
	if err != nil {
		return err
	}
	var list []Correction
	for i := range entries {
		e := &entries[i]
		expiring := time.Since(e.Last) >= t.timeout(e)-time.Second
		if expiring || !selected(e.Destination.Addr()) || !e.needsServer() {
			continue
		}
		if r, ok := t.Route(e); ok && (!e.scheduled || r.Forward != ipvs.Masq && e.seenBy(agents)) {
			list = append(list, Correction{Synced: t.message(e, r, false)})
		}
	}
	if len(list) == 0 {
		return nil
	}
	if err := receive(); err != nil {
		return err
	}
	return t.Send(ctx, list)
}

// seenBy reports whether one of lists would have the socket of an entry.
func (e *Entry) seenBy(lists []ServerList) bool {
	return slices.ContainsFunc(lists, func(l ServerList) bool { return l.Has(e.Destination.Addr()) && l.Sees(e.Virtual) })
}

// needsServer reports whether an entry is a connection that still has packets to forward, and that a sync message can describe.
func (e *Entry) needsServer() bool {
	client, server := e.Client.Addr(), e.Destination.Addr()
	// The kernel also changes the state for a FIN that it then drops. Which state depends on whether it has seen replies.
	open := e.Protocol == ipvs.UDP || slices.Contains([]string{established, halfClosed, "CLOSE_WAIT", "LAST_ACK", "TIME_WAIT"}, e.State)
	return open && !e.template() && client.Is4() == server.Is4() && !WithItself(client, e.Virtual.Addr(), server)
}

// Lists reports whether the evidence has the sockets of a real server.
func (ev *Evidence) Lists(server netip.Addr) bool {
	return slices.ContainsFunc(ev.Servers, func(l ServerList) bool { return l.Has(server) })
}
