package main

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
)

// The speed of a virtual machine can change by half within seconds, so the medians of two equal programs can differ by a tenth. Versions
// of Drover are therefore measured one after the other, and compared within each round.

// roundOrder returns the proxies in random order, except that the versions of Drover with the same engine follow each other.
func roundOrder(proxies []*proxy) []*proxy {
	order, rank := slices.Clone(proxies), map[*proxy]int{}
	for i, n := range rand.Perm(len(proxies)) {
		rank[proxies[i]] = n
	}
	group := func(p *proxy) int {
		if p.comparedWith != nil {
			return rank[p.comparedWith]
		}
		return rank[p]
	}
	rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	slices.SortStableFunc(order, func(a, b *proxy) int { return group(a) - group(b) })
	return order
}

// printComparisons prints the CPU time of the first version of Drover relative to each other one.
func (t *table) printComparisons(w io.Writer, proxies []*proxy) {
	printComparisons(w, proxies, len(t.Samples[proxies[len(proxies)-1].name]), func(name string, round int) float64 {
		return t.Samples[name][round].CPU
	})
}

func printComparisons(w io.Writer, proxies []*proxy, rounds int, cpu func(name string, round int) float64) {
	for _, p := range proxies {
		if p.comparedWith == nil {
			continue
		}
		var ratios []float64
		for round := range rounds {
			ratios = append(ratios, cpu(p.comparedWith.name, round)/cpu(p.name, round))
		}
		low, high := medianInterval(ratios)
		fmt.Fprintf(w, "CPU time of %q / %q: %.3f (median of the rounds; 95 %% confidence: %s to %s)\n",
			p.comparedWith.name, p.name, middle(ratios), figure("%.3f", low), figure("%.3f", high))
	}
}

// medianInterval returns the 95 % confidence interval of a median, from the ranks of the values. It is NaN if they are too few.
func medianInterval(v []float64) (low, high float64) {
	n := float64(len(v))
	outside := int(math.Floor((n - 1.96*math.Sqrt(n) - 1) / 2))
	if outside < 0 {
		return math.NaN(), math.NaN()
	}
	slices.Sort(v)
	return v[outside], v[len(v)-1-outside]
}
