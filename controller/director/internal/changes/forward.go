package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/admin"
)

// forwardTimeout limits the wait for the active director, which responds a little earlier even if it does not know the outcome.
const forwardTimeout = replica.DefaultTimeout + store.OutcomeTimeout + 500*time.Millisecond

// errLeaderChanged is the response to a forwarded change from a director that is not active and has changed nothing.
var errLeaderChanged = &admin.Error{Status: http.StatusServiceUnavailable, Code: admin.LeaderChanged, Outcome: admin.NotMade,
	Text: "the active director has changed just now; try again"}

// submit passes a change to the active director, which may be this one, and follows a change of that role.
func (s *Sequencer) submit(ctx context.Context, q request) (*admin.Changed, error) {
	var unknown error // of an earlier attempt that may have made the change
	for end := time.Now().Add(store.SettleTimeout); ; {
		before := s.store.LogOf(q.Source).Version()
		out, again, err := s.attempt(ctx, q)
		if errors.Is(err, cluster.ErrRestarted) && !q.Change.DryRun {
			// The change may have been made, and others after it. Therefore repeat it only on top of the previous version.
			unknown, again = admin.UnknownOutcome(err), q.Change.IfVersion != "" || !before.IsZero()
			if q.Change.IfVersion == "" {
				q.Change.IfVersion = before.String()
			}
		}
		if err == nil {
			return out, nil
		}
		if again && time.Now().Before(end) {
			select { // the next replies of the voters will show which director is active
			case <-time.After(s.o.Settings.Lease / 4):
				continue
			case <-ctx.Done():
			}
		}
		if unknown != nil {
			return nil, unknown // whatever has prevented the last attempt
		}
		return nil, err
	}
}

// forwardCall has the JSON of an [admin.Changed] or of a [refusal] as its response.
type forwardCall = gossip.Call[request, []byte]

// attempt passes a change to the active director once. again means that it was not made, and that another director may make it.
func (s *Sequencer) attempt(ctx context.Context, q request) (out *admin.Changed, again bool, err error) {
	leader, epoch, err := s.o.Leader(ctx, true)
	if err != nil {
		return nil, false, err
	}
	if leader == s.o.Settings.Name {
		out, err = s.order(ctx, epoch, q)
		return out, false, err
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	kind := gossip.KindChange
	switch {
	case q.Source != "":
		kind = gossip.KindSourceChange
	case q.Drain != nil:
		kind = gossip.KindDrain
	}
	answer, err := forwardCall(kind).Ask(ctx, s.o.Node, leader, q)
	var remote *cluster.RemoteError
	switch {
	case err == nil:
		out, again, err = decodeForwarded(answer)
		if e, ok := errors.AsType[*admin.Error](err); ok && e.Status == http.StatusBadRequest {
			// An older director reports a new key as unknown, without the fix.
			err = cmp.Or(s.rejectNewKeys(&q, &draft{content: []byte(q.Change.Content)}), err)
		}
		return out, again, err
	case notSent(err):
		return nil, true, fmt.Errorf("the change was not made, because the active director cannot be reached: %w", err)
	case errors.As(err, &remote):
		return nil, false, fmt.Errorf("the active director did not make the change: %w", err)
	case errors.Is(err, cluster.ErrRestarted), q.Change.DryRun:
		return nil, false, err
	}
	return nil, false, admin.UnknownOutcome(err)
}

// notSent reports whether a request has failed before any of it was sent.
func notSent(err error) bool {
	var op *net.OpError
	return errors.Is(err, cluster.ErrUnknownMember) || errors.As(err, &op) && op.Op == "dial"
}

// refusal is the response to a forwarded change that has failed.
type refusal struct {
	Text      string        `json:"refused"`
	Status    int           `json:"status"`
	Code      admin.Code    `json:"code,omitempty"`
	Outcome   admin.Outcome `json:"outcome,omitempty"`
	Addresses []netip.Addr  `json:"addresses,omitempty"`
}

// decodeForwarded decodes the response to a forwarded change; see [Sequencer.attempt].
func decodeForwarded(answer []byte) (_ *admin.Changed, again bool, _ error) {
	var out struct {
		admin.Changed
		refusal
	}
	if err := json.Unmarshal(answer, &out); err != nil {
		return nil, false, admin.UnknownOutcome(fmt.Errorf("invalid response of the active director: %w", err))
	}
	if out.Text == "" {
		out.Forwarded = true
		return &out.Changed, false, nil
	}
	err := &admin.Error{Status: out.Status, Text: out.Text, Code: out.Code, Outcome: out.Outcome, Addresses: out.Addresses}
	return nil, err.Code == admin.LeaderChanged, err
}

// serveForwarded processes a change that another director has forwarded. It returns an error only if it has not started on the change.
func (s *Sequencer) serveForwarded(ctx context.Context, from string, q request) ([]byte, error) {
	if err := s.o.Peers.AwaitAdmission(ctx, from); err != nil {
		return nil, err
	}
	q.From = from
	out, err := s.change(ctx, q)
	if err != nil {
		e := withOutcome(err)
		return json.Marshal(refusal{e.Text, e.Status, e.Code, e.Outcome, e.Addresses})
	}
	return json.Marshal(out)
}
