package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

const verificationPoll = 200 * time.Millisecond

// ErrUndone matches, with [errors.Is], the error of a change that has harmed clients, and that the director has undone.
var ErrUndone = errors.New("the change was undone")

// ApplyAndVerify is like [Client.Apply], but the director then watches clients for a duration of one second to one hour, and undoes the
// change if they are worse off, like drover apply --verify. It continues even if ctx ends. A change that would end established
// connections is refused, unless [Options].AllowOutage is set.
//
// If a stored change was not verified, the result comes with an error: [ErrUndone], or [ErrOutcomeUnknown] if it may still be in force.
func (c *Client) ApplyAndVerify(ctx context.Context, specification []byte, duration time.Duration, o Options) (*Result, error) {
	if duration < time.Second || duration > admin.MaxVerify {
		return nil, fmt.Errorf("the duration (%v) must be between 1s and %v", duration, admin.MaxVerify)
	}
	// Only the director that receives the change knows its outcome. Other calls on c must still fail over.
	pinned, err := New(*c.config)
	if err != nil {
		return nil, err
	}
	defer pinned.Close()
	pinned.conn.Pin()
	if err := pinned.do(ctx, http.MethodGet, "/v1/daemon", false, nil, nil); err != nil { // selects the director
		return nil, err
	}
	result, err := pinned.apply(ctx, specification, duration, o)
	if err != nil || result.verification == nil {
		return result, err
	}
	v, err := pinned.awaitVerification(ctx, result.verification)
	switch {
	case err != nil:
		return result, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	case v.Outcome == admin.Restored:
		return result, fmt.Errorf("%w: %s", ErrUndone, v.Text)
	case v.Outcome != admin.Kept:
		return result, &Error{Status: http.StatusConflict, Message: v.Text, unknown: true}
	}
	result.NotObserved = v.NotObserved
	return result, nil
}

func (c *Client) awaitVerification(ctx context.Context, v *admin.Verification) (*admin.Verification, error) {
	for v.Outcome == admin.Verifying {
		select {
		case <-time.After(verificationPoll):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		var list []admin.Verification
		if err := c.do(ctx, http.MethodGet, "/v1/verifications", false, nil, &list); err != nil {
			return nil, err
		}
		i := slices.IndexFunc(list, func(o admin.Verification) bool { return o.Version == v.Version })
		if i < 0 {
			return nil, errors.New("the director has restarted during the verification")
		}
		v = &list[i]
	}
	return v, nil
}
