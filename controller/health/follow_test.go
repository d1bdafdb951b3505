package health

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// roles is a Prober for a primary at 10.0.0.1 and a replica at 10.0.0.2.
type roles struct{}

func (roles) Probe(_ context.Context, t healthcheck.Target, _ uint32) (int, error) {
	time.Sleep(30 * time.Millisecond)
	if role := []string{"", "/primary", "/replica"}[t.Place.To.Addr().As4()[3]]; t.Check.SelectsRole && t.Check.HTTP.URI != role {
		return healthcheck.AsConfigured, &healthcheck.ReplyError{Err: &healthcheck.DeclinedError{Err: errors.New("status 503")}}
	}
	return healthcheck.AsConfigured, nil
}

func TestHandoverKeepsSharedChecks(t *testing.T) {
	const service = `{name: %s, address: %s, port: 5432, real_servers: [10.0.0.1, 10.0.0.2], checks: [
		{type: http, port: 8008, uri: /%[1]s, path: rip, selects_role: true}, {type: tcp, path: rip, interval: 15s}]}`
	text := "{vips: [192.0.2.1, 192.0.2.2], services: [" + fmt.Sprintf(service, "primary", "192.0.2.1") + ", " +
		fmt.Sprintf(service, "replica", "192.0.2.2") + "]}"
	f, err := spec.ParseSpec("test", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	s := &f.Spec
	describe := func(v View) (out string) {
		for i := range s.Services {
			for _, r := range s.Services[i].RealServers {
				x := v.of(s.Services[i].Key, r.DestKey)
				out += fmt.Sprint(x.State, " ", x.Cause, "; ")
			}
		}
		return out
	}
	for name, handOver := range map[string]func(e *Engine, shared View){
		"all groups": func(e *Engine, _ View) { e.SetLead(true) },
		"one group": func(e *Engine, shared View) {
			e.SetDelegated(View{s.Services[1].Key: shared[s.Services[1].Key]})
			e.SetLead(true)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			active, standby := New(Options{Prober: roles{}}), New(Options{Prober: roles{}})
			active.SetLead(true)
			for _, e := range []*Engine{active, standby} {
				e.SetSpec(s)
				defer runtest.Start(t, e.Run)()
			}
			time.Sleep(5 * time.Second)
			record := Share(s, active.View(), time.Now())
			shared := ViewOf(&record, s, time.Now())
			standby.SetShared(shared)
			time.Sleep(time.Second)
			handOver(standby, shared)
			for range 200 {
				time.Sleep(10 * time.Millisecond)
				if got, want := describe(standby.View()), describe(active.View()); got != want {
					t.Fatalf("%s: got %s, want %s", name, got, want)
				}
			}
		})
	}
}

// The failure of a check in one service says nothing about the check that it shares with another one.
func TestFollowKeepsPassingChecks(t *testing.T) {
	const text = `{vips: [192.0.2.1, 192.0.2.2], services: [
		{address: 192.0.2.1, port: 80, real_servers: [10.0.0.1], checks: [{type: tcp, path: rip, interval: 15s}]},
		{address: 192.0.2.2, port: 80, real_servers: [10.0.0.1], checks: [{type: tcp, path: rip, interval: 15s}, {type: http, path: rip}]}]}`
	f, err := spec.ParseSpec("test", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	s := &f.Spec
	passing, failing, server := s.Services[0].Key, s.Services[1].Key, s.Services[0].RealServers[0].DestKey
	up, down := map[string]healthcheck.SharedServer{server.String(): {State: "up"}},
		map[string]healthcheck.SharedServer{server.String(): {State: "down"}}
	for name, record := range map[string]healthcheck.Shared{
		"complete": {Services: map[string]map[string]healthcheck.SharedServer{passing.String(): up, failing.String(): down}},
		"cut":      {Services: map[string]map[string]healthcheck.SharedServer{failing.String(): down}, Cut: true},
	} {
		for range 10 { // services are visited in a random order
			run(t, Options{}, func(e *Engine, _ *world) {
				e.SetSpec(s)
				time.Sleep(time.Second)
				e.SetShared(ViewOf(&record, s, time.Now()))
				time.Sleep(time.Second)
				e.SetLead(true)
				time.Sleep(10 * time.Millisecond)
				if v := e.View().of(passing, server); v.State != Up {
					t.Errorf("%s record: got %+v", name, v)
				}
			})
		}
	}
}
