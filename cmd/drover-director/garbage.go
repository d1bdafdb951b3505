package main

import (
	"slices"
	"sync/atomic"

	"github.com/drover-lb/drover/cmd/internal/app"
	"github.com/drover-lb/drover/controller/spec"
)

const (
	// garbagePerService is about what a write of a source allocates for each of its services, in bytes. All of them are parsed again.
	garbagePerService = 48 << 10
	maxSourceGarbage  = 32 << 20
)

// sourceGarbage is the garbage that is allowed for sources, in bytes. Like the collector, it belongs to the process.
var sourceGarbage atomic.Uint64

// tuneCollector makes the collector run early if the heap is large, because the CPU is mostly idle. It must not run more often than
// necessary: on a single CPU, each collection delays the election.
func tuneCollector() { app.Garbage{Bytes: 4 << 20, Percent: 25, Extra: &sourceGarbage}.Allow() }

// allowSourceGarbage lets a write of the sources in s complete with one collection instead of six.
func allowSourceGarbage(s *spec.Spec) {
	var bytes uint64
	for i := range s.Services {
		if slices.ContainsFunc(s.Sources, func(x spec.Source) bool { return x.Contains(s.Services[i].Addr) }) {
			bytes += garbagePerService
		}
	}
	sourceGarbage.Store(min(bytes, maxSourceGarbage))
}
