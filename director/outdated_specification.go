package director

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/replica"
)

// outdatedDelay is how long voters must reject all directors before an operator is asked to decide.
const outdatedDelay = 10 * time.Second

// resumeOlder continues without an acknowledged change that all directors have lost, for example because all of them were restored from
// older snapshots. In that case, voters reject every director. This director first asks each other one for the change. If one of them
// cannot be reached, only an operator can decide. resumeOlder is called every catchUpInterval.
func (s *Specification) resumeOlder(ctx context.Context) {
	group := s.roles.leading()
	st, err := s.election.Status(ctx, group)
	if err != nil {
		return
	}
	lacks := replica.Version(st.Lacks)
	if lacks == (replica.Version{}) || lacks != s.lackingVersion {
		s.lackingVersion, s.lackingSince = lacks, time.Now()
		s.setOutdated("")
		return
	}
	reached := make(map[string]bool)
	for _, name := range s.peers.Live() {
		reached[name] = s.catchUpWithin(ctx, name, catchUpInterval) == nil
	}
	if !s.rep.Log().Version().Less(lacks) {
		return // another director had the change
	}
	var missing []string
	for _, name := range s.peers.All() {
		if !reached[name] {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		if time.Since(s.lackingSince) < outdatedDelay { // the missing directors may still be starting
			return
		}
		s.setOutdated(fmt.Sprintf("no director can become active: version %v of the specification was acknowledged, %s has %v, and %s cannot be asked for it; start %[4]s, or continue without that change: drover promote --force %[2]s",
			lacks, s.o.Name, s.rep.Log().Version(), strings.Join(missing, " and ")))
		return
	}
	s.setOutdated("")
	go func() {
		ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
		defer cancel()
		if s.election.Promote(ctx, group, true) != nil || s.roles.await(ctx, group, election.Active) != nil {
			return // another director was faster, or the next call retries
		}
		now, _ := s.roles.Leading()
		s.events.add(slog.LevelWarn, "spec", "no director has version %v of the specification, which was acknowledged: continuing with version %v", lacks, s.rep.Log().Version())
		s.abandonLost(ctx, now)
	}()
}

// setOutdated records and reports the reason why no director can become active without an operator; "" if one can.
func (s *Specification) setOutdated(why string) {
	s.mu.Lock()
	before := s.outdated
	s.outdated = why
	s.mu.Unlock()
	if why == before {
		return
	}
	if why != "" {
		s.events.add(slog.LevelError, "spec", "%s", why)
	}
	s.changed()
}
