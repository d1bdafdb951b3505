package requestwatch

import (
	"slices"
	"time"
)

const (
	// A window has up to maxSamples intervals with requests, of the last maxAge. It ends quietAfter its last failure.
	maxSamples, maxAge, quietAfter = 10, time.Minute, 30 * time.Second
	// An alarm needs failures in minSamples intervals, and tolerance more of them than minPercent of the requests.
	minSamples, minPercent, tolerance = 3, 5, 4
	// The failures of a single client do not count for othersAge after another one was served, or for othersAgeUnknown if it never was.
	othersAge, othersAgeUnknown = 15 * time.Second, 10 * time.Minute
)

// sample has the outcomes of a subject in one interval.
type sample struct {
	counts [buckets][outcomes]uint32
	cause  *Cause // of the last failure; nil without any
	at     time.Time
}

// lastServed has the time of the last success of each client.
type lastServed [buckets]time.Time

// others reports whether other clients than this one are served.
func (l *lastServed) others(client int, now time.Time) bool {
	age := othersAge
	if now.Sub(l[client]) > othersAgeUnknown {
		age = othersAgeUnknown
	}
	recent := func(t time.Time) bool { return now.Sub(t) < age }
	return slices.ContainsFunc(l[:client], recent) || slices.ContainsFunc(l[client+1:], recent)
}

// share is a number of failures among requests.
type share struct{ failed, all int }

// window has the recent samples of a subject with failures, and the result of their last evaluation.
type window struct {
	samples []*sample
	share
	cause *Cause
	alarm bool
}

// count adds up samples, except for scanners, whose requests are mostly invalid. worst is the client with the most failures.
func count(samples []*sample) (total, ofWorst share, worst int) {
	for client := range buckets {
		var n [outcomes]int
		for _, s := range samples {
			for o, x := range s.counts[client] {
				n[o] += int(x)
			}
		}
		if n[Invalid] > n[Served] && 2*n[Invalid] >= n[Failed] {
			continue
		}
		own := share{n[Failed], n[Failed] + n[Served]}
		total = share{total.failed + own.failed, total.all + own.all}
		if own.failed > ofWorst.failed {
			ofWorst, worst = own, client
		}
	}
	return total, ofWorst, worst
}

// evaluate updates the alarm, and reports whether the window is still needed.
func (w *window) evaluate(served *lastServed, now time.Time) bool {
	w.samples = slices.DeleteFunc(w.samples[max(len(w.samples)-maxSamples, 0):], func(s *sample) bool { return now.Sub(s.at) > maxAge })
	failing, last := 0, 0
	for i, s := range w.samples {
		if s.cause != nil {
			failing, last, w.cause = failing+1, i, s.cause
		}
	}
	if failing == 0 || now.Sub(w.samples[last].at) > quietAfter {
		return false
	}
	total, ofWorst, worst := count(w.samples)
	since, _, _ := count(w.samples[last+1:])
	if len(w.samples)-last > minSamples && since.all*total.failed > 2*tolerance*total.all {
		return false // at the earlier rate, many more requests would have failed
	}
	w.share = total
	if served.others(worst, now) {
		total = share{total.failed - ofWorst.failed, total.all - ofWorst.all}
	}
	w.alarm = w.alarm && 200*total.failed > minPercent*total.all || // half of the threshold, so that it does not flap
		failing >= minSamples && 100*(total.failed-tolerance) >= minPercent*total.all
	return true
}
