package siteview

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/controller/specfeed"
	"github.com/drover-lb/drover/internal/admin"
)

const (
	// minReusedServers is the number of real servers from which a [Poller] reuses their evaluation.
	minReusedServers = 200
	// maxTallyAge is a little longer than the pause after which a page requests a long list of services again.
	maxTallyAge = 4 * time.Second
)

// Poller serves a reader that requests the services and the verdict every few seconds, as a page does. The verdict on a large site is
// based on the real servers of the latest list, until a health check, the specification, the table or a role changes. All its other inputs
// are always current. A Poller is safe for concurrent use.
type Poller struct {
	site   *Reader
	latest atomic.Pointer[datedTally] // nil unless the site is large
}

type datedTally struct {
	*verdict.Tally
	inputs tallyInputs
	when   time.Time
}

// tallyInputs identifies the state that a tally depends on.
type tallyInputs struct {
	spec           *specfeed.Version
	health, writes uint64
	active         string
}

// NewPoller returns a Poller of a site.
func NewPoller(site *Reader) *Poller { return &Poller{site: site} }

// Services is like [Reader.StreamServices] for all services, without the pools of distributors.
func (p *Poller) Services(ctx context.Context) (head *api.Services, each func(func(*api.Service)), err error) {
	list := p.site.listOnce(ctx)
	if p.latest.Load() != nil {
		if _, err := p.refresh(ctx, list); err != nil {
			return nil, nil, err
		}
	}
	return p.site.streamServices(ctx, list, AllPeers)
}

// Verdict is like [Reader.Verdict].
func (p *Poller) Verdict(ctx context.Context) (*admin.Verdict, error) {
	site, err := p.site.siteWithoutServices(ctx)
	if err == nil {
		site.Tally, err = p.tally(ctx)
	}
	if err != nil {
		return new(verdict.Unavailable(err)), nil
	}
	return new(verdict.Of(site)), nil
}

// tally returns the latest tally if it still applies, and otherwise a new one.
func (p *Poller) tally(ctx context.Context) (*verdict.Tally, error) {
	if t := p.latest.Load(); t != nil && time.Since(t.when) < maxTallyAge {
		if now, err := p.inputs(ctx); err == nil && now == t.inputs {
			return t.Tally, nil
		}
	}
	return p.refresh(ctx, p.site.listOnce(ctx))
}

// refresh returns a new tally. list must not have been called yet, so that the table is newer than the recorded inputs.
func (p *Poller) refresh(ctx context.Context, list lister) (*verdict.Tally, error) {
	when := time.Now()
	inputs, err := p.inputs(ctx)
	if err != nil {
		return nil, err
	}
	t, servers, err := p.site.tally(ctx, list)
	if err != nil || servers < minReusedServers {
		p.latest.Store(nil)
	} else {
		p.latest.Store(&datedTally{t, inputs, when})
	}
	return t, err
}

func (p *Poller) inputs(ctx context.Context) (tallyInputs, error) {
	s := p.site
	st, err := awaitStatus(ctx, s.director.Controller.BriefStatus)
	if err != nil {
		return tallyInputs{}, err
	}
	active, err := s.activeDirectors(ctx)
	return tallyInputs{spec: s.director.Served.Load(), health: s.o.Health.Revision(),
		writes: st.Writes.Messages, active: fmt.Sprint(active)}, err
}
