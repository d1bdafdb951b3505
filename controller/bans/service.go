package bans

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

const digestRecord gossip.Record[string] = "bans"

const (
	topic = "bans"

	offerCall = gossip.Call[numbers, *offer](gossip.KindBans)
	// fetchCall has the receiver fetch from the sender. It succeeds once the receiver has stored the result.
	fetchCall = gossip.Call[struct{}, struct{}](gossip.KindFetchBans)

	// shareTimeout limits the wait for the disk, and for another director.
	shareTimeout = 8 * time.Second
	// settleGap is the minimum time between two digests, each of which is sent to all nodes.
	settleGap     = 500 * time.Millisecond
	retryInterval = 2 * time.Second
)

// Options are the inputs of a [Service].
type Options struct {
	Store *Store
	Node  *cluster.Node
	// Directors returns the names of all directors of the cluster, and Peers those of the other live ones.
	Directors, Peers func() []string
	// Supported returns an error if a director may not know bans. With force, it ignores those that are down.
	Supported     func(force bool) error
	Specification func() *spec.Spec // with the services of sources
	Event         func(text string)
	Log           *slog.Logger
}

// Service changes the bans of a cluster.
type Service struct {
	o      Options
	events eventLimiter

	// Only the goroutine of Run uses the following fields.

	published   string // the digest
	publishedAt time.Time
}

// New returns a service, and registers the requests of other directors. Call it before the node runs.
func New(o Options) *Service {
	s := &Service{o: o, events: eventLimiter{send: o.Event}}
	offerCall.Serve(o.Node, func(_ context.Context, from string, theirs numbers) (out *offer, err error) {
		if err := s.checkSender(from); err != nil {
			return nil, err
		}
		o.Store.read(func(x *set) { out = x.offer(theirs) })
		return out, nil
	})
	fetchCall.Serve(o.Node, func(ctx context.Context, from string, _ struct{}) (struct{}, error) {
		if err := s.checkSender(from); err != nil {
			return struct{}{}, err
		}
		return struct{}{}, s.fetch(ctx, from)
	})
	return s
}

func (s *Service) checkSender(name string) error {
	if !slices.Contains(s.o.Directors(), name) {
		return fmt.Errorf("%s is not a director of this cluster", name)
	}
	return nil
}

// fetch catches up with another director.
func (s *Service) fetch(ctx context.Context, from string) (unstored error) {
	for more := true; more; {
		var seen numbers
		s.o.Store.read(func(x *set) { seen = maps.Clone(x.seen) })
		o, err := offerCall.Ask(ctx, s.o.Node, from, seen)
		if err != nil || o == nil {
			return err
		}
		unstored = s.o.Store.change(ctx, func(x *set) (*delta, error) { return x.merge(o), nil })
		more = o.More
	}
	return unstored
}

// commit makes a change on all live directors, and returns notes about those that have not stored it.
func (s *Service) commit(ctx context.Context, plan func(*set) (*delta, error)) (notes []string, err error) {
	local, cancel := context.WithTimeout(ctx, shareTimeout)
	defer cancel()
	err = s.o.Store.change(local, plan)
	if _, inForce := errors.AsType[notStoredError](err); err != nil && !inForce {
		return nil, err
	}
	ctx, cancel = context.WithTimeout(ctx, shareTimeout)
	defer cancel()
	peers := s.o.Peers()
	errs := make([]error, len(peers))
	var all sync.WaitGroup
	for i, name := range peers {
		all.Go(func() { _, errs[i] = fetchCall.Ask(ctx, s.o.Node, name, struct{}{}) })
	}
	all.Wait()
	names, errs := append(peers, s.o.Node.Name()), append(errs, err)
	if !slices.Contains(errs, nil) {
		return nil, admin.Refuse(http.StatusInsufficientStorage, "the change is in force on %s, but no director could store it: %v",
			s.o.Node.Name(), err)
	}
	for i, err := range errs {
		if err != nil {
			notes = append(notes, fmt.Sprintf("%s has not stored the change yet, and will try again: %s", names[i], phrase.Cause(err)))
		}
	}
	if down := slices.DeleteFunc(s.o.Directors(), func(name string) bool { return slices.Contains(names, name) }); len(down) > 0 {
		notes = append(notes, "directors that are down get the change when they return: "+phrase.List(down, 4))
	}
	return notes, nil
}

// Run expires bans, and catches up with the other directors, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	records, stopRecords := s.o.Node.WatchRecords(digestRecord.Key())
	defer stopRecords()
	members, stopMembers := s.o.Node.WatchMembers()
	defer stopMembers()
	for {
		var due <-chan time.Time
		if wait := s.step(ctx); wait > 0 {
			due = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-due:
			continue
		case <-records:
		case <-members:
		case <-s.o.Store.stirred:
		}
		wakeup.Sleep(ctx, settleGap/5) // changes arrive in bursts
	}
}

// step does what is due, and returns the time until it must be called again; 0 if only a change requires that.
func (s *Service) step(ctx context.Context) (wait time.Duration) {
	within := func(d time.Duration) {
		if wait == 0 || d < wait {
			wait = max(d, time.Millisecond)
		}
	}
	now := time.Now()
	if next := s.o.Store.expire(now); !next.IsZero() {
		within(min(max(next.Sub(now), settleGap), time.Minute)) // the wall clock can be set
	}
	if s.events.flush(now) {
		within(eventWindow)
	}
	if !s.exchange(ctx, now) {
		within(retryInterval)
	}
	s.report()
	return wait
}

// exchange publishes the digest, stores what could not be stored, and fetches from the directors that differ. It reports whether nothing is
// left to do.
func (s *Service) exchange(ctx context.Context, now time.Time) (done bool) {
	ctx, cancel := context.WithTimeout(ctx, shareTimeout)
	defer cancel()
	done = s.o.Store.storageError() == nil || s.o.Store.change(ctx, func(*set) (*delta, error) { return new(delta), nil }) == nil
	var own string
	s.o.Store.read(func(x *set) { own = x.digest() })
	switch {
	case own == s.published:
	case now.Sub(s.publishedAt) < settleGap:
		wakeup.Signal(s.o.Store.stirred)
		return done
	default:
		s.published, s.publishedAt = own, now
		done = digestRecord.Publish(s.o.Node, own) == nil && done
	}
	for name, theirs := range digestRecord.Alive(s.o.Node, s.o.Node.Name()) {
		if theirs != own && slices.Contains(s.o.Peers(), name) {
			done = false
			if err := s.fetch(ctx, name); err != nil {
				s.o.Log.Debug("failed to fetch the bans of another director; retrying", "director", name, "error", err)
			}
		}
	}
	return done
}

func (s *Service) report() {
	var problems []problem.Problem
	if err := s.o.Store.storageError(); err != nil {
		problems = append(problems, problem.Storage.New(problem.Details{Subject: topic, Text: s.o.Node.Name() + " cannot store the bans",
			Cause: err.Error()}))
	}
	if s.o.Store.hasBans() {
		if err := s.o.Supported(true); err != nil {
			problems = append(problems, problem.ClientFilter.New(problem.Details{Subject: "release", Text: "not all directors enforce the bans",
				Cause: err.Error(), Fix: "upgrade them, or lift the bans"}))
		}
	}
	if err := gossip.Report(s.o.Node, topic, problems...); err != nil {
		s.o.Log.Warn("failed to report the problems of bans", "error", err)
	}
}
