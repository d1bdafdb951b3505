package siteview

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// Recording only the changed services has the same results as recording all.
func TestStateTimesOfChangedServices(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 5))
	server := func(j int) ipvs.DestKey { return ipvs.DestKey{Addr: netip.AddrFrom4([4]byte{10, 0, 0, byte(j)})} }
	var got stateTimes
	var want map[serverState]time.Time
	for step := range 200 {
		s := new(spec.Spec)
		for i := range 3 + r.IntN(2) {
			svc := spec.Service{Service: ipvs.Service{Key: ipvs.Key{FWMark: uint32(i + 1)}}, Pool: []string{"", "web"}[i%2]}
			for j := range 2 + min(r.IntN(8), 1) {
				d := ipvs.Destination{DestKey: server(j), Weight: min(r.Uint32N(16), 1)}
				svc.RealServers = append(svc.RealServers, spec.RealServer{Destination: d})
			}
			s.Services = append(s.Services, svc)
		}
		now := time.Unix(int64(1000+step), 0)
		got.updateAt(s, now)
		want = updateTimes(want, s, now)
		times := got.times
		for _, svc := range s.Services {
			for j := range 3 {
				k := serverState{svc.Key, server(j), api.Out}
				if j < len(svc.RealServers) {
					k.state = intendedState(svc.RealServers[j].Weight)
				}
				if at, ok := times.of(k); ok == want[k].IsZero() || ok && !at.Equal(want[k]) {
					t.Fatalf("step %d: %v since %v (%t), want %v", step, k, at, ok, want[k])
				}
			}
		}
	}
}

// updateTimes is the naive counterpart of [stateTimes]. It returns when real servers entered their current states: in, weight 0, or out
// after they were in another state.
func updateTimes(old map[serverState]time.Time, full *spec.Spec, now time.Time) map[serverState]time.Time {
	out := make(map[serverState]time.Time, len(old))
	known := make(map[serverState]bool) // without their states
	for k := range old {
		known[serverState{k.service, k.server, ""}] = true
	}
	for i := range full.Services {
		svc := &full.Services[i]
		for j := range svc.RealServers {
			k := serverState{svc.Key, svc.RealServers[j].DestKey, intendedState(svc.RealServers[j].InForce())}
			delete(known, serverState{k.service, k.server, ""})
			if t, ok := old[k]; ok {
				out[k] = t
			} else {
				out[k] = now
			}
		}
	}
	for k := range known {
		k.state = api.Out
		if !slices.ContainsFunc(full.Services, func(s spec.Service) bool { return s.Key == k.service && s.Pool != "" }) {
			continue // only a change of the specification can add it again
		}
		if t, ok := old[k]; ok {
			out[k] = t
		} else {
			out[k] = now
		}
	}
	return out
}
