package siteview

import (
	"context"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

func TestSurveySchedule(t *testing.T) {
	const second = time.Second
	for _, tc := range []struct {
		name          string
		pause, offers time.Duration // offers is the interval of the controller's listings
		want          []time.Duration
		borrowed      bool
	}{
		{"a small site", 2 * second, 700 * time.Millisecond, []time.Duration{2 * second, 4 * second}, false},
		{"an idle controller", time.Minute, time.Minute, []time.Duration{60 * second, 120 * second, 180 * second}, true},
		{"a busy controller", time.Minute, 7 * second, []time.Duration{7 * second, 42 * second, 77 * second}, true},
		{"no listings", time.Minute, time.Hour, []time.Duration{62 * second, 124 * second}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			listings, start := make(chan []ipvs.ServiceEntry), time.Now()
			go func() {
				for {
					select {
					case <-t.Context().Done():
						return
					case <-time.After(tc.offers):
						select {
						case listings <- []ipvs.ServiceEntry{{}}:
						default:
						}
					}
				}
			}()
			schedule := surveySchedule{listings: listings}
			for _, want := range tc.want {
				if listing := schedule.await(t.Context(), tc.pause); time.Since(start) != want || (listing != nil) != tc.borrowed {
					t.Errorf("%s: a survey after %s with the listing %v, want %s", tc.name, time.Since(start), listing, want)
				}
			}
		})
	}
}

// serviceList is a [ServiceObserver] that keeps everything.
type serviceList struct{ api.Services }

func (l *serviceList) Add(s *api.Service) {
	kept := *s
	kept.Servers = slices.Clone(s.Servers)
	l.Services.Services = append(l.Services.Services, kept)
}

func (l *serviceList) End(counted []string) { l.Counted = counted }

// A survey takes the state of each service from its listing, and passes it to the verdict and the observer.
func TestSurveyUsesItsListing(t *testing.T) {
	d := standalone(t, `director: {interface: eth0, socket: ""}
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, real_servers: [10.0.0.11, 10.0.0.12]}
  - {name: lost, address: 192.0.2.10, port: 81, real_servers: [10.0.0.11]}
  - {name: partial, address: 192.0.2.10, port: 82, real_servers: [10.0.0.11, 10.0.0.12]}
`)
	runtest.Start(t, func(ctx context.Context) error { return d.whole().Run(ctx) })
	<-d.whole().Ready()
	_, full := d.Specifications()
	entry := func(service, servers int) ipvs.ServiceEntry {
		svc := &full.Services[service]
		e := ipvs.ServiceEntry{Service: svc.Service}
		for _, r := range svc.RealServers[:servers] {
			e.Destinations = append(e.Destinations, ipvs.DestinationEntry{Destination: r.Destination, Counts: ipvs.Counts{Active: 3}})
		}
		return e
	}
	var seen serviceList
	w := NewWatcher(d, nil, func() ServiceObserver { return &seen }, nil)
	site, servers, err := w.scheduledSurvey(t.Context(), []ipvs.ServiceEntry{entry(0, 2), entry(2, 1)})
	if err != nil || servers != 5 || len(seen.Counted) != 1 {
		t.Fatalf("%d real servers, counters of %v: %v", servers, seen.Counted, err)
	}
	var states []string
	var active []uint64
	for _, s := range seen.Services.Services {
		active = append(active, s.Counts.Active)
		for _, r := range s.Servers {
			states = append(states, r.State)
		}
	}
	if !slices.Equal(states, []string{admin.In, admin.In, api.Out, admin.In, api.Out}) || !slices.Equal(active, []uint64{6, 0, 3}) {
		t.Errorf("states %v, connections %v", states, active)
	}
	got := verdict.Of(site)
	site.Tally, site.Services = nil, &seen.Services
	if want := verdict.Of(site); !reflect.DeepEqual(got, want) || len(got.Problems) < 3 {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestVerdictEventsIgnoreShortChanges(t *testing.T) {
	states := map[rune]string{'h': admin.Healthy, 'd': admin.Degraded, 'c': admin.Critical, 'u': admin.Undetermined}
	for _, tc := range []struct{ starting, later, want string }{
		{"cch", "hchh", ""},
		{"", "cccdhh", "ch"},
		{"hdd", "uud", "d"},
		{"ccc", "c", "c"},
	} {
		w, got := verdictWatch{reported: admin.Healthy}, ""
		for i, c := range tc.starting + tc.later {
			if w.step(&evaluation{verdict: &admin.Verdict{State: states[c]}, starting: i < len(tc.starting)}) != nil {
				got += string(c)
			}
		}
		if got != tc.want {
			t.Errorf("%s %s: reported %q, want %q", tc.starting, tc.later, got, tc.want)
		}
	}
}

// An outage can begin like a handover, so a large site must not wait for its usual interval then.
func TestVerdictPause(t *testing.T) {
	for _, row := range []struct {
		name, reported, code string
		want                 time.Duration
	}{
		{"no change", admin.Degraded, "vip_claimed", maxVerdictInterval},
		{"a change", admin.Healthy, "vip_claimed", verdictInterval},
		{"a VIP is moving", admin.Degraded, "handover", verdictInterval},
	} {
		w := verdictWatch{reported: row.reported}
		v := admin.Verdict{State: admin.Degraded, Problems: []problem.Problem{{Code: row.code, VIP: "192.0.2.1"}}}
		if got := w.pause(&v, 10_000); got != row.want {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}
