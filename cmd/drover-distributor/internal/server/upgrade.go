package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/drover-lb/drover/cmd/drover-distributor/internal/upgrade"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/gossip"
)

// inheritance is the state that a process passes to its successor, which cannot join the cluster before it serves.
type inheritance struct {
	Distribution *api.Distribution `json:"distribution,omitempty"`
	Members      []config.Member   `json:"members,omitempty"`
	Drains       []api.PoolDrain   `json:"drains,omitempty"`
	Events       []api.Event       `json:"events,omitempty"`
}

// inherit applies the state of the previous process.
func (s *site) inherit(state json.RawMessage) (err error) {
	var x inheritance
	if err := json.Unmarshal(state, &x); err != nil {
		return fmt.Errorf("invalid state of the previous process: %w", err)
	}
	s.events.restore(x.Events)
	if s.member == nil {
		s.drains = x.Drains
		return nil
	}
	s.member.known, s.member.inherited = x.Members, x.Members
	if d := x.Distribution; s.own.Replicated && d != nil && d.Content != "" {
		if s.shared, err = config.ParseShared(s.Config, []byte(d.Content)); err != nil {
			return fmt.Errorf("version %s of the specification: %w", d.Version, err)
		}
		s.distribution.Store(d)
	}
	return nil
}

// awaitUpgradeSignals replaces this process at each request, until ctx ends.
func (s *site) awaitUpgradeSignals(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.upgrades.Requests:
			_, _ = s.upgrade() // logs the result
		}
	}
}

// upgrade starts a new process, and hands the listeners over to it. After an error, this process serves as before.
func (s *site) upgrade() (*api.Upgraded, error) {
	if !s.upgrading.CompareAndSwap(false, true) {
		return nil, errUpgrading
	}
	next, err := s.startSuccessor()
	if err == nil {
		err = next.Await(s.exclusive.ctx)
	}
	if err == nil {
		err = next.Commit()
	}
	if err != nil {
		s.upgrading.Store(false)
		s.Log.Error("upgrade failed; this process continues to serve", "error", err)
		s.events.add(api.Event{Kind: "upgrade", Level: "error", Text: "upgrade failed: " + err.Error()})
		return nil, gossip.Refuse(http.StatusInternalServerError, "%v", err)
	}
	s.replaced.Store(true)
	s.Notifier.MainPID(next.PID)
	s.Log.Info("a new process has taken over; this one ends with its last connection", "pid", next.PID, "version", next.Version)
	s.lasting.start(func(ctx context.Context) { s.retire(ctx, next) })
	return &api.Upgraded{PID: next.PID, Version: next.Version}, nil
}

func (s *site) startSuccessor() (next *upgrade.Successor, err error) {
	if s.upgrades.Next == nil {
		return nil, errors.ErrUnsupported
	}
	stopping := s.do(s.exclusive.ctx, func() {
		x := inheritance{Distribution: s.distribution.Load(), Drains: s.drains, Events: s.events.since(0)}
		if s.member != nil {
			x.Members = s.member.known
		}
		s.proxy.WithSockets(func(fds []int) { next, err = s.upgrades.Next.Start(fds, s.reports, x) })
	})
	if stopping != nil {
		return nil, stopping
	}
	return next, err
}

// retire releases everything but the open connections, and reports those to the current process until ctx ends. Health checks continue, so
// that close_when_down still applies.
func (s *site) retire(ctx context.Context, next *upgrade.Successor) {
	s.proxy.Retire()
	s.reporter.reports.Store(nil)
	s.exclusive.stop()
	path := s.own.Distributor.AccessLog
	opened, _ := os.Stat(path)
	defer s.reports.Send(nil, true)
	s.reportConnections()
	next.Release()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.reportConnections()
			// A log rotation signals only the current process.
			if now, _ := os.Stat(path); !os.SameFile(opened, now) {
				opened = now
				s.lines.Open(path)
			}
		}
	}
}

func (s *site) reportConnections() {
	active := map[string]int{}
	for _, p := range s.proxy.Pools() {
		for i := range p.Servers {
			if x := &p.Servers[i]; x.Active > 0 {
				active[p.Name+" "+x.Address] = x.Active
			}
		}
	}
	s.reports.Send(active, false)
}
