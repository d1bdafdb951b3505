// Package regression decides whether a release is worse than its predecessor, from noisy samples of both, and whether that is deliberate.
package regression

import (
	"slices"
	"strings"
)

// Measure is something that clients or a pager get. A larger value is worse.
type Measure string

// The measures. Delays are in seconds; all others are counts.
const (
	FailedGets       Measure = "failed-gets"
	FailedPosts      Measure = "failed-posts"
	Broken           Measure = "broken"         // sessions and downloads that had worked
	ErrorDelay       Measure = "error-delay"    // the longest wait of a request that has failed, or still waits at the end
	DownloadDelay    Measure = "download-delay" // the same for the next byte of a download
	RepeatedGets     Measure = "repeated-gets"  // further executions of a request
	RepeatedPosts    Measure = "repeated-posts"
	WrongServer      Measure = "wrong-server"      // responses of another application, and persistent clients that use two servers at once
	SilentOutages    Measure = "silent-outages"    // that raise no alert within a minute
	BelittledOutages Measure = "belittled-outages" // that are silent, or have no critical alert until their end
	FalseAlerts      Measure = "false-alerts"      // without a fault
)

// Measures lists all measures.
var Measures = append([]Measure{FailedGets, FailedPosts, Broken, ErrorDelay, DownloadDelay, RepeatedGets, RepeatedPosts, WrongServer,
	SilentOutages, BelittledOutages, FalseAlerts}, recipientMeasures()...)

// kind returns a measure without its recipient.
func (m Measure) kind() Measure {
	kind, _, _ := strings.Cut(string(m), "/")
	return Measure(kind)
}

// isWorse reports whether a value exceeds the previous one by more than the phase of the clients explains.
func (m Measure) isWorse(previous, current float64) bool {
	const tolerance = 1.2
	switch m.kind() {
	case PageDelay: // directors evaluate their site every 2 s
		return current > tolerance*previous+2
	case ErrorDelay, DownloadDelay:
		return current > tolerance*previous+1
	case FailedGets, FailedPosts:
		return current > tolerance*previous+min(previous, 1)
	default:
		return current > tolerance*previous
	}
}

// Verdict is the result of a comparison.
type Verdict int

// The verdicts.
const (
	NoWorse   Verdict = iota
	Suspected         // it needs another round
	Confirmed
)

// A result that depends on the phase of a timer can differ at random in every second run. With these numbers of rounds, fewer than one of
// 8,000 such comparisons are confirmed.
const (
	cleanRounds      = 7 // confirm a difference without an outlier
	roundsPerOutlier = 3 // are needed in addition
	maxOutliers      = 2
)

// Samples has the values of one measure, one for each round and release.
type Samples struct {
	Measure           Measure
	Previous, Current []float64
}

// Verdict reports whether each current value is worse than each previous one, in enough rounds, and with few exceptions. The first two
// rounds must have none, which ends most suspicions early.
func (s Samples) Verdict() Verdict {
	rounds := len(s.Current)
	previous, current := slices.Sorted(slices.Values(s.Previous)), slices.Sorted(slices.Values(s.Current))
	for outliers := range min(maxOutliers, (rounds-1)/2) + 1 {
		for fromCurrent := range outliers + 1 { // omit the best current values, and the worst previous ones
			switch fromPrevious := outliers - fromCurrent; {
			case !s.Measure.isWorse(previous[rounds-1-fromPrevious], current[fromCurrent]):
			case rounds < cleanRounds+outliers*roundsPerOutlier:
				return Suspected
			default:
				return Confirmed
			}
		}
	}
	return NoWorse
}

// Median returns the middle one of some values, or the mean of the two in the middle.
func Median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[len(sorted)/2] + sorted[(len(sorted)-1)/2]) / 2
}
