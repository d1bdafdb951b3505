package server

import (
	"log/slog"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip/keyshare"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
)

// newTickets prepares the distribution of session ticket keys. It is called before the director runs.
func newTickets(d *director.Director, ev *events.Log, log *slog.Logger) *keyshare.Director {
	return keyshare.NewDirector(keyshare.Options{
		Node:      d.Node,
		Directors: d.Settings.Directors(),
		Now:       lease.Now,
		Log:       log,
		Active: func() (uint64, bool) {
			r, _ := d.Roles.Leading()
			return r.Epoch, r.Role == election.Active
		},
		Policy: func(pool string) tickets.Policy {
			f, _ := d.Specification.InForce()
			return f.Spec.TicketPolicy(pool)
		},
		Event: func(level slog.Level, server, text string) {
			kind := notifyconf.Keys
			if server != "" {
				kind = notifyconf.Health
			}
			ev.Put(notify.Event{Level: level, Kind: kind, Server: server, Text: text}, true)
		},
	})
}
