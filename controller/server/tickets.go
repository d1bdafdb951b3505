package server

import (
	"log/slog"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip/keyshare"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
)

// newTickets prepares the distribution of session ticket keys. It is called before the director runs.
func (d *wiring) newTickets() *keyshare.Director {
	return keyshare.NewDirector(keyshare.Options{
		Node:      d.cluster.Node,
		Directors: d.cluster.Settings.Directors(),
		Now:       lease.Now,
		Log:       d.Log,
		Active: func() (uint64, bool) {
			r, _ := d.director.Roles.Leading()
			return r.Epoch, r.Role == election.Active
		},
		Policy: func(pool string) tickets.Policy {
			f, _ := d.director.Specification.InForce()
			return f.Spec.TicketPolicy(pool)
		},
		Event: func(level slog.Level, server, text string) {
			kind := notifyconf.Keys
			if server != "" {
				kind = notifyconf.Health
			}
			d.events.Send(notify.Event{Level: level, Kind: kind, Server: server, Text: text})
		},
	})
}
