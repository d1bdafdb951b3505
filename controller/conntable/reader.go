package conntable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// A batch is passed on when it has batchSize entries, or after batchTime: the older an entry, the riskier is a correction.
	batchSize = 1024
	batchTime = 50 * time.Millisecond
	// After fullSpeedFor, readings only use half of a CPU.
	fullSpeedFor = 100 * time.Millisecond
	// A reading that has cost more than cheapReading is followed by a rest of restFactor times its cost, unless the next one is urgent.
	cheapReading = 100 * time.Millisecond
	restFactor   = 10
)

// Reader lists the kernel's table for all parts of a director, one reading at a time. Any goroutine can use it.
type Reader struct {
	kernel Kernel
	hurry  chan struct{} // capacity 1: hurried or waiting has changed
	// paidUntil is when half of a CPU would have done all readings so far. Only the goroutine of run uses it.
	paidUntil time.Time

	mu      sync.Mutex // guards what follows
	waiting []*visitor // for the next reading
	running bool       // the goroutine of run exists
	rested  time.Time
	hurried bool
	began   time.Time     // of the reading in progress; zero if there is none
	listed  uint64        // entries in it so far
	longest time.Duration // of the kernel's timeouts at the last reading
}

// visitor is a call of Read.
type visitor struct {
	urgent  bool
	batches chan []Entry  // closed at the end of the reading, after inexact and err are set
	more    chan bool     // the response to each batch
	left    chan struct{} // closed when the call returns
	inexact bool
	err     error
}

// NewReader returns the Reader of a kernel.
func NewReader(k Kernel) *Reader { return &Reader{kernel: k, hurry: make(chan struct{}, 1)} }

// Read passes the entries of the next reading to visit, which must neither change nor keep a batch. An entry can appear twice, because
// an urgent call restarts a routine reading, and a resize restarts any reading. inexact is set if the kernel can have skipped some.
func (r *Reader) Read(ctx context.Context, urgent bool, visit func([]Entry) error) (inexact bool, err error) {
	return r.visit(ctx, urgent, false, visit)
}

// visit is Read. With hurry, it includes a call of Hurry that no other reading can use.
func (r *Reader) visit(ctx context.Context, urgent, hurry bool, visit func([]Entry) error) (inexact bool, err error) {
	v := &visitor{urgent: urgent, batches: make(chan []Entry), more: make(chan bool), left: make(chan struct{})}
	r.update(func() {
		r.waiting, r.hurried = append(r.waiting, v), r.hurried || hurry
		if !r.running {
			r.running = true
			go r.run()
		}
	})
	defer r.update(func() {
		close(v.left)
		r.waiting = slices.DeleteFunc(r.waiting, func(x *visitor) bool { return x == v })
	})
	for {
		select {
		case <-ctx.Done():
			return false, context.Cause(ctx)
		case batch, ok := <-v.batches:
			if !ok {
				return v.inexact, v.err
			}
			err := visit(batch)
			v.more <- err == nil
			if err != nil {
				return false, err
			}
		}
	}
}

// Hurry lets the next reading begin without a rest. Unlike an urgent one, it interrupts no other, and can be interrupted.
func (r *Reader) Hurry() { r.update(func() { r.hurried = true }) }

// Progress returns the entries of the reading in progress. slow is false until that has taken seconds.
func (r *Reader) Progress() (listed uint64, slow bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.listed, !r.began.IsZero() && time.Since(r.began) > routinePatience
}

// LongestTimeout returns the longest of the kernel's timeouts at the last reading, which an administrator may have set by hand.
func (r *Reader) LongestTimeout() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.longest
}

func (r *Reader) update(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
	wakeup.Signal(r.hurry)
}

// run reads the table as long as visitors wait.
func (r *Reader) run() {
	for {
		visitors, rest := r.next()
		switch {
		case rest > 0:
			select {
			case <-time.After(rest):
			case <-r.hurry:
			}
		case len(visitors) == 0:
			return
		default:
			r.read(visitors)
		}
	}
}

