package recall

import (
	"context"
	"time"

	"github.com/drover-lb/drover/internal/controller/conntable"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// countInterval is how often the counts of the directors are compared. They announce them as often.
	countInterval = 2 * time.Second
	// countsDiffer is how many comparisons in a row must differ, so that a connection on its way is not taken for a lost one.
	countsDiffer = 3
	// countPause is the pause after a table was requested because of its count, as a multiple of the time that this has taken. The counts of
	// a busy site always differ.
	countPause    = 100
	maxCountPause = 30 * time.Second
	// maxFailurePause limits that pause after a request has failed, because the director may have crashed.
	maxFailurePause = time.Minute
)

// followCounts fetches the tables of directors that get traffic and count other connections than this one, until ctx ends.
func (r *Recall) followCounts(ctx context.Context, t Table) {
	differing := 0
	for wakeup.Sleep(ctx, countInterval) {
		directors := r.o.Directors()
		own := directors[r.o.Name].Conns
		nodes := r.directorNodes(func(d *gossip.Director) bool {
			serves := len(d.Active) > 0 || d.Routing != nil && len(d.Routing.VIPs) > 0
			listed := d.Conns != nil && d.Conns.Active+d.Conns.Inactive <= conntable.MaxListed
			return serves && listed && own != nil && d.Conns.Active != own.Active
		})
		differing++
		if len(nodes) == 0 {
			differing = 0
		}
		if differing < countsDiffer {
			continue
		}
		differing = 0
		began, s := time.Now(), newSurvey(r, t)
		s.onlyStandby = true
		s.ask(ctx, nodes, began)
		for len(s.pending) > 0 && wakeup.Sleep(ctx, pollInterval) {
			s.collect()
		}
		if !s.fresh {
			wakeup.Sleep(ctx, min(countPause*(time.Since(began)-pollInterval), maxFailurePause))
			continue
		}
		s.apply(ctx)
		wakeup.Sleep(ctx, min(countPause*(time.Since(began)-pollInterval), maxCountPause))
	}
}
