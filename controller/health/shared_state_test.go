package health

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/ipvs"
)

// The loads of a pool with many servers do not displace more important state for other directors.
func TestShareOfManyAdaptiveServers(t *testing.T) {
	var list []string
	for i := range maxShared + 20 {
		list = append(list, fmt.Sprintf("10.0.%d.%d", i/200, 1+i%200))
	}
	s, err := spec.ParseSpec("t", []byte("vips: [192.0.2.10]\nservices:\n"+
		"  - {name: web, address: 192.0.2.10, port: 80, pool: web, adaptive: true, real_servers: ["+strings.Join(list, ", ")+"]}\n"+
		"  - {name: db, address: 192.0.2.10, port: 5432, checks: [{type: tcp}], real_servers: [10.1.0.1]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	v := View{}
	for i := range s.Spec.Services {
		x := &Service{Servers: map[ipvs.DestKey]Verdict{}}
		for _, r := range s.Spec.Services[i].RealServers {
			x.Servers[r.DestKey] = Verdict{State: Up, Memory: Memory{Checks: Up, Factor: 1.05}}
			if s.Spec.Services[i].Name == "db" {
				x.Servers[r.DestKey] = Verdict{State: Down, Reason: "refused", Memory: Memory{Checks: Down, Flaps: 2}}
			}
		}
		v[s.Spec.Services[i].Key] = x
	}
	got := Share(&s.Spec, v, time.Now())
	if db := got.Services["TCP 192.0.2.10:5432"]; len(db) != 1 || len(got.Services["TCP 192.0.2.10:80"]) != maxShared-1 {
		t.Errorf("%d of db, %d of web", len(db), len(got.Services["TCP 192.0.2.10:80"]))
	}
}

// An event at the time of sharing must not be encoded as one that never happened.
func TestShareAtOnce(t *testing.T) {
	s, err := spec.ParseSpec("t", []byte("vips: [192.0.2.10]\nservices: [{address: 192.0.2.10, port: 80, checks: [{type: tcp}], real_servers: [10.0.0.1]}]\n"))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	svc := &s.Spec.Services[0]
	server := svc.RealServers[0].DestKey
	remote := Share(&s.Spec, View{svc.Key: &Service{Servers: map[ipvs.DestKey]Verdict{server: {State: Up, Since: now, Memory: Memory{Checks: Up, Ramp: now}}}}}, now)
	if x := ViewOf(&remote, &s.Spec, now)[svc.Key].Servers[server]; x.Since.IsZero() || x.Memory.Ramp.IsZero() {
		t.Errorf("a starting slow start is received as %+v", x)
	}
}

// With very many real servers, the active director only sends those that are not simply up. For anycast services, the others treat the
// remaining ones as up, regardless of their own results, because their tables must be equal.
func TestManyAreShared(t *testing.T) {
	s := sites(t, 4, 100, "{type: tcp, path: rip, interval: 1s, fast_interval: 100ms, timeout: 500ms, rise: 2, fall: 3}")
	for i := range s.Services {
		s.Services[i].Everywhere = true
	}
	var remote healthcheck.Shared
	run(t, Options{}, func(e *Engine, _ *world) {
		e.SetLead(true)
		e.SetSpec(s)
		time.Sleep(15 * time.Second)
		remote = Share(s, e.View(), time.Now())
	})
	run(t, Options{}, func(e *Engine, w *world) {
		e.SetSpec(s)
		e.SetShared(ViewOf(&remote, s, time.Now()))
		synctest.Wait()
		for i := range s.Services {
			w.set(s.Services[i].RealServers[50].Addr.String(), errors.New("only this director cannot reach it"))
		}
		time.Sleep(time.Minute)
		for i := range s.Services {
			if v := e.View().of(s.Services[i].Key, s.Services[i].RealServers[50].DestKey); v.State != Up || v.Weight != 1 {
				t.Errorf("service %d: %s, weight %d", i, v.State, v.Weight)
			}
		}
	})
}

// A reason from another director is not repeated.
func TestReasonIsNotRepeated(t *testing.T) {
	s := sites(t, 1, 1, "{type: tcp, path: rip}")
	svc := &s.Services[0]
	server := svc.RealServers[0].DestKey
	now := time.Now()
	const text = "in other words"
	verdict := Verdict{State: Down, Reason: text, Kept: true, Cause: healthcheck.CauseHostGone, Memory: Memory{Checks: Down}}
	remote := Share(s, View{svc.Key: &Service{Servers: map[ipvs.DestKey]Verdict{server: verdict}}}, now)
	x := ViewOf(&remote, s, now)[svc.Key].Servers[server]
	e := &Engine{known: map[netip.Addr]Agent{server.Addr: {Silent: true}}}
	found := finding{Track{State: x.State, Reason: x.Reason}, x.Cause}
	if got := e.withAgent(svc.ListenerKey(), server.Addr, found, now).Reason; got != text {
		t.Errorf("%q", got)
	}
}

// When most servers fail at once, the other directors still learn of it.
func TestSharedStateFitsIntoRecord(t *testing.T) {
	text := "vips: ['2001:db8:1234:5678::10']\nservices:\n"
	for i := range maxShared {
		text += fmt.Sprintf("  - {address: '2001:db8:1234:5678::10', port: %d, real_servers: ['2001:db8:1234:5678::11']}\n", 10000+i)
	}
	f, err := spec.ParseSpec("test", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	now, v := time.Now(), View{}
	down := Verdict{State: Down, Since: now, Reason: strings.Repeat("x", 200), Memory: Memory{Checks: Down, Flaps: 1, Fell: now, Unfit: true}}
	for i := range f.Spec.Services {
		svc := &f.Spec.Services[i]
		v[svc.Key] = &Service{Servers: map[ipvs.DestKey]Verdict{svc.RealServers[0].DestKey: down}}
	}
	shared := Share(&f.Spec, v, now)
	if b, err := json.Marshal(shared); err != nil || len(b) > cluster.MaxValue || len(shared.Services) != maxShared {
		t.Errorf("%d services in %d bytes, %v", len(shared.Services), len(b), err)
	}
}

func TestDifferOnlyInOmitted(t *testing.T) {
	s := sites(t, 4, 100, "{type: tcp}")
	view := func(down int, firstReason string) View {
		v, n := View{}, 0
		for i := range s.Services {
			x := &Service{Servers: map[ipvs.DestKey]Verdict{}}
			for _, r := range s.Services[i].RealServers {
				x.Servers[r.DestKey] = Verdict{State: Up}
				if n < down {
					x.Servers[r.DestKey], firstReason = Verdict{State: Down, Reason: firstReason}, ""
				}
				n++
			}
			v[s.Services[i].Key] = x
		}
		return v
	}
	for name, c := range map[string]struct {
		a, b View
		want bool
	}{
		"a further failure":        {view(maxShared+1, ""), view(maxShared+2, ""), true},
		"another reason":           {view(maxShared+1, ""), view(maxShared+1, "refused"), false},
		"the first one is omitted": {view(maxShared, ""), view(maxShared+1, ""), false},
		"few failures":             {view(1, ""), view(1, ""), false},
	} {
		if got := DifferOnlyInOmitted(s, c.a, c.b); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
