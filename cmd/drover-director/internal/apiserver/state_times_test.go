package apiserver

import (
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/controller/spec"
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
		times := got.all()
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
