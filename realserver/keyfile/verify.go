package keyfile

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/drover-lb/drover/cluster/tickets"
)

const (
	// reloadTime is how long a server may take to use new keys after its reload command has ended.
	reloadTime = 5 * time.Second
	// sessionIDSize is the size of what OpenSSL sends instead of a ticket in TLS 1.3 if tickets are disabled.
	sessionIDSize = 32
)

// Verify observes whether the server issues tickets with the written keys. The error names the likely cause if it does not.
//
// A reload can succeed without effect, because systemd merges it into a start that is in progress. Verify therefore repeats it once.
func (w *Writer) Verify(ctx context.Context) (tickets.Observation, error) {
	if w.c.Format == tickets.Raw {
		return tickets.Observation{Unverified: "the tickets of other programs do not show their key"}, nil
	}
	ticket, err := w.fetchTicket(ctx)
	switch {
	case err != nil:
		return tickets.Observation{Unverified: "the agent cannot complete a handshake at " + w.c.Site}, nil
	case bytes.HasPrefix(ticket, []byte(w.issuer)):
		return tickets.Observation{}, nil
	case time.Since(w.reloaded) < reloadTime:
		return tickets.Observation{Pending: true}, nil
	case !w.repeated:
		w.repeated = true
		return tickets.Observation{Pending: true}, w.Reload(ctx)
	case len(ticket) <= sessionIDSize:
		return tickets.Observation{}, fmt.Errorf("it issues no tickets at %s: remove %s from its configuration", w.c.Site, disabledBy[w.c.Format])
	}
	return tickets.Observation{}, fmt.Errorf("it issues tickets with other keys at %s: its configuration must name %s, and reload must make "+
		"it read that file", w.c.Site, w.c.Path)
}

// disabledBy has the option of each server that turns tickets off.
var disabledBy = map[tickets.Format]string{
	tickets.Nginx:   "ssl_session_tickets off",
	tickets.HAProxy: "no-tls-tickets",
	tickets.Apache:  "SSLSessionTickets off",
}

// ticketCatcher is a session cache that only receives.
type ticketCatcher func(ticket []byte)

func (ticketCatcher) Get(string) (*tls.ClientSessionState, bool) { return nil, false }

func (c ticketCatcher) Put(_ string, s *tls.ClientSessionState) {
	if s != nil {
		ticket, _, _ := s.ResumptionState() // the ticket is valid even if the state cannot be parsed
		c(ticket)
	}
}

// fetchTicket returns a ticket of the server; nil if it issues none.
func (w *Writer) fetchTicket(ctx context.Context) (ticket []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, siteTimeout)
	defer cancel()
	var conn net.Conn
	catch := func(b []byte) {
		ticket = b
		if conn != nil {
			_ = conn.SetReadDeadline(time.Now()) // ends the Read below
		}
	}
	d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, ClientSessionCache: ticketCatcher(catch)}} // no data is exchanged
	conn, err = d.DialContext(ctx, "tcp", w.c.Site)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	if ticket != nil {
		return ticket, nil
	}
	_ = conn.SetReadDeadline(time.Now().Add(siteTimeout)) // TLS 1.3 sends it after the handshake
	if _, err := conn.Read(make([]byte, 1)); ticket == nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, err // for example, it requires a client certificate
	}
	return ticket, nil
}
