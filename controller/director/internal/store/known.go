package store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// SettleTimeout limits the wait for the end of an election.
const SettleTimeout = 5 * time.Second

// Known returns an error if this director has no specification and cannot tell that the cluster has none, for example after it was
// reinstalled. It must then not respond as if the specification were empty.
func (f *Follower) Known(ctx context.Context) error {
	if !f.store.Replicated() || f.store.rep.Log().Len() > 0 {
		return nil
	}
	unknown := func(format string, args ...any) error {
		why := fmt.Sprintf(format, args...)
		return admin.Refuse(http.StatusServiceUnavailable, "%s has not received the specification yet: %s", f.o.Settings.Name, why)
	}
	if err := f.store.rep.Lost(); err != nil {
		return unknown("%v", err)
	}
	others := f.o.Peers.Others()
	for name, d := range others {
		if d.Spec.Version != "" {
			return unknown("%s has version %s", name, d.Spec.Version)
		}
	}
	st, err := f.o.Election.Status(ctx, f.o.Group)
	_, announced := others[st.Holder]
	switch {
	case err != nil:
		return err
	case st.Role == election.Active && !st.Alone: // voters reject a director that lacks an acknowledged change
		return nil
	case st.Acked != election.Version{}:
		return unknown("the voters know version %v", st.Acked)
	case st.Holder == "" || st.Holder == f.o.Settings.Name:
		return unknown("no director is active (%s)", f.o.WhyStandby(&st))
	case !announced:
		return unknown("the active director %s cannot be reached", st.Holder)
	}
	return nil
}

// AwaitKnown is like [Follower.Known], but gives this director a few seconds to catch up.
func (f *Follower) AwaitKnown(ctx context.Context) error {
	for end := time.Now().Add(SettleTimeout); ; {
		err := f.Known(ctx)
		if err == nil || time.Now().After(end) {
			return err
		}
		select {
		case <-time.After(f.o.Settings.Lease / 4): // the election does not report what the voters know
		case <-ctx.Done():
			return err
		}
	}
}

// Leader returns the name of the director that orders changes, which may be this one. If there is none and wait is set, it waits for the
// end of the election.
func (f *Follower) Leader(ctx context.Context, wait bool) (name string, epoch uint64, err error) {
	end := time.Now().Add(SettleTimeout)
	for {
		name, epoch, err = f.leader(ctx)
		if err == nil || !wait || time.Now().After(end) {
			return name, epoch, err
		}
		_, changed := f.o.Role()
		select {
		case <-changed:
		case <-time.After(f.o.Settings.Lease / 4): // the election only reports changes of this director's own roles
		case <-ctx.Done():
			return "", 0, fmt.Errorf("%w (%w)", err, context.Cause(ctx))
		}
	}
}

func (f *Follower) leader(ctx context.Context) (name string, epoch uint64, err error) {
	st, err := f.o.Election.Status(ctx, f.o.Group)
	switch {
	case err != nil:
		return "", 0, err
	case st.Alone:
		return "", 0, admin.Refuse(http.StatusServiceUnavailable, "%s serves without a majority (%s), and accepts no change until it has one",
			f.o.Settings.Name, st.Waiting)
	case st.Role == election.Active:
		return f.o.Settings.Name, st.Epoch, nil
	case st.Holder == "" || st.Holder == f.o.Settings.Name: // or this director was active before its restart
		return "", 0, admin.Refuse(http.StatusServiceUnavailable, "no director is active (%s), and only an active one makes changes",
			f.o.WhyStandby(&st))
	}
	return st.Holder, 0, nil
}

// ServeDistribution returns the part of the specification in force that concerns distributors.
func (f *Follower) ServeDistribution(ctx context.Context, _ string, _ []byte) (*gossip.Distribution, error) {
	if !f.store.Replicated() {
		return nil, errors.New("this director has VIPs and services in its own file, and nothing for distributors")
	}
	if err := f.Known(ctx); err != nil {
		return nil, err
	}
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	out := gossip.Distribution{Version: f.store.source.Version}
	if d := &f.store.inForce.Spec.Distribution; !d.Empty() {
		out.Content = string(d.Format())
	}
	return &out, nil
}
