package crosscheck

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/ipvs"
)

// inquiry is the state of the comparison for one service.
type inquiry struct {
	own      *health.OwnResults
	suspects []ipvs.DestKey // the servers whose failure may be the fault of this director
	grown    bool           // there are more of them than when the last round began

	began    time.Time // of the last round
	running  bool
	compared bool // a round has ended

	streak    int // consecutive rounds that found a difference
	witnesses []string
	failure   string
	vouched   map[ipvs.DestKey]bool // pass elsewhere while all fail here
	passing   map[ipvs.DestKey]bool // pass elsewhere
	blind     bool
}

// sighted reports whether this director gets a proper reply from some real server.
func (x *inquiry) sighted() bool { return len(x.own.Passing)+x.own.OtherRole > 0 }

// update applies the latest probes and the shared verdicts, which may be nil. It reports whether the inquiry must continue.
func (x *inquiry) update(own *health.OwnResults, verdicts *health.Service) bool {
	before := len(x.suspects)
	x.own, x.suspects = own, own.Failing
	if x.sighted() {
		x.blind = false
		x.suspects = slices.DeleteFunc(x.suspects, func(k ipvs.DestKey) bool {
			return verdicts == nil || verdicts.Servers[k].State != health.Up
		})
	} else if x.streak >= blindRounds && own.Pending+own.Inconclusive == 0 {
		x.blind = len(own.Failing) > 0
	}
	x.grown = x.grown || len(x.suspects) > before
	return len(x.suspects) > 0 || x.blind || own.Pending > 0 && !x.sighted()
}

// due reports whether a round must begin. Once the result is clear, rounds follow the regular probes, with at least pause between them.
func (x *inquiry) due(now time.Time, pause time.Duration) bool {
	switch {
	case x.running || len(x.suspects) == 0:
		return false
	case x.streak > 0 && x.streak < blindRounds:
		return now.Sub(x.began) >= roundInterval || x.grown && len(x.vouched) == 0
	}
	return x.grown || x.own.Failed.After(x.began) && now.Sub(x.began) >= pause
}

func (x *inquiry) begin(svc *spec.Service, now time.Time) round {
	x.began, x.running, x.grown = now, true, false
	return round{service: svc, suspects: x.suspects, controls: sample(x.own.Passing), urgent: x.streak < blindRounds-1}
}

// conclude applies the outcome of a round.
func (x *inquiry) conclude(out *outcome) {
	x.running, x.compared, x.witnesses = false, true, nil
	switch {
	case out.failure != nil:
		x.streak, x.witnesses, x.failure, x.passing, x.vouched = x.streak+1, out.witnesses, out.failure.Error(), out.passing, nil
		if out.allFail {
			x.vouched = out.passing
		}
	case out.answered || !x.blind: // a blind director keeps its servers while the others restart
		x.streak, x.passing, x.vouched = 0, nil, nil
	}
}

func (x *inquiry) finding(svc *spec.Service) Finding {
	f := Finding{Service: svc, Blind: x.blind, Witnesses: x.witnesses, Failure: x.failure,
		Undecided: !x.sighted() && (!x.compared || x.streak > 0 && x.streak < blindRounds)}
	if x.streak >= unreachedRounds {
		f.Unreached = slices.DeleteFunc(slices.Clone(x.suspects), func(k ipvs.DestKey) bool { return !x.passing[k] })
	}
	return f
}
