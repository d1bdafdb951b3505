package outcome

import (
	"math"
	"time"
)

const (
	// minSurprise is the value of the G-test above which chance explains a jump in about one of 50,000 evaluations. Above minOutage, it
	// does in one of 500, which is enough if no client is served.
	minSurprise, minOutage = 17, 8.3
	// A share of failures must grow by minJump, or by minUnrelatedJump if the change does not concern the subject.
	minJump, minUnrelatedJump = 0.03, 0.5
	// minRate is the number of served clients from which their rate is compared.
	minRate = 4
)

// Period has the outcomes of consecutive samples.
type Period struct {
	Counts
	Serving int // samples with served clients
	Failing int // samples with failures
}

// Add adds a sample.
func (p *Period) Add(c Counts) {
	p.AddGrowth(Counts{}, c)
	p.Serving += int(min(c.Served, 1))
	p.Failing += int(min(c.Total()-c.Served, 1))
}

// Series has the outcomes for a subject around a change.
type Series struct {
	// Earlier has all outcomes before the change, and Before only the last seconds. The former shows what rare clients usually get,
	// and the latter whether they failed anyway.
	Earlier       Counts
	Before, After Period
}

// Situation is what a [Series] is evaluated in.
type Situation struct {
	Concerned bool // the change alters how the subject is served
	Final     bool // no further samples follow
	// Before and After are the lengths of the periods. Before is 0 if all failures come from ordinary clients.
	Before, After time.Duration
}

// Worse returns a kind of failure that has become more frequent.
func (s *Series) Worse(x Situation) (_ Failure, found bool) {
	for _, f := range []Failure{Unrouted, Error, Rejected} {
		if s.After.Failed[f] > 0 && s.worse(f, x) {
			return f, true
		}
	}
	return 0, false
}

func (s *Series) worse(f Failure, x Situation) bool {
	after, outage := s.After.Counts, s.After.Served == 0
	growth := after.share(f) - s.Before.share(f)
	switch {
	case f == Unrouted: // the same request had a route before
		return s.Earlier.Served > 0 || s.Earlier.Total() == 0
	case s.Before.Total() >= minRate && s.Before.Served == 0: // it fails in another way
		return false
	case growth < minJump, !x.Concerned && growth < minUnrelatedJump, s.onlyAdditional(growth, x):
		return false
	case x.Final && x.Concerned && outage && s.Earlier.share(f) < 0.5 && (f == Error || s.Earlier.Served > 0):
		return f == Error || after.Failed[f] > 1 || s.Earlier.Failed[f] == 0 // a single client counts
	}
	g := surprise(s.Before.Counts, after, f)
	if surprise(s.Earlier, s.Before.Counts, f) < minOutage { // otherwise the failures began before the change
		g = max(g, surprise(s.Earlier, after, f))
	}
	return s.After.Failing > 1 && (g >= minSurprise || x.Concerned && outage && g >= minOutage)
}

// onlyAdditional reports whether new failures have come on top of the served clients, as with a scanner. The former rate is then
// closer to the rate without them than to the rate with them.
func (s *Series) onlyAdditional(growth float64, x Situation) bool {
	former, served := float64(s.Before.Served)/x.Before.Seconds(), float64(s.After.Served)/x.After.Seconds()
	failed := growth * float64(s.After.Total()) / x.After.Seconds()
	return x.Before > 0 && s.Before.Served >= minRate && former*former < served*min(served+failed, 2*served)
}

func (c Counts) share(f Failure) float64 { return float64(c.Failed[f]) / float64(max(c.Total(), 1)) }

// surprise returns the statistic of the G-test for a higher share of a failure in b than in a.
func surprise(a, b Counts, f Failure) float64 {
	if b.share(f)-a.share(f) < minJump {
		return 0
	}
	likelihood := func(failed, total uint64) float64 {
		if failed == 0 || failed == total {
			return 0
		}
		p := float64(failed) / float64(total)
		return float64(total) * (p*math.Log(p) + (1-p)*math.Log(1-p))
	}
	return 2 * (likelihood(a.Failed[f], a.Total()) + likelihood(b.Failed[f], b.Total()) -
		likelihood(a.Failed[f]+b.Failed[f], a.Total()+b.Total()))
}
