package server

import (
	"context"
	"sync/atomic"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/specfeed"
	"github.com/drover-lb/drover/internal/daemon/process"
)

const (
	// heapPerService is about what a service of a source needs during a write of that source, which parses all of them again, in bytes.
	heapPerService = 80 << 10
	maxHeapFloor   = 48 << 20
	// heapPerServer is about what a real server needs during a change or a listing, in bytes. Above maxServerFloor, memory matters more.
	heapPerServer  = 18 << 10
	maxServerFloor = 18 << 20
)

// collector tunes the garbage collector of the process.
type collector struct {
	floor atomic.Uint64 // see [process.Garbage]
}

// newCollector makes the collector run early if the heap is large, because the CPU is mostly idle. It must not run more often than
// necessary: on a single CPU, each collection delays the election.
func newCollector() *collector {
	c := new(collector)
	process.Garbage{Bytes: 4 << 20, Percent: 25, Floor: &c.floor}.Allow()
	return c
}

// follow raises the floor with the size of the site, so that a change does not cause several collections, until ctx ends.
func (c *collector) follow(ctx context.Context, feed *specfeed.Feed) {
	for {
		v := feed.Load()
		c.floor.Store(max(sourceGarbage(v.Spec), serverGarbage(v.Spec)))
		select {
		case <-ctx.Done():
			return
		case <-v.Replaced():
		}
	}
}

// sourceGarbage returns how many bytes a write of the sources in s may need.
func sourceGarbage(s *spec.Spec) (bytes uint64) {
	for i := range s.Services {
		if s.InSource(s.Services[i].Addr) {
			bytes += heapPerService
		}
	}
	return min(bytes, maxHeapFloor)
}

// serverGarbage returns how many bytes a change or a listing of the real servers in s may need.
func serverGarbage(s *spec.Spec) (bytes uint64) {
	for i := range s.Services {
		bytes += heapPerServer * uint64(len(s.Services[i].RealServers))
	}
	return min(bytes, maxServerFloor)
}
