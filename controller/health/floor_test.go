package health

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
)

var errClosed = &healthcheck.ReplyError{Err: errors.New("connection refused")}

// poolOf returns a service with a member from 10.0.0.1 on for each letter: m is ordinary, s is stopping, r is remembered.
func poolOf(t *testing.T, keys, members string) *spec.Spec {
	t.Helper()
	f, err := spec.ParseSpec("", []byte("{vips: [192.0.2.10], services: [{address: 192.0.2.10, port: 80, pool: web, "+keys+"}]}"))
	if err != nil {
		t.Fatal(err)
	}
	var list []spec.Member
	for i, kind := range members {
		list = append(list, spec.Member{Name: fmt.Sprint("web", i+1), Pool: "web", Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}),
			Weight: 1, VIPs: f.Spec.Pools()["web"], Drain: spec.Drain{On: kind == 's'}, Remembered: kind == 'r'})
	}
	return new(f.Spec.Expand(list))
}

// withClients returns the last digits of the addresses that have a weight.
func withClients(table plan.State) (out string) {
	for _, d := range table.Services[0].Servers {
		if d.Weight > 0 {
			out += fmt.Sprint(d.Addr.As4()[3])
		}
	}
	return out
}

func TestRollingRestartsKeepTheFloor(t *testing.T) {
	for keys, floor := range map[string]int{"": 2, "min_servers: 3": 3, "health: {sorry_server: 10.0.0.9}": 2} {
		run(t, Options{}, func(e *Engine, w *world) {
			s := poolOf(t, "checks: "+fast+", "+keys, "mmmm")
			e.SetSpec(s)
			time.Sleep(time.Second)
			least, explained := 4, false
			for i := range 24 {
				w.set(fmt.Sprint("10.0.0.", 1+i/2%4), []error{errClosed, nil}[i%2])
				for range 20 {
					time.Sleep(100 * time.Millisecond)
					least = min(least, len(withClients(Want(s, e.View(), plan.State{}))))
					explained = explained || strings.Contains(fmt.Sprint(Reports(s, e.View())), "below its floor")
				}
			}
			if least != floor || !explained {
				t.Errorf("%q: at least %d servers had clients, want %d; explained: %t", keys, least, floor, explained)
			}
		})
	}
}

func TestOnlyConfirmedFailuresAreFlaps(t *testing.T) {
	for silence, want := range map[time.Duration]int{50 * time.Millisecond: 0, 5 * time.Second: 1} {
		run(t, Options{}, func(e *Engine, w *world) {
			s := poolOf(t, "checks: "+fast, "mmm")
			first := s.Services[0].RealServers[0].DestKey
			e.SetSpec(s)
			time.Sleep(time.Second)
			w.set("10.0.0.1", &healthcheck.TimeoutError{})
			time.Sleep(2 * w.takes) // a probe that is already running still passes
			e.SetAgents(map[netip.Addr]Agent{first.Addr: {Late: true, Silent: true}})
			time.Sleep(silence)
			during := states(e.View(), s, 0)
			w.set("10.0.0.1", nil)
			e.SetAgents(nil)
			time.Sleep(3 * time.Second)
			if got := e.View().of(s.Services[0].Key, first).Memory.Flaps; got != want || during != "down up up" {
				t.Errorf("%s: %d flaps, want %d; the states were %s", silence, got, want, during)
			}
		})
	}
}

func TestStoppingMembersAreTheLastResort(t *testing.T) {
	for _, c := range []struct {
		keys, members string
		first         error
		want          string
	}{
		{"min_servers: 3", "mss", nil, "1"},
		{"", "sss", nil, "123"},
		{"", "sss", errClosed, "23"},
		{"", "mss", errClosed, "23"},
		{"health: {sorry_server: 10.0.0.9}", "sss", nil, "9"},
		{"drained_members: [{name: web2}]", "sss", nil, "13"},
		{"real_servers: [{address: 10.0.0.1, weight: 0}, {address: 10.0.0.2, drain: true}]", "sss", nil, "3"},
		{"real_servers: [10.0.0.1]", "smm", nil, "23"},
	} {
		run(t, Options{}, func(e *Engine, w *world) {
			s := poolOf(t, "checks: "+fast+", "+c.keys, c.members)
			w.set("10.0.0.1", c.first)
			e.SetSpec(s)
			time.Sleep(3 * time.Second)
			if got := withClients(Want(s, e.View(), plan.State{})); got != c.want {
				t.Errorf("%+v: %s have clients", c, got)
			}
		})
	}
}

func TestRememberedMembersMustPassThroughTheVIP(t *testing.T) {
	for _, keys := range []string{"", "checks: {type: tcp, path: rip}"} {
		if got := withClients(Intent(poolOf(t, keys, "mr"), nil)); got != "1" {
			t.Errorf("%q: %s have clients", keys, got)
		}
	}
	run(t, Options{Marks: spec.DefaultCheckMark, Direct: func() bool { return true }}, func(e *Engine, w *world) {
		s, before := poolOf(t, "checks: tcp, health: {panic_threshold: 10}", "mrr"), Intent(poolOf(t, "", "mmm"), nil)
		e.SetSpec(s)
		time.Sleep(3 * time.Second)
		if got := withClients(Want(s, e.View(), before)); got != "1" {
			t.Errorf("after probes of their own addresses, %s have clients", got)
		}
		w.set("10.0.0.3", &healthcheck.TimeoutError{})
		e.SetPath(true)
		for range 100 {
			time.Sleep(50 * time.Millisecond)
			if got := withClients(Want(s, e.View(), before)); got != "12" {
				t.Fatalf("with probes through the VIP, %s have clients", got)
			}
		}
	})
}
