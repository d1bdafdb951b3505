package changes

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/admin"
)

// Drain is like [Sequencer.Submit] for a change whose content [Options.EditDrain] of the active director derives from order. If that
// director cannot do so, because it is of an earlier release, the error has the code "unsupported".
func (s *Sequencer) Drain(ctx context.Context, c admin.Change, order json.RawMessage) (*admin.Changed, error) {
	out, err := s.change(ctx, request{Change: c, Drain: order, From: s.o.Settings.Name})
	if err != nil {
		e := withOutcome(err)
		if _, notStarted := errors.AsType[*cluster.RemoteError](err); notStarted {
			e.Code = admin.Unsupported
		}
		return nil, e
	}
	if _, unfit := s.store.WithoutSources(); !c.DryRun && unfit == "" { // the caller's next request is for the progress of the drain
		s.store.AwaitAdoption(ctx, store.VersionOf(out.Version))
	}
	return out, nil
}

// orderDrain edits the specification, and commits the result. Only the active director may call it.
func (s *Sequencer) orderDrain(ctx context.Context, epoch uint64, q *request) (*admin.Changed, error) {
	if s.o.EditDrain == nil {
		return nil, &admin.Error{Status: http.StatusUnprocessableEntity, Code: admin.Unsupported, Text: "the active director cannot edit drains"}
	}
	leave, err := s.awaitTurn(ctx)
	if err != nil {
		return nil, &admin.Error{Status: http.StatusServiceUnavailable, Code: admin.Busy, Text: err.Error()}
	}
	defer leave()
	describe, err := s.o.EditDrain(ctx, q.Drain, &q.Change)
	if err != nil {
		return nil, err
	}
	draft, err := s.prepare(q)
	if err != nil {
		return nil, err
	}
	out, err := s.commit(ctx, epoch, q, &draft)
	if err != nil {
		return nil, repeatAfterFailover(err)
	}
	describe(out)
	return out, nil
}

// repeatAfterFailover gives a drain that a failover has prevented the code with which it is repeated at the next active director.
func repeatAfterFailover(err error) error {
	if errors.Is(err, replica.ErrDeposed) || errors.Is(err, errTakenOver) {
		return errLeaderChanged
	}
	return err
}
