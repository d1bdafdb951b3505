package timeouts

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

func TestTimeoutsChangedByHand(t *testing.T) {
	var known knownTimeouts
	for i, x := range []struct {
		specified, have time.Duration
		want            problem.Severity
	}{{0, 600, ""}, {0, 2, problem.Degraded}, {0, 900, problem.Notice}, {0, 600, ""}, {30, 2, ""}, {0, 30, ""}} {
		var got problem.Severity
		for _, p := range known.compare("d1", ipvs.Timeouts{TCP: x.specified * time.Second}, ipvs.Timeouts{TCP: x.have * time.Second}) {
			got = p.Severity
		}
		if got != x.want {
			t.Errorf("step %d: got %q, want %q", i, got, x.want)
		}
	}
}

func TestMissingTimeouts(t *testing.T) {
	have := ipvs.Timeouts{TCP: time.Hour, TCPFin: time.Second, UDP: time.Second}
	if got := missingTimeouts(ipvs.Timeouts{TCP: time.Hour, UDP: time.Minute}, have); got != (ipvs.Timeouts{UDP: time.Minute}) {
		t.Errorf("%+v", got)
	}
}

// host is a kernel and a specification.
type host struct {
	have, want ipvs.Timeouts
	updates    chan struct{}
}

func (h *host) Timeouts(context.Context) (ipvs.Timeouts, error) { return h.have, nil }
func (h *host) InForce() (*spec.File, string) {
	return &spec.File{Spec: spec.Spec{Timeouts: h.want}}, ""
}
func (h *host) NextUpdate() <-chan struct{} { return h.updates }

func (h *host) SetTimeouts(_ context.Context, t ipvs.Timeouts) error {
	h.have = t
	return nil
}

// A flow that ends before the new timeout applies keeps the old one, and delays a drain for as long.
func TestNewTimeoutsApplyAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, _ := gossiptest.Join(t, new(clustertest.Network), "d1", cluster.Director)
		h, log := &host{updates: make(chan struct{}, 1)}, slog.New(slog.DiscardHandler)
		go New(h, h, node, events.NewLog(log), log).Run(t.Context())
		synctest.Wait()
		h.want.UDP = 10 * time.Second
		h.updates <- struct{}{}
		synctest.Wait()
		if h.have != h.want {
			t.Errorf("the kernel has %+v", h.have)
		}
	})
}
