package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/distributor/resolve"
	"github.com/drover-lb/drover/distributor/server/upgrade"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/daemon/process"
)

// inheritance is the state that a process passes to its successor, which cannot join the cluster before it serves.
type inheritance struct {
	Distribution *gossip.Distribution `json:"distribution,omitempty"`
	Members      []distconf.Member    `json:"members,omitempty"`
	Drains       []api.PoolDrain      `json:"drains,omitempty"`
	Events       []admin.Event        `json:"events,omitempty"`

	Addresses map[string]resolve.Record `json:"addresses,omitempty"`
	Retained  map[string][]poolAddress  `json:"retained,omitempty"` // see addressesInUse
	Health    map[string]balance.Health `json:"health,omitempty"`
	Rates     proxy.Rates               `json:"rates,omitempty"`
}

// inherit applies the state of the previous process.
func (s *site) inherit(state json.RawMessage) (err error) {
	var x inheritance
	if err := json.Unmarshal(state, &x); err != nil {
		return fmt.Errorf("invalid state of the previous process: %w", err)
	}
	s.events.Restore(x.Events)
	s.names.Restore(x.Addresses)
	s.health, s.inheritedAddresses = x.Health, x.Retained
	if s.member == nil {
		s.drains = x.Drains
		return nil
	}
	s.member.known, s.member.inherited = x.Members, x.Members
	if d := x.Distribution; s.own.Replicated && d != nil && d.Content != "" {
		if s.shared, err = distconf.ParseShared(s.Config, []byte(d.Content)); err != nil {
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
func (s *site) upgrade() (api.Upgraded, error) {
	if !s.upgrading.CompareAndSwap(false, true) {
		return api.Upgraded{}, errUpgrading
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
		s.events.Add(admin.Event{Kind: "upgrade", Level: "error", Text: "upgrade failed: " + err.Error()})
		_ = s.do(s.exclusive.ctx, s.resumeReload) // fails only while stopping
		return api.Upgraded{}, admin.Refuse(http.StatusInternalServerError, "%v", err)
	}
	s.replaced.Store(true)
	s.Notifier.MainPID(next.PID)
	s.Log.Info("a new process has taken over; this one ends with its last connection", "pid", next.PID, "version", next.Version)
	s.lasting.start(func(ctx context.Context) { s.retire(ctx, next) })
	return api.Upgraded{PID: next.PID, Version: next.Version}, nil
}

// resumeReload performs a reload that has waited for a failed upgrade.
func (s *site) resumeReload() {
	if why := s.deferredReload; why != "" {
		s.deferredReload = ""
		s.reload(why)
	}
}

func (s *site) startSuccessor() (next *upgrade.Successor, err error) {
	if s.upgrades.Next == nil {
		return nil, errors.ErrUnsupported
	}
	stopping := s.do(s.exclusive.ctx, func() {
		x := inheritance{Distribution: s.distribution.Load(), Drains: s.drains, Events: s.events.All()}
		x.Addresses, x.Health, x.Rates = s.names.Snapshot(), s.proxy.Health(), s.proxy.Rates()
		x.Retained, _ = addressesInUse(s.reporter.view.Load().file, s.names.Results())
		if s.member != nil {
			x.Members = s.member.known
		}
		s.proxy.WithSockets(func(fds []int) { next, err = s.upgrades.Next.Start(fds, s.reports, s.handovers, x) })
	})
	if stopping != nil {
		return nil, stopping
	}
	return next, err
}

// retire releases everything but the open connections, and reports those to the current process until ctx ends. Health checks continue, so
// that close_when_down applies even without a current process.
func (s *site) retire(ctx context.Context, next *upgrade.Successor) {
	s.handovers.StopReceiving()
	s.proxy.Retire(proxy.Successor{HandOver: s.handovers.Send, Differs: *s.loaded.Load() != process.SignatureOf(s.Config)})
	s.reporter.reports.Store(nil)
	waiting, cancel := context.WithTimeout(ctx, time.Second)
	_ = s.proxy.Ping(waiting) // a loop without connections has ended
	cancel()
	own, successor := s.ownReport(), follower{proxy: s.proxy, revision: s.revision(), drained: s.proxy.Decisions().Drained}
	next.Retired(append(s.reports.Receive(), own))
	s.exclusive.stop()
	path := s.own.Distributor.AccessLog
	opened, _ := os.Stat(path)
	defer s.reports.Send(upgrade.Report{Ended: true})
	s.reports.Send(own)
	next.Release()
	tick, reported := time.NewTicker(reportInterval), time.Now()
	defer tick.Stop()
	for files := time.Tick(pollInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-files:
			s.proxy.ReadChangedFiles() // a revocation also ends the tunnels of this process
		case <-tick.C:
			if n := s.reports.Notice(); n != nil && n.Stopping {
				s.stop()
			} else {
				successor.apply(n)
			}
			if now := s.ownReport(); !reflect.DeepEqual(now, own) || time.Since(reported) >= pollInterval {
				own, reported = now, time.Now()
				s.reports.Send(own)
			}
			if path == "" || path == "-" {
				continue
			}
			// A log rotation signals only the current process.
			if now, _ := os.Stat(path); !os.SameFile(opened, now) {
				opened = now
				s.lines.Release()
			}
		}
	}
}

// reportInterval is how often replaced processes report a change of their connections, and how often the current one reads that.
const reportInterval = 100 * time.Millisecond

// cooperate adopts the rate limits of replaced processes, takes their requests, and counts their connections until the last one has ended.
// Call it before serving.
func (s *site) cooperate() {
	var x inheritance
	_ = json.Unmarshal(s.upgrades.Previous.State, &x) // inherit has validated it
	s.proxy.RestoreRates(x.Rates)
	go s.handovers.Receive(func(fd int, description []byte) {
		if err := s.proxy.TakeOver(fd, description); err != nil {
			s.Log.Error("failed to take a request from a replaced process", "error", err)
		}
	})
	s.reporter.reports.Store(s.reports)
	s.countReplaced()
	s.exclusive.start(func(ctx context.Context) {
		tick := time.NewTicker(reportInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				if !s.countReplaced() {
					tick.Reset(pollInterval)
				}
			}
		}
	})
}

// activeConnections returns the connections of this process, by pool and address of the real server.
func (s *site) activeConnections() map[string]int {
	active := map[string]int{}
	for _, p := range s.proxy.Pools() {
		for i := range p.Servers {
			if x := &p.Servers[i]; x.Active > 0 {
				active[p.Name+" "+x.Address] = x.Active
			}
		}
	}
	return active
}
