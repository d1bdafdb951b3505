package siteview

import (
	"context"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

// listingGrace is how much longer than maxVerdictInterval the verdict waits for a listing of the controller, which has the same interval.
const listingGrace = 2 * time.Second

// ServiceObserver receives the states of all services, one at a time.
type ServiceObserver interface {
	// Add receives the next service. It must not keep the service or its list of real servers.
	Add(*api.Service)
	// End is called after the last service, with the names of the directors whose counters are included.
	End(counted []string)
}

// ObserveServices passes the result of [Reader.Services] to o, without the owners of the services and with a fraction of the memory.
func (s *Reader) ObserveServices(ctx context.Context, o ServiceObserver) error {
	v, head, err := s.newView(ctx, s.listOnce(ctx), AllPeers)
	if err != nil {
		return err
	}
	v.eachService(o.Add)
	o.End(head.Counted)
	return nil
}

// surveySchedule decides when Watcher.Run evaluates the site.
type surveySchedule struct {
	listings <-chan []ipvs.ServiceEntry
	hurry    <-chan struct{} // shortens the pause to verdictInterval
	borrowed bool            // the last survey used a listing of the controller
}

// await waits until the next survey is due, and returns the listing for it; nil if the survey must list the table. At the maximum pause,
// surveys follow the listings of the controller, because a listing is most of their cost.
func (w *surveySchedule) await(ctx context.Context, pause time.Duration) (listing []ipvs.ServiceEntry) {
	var offered <-chan []ipvs.ServiceEntry
	var listen <-chan time.Time
	if pause >= maxVerdictInterval {
		pause += listingGrace
		if w.borrowed { // the controller lists the table more often while it changes
			listen = time.After(maxVerdictInterval / 2)
		} else {
			offered = w.listings
		}
	}
	w.borrowed = false
	for due := wakeup.After(pause); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-due:
			return nil
		case <-w.hurry:
			if pause > 2*verdictInterval {
				pause, due = verdictInterval, time.After(verdictInterval)
			}
		case <-listen:
			offered = w.listings
		case listing = <-offered:
			w.borrowed = true
			return listing
		}
	}
}

// scheduledSurvey is a survey of [Watcher.Run]. It lists the table if listing is nil.
func (w *Watcher) scheduledSurvey(ctx context.Context, listing []ipvs.ServiceEntry,
	observers ...ServiceObserver) (site *verdict.Site, servers int, err error) {
	s := w.site
	if listing == nil {
		return s.survey(ctx, s.listOnce(ctx), observers...)
	}
	if s.director.Settings.Standalone { // in a cluster, observers need the counters of all directors
		observers = append(observers, w.newObserver())
	}
	return s.survey(ctx, func() ([]ipvs.ServiceEntry, error) { return listing, nil }, observers...)
}

// survey returns the inputs of the verdict, with a tally of the services. servers is the number of real servers.
func (s *Reader) survey(ctx context.Context, list lister, observers ...ServiceObserver) (site *verdict.Site, servers int, err error) {
	site, err = s.siteWithoutServices(ctx)
	if err != nil {
		return nil, 0, err
	}
	site.Tally, servers, err = s.tally(ctx, list, observers...)
	if err != nil {
		return nil, 0, err
	}
	return site, servers, nil
}

// tally evaluates the services with the table of this director. servers is the number of real servers.
func (s *Reader) tally(ctx context.Context, list lister, observers ...ServiceObserver) (t *verdict.Tally, servers int, err error) {
	v, head, err := s.newView(ctx, list, NoPeers)
	if err != nil {
		return nil, 0, err
	}
	t = new(verdict.Tally)
	s.servicesWithOwners(v)(func(svc *api.Service) {
		servers += len(svc.Servers)
		t.Add(svc)
		for _, observer := range observers {
			observer.Add(svc)
		}
	})
	for _, observer := range observers {
		observer.End(head.Counted)
	}
	return t, servers, nil
}
