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

// Services passes the services of [Reader.Services] to f, which must not keep them, and returns the rest of the list without its pools.
func (p *Poller) Services(ctx context.Context, f func(*api.Service)) (*api.Services, error) {
	when := time.Now()
	inputs, err := p.inputs(ctx)
	if err != nil {
		return nil, err
	}
	head, each, err := p.site.streamServices(ctx, p.site.listOnce(ctx), AllPeers)
	if err != nil {
		return nil, err
	}
	t, servers := new(verdict.Tally), 0
	each(func(svc *api.Service) {
		servers += len(svc.Servers)
		t.Add(svc)
		f(svc)
	})
	p.keep(&datedTally{t, inputs, when}, servers)
	return head, nil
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
	when := time.Now()
	inputs, err := p.inputs(ctx)
	if err != nil {
		return nil, err
	}
	if t := p.latest.Load(); t != nil && t.inputs == inputs && when.Sub(t.when) < maxTallyAge {
		return t.Tally, nil
	}
	t, servers, err := p.site.tally(ctx, p.site.listOnce(ctx))
	p.keep(&datedTally{t, inputs, when}, servers)
	return t, err
}

// keep stores the tally of a large site. Its inputs must have been read before its table.
func (p *Poller) keep(t *datedTally, servers int) {
	if servers < minReusedServers {
		t = nil
	}
	p.latest.Store(t)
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
