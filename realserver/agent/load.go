package agent

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/realserver/load"
)

// maxLoad limits a reported load, in thousandths.
const maxLoad = 1_000_000

// watchLoad measures the load of this host and reports it to the directors, as long as one of them requests it and the file specifies
// a source. If heartbeats are already sent for the services of the host, they include the load at no extra cost.
func (m *member) watchLoad(ctx context.Context, cfg func() *agentconf.Config) {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	defer timer.Stop()
	var meter *load.Meter
	var by *agentconf.LoadConfig // of meter
	stop := func() {
		if meter != nil {
			meter.Close()
		}
		meter, by = nil, nil
		m.load.Store(nil)
	}
	defer stop()
	failed := ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.loadWatch:
			want := cfg().Load
			if want != nil && !slices.ContainsFunc(cfg().AllPools(), m.loadWanted) {
				want = nil
			}
			if want == by {
				continue
			}
			timer.Stop()
			stop()
			if want != nil {
				meter, by = load.New(want), want
				timer.Reset(m.loadInterval(by))
			}
			continue
		case <-timer.C:
		}
		if meter == nil {
			continue // the timer expired before it was stopped
		}
		c := cfg()
		every := m.loadInterval(by)
		timer.Reset(every)
		x, err := meter.Measure(ctx, time.Now())
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			m.load.Store(nil)
			if err.Error() != failed {
				m.log.Warn("failed to measure the load of this host; the directors will ignore it and use only its weight", "source", by.Source, "error", err)
			}
			failed = err.Error()
		default:
			if failed != "" {
				m.log.Info("recovered: the load of this host is measured again", "source", by.Source)
			}
			failed = ""
			n := int64(math.Round(min(x*1000, maxLoad)))
			m.load.Store(&n)
		}
		if !m.heartbeats.Load() {
			m.sendHeartbeat(c, every)
		}
	}
}

// loadInterval is how often the load is measured and reported: in a large cluster, no more often than heartbeats.
func (m *member) loadInterval(c *agentconf.LoadConfig) time.Duration {
	return max(c.Interval, gossip.HeartbeatInterval(m.node.Size()))
}

// loadWanted reports whether a director requests the loads of a pool.
func (m *member) loadWanted(pool string) bool {
	if pool == "" {
		return false
	}
	for r, d := range gossip.DirectorRecord.All(m.node) {
		if r.State == cluster.Alive && slices.Contains(d.Adaptive, pool) {
			return true
		}
	}
	return false
}
