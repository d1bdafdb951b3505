package api

import (
	"context"

	"github.com/drover-lb/drover/internal/admin"
)

// Rollback describes the body of a rollback to the exact content of a version, which is a [admin.Change] that needs no content.
type Rollback struct {
	admin.Change
	Content string `json:"content,omitempty" doc:"Ignored."`
}

// The IDs of operations.
const (
	RollbackOperation      = "rollBackChange"
	VerificationsOperation = "getVerifications"
)

// RollBack undoes the latest change or restores a version, without restarting the drains of commands.
func (c *Client) RollBack(ctx context.Context, q admin.Revert) (*admin.Changed, error) {
	out := new(admin.Changed)
	return out, c.orTooOld(ctx, c.Do(ctx, "POST", "/v1/rollback", q, out))
}

// Verifications returns the latest verifications of the director.
func (c *Client) Verifications(ctx context.Context) (out []admin.Verification, err error) {
	err = c.Do(ctx, "GET", "/v1/verifications", nil, &out)
	return out, err
}
