package clientwatch

import (
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

func TestLastServerIsNotKeptOut(t *testing.T) {
	ejected, other := ipvs.DestKey{Port: 1}, ipvs.DestKey{Port: 2}
	for want, serving := range map[bool]map[ipvs.DestKey]*spec.RealServer{true: {ejected: {}, other: {}}, false: {ejected: {}}} {
		if got := affordable(new(spec.Service), serving, map[ipvs.DestKey]ejection{ejected: {}}); got != want {
			t.Errorf("with %d servers and no min_servers: affordable is %t", len(serving), got)
		}
	}
}
