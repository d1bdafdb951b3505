package health

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
)

// reporter is a Prober whose servers report weights. A server without one refuses connections.
type reporter struct{ weights sync.Map }

func (r *reporter) Probe(_ context.Context, t healthcheck.Target, _ uint32) (int, error) {
	if w, ok := r.weights.Load(t.Place.To.Addr().String()); ok {
		return w.(int), nil
	}
	return healthcheck.AsConfigured, &healthcheck.ReplyError{Err: syscall.ECONNREFUSED}
}

// weighted starts an engine for a service with weight_header, whose three servers report the weights 2, 1 and 0.
func weighted(t *testing.T, keys string, event func(Event)) (*Engine, *reporter, *spec.Spec) {
	t.Helper()
	f, err := spec.ParseSpec("", []byte("vips: [192.0.2.10]\nservices: [{address: 192.0.2.10, port: 80, scheduler: wrr, "+keys+
		"checks: [{type: http, path: rip, weight_header: X-Weight}], real_servers: [10.0.0.1, 10.0.0.2, 10.0.0.3]}]\n"))
	if err != nil {
		t.Fatal(err)
	}
	r := &reporter{}
	for address, w := range map[string]int{"10.0.0.1": 2, "10.0.0.2": 1, "10.0.0.3": 0} {
		r.weights.Store(address, w)
	}
	e := New(Options{Prober: r, Event: event})
	go func() { _ = e.Run(t.Context()) }()
	e.SetSpec(&f.Spec)
	time.Sleep(2 * time.Second)
	return e, r, &f.Spec
}

// expectWeights compares the weights of the three servers in the table; -1 stands for a server that is not in it.
func expectWeights(t *testing.T, e *Engine, s *spec.Spec, want [3]int) {
	t.Helper()
	table, got := Want(s, e.View(), plan.State{}), [3]int{-1, -1, -1}
	for _, d := range table.Services[0].Servers {
		got[d.Addr.As4()[3]-1] = int(d.Weight)
	}
	if got != want {
		t.Errorf("weights %v, want %v", got, want)
	}
}

func TestIdleIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, r, s := weighted(t, "", func(e Event) {
			if e.Bad {
				t.Errorf("warning: %s", e)
			}
		})
		expectWeights(t, e, s, [3]int{2, 1, 0})
		for range 5 { // flap_hold would delay the later rounds
			for _, w := range []int{0, 3} {
				r.weights.Store("10.0.0.1", w)
				time.Sleep(1200 * time.Millisecond)
				expectWeights(t, e, s, [3]int{w, 1, 0})
			}
		}
		if list := Reports(s, e.View())[0].Servers; list[0].Idle || !list[2].Idle {
			t.Errorf("reports: %+v", list)
		}
	})
}

// The kernel would send the datagrams of a client to an idle server forever.
func TestIdleUDPServerIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _, s := weighted(t, "protocol: udp, ", nil)
		expectWeights(t, e, s, [3]int{2, 1, -1})
	})
}

func TestPanicModeIgnoresIdleServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, r, s := weighted(t, "health: {panic_threshold: 70, on_fail: weight_0}, ", nil)
		r.weights.Delete("10.0.0.1")
		r.weights.Delete("10.0.0.2")
		time.Sleep(3 * time.Second)
		expectWeights(t, e, s, [3]int{2, 1, 0})
		r.weights.Delete("10.0.0.3")
		time.Sleep(3 * time.Second)
		expectWeights(t, e, s, [3]int{2, 1, 0})
	})
}

func TestStandbyUsesSharedWeightsAndCauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		active, r, s := weighted(t, "", nil)
		standby, _, _ := weighted(t, "", nil)
		r.weights.Store("10.0.0.1", 0)
		r.weights.Delete("10.0.0.2")
		r.weights.Store("10.0.0.3", 7)
		time.Sleep(3 * time.Second)
		var shared healthcheck.Shared
		if b, err := json.Marshal(Share(s, active.View(), time.Now())); err != nil || json.Unmarshal(b, &shared) != nil {
			t.Fatal(err)
		}
		standby.SetShared(ViewOf(&shared, s, time.Now()))
		time.Sleep(10 * time.Second)
		expectWeights(t, standby, s, [3]int{0, -1, 7})
		if got := Reports(s, standby.View())[0].Servers[1].Cause; got != healthcheck.CauseRefused {
			t.Errorf("cause %q", got)
		}
	})
}

func TestCauseOf(t *testing.T) {
	own, vip := &spec.Place{}, &spec.Place{}
	vip.Via.Addr = netip.MustParseAddr("10.0.0.1")
	for _, tc := range []struct {
		err  error
		at   *spec.Place
		want healthcheck.Cause
	}{
		{nil, own, ""},
		{&healthcheck.ReplyError{Err: syscall.ECONNREFUSED}, vip, healthcheck.CauseRefused},
		{&healthcheck.ReplyError{Err: errors.New(`the body is "connection refused"`)}, vip, healthcheck.CauseBadReply},
		{&healthcheck.TimeoutError{After: time.Second}, own, healthcheck.CauseTimeout},
		{&healthcheck.TimeoutError{After: time.Second}, vip, healthcheck.CauseTimeoutAtVIP},
		{syscall.EHOSTUNREACH, own, healthcheck.CauseError},
	} {
		if got := causeOf(tc.err, tc.at); got != tc.want {
			t.Errorf("%v: %q, want %q", tc.err, got, tc.want)
		}
	}
}
