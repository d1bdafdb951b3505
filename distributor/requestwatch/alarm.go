package requestwatch

import (
	"time"

	"github.com/drover-lb/drover/internal/health/outcome"
)

// An alarm needs failures in minSamples intervals, and tolerance more of them than minPercent of the requests.
const minSamples, minPercent, tolerance = 3, 5, 4

// recovery is the surprise from which fewer failures end an alarm at once.
const recovery = 24

// alarm is raised at a threshold of failures. It ends when they have been below half of that for [quietAfter], or earlier if they
// were far above it, and chance cannot explain their decline.
type alarm struct {
	raised       bool
	during, calm outcome.Share // before and since calmSince
	calmSince    time.Time
	calmSamples  int
}

// add evaluates the newest sample, and reports whether the alarm has ended. recent is the whole window, in which failing samples have
// failures.
func (a *alarm) add(newest, recent outcome.Share, failing int, now time.Time) (ended bool) {
	if !a.raised {
		if failing >= minSamples && 100*(recent.Failed-tolerance) >= minPercent*recent.All {
			*a = alarm{raised: true, during: recent, calmSince: now}
		}
		return false
	}
	a.calm, a.calmSamples = a.calm.Plus(newest), a.calmSamples+1
	if 200*a.calm.Failed > minPercent*a.calm.All {
		*a = alarm{raised: true, during: a.during.Plus(a.calm), calmSince: now}
	}
	recovered := 100*a.during.Ratio() >= 2*minPercent && a.during.Above(a.calm) >= recovery
	a.raised = a.calmSamples < minSamples || !recovered && now.Sub(a.calmSince) <= quietAfter
	return !a.raised
}
