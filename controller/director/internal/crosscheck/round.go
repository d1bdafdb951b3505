package crosscheck

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// sampleSize limits the real servers that a round probes. The regular probes apply to the others.
	sampleSize = 3
	// witnessProbes is how often in a row a server must pass on another director.
	witnessProbes = 2
	// requestMargin is how much longer than its probes a request may take.
	requestMargin = time.Second
)

// Query asks another director about real servers that fail their checks.
type Query struct {
	Service  string         `json:"service"`
	Suspects []ipvs.DestKey `json:"suspects"`
}

// Response has the results of the other director.
type Response struct {
	Proven  []ipvs.DestKey `json:"proven,omitempty"`  // suspects that have passed since the query arrived
	Passing []ipvs.DestKey `json:"passing,omitempty"` // all servers whose last probes have passed; empty without Proven
}

var errNoResults = errors.New("this director has no results for the service")

// Serve answers the query of another director. It only probes servers that have passed here, so a dead one gets no additional probes.
func (c *Checker) Serve(ctx context.Context, q Query) (out Response, err error) {
	s := c.o.Spec()
	i := slices.IndexFunc(s.Services, func(x spec.Service) bool { return x.Name == q.Service })
	if i < 0 {
		return out, errNoResults
	}
	key := s.Services[i].Key
	own := c.o.Checks.OwnResults(key)
	blind := slices.ContainsFunc(c.Findings(), func(f Finding) bool { return f.Blind && f.Service.Key == key })
	if len(own.Passing) == 0 && (blind || own.Pending > 0 || len(own.Failing) == 0) {
		return out, errNoResults
	}
	passing := addAll(nil, own.Passing)
	for _, p := range c.try(ctx, key, sample(slices.DeleteFunc(q.Suspects, func(k ipvs.DestKey) bool { return !passing[k] })), witnessProbes) {
		passing[p.server] = p.state == health.Up
		if p.state == health.Up {
			out.Proven = append(out.Proven, p.server)
		}
	}
	if len(out.Proven) > 0 {
		out.Passing = slices.DeleteFunc(own.Passing, func(k ipvs.DestKey) bool { return !passing[k] })
	}
	return out, nil
}

// round is one comparison: after probes have failed here, they pass on another director, and then fail here again. In any other order, a
// server that stops or starts in between would look like a fault of this director.
type round struct {
	service  *spec.Service
	suspects []ipvs.DestKey
	controls []ipvs.DestKey // have passed here, but maybe before this director became blind
	urgent   bool           // the first witness is enough, so that a slow director delays nothing
}

type outcome struct {
	answered  bool // another director has results
	witnesses []string
	passing   map[ipvs.DestKey]bool // on the witnesses
	failure   error                 // of this director, for a server that they have just proven; nil if the round found no difference
	allFail   bool                  // so did the controls
}

func (c *Checker) run(ctx context.Context, r *round) outcome {
	out, proven := c.ask(ctx, r)
	if len(proven) == 0 {
		return out
	}
	probes := c.try(ctx, r.service.Key, slices.Concat(proven, r.controls), 1)
	mayPass := func(p probe) bool { return p.state != health.Down }
	if !slices.ContainsFunc(probes[:len(proven)], mayPass) {
		out.failure, out.allFail = probes[0].err, !slices.ContainsFunc(probes, mayPass)
	}
	return out
}

// ask queries all other directors, and also returns the servers that one of them has proven.
func (c *Checker) ask(ctx context.Context, r *round) (out outcome, proven []ipvs.DestKey) {
	limit := requestMargin
	for i := range r.service.Checks {
		limit += witnessProbes * r.service.Checks[i].Timeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	type reply struct {
		Response
		director string
		err      error
	}
	others := c.o.Others()
	replies := make(chan reply, len(others))
	for _, name := range others {
		go func() {
			response, err := c.o.Ask(ctx, name, Query{r.service.Name, r.suspects})
			replies <- reply{response, name, err}
		}()
	}
	for range others {
		x := <-replies
		out.answered = out.answered || x.err == nil
		if len(x.Proven) == 0 {
			continue
		}
		out.witnesses, out.passing, proven = append(out.witnesses, x.director), addAll(out.passing, x.Passing), sample(x.Proven)
		if r.urgent {
			break
		}
	}
	slices.Sort(out.witnesses)
	return out, proven
}

type probe struct {
	server ipvs.DestKey
	state  health.State
	err    error
}

// try probes servers at the same time, each until it fails or has passed the given number of times.
func (c *Checker) try(ctx context.Context, service ipvs.Key, servers []ipvs.DestKey, times int) []probe {
	out := make([]probe, len(servers))
	var all sync.WaitGroup
	for i, server := range servers {
		all.Go(func() {
			p := probe{server: server, state: health.Up}
			for n := 0; n < times && p.state == health.Up; n++ {
				p.state, p.err = c.o.Checks.Try(ctx, service, server)
			}
			out[i] = p
		})
	}
	all.Wait()
	return out
}

// sample returns up to sampleSize random servers, sorted.
func sample(servers []ipvs.DestKey) (out []ipvs.DestKey) {
	for _, i := range rand.Perm(len(servers))[:min(len(servers), sampleSize)] {
		out = append(out, servers[i])
	}
	slices.SortFunc(out, ipvs.DestKey.Compare)
	return out
}

// addAll adds servers to a set, which may be nil.
func addAll(set map[ipvs.DestKey]bool, servers []ipvs.DestKey) map[ipvs.DestKey]bool {
	if set == nil {
		set = make(map[ipvs.DestKey]bool, len(servers))
	}
	for _, k := range servers {
		set[k] = true
	}
	return set
}
