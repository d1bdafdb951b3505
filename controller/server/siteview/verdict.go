package siteview

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/doctor/hostwatch"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/pager/incident"
	"github.com/drover-lb/drover/controller/pager/plannedwork"
	"github.com/drover-lb/drover/internal/admin"
)

const (
	// verdictInterval is the interval at which Watcher.Run evaluates a small site. An evaluation lists the kernel's table, so each real
	// server adds verdictPerServer, up to maxVerdictInterval.
	verdictInterval    = 2 * time.Second
	verdictPerServer   = 10 * time.Millisecond
	maxVerdictInterval = time.Minute
	// startGrace is the time after the start in which a site that is not healthy yet causes no event: nodes are still joining.
	startGrace = 20 * time.Second
)

// siteWithoutServices returns the inputs of the verdict whose size does not depend on the number of real servers.
func (s *Reader) siteWithoutServices(ctx context.Context) (*verdict.Site, error) {
	st, err := awaitStatus(ctx, s.director.Controller.StatusWithoutChecks)
	if err != nil {
		return nil, err
	}
	site := &verdict.Site{Local: &st.Status, Now: time.Now()}
	site.Cluster, err = s.ClusterWithoutChecks(ctx)
	if err != nil {
		return nil, err
	}
	return site, nil
}

// Verdict returns whether clients are served, and whether they would still be after one more failure.
func (s *Reader) Verdict(ctx context.Context) (*admin.Verdict, error) {
	return s.verdictOf(ctx, s.listOnce(ctx)), nil
}

func (s *Reader) verdictOf(ctx context.Context, list lister) *admin.Verdict {
	site, _, err := s.survey(ctx, list)
	if err != nil {
		return new(verdict.Unavailable(err))
	}
	return new(verdict.Of(site))
}

// Alive returns an error if the reconcile loop does not respond.
func (s *Reader) Alive(ctx context.Context) error {
	_, err := awaitStatus(ctx, s.director.Controller.BriefStatus)
	return err
}

// Ready returns why this director could not serve its VIPs. A standby that could take over is ready.
func (s *Reader) Ready(ctx context.Context) error {
	st, err := awaitStatus(ctx, s.director.Controller.StatusWithoutChecks)
	switch {
	case err != nil:
		return err
	case !st.Ready:
		return errors.New("the director is starting")
	case st.Reconcile.Error != "":
		return errors.New("the IPVS table cannot be reconciled: " + st.Reconcile.Error)
	case s.director.Specification.Source().Hash == "":
		return errors.New("the director has no specification yet")
	}
	c, err := s.ClusterWithoutChecks(ctx)
	if err != nil {
		return err
	}
	return verdict.Readiness(&verdict.Site{Cluster: c, Local: &st.Status})
}

// Watcher evaluates the verdict regularly.
type Watcher struct {
	site        *Reader
	events      *events.Log
	log         *slog.Logger
	newObserver func() ServiceObserver
}

// NewWatcher returns a Watcher of a site. It passes the services of a large standalone site to a new observer once a minute, which then
// need not call [Reader.ObserveServices].
func NewWatcher(site *Reader, ev *events.Log, newObserver func() ServiceObserver, log *slog.Logger) *Watcher {
	return &Watcher{site: site, events: ev, log: log, newObserver: newObserver}
}

// Run adds events for the changes of the verdict and its problems, and shares this director's part of it, until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	var sharing sync.WaitGroup
	defer sharing.Wait()
	sharing.Go(func() { w.site.shareProblems(ctx, w.log) })
	sharing.Go(func() { hostwatch.Run(ctx, w.site.director.Node, w.log, w.site.doctorSubject) })
	sharing.Go(func() { w.site.stateTimes.follow(ctx) })
	r := newReporter(w.site, w.events)
	schedule := surveySchedule{listings: w.site.director.Controller.Listings(), hurry: w.events.RoleChanged()}
	for pause := verdictInterval; ; {
		listing := schedule.await(ctx, pause)
		if ctx.Err() != nil {
			return
		}
		out, services := make(plannedwork.Servers), make(incident.Services)
		site, servers, err := w.scheduledSurvey(ctx, listing, out, services)
		if err == nil {
			pause = r.report(site, servers, out, services)
		} else if ctx.Err() == nil {
			w.site.o.Pager.Stall()
		}
	}
}

// reportsVerdict reports whether this director sends the notification: the one that is active for the first group, or all if none is.
func reportsVerdict(c *api.Cluster) bool {
	return len(c.Groups) == 0 || c.Groups[0].Active == "" || c.Groups[0].Active == c.Node
}

// rivalTimes records since when directors have announced groups for which another director is active, and since when
// groups have had no active director.
type rivalTimes struct {
	mu    sync.Mutex              // guards since
	since map[[2]string]time.Time // by group and director; "" for none
}

// mark sets the rivals of each group from the announcements of the members, and since when it is vacant.
func (r *rivalTimes) mark(groups []api.Group, members []api.Member, self string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	since := make(map[[2]string]time.Time)
	for i := range groups {
		g := &groups[i]
		if key := [2]string{g.Name, ""}; g.Active == "" {
			since[key] = cmp.Or(r.since[key], now)
			g.VacantSince = since[key]
		}
		for j := range members {
			m := &members[j]
			claims := slices.Contains(m.Active, g.Name) || slices.ContainsFunc(m.Holds, func(a string) bool { return slices.Contains(g.VIPs, a) })
			if m.Name == self || m.Name == g.Active || g.Active == "" || !claims {
				continue
			}
			key := [2]string{g.Name, m.Name}
			since[key] = cmp.Or(r.since[key], now)
			g.Rivals = append(g.Rivals, api.Rival{Name: m.Name, Seconds: now.Sub(since[key]).Seconds()})
		}
	}
	r.since = since
}
