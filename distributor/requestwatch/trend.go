package requestwatch

import (
	"math"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// trendAge is how far back the 5xx of a route count.
	trendAge = 5 * time.Minute
	// decisive is the surprise from which a share is above or below a level beyond chance. For "most", that takes 12 failures in a row.
	decisive = 16
	// A level ends below this part of its share, so that it does not flap.
	hysteresis = 0.9
)

// levels are the shares of an application's own 5xx above which a route has a severity, in descending order.
var levels = [...]struct {
	share    float64
	severity problem.Severity
}{
	{0.5, problem.Critical},
	{0.2, problem.Degraded},
	{0.02, problem.Notice},
}

// point has the 5xx among the requests of one sample.
type point struct {
	outcome.Share
	at time.Time
}

// trend evaluates the 5xx with which the real servers of a route respond.
type trend struct {
	points []point                    // oldest first
	above  [len(levels)]outcome.Share // the evidence for each level that is reached; zero for the others
}

// add updates each level by the shortest recent period that is decisive for it. Without such a period, the level stays as it is.
func (t *trend) add(p point) {
	t.points = append(t.points, p)
	for p.at.Sub(t.points[0].at) > trendAge {
		t.points = t.points[1:]
	}
	for i, level := range levels {
		var sum outcome.Share
		high, low := 0, 0 // a single burst or lull decides nothing
		for _, p := range slices.Backward(t.points) {
			sum = sum.Plus(p.Share)
			if p.Ratio() > level.share {
				high++
			} else {
				low++
			}
			if high >= minSamples && sum.Ratio() > level.share && isDecisive(sum, level.share) {
				t.above[i] = sum
				break
			}
			if end := hysteresis * level.share; low >= minSamples && sum.Ratio() < end && isDecisive(sum, end) {
				t.above[i] = outcome.Share{}
				break
			}
		}
	}
}

// isDecisive reports whether chance cannot explain the difference between n and a share.
func isDecisive(n outcome.Share, share float64) bool {
	// The surprise is at most twice the chi-squared statistic, which needs no logarithms.
	expected := share * float64(n.All)
	excess := float64(n.Failed) - expected
	return 2*excess*excess >= decisive*expected*(1-share) && math.Abs(n.Surprise(share)) >= decisive
}

// severity returns the highest level that is reached, with its evidence; "" if there is none.
func (t *trend) severity() (problem.Severity, outcome.Share) {
	for i, evidence := range t.above {
		if evidence.All > 0 {
			return levels[i].severity, evidence
		}
	}
	return "", outcome.Share{}
}

// longestPause returns how long a route may go without a 5xx by chance. On a quiet route, that is longer than [quietAfter].
func (t *trend) longestPause() time.Duration {
	const gaps = 8
	n, span := time.Duration(0), time.Duration(0)
	for _, p := range t.points {
		if p.Failed > 0 {
			n, span = n+1, p.at.Sub(t.points[0].at)
		}
	}
	return min(gaps*span/max(n-1, 1), trendAge)
}
