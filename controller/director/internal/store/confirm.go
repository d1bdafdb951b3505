package store

import (
	"cmp"
	"context"
	"errors"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/replica"
)

var errSuperseded = errors.New("this director is no longer the active one")

// confirm implements Confirm of [replica.Options].
func (s *Store) confirm(ctx context.Context, v replica.Version) error {
	_, changed := s.o.Role()
	if err := s.confirmRole(ctx, v); err != nil || leaseless(s.o.Settings) { // without leases, no voter could confirm it
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-changed:
			cancel(errSuperseded)
		case <-ctx.Done():
		}
	}()
	return cmp.Or(s.reportAcked(ctx, v), s.o.Election.Confirm(ctx, s.o.Group, election.Version(v)), s.confirmRole(ctx, v))
}

// confirmRole is like confirm, but does not involve the voters.
func (s *Store) confirmRole(_ context.Context, v replica.Version) error {
	if !s.orders(v.Epoch) || !s.o.Election.Leased(s.o.Group) {
		return errSuperseded
	}
	return nil
}

// orders reports whether this director may acknowledge the changes of an epoch. Without leases, that includes earlier epochs.
func (s *Store) orders(epoch uint64) bool {
	now, _ := s.o.Role()
	ownEpoch := now.Epoch == epoch || (leaseless(s.o.Settings) && epoch < now.Epoch)
	return now.Role == election.Active && !now.Alone && ownEpoch
}

// reportAcked passes an acknowledged version to the election, with the change that it restates.
func (s *Store) reportAcked(ctx context.Context, v replica.Version) error {
	e, _ := s.rep.Log().Get(v) // which is zero if this director lacks v
	return s.o.Election.SetRestated(ctx, election.Version(v), election.Version(e.Change))
}
