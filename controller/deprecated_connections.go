package controller

import (
	"context"

	"github.com/drover-lb/drover/controller/handover"
)

// ServerConnection is a TCP connection known to a real server. Existing programs require a separate type.
type ServerConnection handover.ServerConnection

// Asked describes a request to the real servers.
type Asked = handover.Asked

// Adopt adds connections to the VIPs of this director that the kernel is missing, and returns their number. It works for a few seconds
// after a change of role.
//
// Deprecated: a director uses [Controller.ReconcileConnections].
func (c *Controller) Adopt(ctx context.Context, list []ServerConnection) (n int, err error) {
	err = c.withHandover(ctx, func(h *handover.Handover) (err error) {
		n, err = h.Adopt(ctx, reported(list))
		return err
	})
	return n, err
}

// Ended makes the kernel stop counting connections as active that are missing in list, the response of the real servers, and returns their
// number. It works for as long as [Controller.Adopt].
//
// Deprecated: a director uses [Controller.ReconcileConnections].
func (c *Controller) Ended(ctx context.Context, q Asked, list []ServerConnection) (n int, err error) {
	err = c.withHandover(ctx, func(h *handover.Handover) (err error) {
		n, err = h.Ended(ctx, q, reported(list))
		return err
	})
	return n, err
}

// reported converts connections that real servers have reported.
func reported(list []ServerConnection) []handover.ServerConnection {
	out := make([]handover.ServerConnection, len(list))
	for i, x := range list {
		out[i] = handover.ServerConnection(x)
	}
	return out
}
