package tracker

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"reflect"
	"slices"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

// A tracker that a reload adds or changes is on trial until it has passed on any director, so that a typing error moves no VIP. Its
// predecessor counts until then, so that a replica does not become eligible for the address of the primary.

// Digest identifies what a tracker runs, without the keys that only define the effect.
func Digest(t *clusterconf.Tracker) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %s %s %s %t", t.Command, t.User, checks.Fingerprint(t.Check), t.Target, t.Timeout,
		t.AwaitClose))
	return hex.EncodeToString(sum[:12])
}

// Replace applies the trackers of a reloaded file.
func (s *Set) Replace(list []clusterconf.Tracker) {
	s.mu.Lock()
	before := s.trials
	s.trials = nil
	for i := range list {
		same := func(t *tracking) bool { return reflect.DeepEqual(t.settings, &list[i]) }
		if j := slices.IndexFunc(before, same); j >= 0 {
			s.trials = append(s.trials, before[j])
		} else if !slices.ContainsFunc(s.tracking, same) {
			s.trials = append(s.trials, newTracking(&list[i]))
		}
	}
	for _, t := range before {
		if !slices.Contains(s.trials, t) {
			t.end()
		}
	}
	for _, t := range s.tracking {
		t.removed = !slices.ContainsFunc(list, func(x clusterconf.Tracker) bool { return x.Name == t.settings.Name })
	}
	admitted := s.admitTrials()
	s.mu.Unlock()
	wakeup.Signal(s.retrack)
	s.o.Changed()
	s.reportAdmitted(admitted)
}

func (t *tracking) end() {
	if t.stop != nil {
		t.stop()
	}
}

// SetProven records which trackers have passed on the other directors.
func (s *Set) SetProven(others map[string]gossip.Trackers) {
	s.mu.Lock()
	s.proven = nil
	for _, x := range others {
		for i := range x.List {
			s.proven = append(s.proven, x.List[i].Proven)
		}
	}
	admitted := s.admitTrials()
	s.mu.Unlock()
	if len(admitted) > 0 {
		s.o.Changed()
		s.reportAdmitted(admitted)
	}
}

// admitTrials makes the trackers count that have passed anywhere and have a result here, and returns their names. It also drops removed
// trackers; required ones only after all trials, as they may have been renamed. mu is held.
func (s *Set) admitTrials() (admitted []string) {
	s.trials = slices.DeleteFunc(s.trials, func(t *tracking) bool {
		proves := func(o *tracking) bool { return o.state.Proven == t.digest }
		if t.state.State == gossip.TrackerPending || !proves(t) && !slices.Contains(s.proven, t.digest) &&
			!slices.ContainsFunc(s.tracking, proves) {
			return false
		}
		t.state.Proven = t.digest
		if i := slices.IndexFunc(s.tracking, func(o *tracking) bool { return o.settings.Name == t.settings.Name }); i >= 0 {
			s.tracking[i].end()
			s.tracking[i] = t
		} else {
			s.tracking = append(s.tracking, t)
		}
		admitted = append(admitted, t.settings.Name)
		return true
	})
	s.tracking = slices.DeleteFunc(s.tracking, func(t *tracking) bool {
		drop := t.removed && (t.settings.Optional || len(s.trials) == 0)
		if drop {
			t.end()
		}
		return drop
	})
	return admitted
}

func (s *Set) reportAdmitted(names []string) {
	for _, name := range names {
		s.o.Event(slog.LevelInfo, "the new version of tracker %s is in effect", name)
	}
}

// TrialProblems returns a problem for each tracker of this director, which is called self, that does not count yet.
func (s *Set) TrialProblems(self string) (out []problem.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.trials {
		p := problem.Remark.New(problem.Details{Cause: t.state.Reason,
			Text: fmt.Sprintf("the new version of tracker %s on %s does not count until it has passed on a director", t.settings.Name, self)})
		if t.state.State == gossip.TrackerFailing {
			p = problem.TrackerUnproven.New(problem.Details{Text: p.Text, Cause: p.Cause})
			p.Fix = "correct it, or make the same change on a director where it passes; the previous trackers apply until then"
		}
		out = append(out, p)
	}
	return out
}
