//go:build kernel

package shortcut

import (
	"maps"
	"testing"

	"github.com/drover-lb/drover/ipvs"
)

func flowsOfEachForm() []packet {
	return []packet{flowTo(vip4, 80, 1), flowTo(vip4, 80, 1).with(overUDP), flowTo(vip6, 80, 1), flowTo(vip6, 80, 1).with(overUDP)}
}

func TestGuessesSaveTheLookup(t *testing.T) {
	h := newHost(t)
	for way := range h.runner.router.written {
		h.must(h.runner.tables.routes.Delete(way))
	}
	for _, p := range flowsOfEachForm() {
		h.compare(p, h.connect(p))
	}
}

// Routes can share a digest. Each guess is therefore tried for each flow, and must not change its frames or its counter.
func TestWrongGuesses(t *testing.T) {
	h := newHost(t)
	other := vip4.Next()
	twin := h.file.Spec.Services[0] // differs only in its VIP
	twin.Addr = other
	way := (&service{Key: twin.Key, form: form{protocol: uint8(ipvs.TCP)}, vip: other}).routeTo
	routes, spare := maps.Clone(h.runner.router.written), uint16(1000)
	for known, to := range h.runner.router.written {
		elsewhere := known
		elsewhere.Link++
		routes[way(known.hop)], routes[elsewhere] = target{spare, 999}, target{spare + 1, to.service}
		spare += 2
	}
	h.must(h.runner.router.write(routes))
	c, flows := h.runner.tables.control, append(flowsOfEachForm(), flowTo(vip4, 8000, 1))
	services := []int{0, 1, 2, 3, 5}
	for _, to := range routes {
		for i := range c.guesses {
			c.guesses[i] = to.server
		}
		h.Shortcut.Invalidate()
		for i, p := range flows {
			key := h.file.Spec.Services[services[i]].Key
			before := h.runner.tables.counters.Packets(key)
			h.compare(p, h.connect(p))
			if h.runner.tables.counters.Packets(key) == before {
				t.Fatalf("with the guess %+v, a packet for %s is counted for another service", to, key)
			}
		}
	}
}

func TestRemovedRoutesLeaveNoGuess(t *testing.T) {
	h, p := newHost(t), flowTo(vip4, 80, 1)
	h.connect(p)
	h.must(h.runner.router.write(nil))
	if h.wantUsual("a packet without a route", p).server() == 0 {
		t.Error("the packet is lost")
	}
}
