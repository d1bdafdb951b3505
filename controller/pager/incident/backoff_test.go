package incident

import (
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

// pauses returns the times between the messages since the last call.
func (s *site) pauses() (out []time.Duration) {
	for i := 1; i < len(s.sent); i++ {
		out = append(out, s.sent[i].Time.Sub(s.sent[i-1].Time))
	}
	s.sent = nil
	return out
}

func TestPausesGrowWhileAMessageMayHaveArrived(t *testing.T) {
	for _, c := range []struct {
		problems []problem.Problem
		seconds  int
		longest  time.Duration
	}{{allDown, 1800, maxOutagePause}, {with(nil, certificate), 4 * 3600, maxPause}} {
		s := newSite(t)
		s.d2.sink, s.d1.doubtful = "", true
		s.run(c.seconds, c.problems...)
		got := s.pauses()
		grow := got[0] <= 5*time.Second && slices.IsSorted(got) && slices.Max(got) == c.longest
		if len(got) > 15 || !grow {
			t.Errorf("the pauses are %v, and should grow to %s", got, c.longest)
		}
		s.run(600)
		if len(s.sent) > 2 {
			t.Errorf("a sink that has long been failing got %d messages about the end", len(s.sent))
		}
	}
}

func TestAcceptedEventEndsThePause(t *testing.T) {
	s := newSite(t)
	s.d2.sink, s.d1.doubtful = "", true
	s.run(600, allDown...)
	s.sent, s.d1.doubtful = nil, false
	s.run(20, with(allDown, certificate)...)
	s.expect("d1 open certificate/a.pem", webFails)
}

func TestSinkThatOnlyFailsForOneMessageGetsItRarely(t *testing.T) {
	s := newSite(t)
	s.d2.sink, s.d1.doubtful = "", true
	for range 60 {
		s.run(10, allDown...)
		s.d1.mayWork = s.now
	}
	if got := s.pauses(); len(got) > 9+maxEarlyTries {
		t.Errorf("the pauses are %v", got)
	}
}

func TestOneAttemptOnEachDirector(t *testing.T) {
	s := newSite(t)
	s.d1.once, s.d2.once, s.d1.doubtful, s.d2.doubtful = true, true, true, true
	s.run(600, allDown...)
	s.restart(s.d1)
	s.restart(s.d2)
	s.run(600, allDown...)
	s.run(600)
	s.expect(webFails, "d2 open outage/service/web", webRecovers, "d2 resolved outage/service/web")
	if s.d1.deliver(s.now) || s.d2.deliver(s.now) {
		t.Error("a director still waits for a delivery")
	}
}

func TestStreakBeginsAgainAfterASignThatTheSinkWorks(t *testing.T) {
	began := time.Now()
	s, now := streak{began, began}, began.Add(time.Minute)
	s.add(now, began.Add(time.Second))
	if !s.first.Equal(now) {
		t.Errorf("the streak began %s ago", now.Sub(s.first))
	}
}

func TestOnlyAnOpenOutageHasTheShortPause(t *testing.T) {
	began := time.Now()
	for ended, want := range map[time.Time]bool{{}: true, began: false} {
		b, in := backoff{own: streak{began, began}, pause: maxPause}, &incident{Severity: problem.Critical, Ended: ended}
		if got := b.permits(in, began.Add(maxOutagePause), time.Time{}, 0); got != want {
			t.Errorf("open: %t; permitted: %t", in.IsOpen(), got)
		}
	}
}
