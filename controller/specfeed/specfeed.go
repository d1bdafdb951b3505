// Package specfeed has the specification that a director serves, as a value that its readers load.
//
// The director publishes each specification before its controller gets it. A reader that loads the newest one therefore never sees an older
// one than the health checks and the kernel have.
package specfeed

import (
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
)

// Version is one specification of a [Feed]. It leads to its successors, so a reader that keeps it can process every later one.
type Version struct {
	Spec *spec.Spec // with the members of pools; must not be modified
	Time time.Time  // when it replaced its predecessor; zero for the first one

	replaced chan struct{}
	next     *Version // set before replaced is closed
}

// Replaced is closed when v has a successor.
func (v *Version) Replaced() <-chan struct{} { return v.replaced }

// Next returns the successor of v; nil if v is the newest version.
func (v *Version) Next() *Version {
	select {
	case <-v.replaced:
		return v.next
	default:
		return nil
	}
}

// Feed has the newest version. It is safe for concurrent use.
type Feed struct {
	mu     sync.Mutex // guards newest
	newest *Version
}

// NewFeed returns a feed with the specification at the start.
func NewFeed(first *spec.Spec) *Feed {
	return &Feed{newest: &Version{Spec: first, replaced: make(chan struct{})}}
}

// Load returns the newest version.
func (f *Feed) Load() *Version {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.newest
}

// Publish makes s the newest version. It does not wait for readers.
func (f *Feed) Publish(s *spec.Spec) {
	f.mu.Lock()
	defer f.mu.Unlock()
	old := f.newest
	f.newest = &Version{Spec: s, Time: time.Now(), replaced: make(chan struct{})}
	old.next = f.newest
	close(old.replaced)
}
