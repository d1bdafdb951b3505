package main

import (
	"math"
	"testing"
	"time"
)

// The manual states these rates.
func TestPacketRatesOfSites(t *testing.T) {
	for name, want := range map[string]float64{"https": 1.7, "video": 43, "paced": 25, "websocket": 0.14} {
		s := sites[name]
		s.flows, s.parts, s.measured = int(1000/want)+20, 1, min(4*s.measured, time.Minute)
		all, packets := newCrowd(&s, nil), 0
		for n := range int((s.warm + s.measured) / tick) {
			if frames := all.frames(n); time.Duration(n)*tick >= s.warm {
				packets += len(frames)
			}
		}
		if got := float64(packets) / s.measured.Seconds() / float64(s.flows); math.Abs(got/want-1) > 0.1 {
			t.Errorf("%s: %.3f packets a second for each flow, want %g", name, got, want)
		}
	}
}

func TestSampledFlowsAreDistinctAndInOnePart(t *testing.T) {
	s, hash := sites["https"], &slotHash{0, 0, 1 << 32, 0} // the last byte of a client's address selects one of 256 parts
	s.parts = 256
	all, seen := newCrowd(&s, hash), make(map[flow]bool)
	for range 10_000 {
		f := all.newFlow()
		if seen[f] || f.from.Addr().As4()[3] != 0 {
			t.Fatalf("%v is repeated, or in another part", f)
		}
		seen[f] = true
	}
}
