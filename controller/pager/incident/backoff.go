package incident

import (
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

const (
	// maxOutagePause limits the pause between two attempts for an open outage that may have arrived, and maxPause for other messages.
	maxOutagePause = 5 * time.Minute
	maxPause       = time.Hour
	// maxEarlyTries is how often such a message is repeated before its time, because its sink has accepted something else.
	maxEarlyTries = 3
)

// streak is a series of attempts that may have arrived, although they have failed.
type streak struct{ first, last time.Time }

// add records an attempt. The series begins again after a long time without any, and after a sign that the sink works.
func (s *streak) add(now, mayWork time.Time) {
	if now.Sub(s.last) > 2*maxPause || mayWork.After(s.last) {
		s.first = now
	}
	s.last = now
}

// backoff spaces the repetitions of a message that may have arrived, since a person may get each of them.
type backoff struct {
	own        streak
	pause      time.Duration
	earlyTries int
}

// add records an attempt. Each pause is as long as the message or its sink has been failing, so it doubles.
func (b *backoff) add(now time.Time, ofSink streak) {
	b.own.add(now, time.Time{})
	b.pause = max(now.Sub(b.own.first), now.Sub(ofSink.first))
}

// permits reports whether the message of an incident may be sent now; if so, it must be. least is the shortest pause.
func (b *backoff) permits(in *incident, now, mayWork time.Time, least time.Duration) bool {
	most := maxPause
	if in.IsOpen() && in.Severity == problem.Critical {
		most = maxOutagePause
	}
	if now.Sub(b.own.last) >= min(max(b.pause, least), most) {
		return true
	}
	early := mayWork.After(b.own.last) && b.earlyTries < maxEarlyTries
	if early {
		b.earlyTries++
	}
	return early
}
