package proxy

import (
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/distributor/internal/fair"
	"github.com/drover-lb/drover/internal/health/outcome"
)

// resources is what all event loops share of this host. It logs when local ports, file descriptors or memory for connections to servers
// are lacking, and limits optional and slow work.
type resources struct {
	log    *slog.Logger
	failed atomic.Int64 // time of the last failure because of missing resources; 0: no shortage

	baselines [maxBaselines]atomic.Pointer[baseline] // nil unless changes are being verified
	visitors  outcome.Visitors

	mirrors      mirrorUsage
	startMatches sync.Once
	matches      *fair.Queue
}

// recoveryTime is how long connections must succeed before a shortage counts as over. Under load, shortages are intermittent.
const recoveryTime = 5 * time.Second

func (r *resources) missing(now time.Duration, err error) {
	if r.failed.Swap(int64(max(now, 1))) == 0 {
		r.log.Error("this host has run out of resources for connections to servers; requests wait", "error", err)
	}
}

func (r *resources) available(now time.Duration) {
	if at := r.failed.Load(); at != 0 && now-time.Duration(at) >= recoveryTime && r.failed.CompareAndSwap(at, 0) {
		r.log.Info("this host can open connections to servers again")
	}
}

// slowMatches returns the queue for regular expressions that take too long for an event loop.
func (r *resources) slowMatches() *fair.Queue {
	r.startMatches.Do(func() { r.matches = fair.New(max(2, runtime.NumCPU()/2)) })
	return r.matches
}

// maxMirroredBytes limits the bodies of all copies in progress, whether the process or the kernel holds them.
const maxMirroredBytes = 32 << 20

// maxMirrors returns the limit for copies in progress. Each can take a file descriptor.
var maxMirrors = sync.OnceValue(func() int64 {
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		return 128
	}
	return int64(min(files.Cur/8, 1024))
})

// mirrorUsage counts the copies of requests that are in progress.
type mirrorUsage struct{ requests, bytes atomic.Int64 }

// admit counts a new copy, unless there are too many.
func (u *mirrorUsage) admit() bool {
	if u.requests.Add(1) > maxMirrors() {
		u.requests.Add(-1)
		return false
	}
	return true
}

// grow counts n more bytes, and reports whether they are within the limit.
func (u *mirrorUsage) grow(n int64) bool { return u.bytes.Add(n) <= maxMirroredBytes }

// leave ends a copy with a body of this size.
func (u *mirrorUsage) leave(size int64) {
	u.requests.Add(-1)
	u.bytes.Add(-size)
}
