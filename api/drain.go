package api

import (
	"context"

	"github.com/drover-lb/drover/internal/admin"
)

// Drain starts or ends a drain.
func (c *Client) Drain(ctx context.Context, q *admin.Drain) (*admin.Changed, error) {
	if q.End {
		return UndrainServer.Call(ctx, c, q.ServerDrain)
	}
	return DrainServer.Call(ctx, c, q.ServerDrain)
}

// DrainProgress returns the progress of a drain, or of a server's return to service.
func (c *Client) DrainProgress(ctx context.Context, t admin.DrainTarget) (*admin.DrainProgress, error) {
	return GetDrainProgress.Call(ctx, c, With("server", t.Server), With("service", t.Service))
}
