package health

import (
	"testing"
	"time"
)

func TestOnlyLongSeriesOfEvaluationsArePaced(t *testing.T) {
	for servers, steady := range map[int]time.Duration{3: minEvaluationPause, 100: 40 * time.Millisecond, 50_000: maxEvaluationPause} {
		var p evaluationPacer
		now := time.Now()
		evaluate := func() time.Duration {
			p.record(now, servers, false)
			pause := p.next.Sub(now)
			now = p.next
			return pause
		}
		for range 2 { // the second series follows a quiet period
			for i := range evaluationBurst - 1 {
				if pause := evaluate(); pause != minEvaluationPause {
					t.Errorf("%d servers: evaluation %d is followed by a pause of %s", servers, i, pause)
				}
			}
			for range 100 {
				evaluate()
			}
			if pause := evaluate(); pause != steady {
				t.Errorf("%d servers: the pause in a long series is %s, want %s", servers, pause, steady)
			}
			now = now.Add(evaluationBurst * maxEvaluationPause)
		}
	}
}

func TestStandbyEvaluatesItsOwnResultsLessOften(t *testing.T) {
	var p evaluationPacer
	now := time.Now()
	for range 2 * evaluationBurst {
		p.record(now, 1000, true)
	}
	if got := p.next.Sub(now); got != standbyPace*maxEvaluationPause {
		t.Errorf("the pause is %s", got)
	}
	p.refill() // it has taken over
	p.record(now, 1000, false)
	if got := p.next.Sub(now); got != minEvaluationPause {
		t.Errorf("the pause after a takeover is %s", got)
	}
}