// next returns the visitors of a reading that begins now, or the time until then.
func (r *Reader) next() (visitors []*visitor, rest time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running, rest = len(r.waiting) > 0, time.Until(r.rested)
	if !r.running {
		return nil, 0
	}
	if rest > 0 && !r.hurried && !slices.ContainsFunc(r.waiting, isUrgent) {
		return nil, rest
	}
	visitors, r.waiting, r.began, r.listed, r.hurried = r.waiting, nil, time.Now(), 0, false
	return visitors, 0
}

func isUrgent(v *visitor) bool { return v.urgent }

// yield moves the visitors of a routine reading to the next one if that is urgent.
func (r *Reader) yield(visitors []*visitor) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.ContainsFunc(visitors, isUrgent) || !slices.ContainsFunc(r.waiting, isUrgent) {
		return false
	}
	r.waiting = append(r.waiting, visitors...)
	return true
}

// take passes a batch to a visitor, and reports whether it wants more.
func (v *visitor) take(batch []Entry) bool {
	select {
	case v.batches <- batch:
		return <-v.more
	case <-v.left:
		return false
	}
}

var errUnwanted = errors.New("nobody needs the rest of the table")

func (r *Reader) read(visitors []*visitor) {
	var (
		batch   []Entry
		cost    time.Duration // spent in the kernel
		soonest = time.Hour   // expiry of an entry
		began   = time.Now()
		resumed = began
	)
	timeouts, err := timeoutsOf(context.Background(), r.kernel)
	r.update(func() { r.longest = max(timeouts.TCP, timeouts.TCPFin, timeouts.UDP) })
	flush := func() {
		now := time.Now()
		cost += now.Sub(resumed)
		r.paidUntil = resumed.Add(max(r.paidUntil.Sub(resumed), 0) + 2*now.Sub(resumed))
		for i := range batch {
			batch[i].Last = now.Add(time.Second - batch[i].idle(timeouts))
		}
		r.update(func() { r.listed += uint64(len(batch)) })
		visitors, batch = slices.DeleteFunc(visitors, func(v *visitor) bool { return !v.take(batch) }), batch[:0]
	}
	add := func(x ipvs.Connection, synced bool) error {
		soonest = min(soonest, x.Expires)
		// A template that the kernel has replaced (ip_vs_check_template). On Linux 7, it has the same key as the new one.
		if x.Client.Port() == 0 && x.Destination.Port() == 0xffff {
			return nil
		}
		batch = append(batch, Entry{Protocol: x.Protocol, Client: x.Client, Virtual: x.Virtual, Destination: x.Destination, State: x.State,
			Expires: x.Expires, scheduled: !synced})
		if len(batch) < batchSize && (len(batch)%16 != 0 || time.Since(resumed) < batchTime) {
			return nil
		}
		flush()
		if cost > cheapReading && r.yield(visitors) {
			visitors = nil
		}
		if len(visitors) == 0 {
			return errUnwanted
		}
		// On a single CPU, Go only polls the network promptly when it is idle, and the lease depends on that.
		time.Sleep(max(time.Until(r.paidUntil)-fullSpeedFor, time.Millisecond))
		resumed = time.Now()
		return nil
	}
	if err == nil {
		err = r.kernel.ConnectionOrigins(context.Background(), add)
	}
	if err == nil {
		flush()
	}
	r.update(func() {
		r.began = time.Time{}
		if cost > cheapReading {
			r.rested = time.Now().Add(restFactor * cost)
		}
	})
	for _, v := range visitors {
		v.inexact, v.err = cost > cheapReading && soonest <= time.Since(began) && ResumesByCounting(), err
		close(v.batches)
	}
}

// ResumesByCounting reports whether the kernel counts the entries from the start of the table for each page of a listing, as before Linux
// 6.14 (commit 178883fd039d). That takes quadratic time, and skips an entry for each earlier one that has expired meanwhile.
var ResumesByCounting = sync.OnceValue(func() bool {
	var system unix.Utsname
	var major, minor int
	if unix.Uname(&system) == nil {
		_, _ = fmt.Sscanf(unix.ByteSliceToString(system.Release[:]), "%d.%d", &major, &minor) // an unknown release counts as old
	}
	return major < 6 || major == 6 && minor < 14
})
