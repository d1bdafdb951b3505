package uml

import (
	"maps"
	"os"
	"testing"
)

func TestGuestsAreSpreadEvenly(t *testing.T) {
	first := 1000 + 2*os.Getpid() // no real guest or other run of this test has these CPUs
	guests := map[int]int{}
	for n := 1; n <= 2*guestsPerCPU; n++ {
		cpu, claim := claimCPU([]int{first, first + 1})
		if claim == nil {
			t.Fatalf("guest %d has no claim", n)
		}
		defer claim.Close()
		guests[cpu]++
		if want := map[int]int{first: n / 2, first + 1: n / 2}; n%2 == 0 && !maps.Equal(guests, want) {
			t.Fatalf("guests by CPU: %v, want %v", guests, want)
		}
	}
}
