package flood

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/controller/admission"
	"github.com/drover-lb/drover/internal/host/memlimit"
	"github.com/drover-lb/drover/ipvs"
)

// stepper is a host whose guard only examines it on request. Its readings can fail, and it counts the calls of its filter.
type stepper struct {
	host
	guard *Guard
	net   clustertest.Network
	spec  spec.Spec

	errListing, errCounter error
	arms, limits           int
}

func (s *stepper) Services(ctx context.Context) ([]ipvs.ServiceEntry, error) {
	list, _ := s.host.Services(ctx)
	return list, s.errListing
}

func (s *stepper) ScheduledConnections() (uint64, error) {
	if s.errCounter != nil {
		return 0, s.errCounter
	}
	return s.scheduled, nil
}

func (s *stepper) Arm(served *admission.Served) {
	s.arms++
	s.host.Arm(served)
}

func (s *stepper) Limit(l admission.Limit) error {
	s.limits++
	return s.host.Limit(l)
}

// step examines the host n times, once a second.
func (s *stepper) step(n int) {
	for range n {
		synctest.Sleep(time.Second)
		s.guard.examine(context.Background(), time.Now())
	}
}

// fullTable is the number of entries at which a stepper refuses unknown clients.
const fullTable = 760_000

// stepping runs a subtest with an active director, whose table d2 copies.
func stepping(t *testing.T, name string, test func(*testing.T, *stepper)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &stepper{host: host{total: 384 * mib, programs: 100 * mib, active: true}}
			s.spec.Services = make([]spec.Service, 1)
			s.node, _ = gossiptest.Join(t, &s.net, "d1", cluster.Director, gossiptest.Seeds(1)...)
			s.guard = New(Options{Kernel: s, Filter: s, Served: &s.served, Memory: s.memory, Node: s.node,
				Log:           slog.New(slog.DiscardHandler),
				Specification: func() *spec.Spec { return &s.spec }, Copies: func() []string { return []string{"d2"} },
				Receives:    func() func(*spec.Service) bool { return func(*spec.Service) bool { return s.active } },
				Connections: func(context.Context, func(*ipvs.Connection) bool) (bool, error) { return true, nil }})
			test(t, s)
		})
	})
}

func TestCallsOfTheFilter(t *testing.T) {
	stepping(t, "none for an empty table", func(t *testing.T, s *stepper) {
		s.step(3)
		if s.arms+s.limits != 0 {
			t.Errorf("%d calls of Arm, and %d of Limit", s.arms, s.limits)
		}
	})
	stepping(t, "a limit is renewed, because it expires", func(t *testing.T, s *stepper) {
		s.entries = fullTable
		s.step(3)
		if s.limits != 3 || s.limit != admission.AdmitServed {
			t.Errorf("%d calls, and the limit %v", s.limits, s.limit)
		}
	})
	stepping(t, "the limit ends with the last service", func(t *testing.T, s *stepper) {
		s.entries = fullTable
		s.step(1)
		s.spec.Services = nil
		s.step(1)
		if s.armed != nil || s.limit != admission.AdmitAll {
			t.Errorf("armed: %t, with the limit %v", s.armed != nil, s.limit)
		}
	})
}

func TestFailedReadings(t *testing.T) {
	stepping(t, "first listing", func(t *testing.T, s *stepper) {
		s.errListing = errors.ErrUnsupported
		s.step(2)
		if s.armed != nil {
			t.Errorf("without a capacity, the limit is %v", s.limit)
		}
	})
	stepping(t, "memory", func(t *testing.T, s *stepper) {
		s.step(1)
		before := s.guard.published
		s.total = 0
		s.step(1)
		if s.guard.published != before {
			t.Errorf("the other directors get the capacity %+v", s.guard.published)
		}
	})
	stepping(t, "counter of flows", func(t *testing.T, s *stepper) {
		s.scheduled = 1_000_000
		s.step(4)
		s.errCounter = errors.ErrUnsupported
		s.step(1)
		s.errCounter = nil
		s.step(1)
		if rate := s.guard.pressure.rate; rate != 0 {
			t.Errorf("after an error, the rate is %g", rate)
		}
		s.scheduled = 0 // ipvsadm --zero
		s.step(1)
		if rate := s.guard.pressure.rate; rate != 0 {
			t.Errorf("after a reset, the rate is %g", rate)
		}
	})
}

func TestExaminations(t *testing.T) {
	stepping(t, "each one counts a table that is near its limit", func(t *testing.T, s *stepper) {
		s.entries = fullTable * 3 / 4
		s.step(3)
		if s.listings != 3 {
			t.Errorf("%d listings", s.listings)
		}
	})
	stepping(t, "flows at a standby end its warm-up", func(t *testing.T, s *stepper) {
		s.active = false
		for _, flows := range []uint64{10, 10, 10, 10, 5000} {
			s.scheduled += flows
			s.step(1)
		}
		if s.guard.pressure.surgeSince.IsZero() {
			t.Error("the surge counts as the usual rate")
		}
	})
}

func TestOnlyASmallerDirectorWithACopyLimitsTheTable(t *testing.T) {
	for _, tc := range []struct {
		peer    string
		entries int64
		want    string
	}{{"d2", 1000, "d2"}, {"d2", 10 * fullTable, "d1"}, {"d3", 1000, "d1"}} {
		stepping(t, fmt.Sprint(tc.peer, " with ", tc.entries), func(t *testing.T, s *stepper) {
			peer, _ := gossiptest.Join(t, &s.net, tc.peer, cluster.Director, gossiptest.Seeds(1)...)
			if err := capacityRecord.Publish(peer, Capacity{tc.entries, tc.entries}); err != nil {
				t.Fatal(err)
			}
			s.step(3)
			if _, got := s.guard.smallestCapacity(); got != tc.want {
				t.Errorf("%s determines the capacity, want %s", got, tc.want)
			}
		})
	}
}

func TestOutdatedCounts(t *testing.T) {
	memory := func(available int64) memlimit.Host {
		return memlimit.Host{Total: 640 * mib, Available: available * mib}
	}
	last := count{entries: 200, scheduled: 1000, memory: memory(300)}
	for _, tc := range []struct {
		name      string
		count     count
		scheduled uint64
		available int64
		want      bool
	}{
		{"small changes", last, 1050, 290, false},
		{"less memory", last, 1000, 289, true},
		{"more memory", last, 1000, 311, true},
		{"new flows", last, 1051, 300, true},
		{"never counted", count{}, 0, 1, true},
	} {
		if got := tc.count.outdated(tc.scheduled, memory(tc.available), Capacity{Others: 1000}); got != tc.want {
			t.Errorf("%s: got %t", tc.name, got)
		}
	}
}
