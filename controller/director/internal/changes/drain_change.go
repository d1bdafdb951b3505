package changes

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/admin"
)

// DrainEditor sets the content of a change to the newest specification with a drain, given by order, and gives the change a condition if it
// has none. The active director calls it while no other change is in progress. describe completes the result of the change.
type DrainEditor func(ctx context.Context, order json.RawMessage, c *admin.Change) (describe func(*admin.Changed), err error)

// Drainer starts and ends drains. The active director edits the specification as part of ordering the change, so parallel drains wait for
// each other instead of conflicting.
type Drainer struct {
	sequencer *Sequencer
	edit      DrainEditor
}

// NewDrainer returns the drainer of a sequencer, and registers it for forwarded drains. The node must not run yet.
func NewDrainer(s *Sequencer, edit DrainEditor) *Drainer {
	forwardCall(gossip.KindDrain).Serve(s.o.Node, func(ctx context.Context, from string, q request) ([]byte, error) {
		q.edit = edit
		return s.serveForwarded(ctx, from, q)
	})
	return &Drainer{sequencer: s, edit: edit}
}

// Drain is like [Sequencer.Submit] for a change whose content the [DrainEditor] of the active director derives from order.
func (d *Drainer) Drain(ctx context.Context, c admin.Change, order json.RawMessage) (*admin.Changed, error) {
	s := d.sequencer
	out, err := s.change(ctx, request{Change: c, Drain: order, From: s.o.Settings.Name, edit: d.edit})
	if err != nil {
		return nil, withOutcome(err)
	}
	if _, unfit := s.store.WithoutSources(); !c.DryRun && unfit == "" { // the caller's next request is for the progress of the drain
		s.store.AwaitAdoption(ctx, store.VersionOf(out.Version))
	}
	return out, nil
}

// orderDrain edits the specification, and commits the result. Only the active director may call it.
func (s *Sequencer) orderDrain(ctx context.Context, epoch uint64, q *request) (*admin.Changed, error) {
	if q.edit == nil { // it has arrived as another kind of change
		return nil, &admin.Error{Status: http.StatusUnprocessableEntity, Code: admin.Unsupported, Text: "the active director cannot edit drains"}
	}
	leave, err := s.awaitTurn(ctx)
	if err != nil {
		return nil, &admin.Error{Status: http.StatusServiceUnavailable, Code: admin.Busy, Text: err.Error()}
	}
	defer leave()
	describe, err := q.edit(ctx, q.Drain, &q.Change)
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
