package outcome

const (
	// minSurprise is the value of [Share.Above] from which a share has grown beyond chance.
	minSurprise = 17
	// A share of failures must grow by minJump, or by minUnrelatedJump if the change does not concern the subject.
	minJump, minUnrelatedJump = 0.03, 0.5
	// MinFailures is the number of failures that the test needs.
	MinFailures = 3
	// minOutage replaces minSurprise at the end if no client is served. It tolerates one failure if more than 3 % usually fail.
	minOutage = 7
	// maxIdleShare limits the usual share of an idle subject in that test: its past includes outages and undone changes.
	maxIdleShare = 0.2
	// A subject is not observed with fewer than minServed served clients, or if chance may explain a growth by doubtfulJump.
	minServed, doubtfulJump = 5, 0.15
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
	Earlier  Counts // since the daemons have started
	Baseline Counts // see [History.Baselines]
	// Before has the last seconds before the change.
	Before, After Period
	// Deferred has the failures since the change that are not in After.
	Deferred Deferred
}

// Situation is what a [Series] is evaluated in.
type Situation struct {
	Concerned bool // the change alters how the subject is served
	Settled   bool // scanners have had the time to show themselves
	Final     bool // no further samples follow
}

// Usual returns the baseline, or all earlier outcomes if the subject has been almost idle and has not failed.
func (s *Series) Usual() Counts {
	if s.wasIdle() {
		return s.Earlier
	}
	return s.Baseline
}

func (s *Series) wasIdle() bool {
	return s.Baseline.Served < minServed && s.Baseline.Served == s.Baseline.Total()
}

// Since returns the outcomes since the change that count.
func (s *Series) Since(x Situation) Counts {
	c := s.After.Counts
	if x.Settled {
		c.AddGrowth(Counts{}, Counts{Failed: s.Deferred.Clients})
	}
	if x.Settled && c.Served == 0 {
		c.AddGrowth(Counts{}, Counts{Failed: s.Deferred.Suspects})
	}
	return c
}

// Worse reports whether a kind of failure has become more frequent.
func (s *Series) Worse(f Failure, x Situation) bool {
	before, after := s.Usual().Share(f), s.Since(x).Share(f)
	growth := after.Ratio() - before.Ratio()
	switch {
	case after.Failed == 0:
		return false
	case f == Unrouted: // the same request had a route before
		return s.Earlier.Served > 0 || s.Earlier.Total() == 0
	case s.failedAlready():
		return false
	case x.Final && x.Concerned && s.isOutage(f, after):
		return true
	case growth < minJump, !x.Concerned && growth < minUnrelatedJump:
		return false
	}
	lasts := s.After.Failing > 1 || x.Settled && uint64(after.Failed) > 2*s.After.Failed[f] // unlike the moment of the change
	return lasts && after.Failed >= MinFailures && after.Above(before) >= minSurprise
}

// failedAlready reports whether no client was served when the change was made, so that they can only fail in another way.
func (s *Series) failedAlready() bool {
	return s.Before.Served == 0 && s.Before.Total() > MinFailures && 2*s.Baseline.Served < s.Baseline.Total()
}

// isOutage reports whether clients were served before, and all fail now. A 4xx for a new address is too common to prove that.
func (s *Series) isOutage(f Failure, after Share) bool {
	worked := s.Earlier.Served > 0 || f == Error && after.Failed >= MinFailures
	usual := s.Usual().Share(f).Ratio()
	if s.wasIdle() && (f == Error && s.Earlier.Served > 0 || s.Baseline.Served > 0) { // some routes mostly respond with 4xx
		usual = min(usual, maxIdleShare)
	}
	grown := after.Ratio()-usual >= minJump && after.Surprise(usual) >= minOutage
	return s.After.Served == 0 && worked && (f == Error || s.After.Failed[f] > 0) && grown
}

// Observed reports whether there was enough traffic to call the subject verified.
func (s *Series) Observed() bool {
	after := s.Since(Situation{Settled: true})
	for f := range Failures {
		if after.Share(f).Ratio()-s.Usual().Share(f).Ratio() >= doubtfulJump {
			return false
		}
	}
	return after.Served >= minServed
}
