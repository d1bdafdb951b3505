package controller

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"github.com/drover-lb/drover/api/drains/drain"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// After any sequence of changes, the cache has the result of evaluating all services.
func TestDesiredCacheEqualsFullEvaluation(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	server := func(j int) ipvs.DestKey { return ipvs.DestKey{Addr: netip.AddrFrom4([4]byte{10, 0, 0, byte(9 - j)})} }
	var (
		s     = new(spec.Spec)
		view  = health.View{}
		have  plan.State
		d     drains
		cache = make(desiredCache)
	)
	for step := range 3000 {
		key := ipvs.Key{Addr: server(r.IntN(4)).Addr}
		svc := spec.Service{Service: ipvs.Service{Key: key, Scheduler: "mh"}, Checks: make([]spec.Check, 1)}
		results := &health.Service{Servers: make(map[ipvs.DestKey]health.Verdict)}
		for j := range r.IntN(4) {
			svc.RealServers = append(svc.RealServers, spec.RealServer{Destination: ipvs.Destination{DestKey: server(j), Weight: r.Uint32N(3)}})
			results.Servers[server(j)] = health.Verdict{State: []health.State{health.Unknown, health.Up, health.Down}[r.IntN(3)], Weight: 1}
		}
		others := slices.DeleteFunc(slices.Clone(s.Services), func(x spec.Service) bool { return x.Key == key })
		switch r.IntN(9) {
		case 0, 1:
			s = &spec.Spec{Services: append(others, svc)}
		case 2:
			s = &spec.Spec{Services: others}
		case 3:
			view = maps.Clone(view)
			view[key] = results
		case 4:
			have = plan.Want(s)
		case 5:
			have = plan.State{}
		case 6:
			k := owned.Server{Service: key, Server: server(0)}
			d.requested, d.verdicts = map[owned.Server]bool{k: true}, map[owned.Server]drain.Verdict{k: {Remove: r.IntN(2) == 0}}
		case 7, 8:
			if len(others) > 0 { // a copy of the last service at another address
				twin := others[len(others)-1]
				view = maps.Clone(view)
				view[key], twin.Key = view[twin.Key], key
				s = &spec.Spec{Services: append(others, twin)}
			}
		}
		got, want := cache.wanted(s, view, &d, have), wanted(s, s, view, &d, have)
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("step %d: got %v, want %v", step, got, want)
		}
		for k := range cache {
			if want.Find(k) == nil {
				t.Fatalf("step %d: the removed service %v is still cached", step, k)
			}
		}
	}
}
