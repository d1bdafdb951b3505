package server

import (
	"context"

	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/textfile"
)

// listeners makes the https listeners a target for session ticket keys from the cluster, like a web server.
type listeners struct{ proxy *proxy.Proxy }

func (l listeners) Format() tickets.Format               { return tickets.Raw }
func (l listeners) Missing() bool                        { return false }
func (l listeners) Unread() bool                         { return false }
func (l listeners) Reload(context.Context) error         { return nil }
func (l listeners) Site(context.Context) (string, error) { return "", nil } // unused: distributors request no certificates
func (l listeners) Write(w tickets.Window) error {
	return l.proxy.SetTicketKeys(w.Files(tickets.Raw)[0].Content)
}

// shareTickets uses the session ticket keys of the pool that the configuration names, if any.
func (s *site) shareTickets() {
	s.keys = process.SignatureOf(s.own.TicketKeyFile)
	if s.member == nil {
		return
	}
	if pool := s.own.TicketPool; pool != "" {
		s.member.tickets.Set(pool, listeners{s.proxy})
	} else {
		s.member.tickets.Set("", nil)
	}
}

// followTickets reads the key file again after it has changed.
func (s *site) followTickets() {
	const fault = "session ticket keys rejected, the previous ones stay in effect"
	if s.own.TicketKeyFile == "" {
		problem.DaemonFault.Log(s.Log, fault, nil)
	}
	now := process.SignatureOf(s.own.TicketKeyFile)
	if now == s.keys || now == (process.Signature{}) || textfile.BeingWritten(s.own.TicketKeyFile) {
		return
	}
	s.keys = now
	err := s.proxy.ReadTicketKeys()
	problem.DaemonFault.Log(s.Log, fault, err)
	if err != nil {
		return
	}
	s.Log.Info("session ticket keys read", "path", s.own.TicketKeyFile)
}
