// Package nomajority starts the service of a director that has no majority, after probes have found no other host with its VIPs. The
// election decides whether the director may serve, and for how long.
package nomajority

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// probeWindow is how long other hosts have to answer.
	probeWindow = 600 * time.Millisecond
	// probeValidity counts from the start of the probes. A process that needs longer may have hung, and missed replies.
	probeValidity = probeWindow * 7 / 4
	retryInterval = 100 * time.Millisecond
)

// Prober returns one of the claims for which another host answers within window; nil if there is none.
type Prober func(ctx context.Context, claims []arp.Claim, window time.Duration) (*arp.Claim, error)

// Options are the dependencies of a [Starter].
type Options struct {
	Election *lease.Keeper
	Claims   func(group string) []arp.Claim // the VIPs of a group
	Probe    Prober                         // nil: ARP requests and neighbour solicitations
	// Role returns the role for a group. changed is closed when it may have changed.
	Role  func(group string) (now election.RoleChange, since time.Time, changed <-chan struct{})
	Event func(level slog.Level, format string, args ...any) // must not block
}

// Starter makes a director active without a lease.
type Starter struct{ o Options }

// New returns a Starter.
func New(o Options) *Starter {
	if o.Probe == nil {
		o.Probe = probeLinks
	}
	return &Starter{o}
}

var errInUse = errors.New("another host answers")

// probe returns until when it is known that no other host has a VIP of a group.
func (s *Starter) probe(ctx context.Context, group string) (validUntil time.Duration, err error) {
	began := lease.Now()
	used, err := s.o.Probe(ctx, s.o.Claims(group), probeWindow)
	switch {
	case used != nil:
		return 0, fmt.Errorf("%w for %s on %s", errInUse, used.Addr, used.Interface)
	case err != nil:
		return 0, fmt.Errorf("failed to probe for other hosts with the VIPs: %w", err)
	}
	return began + probeValidity, context.Cause(ctx)
}

// Unrivalled reports whether probes find no other host with a VIP of a group.
func (s *Starter) Unrivalled(ctx context.Context, group string) bool {
	validUntil, err := s.probe(ctx, group)
	return err == nil && lease.Now() < validUntil
}

// Permit lets this director serve groups without a majority for a duration from now, and starts those for which it is standby. It returns
// the result for each group.
func (s *Starter) Permit(ctx context.Context, groups []string, d time.Duration) []error {
	errs := make([]error, len(groups))
	var all sync.WaitGroup
	for i, group := range groups {
		all.Go(func() { errs[i] = s.permit(ctx, group, d) })
	}
	all.Wait()
	return errs
}

func (s *Starter) permit(ctx context.Context, group string, d time.Duration) error {
	var probedUntil time.Duration
	for attempt := 0; ; attempt++ {
		err := s.o.Election.PermitAlone(ctx, group, d, probedUntil)
		if !errors.Is(err, election.ErrNotProbed) || attempt == 4 {
			return err
		}
		probedUntil, err = s.probe(ctx, group)
		if err != nil {
			return err
		}
	}
}

// Run resumes a group whose service a passing fault has interrupted, until ctx ends.
func (s *Starter) Run(ctx context.Context, group string) {
	for reported := false; ctx.Err() == nil; {
		_, _, changed := s.o.Role(group)
		st, err := s.o.Election.Status(ctx, group)
		switch {
		case err != nil:
			return
		case !st.Suspended:
			reported = false
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		case st.Eligible && st.Role == election.Standby:
			if err := s.resume(ctx, group); err != nil && ctx.Err() == nil && (!reported || errors.Is(err, errInUse)) {
				reported = true
				s.o.Event(slog.LevelWarn, "group %s: not resuming without a majority: %v", group, err)
			}
		}
		wakeup.Sleep(ctx, retryInterval)
	}
}

func (s *Starter) resume(ctx context.Context, group string) error {
	probedUntil, err := s.probe(ctx, group)
	if err == nil {
		return s.o.Election.ResumeAlone(ctx, group, probedUntil)
	}
	if st, _ := s.o.Election.Status(ctx, group); !st.Suspended { // the election has decided meanwhile
		return nil
	}
	if errors.Is(err, errInUse) {
		_ = s.o.Election.EndAlone(ctx, group, err.Error()) // it only fails when the election has ended
	}
	return err
}
