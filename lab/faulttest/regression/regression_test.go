package regression

import (
	"math/rand/v2"
	"testing"
)

func TestVerdict(t *testing.T) {
	type v = []float64
	for name, c := range map[string]struct {
		Samples
		want Verdict
	}{
		"equal":                      {Samples{Broken, v{1}, v{1}}, NoWorse},
		"better":                     {Samples{Broken, v{2}, v{0}}, NoWorse},
		"one more connection":        {Samples{Broken, v{1}, v{2}}, Suspected},
		"the first failed request":   {Samples{FailedPosts, v{0}, v{1}}, Suspected},
		"one more failed request":    {Samples{FailedPosts, v{1}, v{2}}, NoWorse},
		"a tenth more requests":      {Samples{FailedGets, v{50}, v{56}}, NoWorse},
		"a second later":             {Samples{ErrorDelay, v{2}, v{3}}, NoWorse},
		"a retransmission later":     {Samples{ErrorDelay, v{7}, v{14}}, Suspected},
		"not repeated":               {Samples{Broken, v{0, 0}, v{1, 0}}, NoWorse},
		"six rounds":                 {Samples{Broken, make(v, 6), v{1, 1, 1, 1, 1, 1}}, Suspected},
		"seven rounds":               {Samples{Broken, make(v, 7), v{1, 1, 1, 1, 1, 1, 1}}, Confirmed},
		"a lucky current run":        {Samples{Broken, make(v, 7), v{1, 1, 0, 1, 1, 1, 1}}, Suspected},
		"an unlucky previous run":    {Samples{Broken, v{0, 0, 1}, v{1, 1, 1}}, Suspected},
		"both early":                 {Samples{Broken, v{0, 0, 1, 0}, v{1, 1, 1, 0}}, NoWorse},
		"both later":                 {Samples{Broken, v{0, 0, 1, 0, 0}, v{1, 1, 1, 1, 0}}, Suspected},
		"ten rounds with an outlier": {Samples{Broken, make(v, 10), v{1, 1, 0, 1, 1, 1, 1, 1, 1, 1}}, Confirmed},
		"three outliers":             {Samples{Broken, make(v, 10), v{1, 1, 0, 1, 1, 0, 1, 1, 1, 0}}, NoWorse},
	} {
		if got := c.Verdict(); got != c.want {
			t.Errorf("%s: verdict %d, want %d", name, got, c.want)
		}
	}
}

// confirmedShare returns how often a comparison is confirmed if the releases break a connection with these probabilities.
func confirmedShare(previous, current float64) float64 {
	const comparisons = 100_000
	rng, confirmed := rand.New(rand.NewPCG(1, 0)), 0.0
	draw := func(p float64) float64 {
		if rng.Float64() < p {
			return 1
		}
		return 0
	}
	for range comparisons {
		s, verdict := Samples{Measure: Broken}, Suspected
		for verdict == Suspected {
			s.Previous, s.Current = append(s.Previous, draw(previous)), append(s.Current, draw(current))
			verdict = s.Verdict()
		}
		if verdict == Confirmed {
			confirmed++
		}
	}
	return confirmed / comparisons
}

func TestChanceIsRarelyConfirmed(t *testing.T) {
	if got := confirmedShare(0.5, 0.5); got > 1.0/8000 {
		t.Errorf("equal releases differ in %g of the comparisons", got)
	}
	if got := confirmedShare(0, 0.9); got < 0.7 {
		t.Errorf("a regression in nine of ten runs is found in %g of the comparisons", got)
	}
}
