package tunnel

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/host/pathmtu"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	measureInterval = 15 * time.Second
	measuredAtOnce  = 8
)

// paths has the measured MTU of the paths from the directors. A router in between does not reliably report a smaller one: IPVS ignores its
// errors for IPv6, and passes those for IPv4 to clients that may never receive them.
type paths struct {
	changed chan struct{} // of assumed
	file    string        // has measured, so that a restart does not raise the MSS until the next measurement

	mu       sync.Mutex
	assumed  map[netip.Addr]int // by director: the MTU without a measurement
	measured map[netip.Addr]int
}

// readMTUs returns the measurements of the previous process, if there are any.
func readMTUs(file string) map[netip.Addr]int {
	var saved map[netip.Addr]int
	if b, err := os.ReadFile(file); err != nil || json.Unmarshal(b, &saved) != nil || saved == nil {
		return make(map[netip.Addr]int)
	}
	maps.DeleteFunc(saved, func(_ netip.Addr, mtu int) bool { return mtu < pathmtu.Smallest })
	return saved
}

// save stores the measurements if they have changed.
func (p *paths) save() error {
	p.mu.Lock()
	measured := maps.Clone(p.measured)
	p.mu.Unlock()
	if maps.Equal(measured, readMTUs(p.file)) {
		return nil
	}
	b, err := json.Marshal(measured)
	if err != nil {
		return err
	}
	return atomicfile.Replace(p.file, b)
}

// narrow returns the MTU of each path, which is at most the assumed one, and has these paths measured from now on.
func (p *paths) narrow(assumed map[netip.Addr]int) map[netip.Addr]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !maps.Equal(assumed, p.assumed) {
		p.assumed = assumed
		wakeup.Signal(p.changed)
	}
	maps.DeleteFunc(p.measured, func(director netip.Addr, _ int) bool { return assumed[director] == 0 })
	out := maps.Clone(assumed)
	for director, mtu := range p.measured {
		out[director] = min(out[director], mtu)
	}
	return out
}

// MeasurePaths pings the directors until ctx ends. The next call of Apply fits the MSS to the results.
func (d *Decapsulator) MeasurePaths(ctx context.Context, log *slog.Logger) {
	p := &d.paths
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.changed:
		case <-time.After(measureInterval):
		}
		p.mu.Lock()
		assumed := p.assumed
		p.mu.Unlock()
		var group errgroup.Group
		group.SetLimit(measuredAtOnce)
		for director, mtu := range assumed {
			group.Go(func() error { p.measure(ctx, director, mtu, log); return nil })
		}
		_ = group.Wait() // there are no errors
		if err := p.save(); err != nil {
			log.Warn("cannot save the MTUs of the paths; large uploads may hang briefly after a restart", "error", err)
		}
	}
}

// measure keeps the earlier result if a director does not reply.
func (p *paths) measure(ctx context.Context, director netip.Addr, assumed int, log *slog.Logger) {
	mtu, err := pathmtu.Measure(ctx, director, assumed)
	if err != nil || mtu < pathmtu.Smallest {
		log.Debug("the MTU of the path from a director is unknown", "director", director, "error", err)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if mtu == assumed {
		delete(p.measured, director)
	} else if p.measured[director] != mtu {
		log.Warn("the path from a director has a smaller MTU than expected; lowering the MSS", "director", director, "mtu", mtu)
		p.measured[director] = mtu
	}
}
