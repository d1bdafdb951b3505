//go:build kernel

package faulttest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
)

const (
	sourceName   = "program"
	sourceVIP    = "10.0.0.101"
	sourcePort   = 82
	sourceServer = "10.0.1.3"
)

// sourceWriter is a program that owns a source. Each of its changes gives the only real server another weight.
type sourceWriter struct {
	c      *cluster
	weight int
	// possible has the weights that may be in force: that of the last acknowledged change, and those with an unknown outcome.
	possible     []int
	last         int // the weight of the last acknowledged change
	acknowledged int // the number of such changes
	history      []*operation
	found        string // the weight on all directors, at the last convergence
}

func sourceContent(weight int) string {
	return fmt.Sprintf("vips: [%[1]s]\nservices:\n  - {name: owned, address: %[1]s, port: %[2]d, real_servers: [{address: %s, weight: %d}]}\n",
		sourceVIP, sourcePort, sourceServer, weight)
}

// write replaces the source through a director.
func (w *sourceWriter) write(h *host) error {
	ctx, cancel := context.WithTimeout(w.c.ctx, cmdline.ClusterTimeout)
	defer cancel()
	w.weight++
	var response admin.Changed
	o := &operation{key: sourceName, value: fmt.Sprint(w.weight), begin: w.c.log.now(), via: h.name, round: w.c.clients.round.Load()}
	err := h.api.Do(ctx, http.MethodPut, api.GetSource.Path(api.With("name", sourceName)), admin.Change{Content: sourceContent(w.weight)},
		&response)
	o.end, o.outcome, o.stored = w.c.log.now(), outcomeOf(err), response.Stored
	o.text = fmt.Sprintf("%s: weight %d: version %s is on %v: %v", h.name, w.weight, response.Version, response.Stored, err)
	w.c.log.logf("source", "%s", o)
	w.history = append(w.history, o)
	switch outcomeOf(err) {
	case inForce:
		if w.c.mode == leaseMode { // otherwise checkLostChanges decides
			w.possible = slices.DeleteFunc(w.possible, func(x int) bool { return x == w.last })
		}
		w.possible = append(w.possible, w.weight)
		w.last = w.weight
		w.acknowledged++
	case unknown:
		w.possible = append(w.possible, w.weight)
	case notMade:
	}
	return err
}

// run writes through random directors until ctx ends.
func (w *sourceWriter) run(ctx context.Context, rng *rand.Rand) {
	began := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(rng.IntN(1000))*time.Millisecond + slowdown(began)):
			_ = w.write(pick(rng, *w.c.targets.Load())) // it records the outcome
		}
	}
}

// checkConverged returns an error unless all directors have the same possible content, also in their kernels. run must have returned.
func (w *sourceWriter) checkConverged(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cmdline.ClusterTimeout)
	defer cancel()
	allowed := w.possible
	for _, h := range w.c.directors() {
		var source api.Source
		if err := h.api.Do(ctx, http.MethodGet, api.GetSource.Path(api.With("name", sourceName)), nil, &source); err != nil {
			return err
		}
		i := slices.IndexFunc(allowed, func(weight int) bool { return sourceContent(weight) == source.Content })
		if i < 0 {
			return fmt.Errorf("version %s of the source on %s has none of the weights %v: %s", source.Version, h.name, allowed, source.Content)
		}
		allowed = allowed[i : i+1]
		w.found = fmt.Sprint(allowed[0])
		t, err := h.table(ctx)
		if err != nil {
			return err
		}
		if wrong := t.weights(sourcePort).difference(state{sourceServer: w.found}); len(wrong) > 0 {
			return fmt.Errorf("the kernel of %s has wrong weights for the source: %s", h.name, strings.Join(wrong, ", "))
		}
	}
	return nil
}

// checkSourceCopied returns an error while the status of a director warns that another one lacks the source.
func (c *cluster) checkSourceCopied(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cmdline.ClusterTimeout)
	defer cancel()
	for _, h := range c.directors() {
		var st api.Cluster
		if err := h.api.Do(ctx, http.MethodGet, "/v1/cluster", nil, &st); err != nil {
			return err
		}
		if i := slices.IndexFunc(st.Warnings, func(w string) bool { return strings.Contains(w, "does not have source") }); i >= 0 {
			return fmt.Errorf("%s warns: %s", h.name, st.Warnings[i])
		}
	}
	return nil
}
