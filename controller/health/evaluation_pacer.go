package health

import "time"

const (
	// minEvaluationPause is the minimum time between two evaluations, so that many simultaneous results cause only one.
	minEvaluationPause = 5 * time.Millisecond
	// pausePerServer is the pause that a long series of evaluations takes for each real server, up to maxEvaluationPause. An evaluation
	// makes all directors read and compare the kernel's entries of its services.
	pausePerServer     = 400 * time.Microsecond
	maxEvaluationPause = 200 * time.Millisecond
	// evaluationBurst is the number of evaluations that may follow each other at the minimum pause. The failure of one server takes fewer.
	evaluationBurst = 8
)

// evaluationPacer limits the rate of evaluations while results keep changing, as in a mass failure. It is a token bucket.
type evaluationPacer struct {
	next time.Time // earliest time of the next evaluation
	full time.Time // when the bucket is full again
}

// record accounts for an evaluation of a number of real servers. follows is set on a standby that has the results of the active director;
// its own are then less urgent.
func (p *evaluationPacer) record(now time.Time, servers int, follows bool) {
	pause, longest := min(time.Duration(servers)*pausePerServer, maxEvaluationPause), maxEvaluationPause
	if follows {
		pause, longest = pause*standbyPace, longest*standbyPace
	}
	debt := min(max(p.full.Sub(now), 0)+pause, evaluationBurst*longest)
	p.full = now.Add(debt)
	p.next = now.Add(max(minEvaluationPause, min(debt-(evaluationBurst-1)*pause, pause)))
}

// refill forgets the earlier evaluations.
func (p *evaluationPacer) refill() { *p = evaluationPacer{} }

// skipPause allows the next evaluation at once.
func (p *evaluationPacer) skipPause() { p.next = time.Time{} }
