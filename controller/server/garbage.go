package server

import (
	"sync/atomic"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/daemon/process"
)

const (
	// heapPerService is about what a service of a source needs during a write of that source, which parses all of them again, in bytes.
	heapPerService = 80 << 10
	maxHeapFloor   = 48 << 20
)

// heapFloor is [process.Garbage.Floor]. Like the collector, it belongs to the process.
var heapFloor atomic.Uint64

// TuneCollector makes the collector run early if the heap is large, because the CPU is mostly idle. It must not run more often than
// necessary: on a single CPU, each collection delays the election.
func TuneCollector() { process.Garbage{Bytes: 4 << 20, Percent: 25, Floor: &heapFloor}.Allow() }

// allowSourceGarbage raises the floor, so that collections do not delay a write of the sources in s.
func allowSourceGarbage(s *spec.Spec) {
	var bytes uint64
	for i := range s.Services {
		if s.InSource(s.Services[i].Addr) {
			bytes += heapPerService
		}
	}
	heapFloor.Store(min(bytes, maxHeapFloor))
}
