package main

import (
	"strings"
	"testing"
)

// The machine halves its speed between the two measurements of the middle round, which makes the medians differ by that much.
func TestComparisonIgnoresChangingSpeed(t *testing.T) {
	current := &proxy{name: "new"}
	all, results := []*proxy{current, {name: "old", comparedWith: current}}, &table{Samples: map[string][]sample{}}
	for round := range 11 {
		results.Samples["old"] = append(results.Samples["old"], sample{CPU: float64(1 + round/6)})
		results.Samples["new"] = append(results.Samples["new"], sample{CPU: 1.02 * float64(1+min(round/5, 1))})
	}
	var out strings.Builder
	results.printComparisons(&out, all)
	if want := "1.020 (median of the rounds; 95 % confidence: 1.020 to 1.020)"; !strings.Contains(out.String(), want) {
		t.Errorf("got %q, want %q", &out, want)
	}
}
