package api

import "github.com/drover-lb/drover/internal/admin"

// The contract that all daemons share, which package admin defines, is part of the API.
type (
	Error   = admin.Error
	Change  = admin.Change
	Changed = admin.Changed

	Verdict = admin.Verdict
	Problem = admin.Problem
	Event   = admin.Event

	ServerDrain   = admin.ServerDrain
	DrainProgress = admin.DrainProgress

	Handshakes = admin.Handshakes

	TicketPool       = admin.TicketPool
	TicketPoolMember = admin.TicketPoolMember
	TicketChange     = admin.TicketChange
)
